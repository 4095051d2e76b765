/** The console in Chromium: every screen shows one judgement of a cluster's or group's health. */
import { createCluster } from 'kvasir';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { hasBrowser, hold, launchBrowser, openConsole } from '../../support/browser.js';
import { startCluster } from '../../support/cluster.js';
import { startWith } from '../../support/group.js';
import { freePort } from '../../support/kvasir.js';
import { KVASIR, ToolProcess } from '../../support/tool-process.js';

const RED = '229,72,77,255';

const choices = (page: Page) => page.getByLabel('Node', { exact: true }).locator('option').allTextContents();
const heading = (page: Page) => page.locator('.heading .muted').textContent();
const colorOfSlot = (page: Page, slot: number) =>
  page.getByLabel('Map of the slots').evaluate((canvas: HTMLCanvasElement, at) => {
    const [x, y] = [at % canvas.width, Math.floor(at / canvas.width)];
    return canvas.getContext('2d')!.getImageData(x, y, 1, 1).data.join();
  }, slot);

describe.skipIf(!hasBrowser)('console', () => {
  let browser: Browser;
  beforeAll(async () => {
    browser = await launchBrowser();
  });
  afterAll(() => browser?.close());

  test('a group loses the viewed node, then its majority, and then the node of the console', async () => {
    const { nodes, ports } = await startWith('--http-port');
    const [primary, viewed, third] = nodes;
    const { page, go, see } = await openConsole(browser, ports.get(primary)!);
    const card = page.getByRole('region', { name: 'Group main' });
    const states = () =>
      Promise.all(
        nodes.map(({ address }) => card.getByRole('row', { name: address }).locator('.badge').textContent()),
      );
    await expect.poll(states).toEqual(['up', 'in sync', 'in sync']);
    await page.getByLabel('Node', { exact: true }).selectOption({ label: `${viewed.address} (replica)` });
    await see('connected', 'Replication');

    await viewed.kill();
    await expect.poll(states).toEqual(['up', 'down', 'in sync']);
    await expect.poll(() => heading(page)).toBe('Replica, down');
    await see('Out of date');
    expect(await page.getByRole('region', { name: 'Replication' }).locator('.badge').count()).toBe(0);
    expect(await choices(page)).toContain(`${viewed.address} (replica, down)`);

    await see(`Data from ${viewed.address} (replica, down)`);
    for (const screen of ['Databases', 'Keys', 'Search', 'Memory']) {
      await go(screen);
      await page.getByRole('heading', { name: screen, exact: true }).waitFor();
      await see(`Not healthy: ${viewed.address} (replica, down).`);
      await see(`Data from ${primary.address} (primary)`);
    }
    await go('Overview');

    await page.getByLabel('Node', { exact: true }).selectOption('');
    await third.kill();
    await expect.poll(states).toEqual(['not serving', 'down', 'down']);
    await see('no majority', 'Replication');
    await expect.poll(() => heading(page)).toMatch(/^Primary, not serving, /);
    await expect.poll(() => page.locator('main').textContent()).not.toMatch(/Primary :0|This replica/);
    await go('Keys');
    await see('The group is down');
    await see(`Data from ${primary.address} (primary, not serving)`);
    await see(`${third.address} (replica, down)`);

    await go('Overview');
    await primary.kill();
    await expect.poll(states).toEqual(['unknown', 'unknown', 'unknown']);
    await expect.poll(() => page.locator('main .good').count()).toBe(0);
  });

  test('a cancelled move stays cancelled, and dead shards show on every screen', async () => {
    const members = await startCluster(3);
    onTestFinished(() => Promise.all(members.map(({ server }) => server.kill())).then(() => {}));
    const names = members.map(({ server }) => `127.0.0.1:${server.port}`);
    const port = await freePort();
    const args = ['console', names[0]!, '--http-port', port, '--allow-writes'];
    await new ToolProcess([...KVASIR, ...args]).printed(`${port}`);
    const { page, click, go, see, move } = await openConsole(browser, port);
    await go('Cluster');
    await members[1]!.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', 1);
    const release = await hold(page, 'migrate');
    await move('6000-6999', members[0]!.server.port);
    await see('Starting the moves');
    expect(await page.getByRole('button', { name: 'Close' }).isDisabled()).toBe(true);
    release();
    await click('Cancel');
    await see('cancelled', 'Recent migrations');
    await expect
      .poll(async () => `${await members[0]!.client.send('CLUSTER', 'GETSLOTMIGRATIONS')}`)
      .toMatch(/state,failed,.*was cancelled/);

    // Only the target lists the move now. The last primary has no majority to mark the others as failed.
    await Promise.all(members.slice(1).map(({ server }) => server.kill()));
    await see(/^The cluster is down\. Slots whose primary is down: 10,923, on /);
    await see('cancelled', 'Recent migrations');
    expect(await page.getByText(/failed/).count()).toBe(0);
    for (const slot of [6000, 16_000]) await expect.poll(() => colorOfSlot(page, slot)).toBe(RED);
    expect(await colorOfSlot(page, 0)).not.toBe(RED);
    await go('Overview');
    await see('Not healthy');
    await see('The cluster is down');
    await go('Clients');
    await see(`Data from ${names[0]} (primary)`);
    await see('Not healthy');
    expect((await choices(page)).sort()).toEqual(
      names.map((name, i) => `${name} (${i === 0 ? 'primary' : 'primary, down'})`).sort(),
    );
  });

  test('a durable cluster without a majority shows its dead nodes, although it records no failure', async () => {
    const port = await freePort();
    const cluster = await createCluster({ 'http-port': port, 'durable-replication': true });
    onTestFinished(() => cluster.close());
    const { page, go, see } = await openConsole(browser, port);
    await go('Cluster');
    await see('online', 'Shards');
    await Promise.all(cluster.servers.slice(1).map((server) => server.close()));
    await see(/cluster is down\. Slots whose primary is down: 10,92\d/);
    await expect.poll(() => colorOfSlot(page, 16_000)).toBe(RED);
    await go('Overview');
    await expect.poll(() => heading(page)).toMatch(/^Primary, /);
  });
});
