/** A directory has a snapshot and an AOF. A start serves the newer data. histories.test.ts has the crashes. */
import { randomBytes } from 'node:crypto';
import {
  chmodSync,
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { createServer } from 'kvasir';
import { describe, expect, onTestFinished, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';
import { freePort, KvasirProcess } from '../../support/kvasir-process.js';
import { infoField, linked, same } from '../../support/replication.js';
import { RespError } from '../../support/resp-client.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const [ON, OFF, IMPLIED] = [{ appendonly: true }, { appendonly: false }, { appendfsync: 'always' }];

/** Returns the value of `order` at the start. */
async function run(dir: string, options: object, commands: string[] = [], { save = true } = {}) {
  const server = createServer({ dir, loglevel: 'nothing', 'enable-debug-command': 'yes', ...options });
  await server.listen();
  try {
    const found = await server.call('GET', 'order');
    for (const [name, ...args] of commands.map((line) => line.split(' '))) await server.call(name!, ...args);
    return found;
  } finally {
    await server.close({ save });
  }
}

const filesIn = (dir: string) =>
  readdirSync(dir, { recursive: true, encoding: 'utf8' })
    .map((name) => join(dir, name))
    .filter((path) => statSync(path).isFile());

const contents = (dir: string) =>
  filesIn(dir).map((path) => [path, statSync(path).mtimeMs, readFileSync(path, 'latin1')]);

async function expectRefusal(dir: string, options: object) {
  const before = contents(dir);
  await expect(run(dir, options)).rejects.toThrow(/has been replaced.*move .*aof.* away.*move .*rdb away/);
  expect(contents(dir)).toEqual(before);
}

/** Starts kvasir-server with save points. */
async function startPlain(dir: string, ...options: string[]) {
  const server = await KvasirProcess.start(dir, ['--save', '3600 1', ...options]);
  onTestFinished(() => server.kill());
  return { server, client: await server.connect() };
}

/** Makes the directory one of Valkey's, which keeps no record. */
function dropRecord(dir: string) {
  for (const path of filesIn(dir)) if (path.endsWith('.order')) rmSync(path);
  const path = join(dir, 'dump.rdb');
  const bytes = readFileSync(path, 'latin1').replaceAll('kvasir-', 'others-');
  writeFileSync(path, `${bytes.slice(0, -8)}${'\0'.repeat(8)}`, 'latin1');
}

function ageAof(dir: string) {
  for (const path of filesIn(join(dir, 'appendonlydir'))) utimesSync(path, 1e9, 1e9);
}

const unloadedIn = (dir: string) => join(dir, 'unloaded', readdirSync(join(dir, 'unloaded'))[0]!);

describe.each([
  ['given', ON],
  ['implied', IMPLIED],
])('with the AOF %s, a start', (_, options) => {
  test.each<[string, (dir: string) => Promise<unknown>]>([
    [
      'a run without the AOF',
      async (dir) => run(dir, ON, ['SET order old']).then(() => run(dir, OFF, ['SET order new'])),
    ],
    [
      'CONFIG SET appendonly no',
      (dir) => run(dir, ON, ['SET order old', 'CONFIG SET appendonly no', 'SET order new']),
    ],
  ])('loads the snapshot after %s, also in a copy', async (_, history) => {
    const [dir, copy] = [temporaryDirectory(), temporaryDirectory()];
    await history(dir);
    cpSync(dir, copy, { recursive: true });
    for (const each of [dir, dir, copy]) expect(await run(each, options, [], { save: false })).toBe('new');
    expect(readdirSync(dir).sort()).toEqual(['appendonlydir', 'dump.rdb']);
  });

  test('loads a snapshot that was copied in beside an unused AOF', async () => {
    const [dir, other] = [temporaryDirectory(), temporaryDirectory()];
    await run(dir, ON);
    await run(other, OFF, ['SET order new']);
    cpSync(join(other, 'dump.rdb'), join(dir, 'dump.rdb'));
    expect(await run(dir, options)).toBe('new');
  });

  test('is refused after an earlier snapshot was copied back, and both remedies work', async () => {
    const [dir, copy] = [temporaryDirectory(), temporaryDirectory()];
    await run(dir, options, ['SET order old']);
    const backup = readFileSync(join(dir, 'dump.rdb'));
    await run(dir, options, ['SET order new']);
    writeFileSync(join(dir, 'dump.rdb'), backup);
    await expectRefusal(dir, options);
    cpSync(dir, copy, { recursive: true });
    rmSync(join(dir, 'appendonlydir'), { recursive: true });
    rmSync(join(copy, 'dump.rdb'));
    expect([await run(dir, options), await run(copy, options)]).toEqual(['old', 'new']);
  });

  test("prefers Valkey's later snapshot, and keeps the AOF", async () => {
    const dir = temporaryDirectory();
    await run(dir, ON, ['SET order old']);
    await run(dir, OFF, ['SET order new']);
    dropRecord(dir);
    ageAof(dir);
    expect(await run(dir, options)).toBe('new');
    expect(await run(unloadedIn(dir), ON)).toBe('old');
  });

  test('loads the AOF that began from a snapshot, after any number of unsaved runs', async () => {
    const dir = temporaryDirectory();
    await run(dir, OFF, ['SET order old']);
    expect(await run(dir, options, [], { save: false })).toBe('old');
    expect(await run(dir, options, ['SET order new'], { save: false })).toBe('old');
    expect(await run(dir, options)).toBe('new');
  });
});

test('a server without an AOF loads a newer one, and leaves its torn tail alone', async () => {
  const dir = temporaryDirectory();
  await run(dir, ON, ['SET order old', 'SAVE', 'SET order new'], { save: false });
  writeFileSync(filesIn(dir).find((path) => path.endsWith('.incr.aof'))!, '*3\r\n$3\r\nSE', { flag: 'a' });
  const before = contents(dir);
  for (const options of [{ ...OFF, journal: false }, { save: '' }])
    expect(await run(dir, options, [], { save: false })).toBe('new');
  expect(contents(dir)).toEqual(before);
});

test.each(['.base.rdb', '.incr.aof', '.manifest'])(
  'a damaged %s stops the start, unless appendonly is no',
  async (suffix) => {
    const dir = temporaryDirectory();
    await run(dir, ON, ['SET order old', 'SAVE', 'SET order new'], { save: false });
    const path = filesIn(dir).find((each) => each.endsWith(suffix))!;
    const bytes = readFileSync(path);
    writeFileSync(
      path,
      suffix === '.base.rdb'
        ? bytes.subarray(0, -12)
        : Buffer.concat([bytes, Buffer.from('damage\r\n'), bytes]),
    );
    for (const options of [IMPLIED, { save: '' }])
      await expect(run(dir, options)).rejects.toThrow('cannot be loaded');
    expect(await run(dir, OFF)).toBe('old');
    expect(existsSync(join(unloadedIn(dir), path.slice(dir.length)))).toBe(true);
    expect(await run(dir, IMPLIED)).toBe('old');
  },
);

test('an AOF of a single file is loaded by a reader, and in place of an unused AOF', async () => {
  const dir = temporaryDirectory();
  const write = () =>
    writeFileSync(join(dir, 'appendonly.aof'), '*3\r\n$3\r\nSET\r\n$5\r\norder\r\n$3\r\nnew\r\n');
  write();
  expect(await run(dir, { save: '' })).toBe('new');
  rmSync(join(dir, 'appendonly.aof'));
  await run(dir, IMPLIED);
  write();
  for (let i = 0; i < 2; i++) expect(await run(dir, IMPLIED)).toBe('new');
});

test('a retired AOF of a single file does not come back beside an unused one', async () => {
  const dir = temporaryDirectory();
  writeFileSync(join(dir, 'appendonly.aof'), '*3\r\n$3\r\nSET\r\n$5\r\norder\r\n$3\r\nold\r\n');
  await run(dir, OFF, ['SET other 1', 'SAVE', 'FLUSHALL']);
  for (let i = 0; i < 2; i++) expect(await run(dir, IMPLIED)).toBe(null);
});

describe('kvasir-server with save points', () => {
  test('keeps the writes that a script takes out of the AOF, as its snapshot does', async () => {
    const dir = temporaryDirectory();
    const { server, client } = await startPlain(dir);
    await client.send('EVAL', "server.set_repl(server.REPL_NONE) server.call('SET', 'order', 'new')", 0);
    await server.kill('SIGTERM');
    expect(await (await startPlain(dir)).client.send('GET', 'order')).toBe('new');
  });

  test('does not take a snapshot of no bytes for an empty one', async () => {
    const dir = temporaryDirectory();
    writeFileSync(join(dir, 'dump.rdb'), '');
    await expect(startPlain(dir)).rejects.toThrow(/rdb file reading failure/);
  });

  test('keeps the snapshot of a full sync, for those who copy it', async () => {
    const [dir, copy] = [temporaryDirectory(), temporaryDirectory()];
    const primary = await startPlain(temporaryDirectory(), '--repl-diskless-sync-delay', '0');
    await primary.client.send('SET', 'order', 'new');
    const replica = await startPlain(dir, '--replicaof', '127.0.0.1', `${primary.server.port}`);
    await linked(replica.client);
    cpSync(join(dir, 'dump.rdb'), join(copy, 'dump.rdb'));
    expect(await run(copy, OFF)).toBe('new');
  });

  test('after a clean stop with an AOF loads the snapshot, and the AOF if that is damaged', async () => {
    const [dir, policy] = [
      temporaryDirectory(),
      ['--maxmemory-policy', 'allkeys-lfu', '--lfu-log-factor', '0'],
    ];
    const first = await startPlain(dir, ...policy, '--appendonly', 'yes');
    await first.client.pipeline([['SET', 'order', 'x'.repeat(10)], ...Array(50).fill(['GET', 'order'])]);
    await first.server.kill('SIGTERM');
    const second = await startPlain(dir, ...policy);
    expect(await second.client.send('OBJECT', 'FREQ', 'order')).toBeGreaterThan(40);
    await second.client.send('SET', 'later', 'y'.repeat(10));
    await second.server.kill();
    const third = await startPlain(dir, '--appendonly', 'yes');
    expect(await third.client.send('DBSIZE')).toBe(2);
    await third.client.send('SET', 'large', randomBytes(20_000));
    await third.server.kill('SIGTERM');
    const bytes = readFileSync(join(dir, 'dump.rdb'));
    writeFileSync(join(dir, 'dump.rdb'), bytes.fill(0, 10_000, 10_010));
    expect(await (await startPlain(dir)).client.send('DBSIZE')).toBe(3);
  });

  test('records its AOF in the configuration only if CONFIG SET asks for it', async () => {
    const config = join(temporaryDirectory(), 'kvasir.conf');
    writeFileSync(config, '');
    const server = await startKvasir(['--save', '3600 1', '--appendfsync', 'always'], { config });
    onTestFinished(() => server.kill());
    const client = await server.connect();
    expect(
      await client.pipeline([
        ['CONFIG', 'GET', 'appendonly'],
        ['CONFIG', 'REWRITE'],
      ]),
    ).toEqual([['appendonly', 'yes'], 'OK']);
    expect(readFileSync(config, 'latin1')).not.toMatch(/^appendonly /m);
    await client.pipeline([
      ['CONFIG', 'SET', 'appendonly', 'yes'],
      ['CONFIG', 'REWRITE'],
    ]);
    expect(readFileSync(config, 'latin1')).toMatch(/^appendonly yes/m);
  });

  test('keeps its snapshot if a failed full sync has left it empty', async () => {
    const dir = temporaryDirectory();
    const slow = [
      '--repl-diskless-sync-delay',
      '0',
      '--rdb-key-save-delay',
      '20000',
      '--rdbcompression',
      'no',
    ];
    const primary = await startPlain(temporaryDirectory(), ...slow);
    await primary.client.pipeline(Array.from({ length: 1000 }, (_, i) => ['SET', i, randomBytes(20_000)]));
    const { server, client } = await startPlain(dir, '--repl-diskless-load', 'flush-before-load');
    await client.pipeline([
      ['SET', 'order', 'kept'],
      ['SAVE'],
      ['REPLICAOF', '127.0.0.1', primary.server.port],
    ]);
    await server.logged(/Loading DB in memory/);
    await primary.server.kill();
    await expect.poll(() => client.send('PING')).toBe('PONG');
    expect(await client.pipeline([['REPLICAOF', 'NO', 'ONE'], ['DBSIZE']])).toEqual(['OK', 0]);
    await expect.poll(() => infoField(client, 'aof_rewrite_in_progress')).toBe('0');
    await server.kill('SIGTERM');
    expect(await (await startPlain(dir)).client.send('GET', 'order')).toBe('kept');
  });

  test('keeps its writes through a crash', async () => {
    const dir = temporaryDirectory();
    const { server, client } = await startPlain(dir);
    await client.pipeline([['SET', 'order', 'old'], ['SAVE'], ['SET', 'order', 'new']]);
    await server.kill();
    expect(await (await startPlain(dir)).client.send('GET', 'order')).toBe('new');
  });

  test('locks its snapshot against a second writer, but not against readers', async () => {
    const dir = temporaryDirectory();
    const { server, client } = await startPlain(dir, '--repl-diskless-sync-delay', '0');
    await client.pipeline([['SET', 'order', 'old'], ['SAVE'], ['SET', 'order', 'new']]);
    const before = contents(dir);
    for (const appendonly of ['yes', 'no'])
      await expect(startPlain(dir, '--appendonly', appendonly)).rejects.toThrow('Another server saves to');
    const reader = await KvasirProcess.start(dir, []);
    onTestFinished(() => reader.kill());
    const second = await reader.connect();
    expect(await second.pipeline([['GET', 'order'], ['SAVE']])).toEqual(['new', expect.any(RespError)]);
    expect(contents(dir)).toEqual(before);
    await second.send('REPLICAOF', '127.0.0.1', server.port);
    await linked(second);
    expect(contents(dir)).toContainEqual(before.find(([path]) => path === join(dir, 'dump.rdb')));
  });

  test('resumes replication after a clean restart of either side, while keys expire', async () => {
    const dirs = [temporaryDirectory(), temporaryDirectory()];
    const port = await freePort();
    const start = async (i: number) => {
      const options = ['--save', '3600 1', '--hz', '500', '--repl-diskless-sync-delay', '0'];
      const server = await (i === 0
        ? KvasirProcess.launch(dirs[0]!, options, { port })
        : KvasirProcess.launch(dirs[1]!, [...options, '--replicaof', '127.0.0.1', `${port}`]));
      onTestFinished(() => server.kill());
      await server.ready();
      return { server, client: await server.connect() };
    };
    const pair = [await start(0), await start(1)];
    await linked(pair[1]!.client);
    for (const i of [1, 0]) {
      await pair[0]!.client.pipeline([
        ['SELECT', 3],
        ['INCR', 'count'],
        ['EVAL', "for i = 1, 5000 do server.call('SET', i, 1, 'PX', 1 + i % 700) end", 0],
      ]);
      await pair[i]!.server.kill('SIGTERM');
      pair[i] = await start(i);
      expect(await infoField(pair[i]!.client, 'journal_status')).toBe('live');
      await expect.poll(() => infoField(pair[0]!.client, 'sync_partial_ok')).toBe('1');
    }
    expect(await infoField(pair[0]!.client, 'sync_full')).toBe('0');
    await pair[0]!.client.send('SELECT', 3);
    await expect.poll(() => pair[0]!.client.send('DBSIZE')).toBe(1);
    await same(pair[0]!.client, pair[1]!.client);
  });

  test('keeps its AOF from a server of another dbfilename, and from a copy of its snapshot', async () => {
    const dir = temporaryDirectory();
    const { server, client } = await startPlain(
      dir,
      '--enable-protected-configs',
      'yes',
      '--appendfsync',
      'always',
    );
    const rename = (name: string) => ['CONFIG', 'SET', 'dbfilename', name];
    await client.pipeline([
      ['SET', 'order', 'old'],
      rename('saved.rdb'),
      ['SAVE'],
      rename('dump.rdb'),
      ['SAVE'],
    ]);
    cpSync(join(dir, 'dump.rdb'), join(dir, 'copied.rdb'));
    await client.send('SET', 'order', 'new');
    await server.kill();
    for (const [name, order] of [
      ['saved', 'old'],
      ['copied', 'old'],
      ['other', null],
      ['dump', 'new'],
    ]) {
      const visitor = await startPlain(dir, '--dbfilename', `${name}.rdb`, '--appendonly', 'yes');
      expect(await visitor.client.send('GET', 'order')).toBe(order);
      await visitor.server.kill();
    }
  });

  test.each(['SAVE', 'PING'])(
    'keeps what DEBUG POPULATE has added through %s and a stop',
    async (command) => {
      const dir = temporaryDirectory();
      const { server, client } = await startPlain(dir, '--enable-debug-command', 'yes');
      await client.pipeline([['DEBUG', 'POPULATE', 1000], [command]]);
      await server.kill(command === 'SAVE' ? 'SIGKILL' : 'SIGTERM');
      expect(await (await startPlain(dir)).client.send('DBSIZE')).toBe(1000);
    },
  );

  test("uses the AOF of a directory's owner, whatever its name", async () => {
    const [dir, options] = [temporaryDirectory(), { ...ON, appendfilename: 'shop.aof' }];
    await run(dir, options, ['SET order old'], { save: false });
    const { server, client } = await startPlain(dir);
    expect(await client.send('SET', 'order', 'new', 'GET')).toBe('old');
    await server.kill('SIGTERM');
    expect(await run(dir, options)).toBe('new');
  });
});

test('embedded servers in one directory keep their own writes without a save', async () => {
  const dir = temporaryDirectory();
  const names = ['dump.rdb', 'a.rdb', 'b c.rdb'];
  for (const dbfilename of names)
    await run(dir, { dbfilename, ...IMPLIED }, [`SET order ${names.indexOf(dbfilename)}`], { save: false });
  for (const options of [IMPLIED, ON])
    for (const [i, dbfilename] of names.entries())
      expect(await run(dir, { dbfilename, ...options }, [], { save: false })).toBe(`${i}`);
});

test('an AOF that is named after its snapshot is not passed over', async () => {
  const [dir, options] = [temporaryDirectory(), { dbfilename: 'app.rdb' }];
  await run(dir, { ...options, ...ON }, ['SET order old'], { save: false });
  expect(await run(dir, { ...options, save: '' })).toBe('old');
  const { server, client } = await startPlain(dir, '--dbfilename', 'app.rdb');
  expect(await client.send('SET', 'order', 'new', 'GET')).toBe('old');
  await server.kill();
  expect(await run(dir, options)).toBe('new');
});

test('a snapshot that is also the base, as 0.9.0 restores it, does not hide later writes', async () => {
  const [dir, other] = [temporaryDirectory(), temporaryDirectory()];
  await run(dir, ON, ['SET order new'], { save: false });
  await run(other, OFF, ['SET order restored']);
  for (const path of filesIn(dir)) if (path.endsWith('.order')) rmSync(path);
  for (const name of ['dump.rdb', 'appendonlydir/appendonly.aof.1.base.rdb'])
    cpSync(join(other, 'dump.rdb'), join(dir, name));
  expect(await (await startPlain(dir)).client.send('GET', 'order')).toBe('new');
});

async function crashStandalone(dir: string, dbfilename: string) {
  const server = await KvasirProcess.start(dir, ['--dbfilename', dbfilename, '--appendonly', 'yes']);
  await (await server.connect()).pipeline([['SAVE'], ['SET', 'order', 'new']]);
  await server.kill();
}

test('an embedded server does not begin a second AOF beside one of the usual name that is its own', async () => {
  const [dir, options] = [temporaryDirectory(), { dbfilename: 'app.rdb' }];
  await crashStandalone(dir, 'app.rdb');
  expect(await run(dir, options)).toBe('new');
});

test("an embedded server does not load another's AOF of the usual name", async () => {
  const [dir, other] = [temporaryDirectory(), { dbfilename: 'b.rdb', ...ON }];
  await run(dir, OFF, ['SET order mine']);
  await crashStandalone(dir, 'b.rdb');
  expect(await run(dir, IMPLIED)).toBe('mine');
  const fresh = temporaryDirectory();
  await run(fresh, IMPLIED, ['SET order mine'], { save: false });
  expect([await run(fresh, other), await run(fresh, IMPLIED)]).toEqual([null, 'mine']);
});

test('an embedded server that has dropped appendonly before its first save keeps its AOF', async () => {
  const [dir, options] = [temporaryDirectory(), { dbfilename: 'app.rdb' }];
  await run(dir, { ...options, ...ON, appendfilename: 'appendonly.aof' }, ['SET order mine'], {
    save: false,
  });
  expect(await run(dir, options)).toBe('mine');
});

test('a server with appendonly keeps its AOF when its snapshot is renamed', async () => {
  const dir = temporaryDirectory();
  await run(dir, ON, ['SET order old', 'SAVE', 'SET order new'], { save: false });
  renameSync(join(dir, 'dump.rdb'), join(dir, 'app.rdb'));
  expect(await run(dir, { dbfilename: 'app.rdb', ...ON })).toBe('new');
});

test("the AOF of a replica's full sync is not taken by another server in the directory", async () => {
  const [dir, primary] = [temporaryDirectory(), createServer({ 'repl-diskless-sync-delay': 0 })];
  onTestFinished(() => primary.close());
  const replica = createServer({ dir, replicaof: ['127.0.0.1', (await primary.listen()).port] });
  await primary.call('SET', 'order', 'mine');
  await replica.listen();
  await replica.synced();
  await replica.close();
  expect(await run(dir, { dbfilename: 'b.rdb', ...ON }, ['SET order other'])).toBeNull();
  expect(await run(dir, IMPLIED)).toBe('mine');
});

test('an AOF loads although rename-command has removed commands in it', async () => {
  const dir = temporaryDirectory();
  await run(dir, IMPLIED, ['SET order old', 'FUNCTION FLUSH', 'FLUSHALL', 'SET order new'], { save: false });
  const removed = ['SELECT', 'FLUSHALL', 'FUNCTION'].map((name) => [name, '']);
  expect(await run(dir, { 'rename-command': removed, ...IMPLIED })).toBe('new');
});

test('after reset(), the files have neither the old data nor a gap', async () => {
  const [dir, copy] = [temporaryDirectory(), temporaryDirectory()];
  const server = createServer({ dir });
  onTestFinished(() => server.close());
  await server.listen();
  await server.call('SET', 'order', 'old');
  await server.reset();
  server.callSync('APPEND', 'order', 'new');
  await server.call('PING');
  cpSync(dir, copy, { recursive: true });
  expect(await run(copy, IMPLIED)).toBe('new');
});

test('a start waits for the files of a server that has just been closed', async () => {
  const dir = temporaryDirectory();
  const old = createServer({ dir });
  await old.listen();
  await old.call('SET', 'order', 'kept');
  const closed = old.close();
  expect(await run(dir, IMPLIED)).toBe('kept');
  await closed;
});

test('a snapshot whose keys have expired does not stop the second start', async () => {
  const dir = temporaryDirectory();
  await run(dir, OFF, ['DEBUG SET-ACTIVE-EXPIRE 0', 'SET order old PX 1', 'DEBUG SLEEP 0.01']);
  for (let i = 0; i < 2; i++) expect(await run(dir, IMPLIED, [], { save: false })).toBeNull();
});

test.each([{ save: '' }, { journal: false }])(
  'an embedded server with %j writes no file before it saves',
  async (options) => {
    const dir = temporaryDirectory();
    await run(dir, options, ['SET order 1'], { save: false });
    expect(readdirSync(dir)).toEqual([]);
  },
);

test("new files are not for other accounts, and a replaced file keeps its owner's and group's rights", async () => {
  const dir = temporaryDirectory();
  const modes = () =>
    Object.fromEntries(
      filesIn(dir).map((path) => [
        /\w+$/.exec(path.replace('.base.rdb', '.base'))![0],
        statSync(path).mode & 0o777,
      ]),
    );
  const server = await KvasirProcess.launch(dir, ['--appendonly', 'yes'], {
    wrapper: ['sh', '-c', 'umask 022; exec "$@"', 'sh'],
  });
  onTestFinished(() => server.kill());
  await server.ready();
  const client = await server.connect();
  await client.pipeline([['SET', 'k', 1], ['SAVE']]);
  expect(modes()).toEqual({ rdb: 0o640, base: 0o640, aof: 0o640, manifest: 0o640, order: 0o640 });
  for (const [mode, save] of [
    [0o600, 'SAVE'],
    [0o644, 'BGSAVE'],
    [0o400, 'BGSAVE'],
  ] as const) {
    const aofMode = (mode | 0o200) & 0o770;
    for (const path of filesIn(dir)) chmodSync(path, path.endsWith('dump.rdb') ? mode : aofMode);
    for (const [command, done] of [
      [save, /DB saved on disk/],
      ['BGREWRITEAOF', /rewrite finished successfully/],
    ] as const) {
      const from = server.log.length;
      await client.send(command);
      await server.logged(done, from);
    }
    await expect
      .poll(modes)
      .toEqual({ rdb: mode & 0o770, base: aofMode, aof: aofMode, manifest: aofMode, order: aofMode });
  }
});
