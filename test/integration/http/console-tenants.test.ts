/** The console in Chromium, for the tenants of a server and their operator. */
import { createCluster, createGroup } from 'kvasir';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { hasBrowser, launchBrowser, openConsole } from '../../support/browser.js';
import { freePort } from '../../support/kvasir.js';
import { run, startServer } from '../../support/moving.js';
import { KVASIR, ToolProcess } from '../../support/tool-process.js';

describe.skipIf(!hasBrowser)('console', () => {
  let browser: Browser;
  beforeAll(async () => {
    browser = await launchBrowser();
  });
  afterAll(() => browser?.close());

  test.each([
    ['the server', '+info'],
    ['the server', '-info'],
    ['kvasir console', '+info'],
  ])('served by %s, it shows a tenant with %s only its own databases', async (host, info) => {
    const port = await freePort();
    const served = host === 'the server' ? ['--http-port', `${port}`] : [];
    const { client, address } = await startServer('Kvasir', '--noeviction-databases', '3 7', ...served);
    await run(
      client,
      'SET k theirs',
      'SELECT 7',
      'SET k ours',
      `ACL SETUSER t7 on >secret db=7,9 ~* +@all -@dangerous ${info}`,
      'ACL SETUSER default >other',
    );
    if (served.length === 0)
      await new ToolProcess([...KVASIR, 'console', address, '--http-port', port]).printed(`${port}`);
    const { page, click, go, see, signIn } = await openConsole(browser, port);
    await signIn('t7');
    if (info === '+info') await see(/^database 7$/);
    await go('Keys');
    await click('string k');
    await see('ours', 'Value');
    const offered = await page.getByLabel('Database').locator('option').allTextContents();
    expect(offered).toEqual([expect.stringMatching(/^Database 7/), 'Database 9']);
    await page.goto(`http://127.0.0.1:${port}/#keys?db=0&key=k`);
    await see('No key selected');
  });

  test('no rate is made of the counters of two nodes', async () => {
    const port = await freePort();
    const group = await createGroup({ 'http-port': port });
    onTestFinished(() => group.close());
    await group.call('SET', 'k', 'v');
    for (const server of group.servers.slice(1))
      await Promise.all(Array.from({ length: 20_000 }, () => server.call('PING')));
    const { page, go } = await openConsole(browser, port);
    await go('Databases');
    const rate = () => page.locator('tbody td:nth-child(6)').first().textContent();
    await expect.poll(rate).toMatch(/^\d/);
    await group.servers[0].call('FAILOVER');
    await expect.poll(rate).toBe('–');
    await expect.poll(rate).toMatch(/^\d{1,2}$/);
  });

  test('the preview of a move names a database that would pass its limit', async () => {
    const port = await freePort();
    const cluster = await createCluster({
      'http-port': port,
      'http-console-writes': 'yes',
      maxmemory: '100mb',
      'database-maxmemory': '0 1mb',
    });
    onTestFinished(() => cluster.close());
    // They are in the slots 3300 and 15495.
    for (const key of ['b', 'a']) await cluster.call('SET', key, 'x'.repeat(700_000));
    const { page, click, go, see } = await openConsole(browser, port);
    await go('Cluster');
    await click('Move slots');
    await page.getByLabel('Slots', { exact: true }).fill('15495');
    await page.getByLabel('Target').selectOption(await cluster.servers[0].call('CLUSTER', 'MYID'));
    await click('Preview');
    await see(/Database 0 would have about 133 % of its limit .* get OOM/);
    expect(await page.getByRole('button', { name: 'Move 1 slot' }).isDisabled()).toBe(true);
  });
});
