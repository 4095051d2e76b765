/** The console in Chromium: it acts on what the user has chosen, and what it shows is true. */
import { createCluster } from 'kvasir';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { hasBrowser, launchBrowser, openConsole } from '../../support/browser.js';
import { startCluster } from '../../support/cluster.js';
import { startHttpServer } from '../../support/http.js';
import { freePort } from '../../support/kvasir.js';
import { KVASIR, ToolProcess } from '../../support/tool-process.js';

describe.skipIf(!hasBrowser)('console', () => {
  let browser: Browser;
  beforeAll(async () => {
    browser = await launchBrowser();
  });
  afterAll(() => browser?.close());

  /** Starts a server, runs the lines, and opens a screen. */
  async function start(screen: string, ...lines: string[]) {
    const { server, port } = await startHttpServer({ 'http-console-writes': 'yes' });
    const run = (line: string) => server.call(...(line.split(' ') as [string]));
    for (const line of lines) await run(line);
    const tab = await openConsole(browser, port);
    const { page } = tab;
    await tab.go(screen);
    const inRow = (name: string, button: string) =>
      page.getByRole('row', { name }).getByRole('button', { name: button, exact: true }).click();
    const closed = () => page.getByRole('dialog').waitFor({ state: 'detached' });
    const input = page.getByRole('textbox', { name: 'Command' });
    return { ...tab, server, run, inRow, closed, input };
  }

  test('all screens share one database, which may be empty', async () => {
    const { page, click, go, see, run, input } = await start('Keys', 'SET n 100');
    await page.getByLabel('Database').selectOption('15');
    await see('This database is empty');
    for (const screen of ['Memory', 'Search', 'Overview', 'Run']) {
      await go(screen);
      await page.getByRole('link', { name: screen }).and(page.locator('[aria-current]')).waitFor();
      if (screen !== 'Overview') expect(await page.getByLabel('Database').inputValue()).toBe('15');
    }
    await page.reload();
    await input.fill('INCR n');
    await click('Run');
    await see('db 15');
    expect(await run('GET n')).toBe('100');
    await page.getByLabel('Database').selectOption('0');
    await go('Keys');
    await click('string n');
    await see('100', 'Value');
  });

  test('pasted lines run one by one, up to an error or a question', async () => {
    const { page, click, see, run, input } = await start('Run');
    await input.fill('\ufeffRPUSH l a\r\n\r\nRPUSH l b\r\n');
    await input.press('Enter');
    await see('(integer) 2');
    await input.fill('RPUSH l c\nRPUSH l "d');
    await click('Run');
    await see('A quote is not closed');
    await input.fill('INCR l\nRPUSH l c');
    await click('Run');
    await see('WRONGTYPE');
    expect([await input.inputValue(), await run('LRANGE l 0 -1')]).toEqual(['RPUSH l c', ['a', 'b']]);
    await input.fill('LPOP l\nRPUSH l c\nDEL l');
    await click('Run');
    await click('Run command');
    await page.getByRole('dialog').getByText('DEL l').waitFor();
    await click('Cancel');
    expect([await input.inputValue(), await run('LRANGE l 0 -1')]).toEqual(['DEL l', ['b', 'c']]);
  });

  test('an element that has moved is neither edited nor removed in place of another', async () => {
    const { click, see, run, inRow, closed } = await start(
      'Keys',
      'RPUSH l one two',
      'JSON.SET j $ ["one","two"]',
    );
    await click('list l');
    await see('two', 'Value');
    await run('LPUSH l two');
    await inRow('1 two', 'Edit');
    await see('has changed or moved');
    await click('Cancel');
    await inRow('2 two', 'Remove');
    await run('LPUSH l zero');
    await click('Remove element');
    await see('has changed or moved');
    await click('Cancel');
    await inRow('3 two', 'Remove');
    await click('Remove element');
    await closed();
    expect(await run('LRANGE l 0 -1')).toEqual(['zero', 'two', 'one']);
    await click('json j');
    await click('Members');
    await run('JSON.ARRINSERT j $ 0 0');
    await inRow('two', 'Edit');
    await see('has changed or moved');
  });

  test.each([
    ['list', 'RPUSH k job-A job-B', 'LPUSH k new', 'LRANGE k 0 -1'],
    ['json', 'JSON.SET k $ ["job-A","job-B"]', 'JSON.ARRINSERT k $ 0 0', 'JSON.GET k'],
  ])(
    'an element of a %s that moves during its edit cannot be overwritten',
    async (type, fill, shift, read) => {
      const { page, click, see, run, inRow } = await start('Keys', fill);
      await click(`${type} k`);
      if (type === 'json') await click('Members');
      await inRow('job-B', 'Edit');
      await page.getByLabel('New value').fill('"fixed"');
      await run(shift);
      const stored = await run(read);
      await click('Save');
      await see('has changed or moved');
      expect(await page.getByRole('button', { name: /Show what is stored|Overwrite/ }).count()).toBe(0);
      expect([await page.getByLabel('New value').inputValue(), await run(read)]).toEqual(['"fixed"', stored]);
    },
  );

  test('a double click or a held Enter does not run the lines after a failed one', async () => {
    const { page, click, see, run, input } = await start('Run');
    const { mouse, keyboard } = page;
    const button = page.getByRole('button', { name: 'Run', exact: true });
    const secondClick = async () => {
      await button.hover();
      await mouse.down({ clickCount: 2 });
      await mouse.up({ clickCount: 2 });
    };
    const holdOn = (target: typeof input) => () => target.focus().then(() => keyboard.down('Enter'));
    const gestures = [
      [() => click('Run'), secondClick],
      [holdOn(input), holdOn(input)],
      [holdOn(button), holdOn(button)],
    ];
    for (const [i, [begin, repeat]] of gestures.entries()) {
      await input.fill('SELECT 3\nINCRBY balance 500');
      await begin!();
      await expect.poll(() => input.inputValue()).toBe('INCRBY balance 500');
      await button.waitFor();
      await repeat!();
      await keyboard.up('Enter');
      await input.fill(`ECHO end-${i}`);
      await click('Run');
      await see(new RegExp(`^end-${i}$`));
      expect(await run('GET balance')).toBeNull();
    }
  });

  test('a confirmation describes the key as it is now', async () => {
    const { page, click, see, run, inRow } = await start('Keys', 'HSET h a 1');
    await click('hash h');
    await see('Add field');
    await run('HSET h b 2 c 3');
    await click('Delete');
    await see('(hash, 3 elements)');
    await run('HDEL h c');
    await see('(hash, 2 elements)');
    await click('Cancel');
    await page.getByRole('row', { name: 'b 2' }).waitFor();
    await run('HDEL h a');
    await inRow('b 2', 'Remove');
    await see('It is the last one');
  });

  test('a double click confirms one command, and not the next one too', async () => {
    const { page, click, run, input } = await start('Run', 'MSET a 1 b 2');
    await input.fill('DEL a\nDEL b\nINCR c');
    await click('Run');
    await click('Run command');
    await page.getByRole('dialog').getByText('DEL b').waitFor();
    await page.mouse.down({ clickCount: 2 });
    await page.mouse.up({ clickCount: 2 });
    await page.evaluate('new Promise(requestAnimationFrame)');
    expect(await page.getByRole('dialog').getByText('DEL b').count()).toBe(1);
    await click('Cancel');
    expect(await run('MGET a b')).toEqual([null, '2']);
  });

  test('long elements that start alike are told apart', async () => {
    const prefix = 'x'.repeat(20_000);
    const { page, click, see, run, closed } = await start('Keys', `RPUSH l ${prefix}a`);
    await click('list l');
    await click('Remove');
    await run(`LPUSH l ${prefix}b`);
    await click('Remove element');
    await see('has changed or moved');
    await click('Cancel');
    await page.getByRole('button', { name: 'Remove', exact: true }).nth(1).click();
    await click('Remove element');
    await closed();
    expect(await run('LRANGE l 0 -1')).toEqual([`${prefix}b`]);
  });

  test('an open key says that it has changed, or expired', async () => {
    const { click, see, run } = await start('Keys', 'SET k first');
    await click('string k');
    await see('first', 'Value');
    await run('SET k other');
    await see('This key has changed', 'Value');
    await click('Refresh');
    await see('other', 'Value');
    await run('PEXPIRE k 1');
    await see('This key no longer exists', 'Value');
  });

  test('choosing a type searches with the typed pattern', async () => {
    const { page, see } = await start('Keys', 'SADD user:1 a', 'SADD job:1 a', 'SET user:2 a');
    await see('3 keys', 'Results');
    await page.getByLabel('Pattern').fill('user:*');
    await page.getByLabel('Type').selectOption('set');
    await see('1 key', 'Results');
    await see('user:1', 'Results');
  });

  test('a key is renamed, but not over another', async () => {
    const { page, click, see, run } = await start('Keys', 'SET old v EX 9000', 'SET taken kept');
    await click(/^string old/);
    await click('Rename');
    await page.getByLabel('New name').fill('taken');
    await click('Rename key');
    await see('A key of this name exists');
    await page.getByLabel('New name').fill('fresh');
    await click('Rename key');
    await see('fresh', 'Results');
    await see('fresh', 'Value');
    expect(await run('MGET old taken fresh')).toEqual([null, 'kept', 'v']);
    expect(await run('TTL fresh')).toBeGreaterThan(0);
  });

  test('a field is added, given a TTL and removed, and so is a member', async () => {
    const { page, click, see, run, inRow, closed } = await start('Keys', 'HSET h name Ada', 'ZADD z 1 one');
    await click('hash h');
    await click('Add field');
    await page.getByLabel('Field', { exact: true }).fill('name');
    await page.getByPlaceholder('Value').fill('secret');
    await click('Add');
    await see('This field exists');
    await page.getByLabel('Field', { exact: true }).fill('token');
    await click('Add');
    await inRow('token', 'TTL');
    await page.getByLabel('Expire in').fill('2');
    await click('Set TTL');
    await see(/^[12]h/, 'Value');
    expect([await run('HTTL h FIELDS 2 name token'), await run('TTL h')]).toEqual([
      [-1, expect.closeTo(7200, -3)],
      -1,
    ]);
    await inRow('token', 'TTL');
    await click('Remove TTL');
    await closed();
    expect(await run('HTTL h FIELDS 1 token')).toEqual([-1]);
    await inRow('Ada', 'Remove');
    await click('Remove field');
    await closed();
    expect(await run('HGETALL h')).toEqual(['token', 'secret']);

    await click('zset z');
    await click('Add member');
    await page.getByLabel('Score').fill('2');
    await page.getByPlaceholder('Value').fill('two');
    await click('Add');
    await see('two', 'Value');
    await inRow('one', 'Remove');
    await click('Remove member');
    await closed();
    expect(await run('ZRANGE z 0 -1 WITHSCORES')).toEqual(['two', '2']);
  });

  test('further samples of memory cover all keys', async () => {
    const { page, click, see, server } = await start('Overview');
    await server.call('MSET', ...Array.from({ length: 2900 }, (_, i) => [`k:${i}`, 'x']).flat());
    const keys = (await server.call('SCAN', 0, 'COUNT', 9000))[1];
    await server.call('SET', keys.at(-200), 'x'.repeat(500_000));
    await page.getByRole('link', { name: 'Memory' }).click();
    await see('Every key was measured');
    await page.getByLabel('Sample size').selectOption('1000');
    await see('These figures are estimates');
    const large = page.getByRole('region', { name: 'Largest keys' }).getByText(/^\d{3} KB$/);
    await page.getByRole('button', { name: 'Sample again' }).waitFor();
    expect(await large.count()).toBe(0);
    for (let i = 0; i < 2; i++)
      await Promise.all([page.waitForResponse('**/api/sample'), click('Sample again')]);
    await large.waitFor();
  });

  test('Search lists the documents that are left out now', async () => {
    const index = 'FT.CREATE items PREFIX 1 it[em: SCHEMA price NUMERIC';
    const writes = ['broken', 'fixed', 'gone'].map((name) => `HSET it[em:${name} price ${name}`);
    const { page, run, see } = await start(
      'Search',
      index,
      ...writes,
      'HSET it[em:fixed price 1',
      'SET it[em:text x',
    );
    const rows = () =>
      page.getByRole('region', { name: 'Left out of items' }).locator('tbody tr').allTextContents();
    await expect
      .poll(rows)
      .toEqual([
        expect.stringMatching(/^it.em:gone.*Invalid numeric value/),
        expect.stringMatching(/^it.em:brokenprice/),
      ]);
    await run('DEL it[em:gone');
    await expect.poll(rows).toEqual([expect.stringContaining('broken')]);
    await run('HSET it[em:broken price 2');
    await page.getByRole('region', { name: 'Left out of' }).waitFor({ state: 'detached' });
    await see('price NUMERIC');
  });

  test('a query with a syntax error is sent once', async () => {
    const { page, click, see } = await start('Search', 'FT.CREATE items SCHEMA name TEXT');
    let queries = 0;
    page.on('request', (request) => request.url().endsWith('/api/search') && queries++);
    await page.getByLabel('Query').fill('(a');
    await click('Search');
    await see('Syntax error');
    // The statistics are polled every second, and a retry would come after two.
    for (let i = 0; i < 4; i++) await page.waitForResponse('**/api/stats');
    expect(queries).toBe(1);
  });

  test('JSON keeps its own escapes, and previews end with a whole character', async () => {
    const json = String.raw`{"path":"C:\\dir","quote":"\""}`;
    const long = `a${'é'.repeat(9000)}`;
    const { page, click, see } = await start(
      'Keys',
      `HSET h json ${json} text C:\\dir long ${long}`,
      `SET ${long.slice(0, 150)} v`,
    );
    await click('hash h');
    await see(json, 'Value');
    await see(/^C:\\\\dir$/, 'Value');
    expect(await page.locator('main').textContent()).not.toContain('\\xc3');
    await click('more');
    await see(long.slice(0, 8000), 'Value');
    expect(await page.locator('main').textContent()).not.toContain('\\xc3');
  });

  test('a snapshot is not denied after CONFIG RESETSTAT', async () => {
    const { page, see, run } = await start('Overview');
    await see(/^none after /);
    await expect.poll(() => run('INFO server')).toMatch(/uptime_in_seconds:([3-9]|\d\d)/);
    await run('SAVE');
    await run('CONFIG RESETSTAT');
    await page.reload();
    await expect
      .poll(() => page.getByText('Last snapshot', { exact: true }).locator('..').textContent())
      .toMatch(/^Last snapshot\d/);
  });

  test('a lost reply to a new key is not called a failure', async () => {
    const { page, click, run } = await start('Keys');
    await page.route('**/api/create', (route) => route.fetch().then(() => route.abort()));
    await click('Add key');
    await page.getByLabel('Name', { exact: true }).fill('added');
    await click('Create key');
    await page.getByRole('status').getByText('may or may not take effect').waitFor();
    expect(await run('EXISTS added')).toBe(1);
  });

  test('a lost reply to a move is not called a failure, and a move that fails shows at the top', async () => {
    const port = await freePort();
    const cluster = await createCluster({
      'http-port': port,
      'http-console-writes': 'yes',
      'enable-debug-command': true,
    });
    onTestFinished(() => cluster.close());
    await cluster.servers[1].call('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', 1);
    const { page, click, go, see, move } = await openConsole(browser, port);
    await page.route('**/api/migrate', (route) =>
      route
        .fetch()
        .then(() => route.fulfill({ status: 502, contentType: 'text/html', body: '<h1>Bad Gateway' })),
    );
    await go('Cluster');
    await move('6000-6999', cluster.nodes[0].port);
    await page.getByRole('status').getByText('may or may not take effect').waitFor();
    await click('Close');
    await see('6000-6999', 'Migrations in progress');
    await cluster.servers[1].call('FLUSHALL');
    const alert = page.getByRole('alert').filter({ hasText: /slots 6000-6999 .* has failed/ });
    expect((await alert.boundingBox())!.y).toBeLessThan(200);
    await click('Dismiss');
    await alert.waitFor({ state: 'detached' });
  });

  test('a dead primary is no shard once it has been replaced', async () => {
    const members = await startCluster(3, 1);
    onTestFinished(() => Promise.all(members.map(({ server }) => server.kill())).then(() => {}));
    const port = await freePort();
    const args = ['console', `127.0.0.1:${members[0]!.server.port}`, '--http-port', port];
    await new ToolProcess([...KVASIR, ...args]).printed(`${port}`);
    await members[2]!.server.kill();
    const { go, see } = await openConsole(browser, port);
    await go('Cluster');
    await see('former primary', 'Shards');
    await see('3 shards, 6 nodes');
  });
});
