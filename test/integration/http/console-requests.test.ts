/** The console in Chromium: a request does what was typed, and its result lasts only as long as it is true. */
import { createServer } from 'kvasir';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { hasBrowser, hold, launchBrowser, openConsole } from '../../support/browser.js';
import { freePort } from '../../support/kvasir.js';
import { RespClient } from '../../support/resp-client.js';

describe.skipIf(!hasBrowser)('console', () => {
  let browser: Browser;
  let server: ReturnType<typeof createServer>;
  let httpPort: number;
  let port: number;
  beforeAll(async () => {
    [httpPort, port] = [await freePort(), await freePort()];
    server = createServer({ port, 'http-port': httpPort, 'http-console-writes': 'yes', loglevel: 'nothing' });
    [browser] = await Promise.all([launchBrowser(), server.listen()]);
  });
  afterAll(() => Promise.all([browser?.close(), server?.close({ save: false })]));

  const run = (line: string) => server.call(...(line.split(' ') as [string]));

  /** Empties the server, runs the lines, and opens a screen. */
  async function start(screen: string, ...lines: string[]) {
    for (const line of ['FLUSHALL', ...lines]) await run(line);
    const tab = await openConsole(browser, httpPort);
    const { page } = tab;
    await tab.go(screen);
    const closed = () => page.getByRole('dialog').waitFor({ state: 'detached' });
    const column = (region: string, n: number) => () =>
      page.getByRole('region', { name: region }).locator(`tbody td:nth-child(${n})`).allTextContents();
    return { ...tab, closed, column, input: page.getByRole('textbox', { name: 'Command' }) };
  }

  test('Search names the field that is invalid now, not one that has been corrected', async () => {
    const { column, page } = await start(
      'Search',
      'FT.CREATE hashes PREFIX 1 h: SCHEMA price NUMERIC place GEO v VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2',
      'HSET h:1 price cheap place here',
      'HSET h:1 price 1.5e3',
      'HSET h:2 place 13.4,52.5 v long',
      'HSET h:3 v longer',
      'FT.CREATE documents ON JSON PREFIX 1 j: SCHEMA $.price AS price NUMERIC $.name AS name TAG',
      'JSON.SET j:1 $ {"price":"cheap","name":1}',
      'JSON.SET j:1 $.price [1,2]',
      'JSON.SET j:2 $ {"name":{}}',
    );
    const blamed = async (index: string) => {
      const [keys, fields] = await Promise.all([1, 2].map((n) => column(`Left out of ${index}`, n)()));
      return Object.fromEntries(keys!.map((key, i) => [key, fields![i]]));
    };
    await expect.poll(() => blamed('hashes')).toEqual({ 'h:1': 'place', 'h:2': 'v', 'h:3': 'v' });
    await expect.poll(() => blamed('documents')).toEqual({ 'j:1': 'name', 'j:2': 'name' });
    expect(await page.getByRole('row', { name: 'h:1' }).textContent()).toContain(
      "Invalid geo string: 'here'",
    );
  });

  test('results belong to the chosen index, and come back with the history', async () => {
    const { page, click, go, see } = await start(
      'Search',
      ...['a', 'b'].map((name) => `FT.CREATE ${name} PREFIX 1 ${name}: SCHEMA title TEXT`),
      'HSET a:1 title café',
      'HSET b:1 title café',
      'HSET b:2 title café',
    );
    await page.getByLabel('Index').selectOption('a');
    await page.getByLabel('Query').fill('café');
    await click('Search');
    await see('1 result in a');
    await page.getByLabel('Index').selectOption('b');
    await see('2 results in b');
    expect(await page.getByText('a:1').count()).toBe(0);
    await go('Overview');
    await see('Busiest commands');
    await page.goBack();
    await see('2 results in b');
    expect(await page.getByLabel('Query').inputValue()).toBe('café');
    await run('FT.DROPINDEX b');
    await page.getByText('b:1').waitFor({ state: 'detached' });
  });

  test('a value that shrinks or changes its type leaves its later page', async () => {
    const many = Array.from({ length: 150 }, (_, i) => `item${i}`).join(' ');
    const { page, click, see } = await start('Keys', `SET k ${'x'.repeat(20_000)}`);
    await click('string k');
    for (const [change, shown, grow] of [
      [['SET k short'], 'short', ['DEL k', `RPUSH k ${many}`]],
      [['LTRIM k 0 1'], 'item1', [`RPUSH k ${many}`]],
      [['DEL k', `SET k start${'x'.repeat(500)}`], /^startx/, []],
    ] as const) {
      await click('Next');
      await see('Page 2');
      await page.getByText('Loading…').waitFor({ state: 'detached' });
      for (const line of change) await run(line);
      await click('Refresh');
      await see(shown, 'Value');
      await page.getByText('Page 2').waitFor({ state: 'detached' });
      for (const line of grow) await run(line);
      await click('Refresh');
    }
  });

  test('names are stored as they are typed, unless escapes are chosen', async () => {
    const path = String.raw`C:\temp\new`;
    const { page, click, see, closed } = await start('Keys');
    await click('Add key');
    await page.getByLabel('Name', { exact: true }).fill(path);
    await page.getByLabel('Type of the key').selectOption('hash');
    await page.getByLabel('Field', { exact: true }).fill(path);
    await page.getByPlaceholder('Value').fill(path);
    await click('Create key');
    await expect
      .poll(() => page.getByLabel('Database', { exact: true }).textContent())
      .toContain('Database 0 (1 key)');
    await click('Add field');
    await page.getByLabel('Field', { exact: true }).fill(String.raw`a\tb`);
    await page.getByPlaceholder('Value').fill(String.raw`\x41\n`);
    await page.getByRole('checkbox').check();
    await click('Add');
    await closed();
    expect(await server.call('HGETALL', path)).toEqual([path, path, 'a\tb', 'A\n']);

    await click('Rename');
    expect(await page.getByLabel('New name').inputValue()).toBe(path);
    await page.getByLabel('New name').fill(String.raw`${path}\tree`);
    await click('Rename key');
    await closed();
    expect(await run('KEYS *')).toEqual([String.raw`${path}\tree`]);
    await page.getByLabel('Pattern').fill(String.raw`C:\temp*`);
    await click('Search');
    await see(String.raw`write \\ to find one`);

    await server.call('SET', 'tab\t\\', 1);
    await page.getByLabel('Pattern').fill('tab*');
    await click('Search');
    await click(/^string tab/);
    await click('Rename');
    await page.getByLabel('New name').fill(`${await page.getByLabel('New name').inputValue()}2`);
    await click('Rename key');
    await closed();
    expect(await run('KEYS tab*')).toEqual(['tab\t\\2']);
  });

  test('pasted lines keep their database, also while the user is on another screen', async () => {
    const { page, click, go, see, input } = await start('Run');
    const release = await hold(page, 'command');
    await input.fill('INCR a\nDEL a\nINCR b');
    await click('Run');
    await page.getByLabel('Database').selectOption('3');
    await see('Running in database 0');
    await go('Keys');
    await see('No key selected');
    release();
    await see('waits for your confirmation');
    await go('Run');
    await click('Run command');
    await expect.poll(() => run('MGET a b')).toEqual([null, '1']);
    expect(await run('INFO keyspace')).not.toContain('db3');
  });

  test('lines that have not run are kept in the input, or else listed', async () => {
    const { page, click, go, see, input } = await start('Run', 'SET text x');
    const release = await hold(page, 'command');
    await input.fill('INCR text\nINCR skipped');
    await click('Run');
    await see('Running in database 0');
    await input.fill('ECHO next');
    release();
    await page.getByRole('listitem').filter({ hasText: 'INCR skipped' }).getByText('Not run').waitFor();
    await input.press('ArrowUp');
    await expect.poll(() => input.inputValue()).toBe('INCR skipped');
    await input.press('ArrowDown');
    await go('Overview');
    await see('Busiest commands');
    await go('Run');
    expect([await input.inputValue(), await run('EXISTS skipped')]).toEqual(['ECHO next', 0]);
  });

  test('no dialog can be cancelled while its write is on its way', async () => {
    const { page, click, see, closed } = await start('Keys', 'HSET h a 1');
    await click('hash h');
    for (const [opener, endpoint, label, text, confirm] of [
      ['Edit', 'replace', 'New value', '2', 'Save'],
      ['Change TTL', 'expire', 'Expire in', '2', 'Set TTL'],
      ['Remove', 'remove', null, '', 'Remove field'],
      ['Add key', 'create', 'Name', 'added', 'Create key'],
      ['Rename', 'rename', 'New name', 'renamed', 'Rename key'],
      ['Delete', 'delete', null, '', 'Delete key'],
    ] as const) {
      const release = await hold(page, endpoint);
      await click(opener);
      if (label !== null) await page.getByLabel(label, { exact: true }).fill(text);
      await click(confirm);
      await see('Waiting for the server');
      for (let i = 0; i < 3; i++) await page.keyboard.press('Escape');
      expect(await page.getByRole('button', { name: 'Cancel' }).isDisabled()).toBe(true);
      release();
      await closed();
      if (text === 'added' || text === 'renamed') await see(text, 'Value');
    }
    expect(await run('DBSIZE')).toBe(0);
  });

  test("a write that fails after the browser's Back is reported", async () => {
    const { page, click, see } = await start('Keys', 'MSET a 1 taken 2');
    const release = await hold(page, 'rename');
    await click('string a');
    await click('Rename');
    await page.getByLabel('New name').fill('taken');
    await click('Rename key');
    await page.goBack();
    await see('No key selected');
    release();
    await see('A key of this name exists');
  });

  test('several "is not" filters add up, and stay during a visit to another screen', async () => {
    for (const name of ['one', 'two', 'three']) {
      const client = await RespClient.connect({ port });
      onTestFinished(() => client.close());
      await client.send('CLIENT', 'SETNAME', name);
    }
    const { page, click, go, see } = await start('Clients');
    const names = async () => (await page.locator('tbody td:nth-child(3)').allTextContents()).join();
    await page.getByLabel('Operator').selectOption('is not');
    for (const name of ['one', 'two']) {
      await page.getByLabel('Value').fill(name);
      await click('Add filter');
    }
    await go('Overview');
    await see('Busiest commands');
    await page.goBack();
    await expect.poll(names).toContain('three');
    expect(await names()).not.toMatch(/one|two/);
    await click('Name is not one ×');
    await expect.poll(names).toContain('one');
  });

  test('long names can be told apart in every list', async () => {
    const filler = 'tenant-of-a-long-name/'.repeat(12);
    const names = ['A', 'B'].flatMap((middle) =>
      ['1', '2'].map((end) => `${filler}${middle}${filler}${end}`),
    );
    const { page, click, go, see, column } = await start(
      'Keys',
      ...names.map((key) => `HSET ${key} ${names.map((field) => `${field} x`).join(' ')}`),
      'FT.CREATE all SCHEMA title TEXT',
    );
    const distinct = (texts: () => Promise<string[]>) =>
      expect.poll(async () => new Set(await texts()).size).toBe(4);
    const listed = page.locator('.key-list bdi');
    await distinct(() => listed.allTextContents());
    expect(await listed.evaluateAll((all) => all.some((one) => one.scrollWidth > one.clientWidth))).toBe(
      false,
    );
    await listed.first().click();
    await distinct(column('Value', 1));
    await go('Memory');
    await distinct(column('Largest keys', 1));
    await go('Search');
    await page.getByLabel('Query').fill('*');
    await click('Search');
    await see('4 results');
    await distinct(() => page.locator('table').last().locator('tbody td:first-child').allTextContents());
  });

  test('a large hash, set or sorted set is filtered', async () => {
    const { page, click, see, column } = await start('Overview');
    const names = Array.from({ length: 60_000 }, (_, i) => `name:${i}`);
    await server.call('HSET', 'h', ...names.flatMap((name) => [name, 1]));
    await server.call('SADD', 's', ...names.slice(0, 500));
    await server.call('ZADD', 'z', ...names.slice(0, 500).flatMap((name) => [1, name]));
    await page.getByRole('link', { name: 'Keys' }).click();
    const filter = async (pattern: string) => {
      await page.getByLabel('Filter by name').fill(pattern);
      await click('Filter');
    };
    for (const key of ['set s', 'zset z', 'hash h']) {
      await click(key);
      await see(new RegExp(`^${key.split(' ')[1]}$`), 'Value');
      await filter('*e:432');
      await expect.poll(column('Value', 1)).toEqual(['name:432']);
    }
    await filter('absent');
    await see('No matching elements');
  });

  test('a filter covers the whole of a large hash after Refresh, and says when more may match', async () => {
    const { page, click, see, column } = await start('Overview');
    await server.call('HSET', 'h', ...Array.from({ length: 50_000 }, (_, i) => [`name:${i}`, 1]).flat());
    await page.getByRole('link', { name: 'Keys' }).click();
    await click('hash h');
    const filter = async (pattern: string) => {
      await page.getByLabel('Filter by name').fill(pattern);
      await click('Filter');
    };
    await filter('new:*');
    await see('No matching elements');
    // Some of them are in each part of the scan.
    const added = Array.from({ length: 12 }, (_, i) => `new:${i + 10}`);
    await server.call('HSET', 'h', ...added.flatMap((name) => [name, 1]));
    await click('Refresh');
    await expect.poll(async () => (await column('Value', 1)()).sort()).toEqual(added);
    expect(await page.getByText('More elements may match').count()).toBe(0);
    await filter('name:1*');
    await see('More elements may match');
  });

  test('names with brackets are found as they are typed, and spaces at their ends are shown', async () => {
    const { page, click, column } = await start('Overview', 'MSET cart[1] a cart1 b cart[2] c');
    const fields = ['item[0]', 'item[0] ', ...Array.from({ length: 20 }, (_, i) => `other${i}`)];
    await server.call('HSET', 'cart[1] ', ...fields.flatMap((field) => [field, 1]));
    await page.getByRole('link', { name: 'Keys' }).click();
    const found = () => page.locator('.key-list bdi').allTextContents();
    for (const [pattern, names] of [
      ['cart[1]', ['cart[1]', 'cart1']],
      ['cart[1]*', ['cart[1]', 'cart[1]\\x20', 'cart1']],
      ['cart[1]\\x20', ['cart[1]\\x20']],
    ] as const) {
      await page.getByLabel('Pattern').fill(pattern);
      await click('Search');
      await expect.poll(found).toEqual(names);
    }
    await click(/^hash/);
    await page.getByLabel('Filter by name').fill('item[0]*');
    await click('Filter');
    await expect.poll(column('Value', 1)).toEqual(['item[0]', 'item[0]\\x20']);
  });

  test('Escape asks before it discards typed text, also in a dialog above another', async () => {
    const { page, click, see } = await start('Memory', 'SET note old');
    await page.getByRole('button', { name: 'note' }).first().click();
    const editor = page.getByRole('dialog', { name: 'Edit value' });
    const text = page.getByLabel('New value');
    await click('Edit value');
    await text.waitFor();
    await page.keyboard.press('Escape');
    await editor.waitFor({ state: 'detached' });

    await click('Edit value');
    await text.fill('new');
    for (let i = 0; i < 3; i++) await page.keyboard.press('Escape');
    await click('Keep editing');
    expect(await text.inputValue()).toBe('new');
    await page.keyboard.press('Escape');
    await click('Discard');
    await editor.waitFor({ state: 'detached' });
    await see('old', 'Value');
  });

  test('Memory measures a database of moderate size whole, and follows a deletion and a new name', async () => {
    const { page, click, see, column } = await start('Overview', 'CONFIG SET hotkeys-top-k 16');
    onTestFinished(async () => void (await run('CONFIG SET hotkeys-top-k 0')));
    await server.call('MSET', ...Array.from({ length: 12_000 }, (_, i) => [`k:${i}`, 'x']).flat());
    await server.call('MSET', 'huge', 'x'.repeat(9000), 'large', 'x'.repeat(5000));
    await page.getByRole('link', { name: 'Memory' }).click();
    await see('Every key was measured');
    const largest = async () => (await column('Largest keys', 1)())[0];
    const open = (name: string) =>
      page.getByRole('region', { name: 'Largest keys' }).getByRole('button', { name }).click();
    await open('huge');
    await click('Delete');
    await click('Delete key');
    await expect.poll(largest).toBe('large');
    await click('Close');
    await see('12,001', 'Estimate');
    await open('large');
    await click('Rename');
    await page.getByLabel('New name').fill('renamed');
    await click('Rename key');
    await expect.poll(largest).toBe('renamed');
  });

  test('Search begins with its query, gives every invalid value, and links its keys', async () => {
    const { page, click, see, column } = await start(
      'Search',
      'FT.CREATE items PREFIX 1 i: SCHEMA price NUMERIC',
      'HSET i:1 price cheap',
      'HSET i:2 price dear',
      'HSET i:3 price 5',
    );
    await expect.poll(async () => (await column('Left out of items', 3)()).sort()).toEqual(['cheap', 'dear']);
    const [query, list] = [page.getByLabel('Query'), page.getByRole('region', { name: 'Left out of' })];
    expect((await query.boundingBox())!.y).toBeLessThan((await list.boundingBox())!.y);
    await query.fill('@price:[1 9]');
    await click('Search');
    for (const [name, value] of [
      ['i:3', /^5$/],
      ['i:1', 'cheap'],
    ] as const) {
      await page.getByRole('link', { name }).click();
      await see(value, 'Value');
      await page.goBack();
    }
  });

  test('the Overview shows no replication traffic without a replica', async () => {
    const { page } = await start('Overview', 'CONFIG SET appendonly no');
    const legend = (name: string) =>
      page.getByRole('region', { name }).locator('.legend b').first().textContent();
    // A replica that has gone leaves a backlog, whose offset grows.
    const replica = await RespClient.connect({ port });
    await replica.send('PSYNC', '?', -1);
    replica.close();
    await expect.poll(() => run('INFO replication')).toContain('connected_slaves:0');
    const offset = async () => /master_repl_offset:(\d+)/.exec(`${await run('INFO replication')}`)![1];
    const before = await offset();
    for (let samples = 0; samples < 3; samples++) {
      await run('INCR written');
      await page.waitForResponse('**/api/stats');
    }
    expect(await offset()).not.toBe(before);
    expect([await legend('Requests'), await legend('Replication')]).toEqual([
      expect.stringMatching(/^\d/),
      '–',
    ]);
  });

  test('Back and a reload keep the pattern and the type', async () => {
    const { page, click, go, see } = await start('Keys', 'SADD é:1 a', 'SET é:2 a', 'SADD job a');
    const search = () => Promise.all(['Pattern', 'Type'].map((label) => page.getByLabel(label).inputValue()));
    await page.getByLabel('Pattern').fill('é:*');
    await click('Search');
    await see('2 keys', 'Results');
    await page.getByLabel('Type').selectOption('set');
    await see('1 key', 'Results');
    await click('set é:1');
    await go('Memory');
    await see('Largest keys');
    await page.goBack();
    await see('1 key', 'Results');
    await page.reload();
    await see('é:1', 'Value');
    expect(await search()).toEqual(['é:*', 'set']);
    await page.evaluate('history.go(-2)');
    await see('2 keys', 'Results');
    expect(await search()).toEqual(['é:*', '']);
  });
});
