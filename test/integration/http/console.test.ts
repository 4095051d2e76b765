/** The console in Chromium, on a cluster of three shards. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { createCluster, createGroup } from 'kvasir';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { hasBrowser, hold, launchBrowser, openConsole } from '../../support/browser.js';
import { ClusterLoad, ioredisClient } from '../../support/cluster-clients.js';
import { startHttpServer } from '../../support/http.js';
import { freePort } from '../../support/kvasir.js';
import { fill, startTiered } from '../../support/tier.js';

const MARKUP = '<img src=x onerror=alert(1)>';

describe.skipIf(!hasBrowser)('console', () => {
  let browser: Browser;
  let cluster: Awaited<ReturnType<typeof createCluster>>;
  let httpPort: number;

  beforeAll(async () => {
    httpPort = await freePort();
    const user = ['admin on >secret ~* +@all', 'reader on >secret ~* +@all -@write -@admin'];
    [browser, cluster] = await Promise.all([
      launchBrowser(),
      createCluster({
        'http-port': httpPort,
        'http-console-writes': 'authenticated',
        'enable-debug-command': true,
        user,
      }),
    ]);
  });
  afterAll(() => Promise.all([browser?.close(), cluster?.close()]));

  const open = (port: number) => openConsole(browser, port);

  test('the overview shows a tier', async () => {
    const port = await freePort();
    await fill((await startTiered(['--http-port', `${port}`])).client, 'k', 400, 50_000);
    await (await open(port)).see(/^1\d\S*\sMi?B of 3\d/, 'Tier');
  });

  test('protected databases are marked', async () => {
    const port = await freePort();
    await startHttpServer({ 'http-port': port, 'noeviction-databases': [0, 2] });
    const { page, go, see } = await open(port);
    await see('databases 0, 2');
    await go('Keys');
    await page.getByLabel('Database').selectOption({ label: 'Database 0 (0 keys, never evicted)' });
  });

  test('the databases of a cluster are summed, and can be sorted', async () => {
    const port = await freePort();
    const tenants = await createCluster({
      'http-port': port,
      'cluster-databases': 4,
      maxmemory: '100mb',
      'database-maxmemory': '2 1mb',
    });
    onTestFinished(() => tenants.close());
    const script = 'server.call("SELECT", ARGV[1]) return server.call("SET", KEYS[1], ARGV[2])';
    for (let i = 0; i < 30; i++) await tenants.call('EVAL', script, 1, `k${i}`, 1, 'v');
    await tenants.call('EVAL', script, 1, 'large', 2, 'x'.repeat(1 << 19));
    const { page, go, click, see } = await open(port);
    await go('Databases');
    const column = (n: number) => () => page.locator(`tbody td:nth-child(${n})`).allTextContents();
    await expect.poll(column(2)).toEqual(['0', '30', '1']);
    expect(await column(4)()).toEqual(['–', '–', '1 MB']);
    expect(await column(5)()).toEqual(['–', '–', expect.stringMatching(/^50\S*%$/)]);
    for (const [title, order] of [
      ['Size', ['2', '1', '0']],
      ['Size', ['0', '1', '2']],
      ['Keys', ['1', '2', '0']],
      ['Full', ['2', '0', '1']],
      ['Full', ['2', '0', '1']],
    ] as const) {
      await click(title);
      await expect.poll(column(1)).toEqual(order);
    }
    await expect.poll(column(6)).not.toContain('–');
    expect(await page.locator('th[aria-sort=ascending]').textContent()).toBe('Full');
    await page.getByRole('link', { name: '2', exact: true }).click();
    await see('large');
  });

  test('a time series is plotted', async () => {
    const port = await freePort();
    const { server } = await startHttpServer({ 'http-port': port });
    for (const minute of [1, 2, 5])
      await server.call('TS.ADD', 'kitchen', 1.8e12 + minute * 60_000, 20 + 1 / minute);
    const { page, go, see } = await open(port);
    await go('Keys');
    await page.getByRole('button', { name: 'kitchen' }).click();
    await see('20.2', 'Value');
    await page.locator('.chart canvas').waitFor();
  });

  test('a top-k list shows its items, and a t-digest its quantiles', async () => {
    await cluster.call('TOPK.RESERVE', 'searches', 3);
    await cluster.call('TOPK.ADD', 'searches', 'tea', 'tea', MARKUP);
    await cluster.call('TDIGEST.CREATE', 'latency');
    onTestFinished(async () => {
      for (const key of ['searches', 'latency']) await cluster.call('DEL', key);
    });
    const { page, click, go, see } = await open(httpPort);
    const cells = (name: string) => page.getByRole('region', { name }).getByRole('cell').allTextContents();
    await go('Keys');
    await click(/searches/);
    await expect.poll(() => cells('Top items')).toEqual(['tea', '2', MARKUP, '1']);
    await click(/latency/);
    await see('Nothing has been added yet');
    await cluster.call('TDIGEST.ADD', 'latency', 12, 15, 11, 240, 14);
    await click('Refresh');
    await expect
      .poll(async () => String(await cells('Quantiles')))
      .toMatch(/^Minimum,11,.*,p50,14,.*,Maximum,240$/);
  });

  test('the URL keeps the database and the key through a reload and the history', async () => {
    const port = await freePort();
    const { server } = await startHttpServer({ 'http-port': port });
    const key = Buffer.from('a&b\xff', 'latin1');
    await server.call('SET', key, 'in two');
    await server.call('MOVE', key, 2);
    await server.call('SET', key, 'in zero');
    const { page, click, go, see } = await open(port);
    await go('Keys');
    await click(/a&b/);
    await see('in zero', 'Value');
    await page.getByLabel('Database').selectOption('2');
    await see('No key selected');
    await click(/a&b/);
    await see('in two', 'Value');
    expect(new URL(page.url()).hash).toBe('#keys?db=2&key=a%26b%ff');
    await page.reload();
    await see('in two', 'Value');
    await page.evaluate('history.go(-2)');
    await see('in zero', 'Value');
    expect(await page.getByLabel('Database').inputValue()).toBe('0');
    await click('Close');
    await see('No key selected');
    expect(new URL(page.url()).hash).toBe('#keys?db=0');
  });

  test('an operator switches a group over, and the console follows the primary', async () => {
    const port = await freePort();
    const group = await createGroup({ 'http-port': port, 'http-console-writes': 'yes' });
    onTestFinished(() => group.close());
    const [first, , third] = group.sentinels.map((node) => `${node.host}:${node.port}`);
    await group.servers[1].call('ACL', 'SETUSER', 'stray');
    const { page, click, see } = await open(port);
    await see('user stray differs', 'Differences');
    await click('Switch over');
    await page.getByLabel('New primary').selectOption({ label: third });
    const release = await hold(page, 'switch-over');
    await click('Switch');
    await see('Waiting for the server');
    expect(await page.getByRole('button', { name: 'Cancel' }).isDisabled()).toBe(true);
    release();
    await page.getByRole('dialog').waitFor({ state: 'detached' });
    expect(await group.primary()).toBe(group.servers[2]);
    const picker = page.getByLabel('Node', { exact: true });
    await expect.poll(() => picker.textContent()).toContain(`Follow the primary (${third})`);
    await see(/^Primary, /);
    await picker.selectOption({ label: `${first} (replica)` });
    await see(/^Replica, /);
  });

  test('an administrator finds a key, cancels a move, and moves slots under load', async () => {
    await cluster.call('HSETEX', MARKUP, 'EX', 7000, 'FIELDS', 1, MARKUP, Buffer.from([0xff, 0, 65]));
    const load = new ClusterLoad(await ioredisClient(cluster.nodes.map(({ port }) => port)));
    onTestFinished(() => load.end().then(() => load.client.close()));
    load.begin();
    const { page, click, go, see, signIn, move } = await open(httpPort);
    await go('Cluster');
    await see('To edit keys, run commands and move slots, sign in');
    expect(await page.getByRole('button', { name: 'Move slots' }).isDisabled()).toBe(true);
    await click('Sign in');
    await signIn('admin');
    await go('Keys');
    await page.getByLabel('Pattern').fill('<img*');
    await click('Search');
    await page.getByRole('button', { name: MARKUP }).click();
    await see('\\xff\\x00A', 'Value');
    expect(await page.getByRole('cell').allTextContents()).toEqual([
      MARKUP,
      '\\xff\\x00A',
      expect.stringMatching(/^1h/),
      'EditTTLRemove',
    ]);
    expect(await page.locator('main img').count()).toBe(0);

    await go('Cluster');
    await cluster.servers[1].call('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', 1);
    await move('6000-6999', cluster.nodes[0].port);
    await click('Cancel');
    await see('cancelled', 'Recent migrations');
    await move('12000-16383', cluster.nodes[0].port);
    await see('success', 'Recent migrations');
    await see(/^0-546\d, 12000-16383$/, 'Shards');
    await go('Overview');
    await see('RPUSH', 'Busiest commands');
    await see(/, Kvasir \d+\.\d+\.\d+, up /);
    await load.end();
    expect(await load.faults()).toEqual([]);
  });

  test('a read-only user is refused', async () => {
    const { click, go, see, signIn, move } = await open(httpPort);
    await click('Sign in');
    await signIn('reader');
    await go('Clients');
    await see('Not permitted');
    await go('Cluster');
    await move('9000', cluster.nodes[0].port);
    await see(/^NOPERM User reader/);
    expect(String(await cluster.servers[1].call('CLUSTER', 'GETSLOTMIGRATIONS'))).not.toContain('9000-9000');
  });

  test('values are formatted and edited without loss, and a key is deleted', async () => {
    const { server, port } = await startHttpServer();
    await server.call('SET', 'json', '{"id":12345678901234567890,"name":"old"}', 'EX', 9000);
    await server.call('HSET', 'hash', 'field', Buffer.from('a\r\n\xff', 'latin1'));
    await server.call('JSON.SET', 'document', '$', '{"price":1.50}');
    await server.call('XADD', 'stream', 1, 'field', '[1]');
    await server.call('XGROUP', 'CREATE', 'stream', 'workers', 0);
    const { page, click, go, see } = await open(port);
    const editor = page.getByLabel('New value');
    const closed = () => page.getByRole('dialog').waitFor({ state: 'detached' });
    await go('Keys');
    await click('stream stream');
    await see('This console is read-only', 'Value');
    expect(await page.getByRole('row', { name: 'workers' }).getByRole('cell').allTextContents()).toEqual([
      'workers',
      '1',
      '0',
      '0',
      '0-0',
    ]);
    expect(await page.getByRole('button', { name: 'Delete' }).count()).toBe(0);

    await server.call('CONFIG', 'SET', 'http-console-writes', 'yes');
    await click(/^string json/);
    await see('"id": 12345678901234567890,', 'Value');
    await click('Edit value');
    const edited = (await editor.inputValue()).replace('old', 'new');
    await editor.fill(`${edited},`);
    await click('Save');
    await see('This is not valid JSON');
    await editor.fill(edited);
    await server.call('SET', 'json', 'theirs', 'KEEPTTL');
    await click('Save');
    await click('Show what is stored');
    await see('theirs', 'Stored now');
    await click('Overwrite');
    await closed();
    expect(await server.call('GET', 'json')).toBe('{"id":12345678901234567890,"name":"new"}');
    expect(await server.call('TTL', 'json')).toBeGreaterThan(0);

    await click('json document');
    await see('"price": 1.50', 'Value');
    await click('Members');
    await click('Edit');
    await editor.fill('[ 9007199254740993 ]');
    await click('Save');
    await closed();
    expect(await server.call('JSON.GET', 'document')).toBe('{"price":[9007199254740993]}');

    await click('hash hash');
    await click('Edit');
    await editor.fill(`${await editor.inputValue()}!`);
    await click('Save');
    await see('a\\r\\n\\xff!', 'Value');
    await click('Change TTL');
    await page.getByLabel('Expire in').fill('2');
    await click('Set TTL');
    await closed();
    expect(await server.call('TTL', 'hash')).toBeGreaterThan(3600);
    await click('Delete');
    await click('Cancel');
    expect(await server.call('EXISTS', 'hash')).toBe(1);
    await click('Delete');
    await click('Delete key');
    await see('3 keys', 'Results');
    expect(await server.call('EXISTS', 'hash')).toBe(0);

    expect(await page.getByText('This list is partial').count()).toBe(0);
    await server.call('MSET', ...Array.from({ length: 1000 }, (_, i) => `filler:${i}`));
    await click('Add key');
    await page.getByLabel('Name', { exact: true }).fill('added');
    await page.getByLabel('Type of the key').selectOption('hash');
    await page.getByLabel('Field', { exact: true }).fill('city');
    await page.getByPlaceholder('Value').fill('Zürich');
    await click('Create key');
    await see('Zürich', 'Value');
    await see('This list is partial', 'Results');
    expect(await server.call('HGET', 'added', 'city')).toBe('Zürich');
  });

  test('a command runs, asks before it destroys data, or is refused', async () => {
    const { server, port } = await startHttpServer({ 'http-console-writes': 'yes' });
    const { page, click, go, see } = await open(port);
    const input = page.getByRole('textbox', { name: 'Command' });
    const type = async (line: string) => {
      await input.fill(line);
      await click('Run');
    };
    await go('Run');
    await type(`RPUSH list "${MARKUP}" "é\\xff"`);
    await see('(integer) 2');
    await type('LRANGE list 0 -1');
    await see('2)é\\xff');
    expect(await page.locator('main img').count()).toBe(0);
    await type('SUBSCRIBE news');
    await see('SUBSCRIBE was not sent.');
    await input.press('ArrowUp');
    await expect.poll(() => input.inputValue()).toBe('SUBSCRIBE news');
    await type('FLUSHALL');
    await see('This deletes every key');
    await click('Cancel');
    expect(await server.call('DBSIZE')).toBe(1);
    await click('Run');
    await click('Run command');
    await expect.poll(() => server.call('DBSIZE')).toBe(0);
  });

  test('a command runs once although the browser sends it again after a lost connection', async () => {
    const { server, port } = await startHttpServer({ 'http-console-writes': 'yes' });
    await server.call('RPUSH', 'queue', 'a', 'b', 'c');
    let sent = 0;
    // Closes the connection in place of the first response to the confirmed command.
    const relay = createServer((client) => {
      const upstream = connect(port, '127.0.0.1');
      let cut = false;
      client.on('data', (chunk) => {
        cut ||= chunk.includes('"confirmed":true') && ++sent === 1;
        upstream.write(chunk);
      });
      upstream.on('data', (chunk) => (cut ? client.destroy() : client.write(chunk)));
      client.on('error', () => {}).on('close', () => upstream.destroy());
      upstream.on('error', () => {}).on('close', () => client.destroy());
    });
    onTestFinished(() => void relay.close());
    await once(relay.listen(0, '127.0.0.1'), 'listening');
    const { page, click, go, see } = await open((relay.address() as AddressInfo).port);
    await go('Run');
    await page.getByRole('textbox', { name: 'Command' }).fill('LPOP queue');
    await click('Run');
    await click('Run command');
    await see('may or may not take effect');
    expect(await server.call('LRANGE', 'queue', 0, -1)).toEqual(['b', 'c']);
  });

  test('memory is estimated from a sample that does not favour the first slots', async () => {
    const port = await freePort();
    const tagged = await createCluster({ 'http-port': port });
    onTestFinished(() => tagged.close());
    // Both tags are on the first node, in slots 3300 and 5061.
    for (const prefix of ['early:{b}', 'late:{bar}'])
      await tagged.call('MSET', ...Array.from({ length: 3000 }, (_, i) => [`${prefix}:${i}`, 'x']).flat());
    await tagged.call('SET', 'big:{foo}', 'x'.repeat(5000));
    const { page, click, go, see } = await open(port);
    await go('Memory');
    await see('Every key was measured.');
    await see('big:{foo}', 'Largest keys');
    await page.getByLabel('Sample size').selectOption('1000');
    await see('These figures are estimates from a sample.');
    await page.getByRole('button', { name: 'Sample again' }).waitFor();
    for (const name of ['early:*', 'late:*']) {
      const keys = await page.getByRole('row', { name }).getByRole('cell').nth(3).textContent();
      expect(keys).toMatch(/^[23](\.\d+)?k$/);
    }
    await click('late:*');
    await see('late:{bar}:<id>', 'By prefix');
    await page.getByRole('button', { name: 'big:{foo}' }).first().click();
    await see('5,000', 'Value');
  });

  test('a password is required, clients are filtered, and a lost server comes back', async () => {
    const { server, port } = await startHttpServer({
      requirepass: 'secret',
      'commandlog-request-larger-than': 200,
    });
    await server.call('CLIENT', 'SETNAME', '<img/src=x>');
    await server.call('SET', MARKUP, 'x'.repeat(200));
    const { page, click, go, see, signIn } = await open(port);
    await signIn('', 'wrong');
    await see('Wrong user or password.');
    await signIn('');
    await go('Clients');
    await page.getByLabel('Operator').selectOption('is not');
    await page.getByLabel('Value').fill('kvasir-http');
    await click('Add filter');
    await see('1 connection');
    await see('<img/src=x>');
    await go('Command log');
    await click('Large requests');
    await see(`SET "${MARKUP}"`);

    await server.call(
      'FT.CREATE',
      'books',
      'PREFIX',
      1,
      'book:',
      'SCHEMA',
      'title',
      'TEXT',
      ...'v VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2'.split(' '),
    );
    for (let i = 1; i <= 21; i++) await server.call('HSET', `book:${i}`, 'title', `École ${MARKUP}`);
    for (const [i, v] of [
      [21, 'AB'],
      [1, 'AZ'],
      [22, 'long'],
    ] as const)
      await server.call('HSET', `book:${i}`, 'v', v);
    await go('Search');
    await see('title TEXT');
    await page.getByLabel('Query').fill('(école');
    await click('Search');
    await see('Syntax error');
    await page.getByLabel('Query').fill('école');
    await click('Search');
    await see('21 results');
    await see(`École ${MARKUP}`);
    await click('Next');
    await see('book:21');
    await see('blob size 4 (expected size 2)');
    await see('[65, 66]');
    await click('find similar');
    await see('[65, 90]');
    await see('576');

    await server.close();
    await see('Connection lost');
    await server.listen();
    await page.getByText('Connection lost').waitFor({ state: 'detached' });
    await server.call('CONFIG', 'SET', 'requirepass', 'changed');
    await page.getByLabel('Password').waitFor();
  });
});
