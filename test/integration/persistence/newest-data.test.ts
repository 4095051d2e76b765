/** A directory has a snapshot and an AOF. A start serves the newer data, or refuses and leaves both alone. */
import {
  chmodSync,
  cpSync,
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
import { KvasirProcess } from '../../support/kvasir-process.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const [ON, OFF, IMPLIED] = [{ appendonly: true }, { appendonly: false }, {}];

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

async function expectRefusal(dir: string, options: object, reason: string) {
  const before = contents(dir);
  await expect(run(dir, options)).rejects.toThrow(
    new RegExp(`${reason}.*move .*aof.* away.*move .*rdb away`),
  );
  expect(contents(dir)).toEqual(before);
}

/** Makes the snapshot one of Valkey's, which records nothing of the AOF. */
function dropRecord(dir: string) {
  const path = join(dir, 'dump.rdb');
  const bytes = readFileSync(path, 'latin1').replace('kvasir-aof', 'other-name');
  writeFileSync(path, `${bytes.slice(0, -8)}${'\0'.repeat(8)}`, 'latin1');
}

/** Changes the time in an RDB file's header, as if the file were a copy of an older one. */
function backdate(path: string, seconds: number) {
  const bytes = readFileSync(path);
  const at = bytes.indexOf('ctime') + 'ctime'.length + 1;
  bytes.writeInt32LE(bytes.readInt32LE(at) - seconds, at);
  writeFileSync(path, bytes.fill(0, bytes.length - 8));
}

function ageAof(dir: string) {
  for (const path of filesIn(join(dir, 'appendonlydir'))) utimesSync(path, 1e9, 1e9);
}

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
  ])('is refused after %s, and both remedies work', async (_, history) => {
    const [dir, copy] = [temporaryDirectory(), temporaryDirectory()];
    await history(dir);
    cpSync(dir, copy, { recursive: true });
    for (const each of [dir, copy]) await expectRefusal(each, options, 'with the AOF off');
    rmSync(join(dir, 'appendonlydir'), { recursive: true });
    rmSync(join(copy, 'dump.rdb'));
    expect([await run(dir, options), await run(copy, options)]).toEqual(['new', 'old']);
  });

  test('is refused if a snapshot was copied in beside an unused AOF', async () => {
    const [dir, other] = [temporaryDirectory(), temporaryDirectory()];
    await run(dir, ON);
    await run(other, OFF, ['SET order new']);
    cpSync(join(other, 'dump.rdb'), join(dir, 'dump.rdb'));
    await expectRefusal(dir, options, 'never had any data');
  });

  test('loads the AOF beside an empty snapshot that a run without it has saved', async () => {
    const dir = temporaryDirectory();
    await run(dir, ON, ['SET order new'], { save: false });
    await run(dir, OFF);
    expect(await run(dir, options)).toBe('new');
  });

  test('loads the AOF that began from a snapshot, after any number of unsaved runs', async () => {
    const dir = temporaryDirectory();
    await run(dir, OFF, ['SET order old']);
    expect(await run(dir, options, [], { save: false })).toBe('old');
    expect(await run(dir, options, ['SET order new'], { save: false })).toBe('old');
    expect(await run(dir, options)).toBe('new');
  });
});

describe('a newer snapshot without a record', () => {
  const WRITES = [
    'DEBUG SET-ACTIVE-EXPIRE 0',
    'SET order old',
    'SET soon 1 PX 1000000',
    'HSET h f 1',
    'HPEXPIRE h 1 FIELDS 1 f',
    'JSON.SET j $ [1.50]',
  ];

  test('of a clean shutdown lets an implied AOF load', async () => {
    const dir = temporaryDirectory();
    await run(dir, ON, WRITES);
    dropRecord(dir);
    ageAof(dir);
    expect(await run(dir, IMPLIED)).toBe('old');
  });

  test.each([0, 3])(
    'with other data stops an implied AOF that lacks its last %d bytes, but not a given one',
    async (cut) => {
      const dir = temporaryDirectory();
      await run(dir, ON, WRITES);
      await run(dir, OFF, ['SET order new']);
      const increment = filesIn(dir).find((path) => path.endsWith('.incr.aof'))!;
      writeFileSync(increment, readFileSync(increment).subarray(0, -cut || undefined));
      dropRecord(dir);
      ageAof(dir);
      await expectRefusal(dir, IMPLIED, 'has other data');
      expect(await run(dir, ON)).toBe('old');
    },
  );

  test('that is older than the AOF counts only once it has been copied in', async () => {
    const dir = temporaryDirectory();
    await run(dir, OFF, ['SET order old']);
    await run(dir, ON, ['SET order new'], { save: false });
    dropRecord(dir);
    backdate(join(dir, 'dump.rdb'), 100);
    utimesSync(join(dir, 'dump.rdb'), 1e9, 1e9);
    expect(await run(dir, IMPLIED, [], { save: false })).toBe('new');
    utimesSync(join(dir, 'dump.rdb'), 4e9, 4e9);
    await expectRefusal(dir, IMPLIED, 'has other data');
  });

  test('stops an abandoned AOF that was copied last', async () => {
    const dir = temporaryDirectory();
    await run(dir, ON, ['SET order old']);
    await run(dir, OFF, ['SET order new']);
    dropRecord(dir);
    backdate(join(dir, 'dump.rdb'), 100);
    backdate(join(dir, 'appendonlydir/appendonly.aof.1.base.rdb'), 200);
    await expectRefusal(dir, IMPLIED, 'has other data');
  });
});

test("another server's newer snapshot stops an implied AOF", async () => {
  const [dir, other] = [temporaryDirectory(), temporaryDirectory()];
  await run(dir, IMPLIED, ['SET order old']);
  await run(other, OFF, ['SET order new']);
  ageAof(dir);
  cpSync(join(other, 'dump.rdb'), join(dir, 'dump.rdb'));
  await expectRefusal(dir, IMPLIED, 'has other data');
});

test('kvasir-server without appendonly does not ignore an AOF that began after the snapshot', async () => {
  const dir = temporaryDirectory();
  await run(dir, OFF, ['SET order old']);
  await run(dir, ON, ['SET order new'], { save: false });
  backdate(join(dir, 'dump.rdb'), 100);
  await expect(KvasirProcess.start(dir, [])).rejects.toThrow('Set appendonly yes to start from the AOF');
});

test.each([
  ['no snapshot', ['SET order new']],
  ['an older snapshot', ['SET order old', 'SAVE', 'SET order new']],
])('kvasir-server without appendonly does not ignore an AOF beside %s', async (_, commands) => {
  const dir = temporaryDirectory();
  await run(dir, ON, commands, { save: false });
  const refused = await KvasirProcess.launch(dir, ['--save', '3600 1']);
  expect(await refused.exited).toBe(1);
  expect(refused.log).toMatch(/Set appendonly yes to start from the AOF, or appendonly no/);
  expect(await run(dir, ON)).toBe('new');
  const started = await KvasirProcess.start(dir, ['--save', '3600 1']);
  onTestFinished(() => started.kill());
  expect(await (await started.connect()).send('GET', 'order')).toBe('new');
});

test('embedded servers in one directory keep their own writes without a save', async () => {
  const dir = temporaryDirectory();
  const names = ['dump.rdb', 'a.rdb', 'b c.rdb'];
  for (const dbfilename of names)
    await run(dir, { dbfilename }, [`SET order ${names.indexOf(dbfilename)}`], { save: false });
  for (const options of [IMPLIED, ON])
    for (const [i, dbfilename] of names.entries())
      expect(await run(dir, { dbfilename, ...options }, [], { save: false })).toBe(`${i}`);
});

test('an AOF that is named after its snapshot is not passed over', async () => {
  const [dir, options] = [temporaryDirectory(), { dbfilename: 'app.rdb' }];
  await run(dir, { ...options, ...ON }, ['SET order old'], { save: false });
  await expect(run(dir, { ...options, save: '' })).rejects.toThrow('has writes that app.rdb lacks');
  expect(await run(dir, options)).toBe('old');
  const server = await KvasirProcess.start(dir, ['--dbfilename', 'app.rdb', '--save', '3600 1']);
  await (await server.connect()).send('SET', 'order', 'new');
  await server.kill('SIGTERM');
  await expectRefusal(dir, options, 'with the AOF off');
});

test('a snapshot that is also the base, as after a restore, starts until the AOF has writes', async () => {
  const dir = temporaryDirectory();
  await run(dir, ON, [], { save: false });
  const other = temporaryDirectory();
  await run(other, OFF, ['SET order restored']);
  for (const name of ['dump.rdb', 'appendonlydir/appendonly.aof.1.base.rdb'])
    cpSync(join(other, 'dump.rdb'), join(dir, name));
  utimesSync(join(dir, 'dump.rdb'), 1e9, 1e9);
  const server = await KvasirProcess.start(dir, []);
  onTestFinished(() => server.kill());
  expect(await (await server.connect()).send('GET', 'order')).toBe('restored');
  await server.kill();
  expect(await run(dir, ON, ['SET order new'], { save: false })).toBe('restored');
  await expect(KvasirProcess.start(dir, [])).rejects.toThrow('Set appendonly yes to start from the AOF');
});

async function crashStandalone(dir: string, dbfilename: string) {
  const server = await KvasirProcess.start(dir, ['--dbfilename', dbfilename, '--appendonly', 'yes']);
  await (await server.connect()).pipeline([['SAVE'], ['SET', 'order', 'new']]);
  await server.kill();
}

test('an embedded server does not begin a second AOF beside one of the usual name that may be its own', async () => {
  const [dir, options] = [temporaryDirectory(), { dbfilename: 'app.rdb' }];
  await crashStandalone(dir, 'app.rdb');
  await expect(run(dir, options)).rejects.toThrow("If it is this server's, set appendonly yes");
  expect(await run(dir, { ...options, ...ON })).toBe('new');
});

test("an embedded server does not load another's AOF of the usual name", async () => {
  const [dir, other] = [temporaryDirectory(), { dbfilename: 'b.rdb', ...ON }];
  await run(dir, OFF, ['SET order mine']);
  await crashStandalone(dir, 'b.rdb');
  await expectRefusal(dir, IMPLIED, 'has other data');
  const fresh = temporaryDirectory();
  await run(fresh, IMPLIED, ['SET order mine'], { save: false });
  expect([await run(fresh, other), await run(fresh, IMPLIED)]).toEqual([null, 'mine']);
});

test('an embedded server that has dropped appendonly before its first save is refused', async () => {
  const [dir, options] = [temporaryDirectory(), { dbfilename: 'app.rdb' }];
  await run(dir, { ...options, ...ON, appendfilename: 'appendonly.aof' }, ['SET order mine'], {
    save: false,
  });
  await expect(run(dir, options)).rejects.toThrow("If it is this server's, set appendonly yes");
  expect(await run(dir, { ...options, ...ON })).toBe('mine');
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

test('an AOF that another program has begun beside the implied one is not passed over', async () => {
  const dir = temporaryDirectory();
  await run(dir, IMPLIED, ['SET order old']);
  await run(dir, { ...ON, appendfilename: 'appendonly.aof' }, ['SET order new'], { save: false });
  for (const options of [IMPLIED, ON]) await expect(run(dir, options)).rejects.toThrow('may both be');
});

test('an AOF loads although rename-command has removed commands in it', async () => {
  const dir = temporaryDirectory();
  await run(dir, IMPLIED, ['SET order old', 'FUNCTION FLUSH', 'FLUSHALL', 'SET order new'], { save: false });
  const removed = ['SELECT', 'FLUSHALL', 'FUNCTION'].map((name) => [name, '']);
  expect(await run(dir, { 'rename-command': removed })).toBe('new');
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

test.each([{ save: '' }, OFF])('an embedded server with %j has no AOF', async (options) => {
  const dir = temporaryDirectory();
  await run(dir, options, ['SET order 1'], { save: false });
  expect(readdirSync(dir)).toEqual([]);
});

test('new files are not for other accounts, and a replaced file keeps its mode', async () => {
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
  expect(modes()).toEqual({ rdb: 0o640, base: 0o640, aof: 0o640, manifest: 0o640 });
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
    await expect.poll(modes).toEqual({ rdb: mode, base: aofMode, aof: aofMode, manifest: aofMode });
  }
});
