/** The console and /metrics of a cluster with whole databases. */
import { expect, onTestFinished, test } from 'vitest';
import { hasBrowser, launchBrowser, openConsole } from '../../support/browser.js';
import { httpClient } from '../../support/http.js';
import { freePort } from '../../support/kvasir.js';
import { addressOf, startNode, tool } from '../../support/tool-cluster.js';
import { inDatabase, wholeOptions } from '../../support/whole-databases.js';

/** The first node serves HTTP and has database 2. The second has 1 and 3. */
async function start() {
  const http = httpClient(await freePort());
  const options = wholeOptions(1, 4);
  const first = await startNode(...options, '--http-port', `${http.port}`, '--http-console-writes', 'yes');
  const second = await startNode(...options);
  await tool(0, 'create', addressOf(first), addressOf(second), '--yes');
  return { ...http, first, second };
}

test('the API finds the keys of a whole database, and /metrics names its shard', async () => {
  const { api, get, first, second } = await start();
  await (await inDatabase(second, 3)).send('SET', 'b', 'three');
  expect(JSON.stringify(await api('value', { db: 3, key: 'b', cursor: '' }))).toContain('three');
  const shard = await first.client.send('CLUSTER', 'MYSHARDID');
  expect((await get('/metrics')).body.match(/^kvasir_db_shard_info.*/gm)).toEqual([
    `kvasir_db_shard_info{db="db2",shard="${shard}"} 1`,
  ]);
});

test.skipIf(!hasBrowser)('the console shows the shard of each whole database, and moves one', async () => {
  const { port, second } = await start();
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const { page, click, go, see } = await openConsole(browser, port);
  await go('Cluster');
  await see('1, 3', 'Whole databases');
  await click('Move database');
  await page.getByLabel('Database', { exact: true }).fill('2');
  await page.getByLabel('Target').selectOption({ label: addressOf(second) });
  await click('Preview');
  await click('Move 1 slot');
  await see('1, 2, 3', 'Whole databases');
});
