/** `kvasir import` keeps what the target had, and reports success only if the target has the source's data. */
import { spawn } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { runCli } from '../support/cluster-cli.js';
import { freePort, startKvasir } from '../support/kvasir.js';
import {
  addressOf,
  expectEqualData,
  run,
  runImport,
  type ServerKind,
  startFollowing,
  startRelay,
  startServer,
  startTool,
} from '../support/moving.js';
import { findRedisServer } from '../support/redis.js';
import { infoField } from '../support/replication.js';
import { temporaryDirectory } from '../support/tool-process.js';
import { findValkeyServer } from '../support/valkey.js';

const library = (name: string) => [
  'FUNCTION',
  'LOAD',
  `#!lua name=${name}\nredis.register_function('${name}', function() return 1 end)`,
];

const startPair = (target: ServerKind = 'Kvasir') =>
  Promise.all([startServer('Valkey'), startServer(target)]);

/** Starts a server with exactly these arguments, and waits for a line of its log. */
async function spawnUntil(logLine: string, [program, ...args]: string[]) {
  const child = spawn(program!, args);
  onTestFinished(() => void child.kill('SIGKILL'));
  let log = '';
  child.stdout.on('data', (chunk) => {
    log += chunk;
  });
  await expect.poll(() => log).toContain(logLine);
}

/** A Redis cluster, which does not log SETSLOT. Its second node has no slots yet, so CLUSTER SLOTS does not list it. */
async function startGrowingCluster() {
  const startNode = async () => {
    const bus = await freePort();
    const node = await startServer('Redis', '--cluster-enabled', 'yes', '--cluster-port', `${bus}`);
    return { ...node, bus, id: await node.client.send('CLUSTER', 'MYID') };
  };
  const [owner, added] = await Promise.all([startNode(), startNode()]);
  await run(
    owner.client,
    'CLUSTER ADDSLOTSRANGE 0 16383',
    `CLUSTER MEET 127.0.0.1 ${added.port} ${added.bus}`,
  );
  for (const { client } of [owner, added])
    await expect.poll(() => client.send('CLUSTER', 'INFO')).toContain('cluster_state:ok');
  await expect.poll(() => owner.client.send('CLUSTER', 'NODES')).toContain(added.id);
  const [slot] = await run(owner.client, 'CLUSTER KEYSLOT moved', 'SET moved 1', 'SET stays 1');
  return {
    address: owner.address,
    async moveKey() {
      await run(added.client, `CLUSTER SETSLOT ${slot} IMPORTING ${owner.id}`);
      await run(owner.client, `CLUSTER SETSLOT ${slot} MIGRATING ${added.id}`);
      await run(owner.client, `MIGRATE 127.0.0.1 ${added.port} moved 0 60000`);
    },
    async closeSlot() {
      for (const { client } of [added, owner]) await run(client, `CLUSTER SETSLOT ${slot} NODE ${added.id}`);
    },
  };
}

describe.skipIf(findRedisServer() === undefined)('kvasir import from a cluster', () => {
  test('a source with an open slot is refused', async () => {
    const [source, target] = await Promise.all([startGrowingCluster(), startServer('Kvasir')]);
    await source.moveKey();
    await run(target.client, 'SET own 1');
    const output = await runImport(1, source.address, target.address, '--flush', '--no-follow');
    expect(output).toContain('is being migrated');
    expect(await target.client.send('KEYS', '*')).toEqual(['own']);
  });

  test('fails if the source has begun to move keys to a new node', async () => {
    const [source, target] = await Promise.all([startGrowingCluster(), startServer('Kvasir')]);
    const tool = await startFollowing(source.address, target.address);
    await source.moveKey();
    tool.child.kill('SIGINT');
    expect(await tool.ended).toEqual({ code: 1, output: expect.stringContaining('is being migrated') });
  });

  test('a copy by SCAN fails if the source has moved a slot to a new node', async () => {
    const [source, target] = await Promise.all([startGrowingCluster(), startServer('Kvasir')]);
    await run(target.client, 'CLIENT PAUSE 600000 WRITE');
    const tool = startTool(['import', source.address, target.address, '--scan', '--flush']);
    await expect.poll(() => infoField(target.client, 'blocked_clients')).toBe('1');
    await source.moveKey();
    await source.closeSlot();
    await run(target.client, 'CLIENT UNPAUSE');
    expect(await tool.ended).toEqual({ code: 1, output: expect.stringContaining('moved slots') });
  });
});

describe.skipIf(findValkeyServer() === undefined)('kvasir import', () => {
  test('a connection lost during PSYNC is not taken for a refusal', async () => {
    const [source, target] = await startPair();
    await run(target.client, 'SET own 1');
    const relay = await startRelay(source.port, (chunk) => {
      if (chunk.includes('FULLRESYNC')) throw new Error('closes the connection');
      return chunk;
    });
    const output = await runImport(1, relay, target.address, '--flush');
    expect(output).toContain('connection was lost');
    expect(output).not.toContain('refuses PSYNC');
    expect(await target.client.send('KEYS', '*')).toEqual(['own']);
  });

  test("a library that only the snapshot reveals does not overwrite the target's", async () => {
    const [source, target] = await startPair();
    const [, , code] = library('own');
    await run(source.client, ['FUNCTION', 'LOAD', code!.replace('return 1', 'return 2')]);
    await run(source.client, 'ACL SETUSER default -function|list');
    await run(target.client, library('own'));
    expect(await runImport(1, source.address, target.address, '--no-follow')).toContain("library 'own'");
    expect(await target.client.send('FCALL', 'own', 0)).toBe(1);
    await runImport(0, source.address, target.address, '--no-follow', '--replace');
    expect(await target.client.send('FCALL', 'own', 0)).toBe(2);
  });

  test('--replace does not merge a new key of the source into one that only the target had', async () => {
    const [source, target] = await startPair();
    await run(source.client, 'RPUSH both 1', 'SET moved new', 'SET copied new', 'SET gone 1');
    await run(target.client, 'RPUSH both old', 'RPUSH jobs old', 'SET count 7 EX 9000', 'SET lock old');
    await run(target.client, 'SET own 1', 'SELECT 1', 'SET moved old', 'SET copy old', 'SELECT 0');
    const tool = await startFollowing(source.address, target.address, '--replace');
    await run(source.client, 'RPUSH both 2', 'RPUSH jobs a', 'RPUSH jobs b', 'INCR count', 'SETNX lock new');
    await run(source.client, 'MOVE moved 1', 'COPY copied copy DB 1', 'DEL own gone');
    await tool.finish();
    expect(await run(target.client, 'GET count', 'LRANGE jobs 0 -1')).toEqual(['1', ['a', 'b']]);
    expect(await target.client.send('GETDEL', 'own')).toBe('1');
    for (const db of [0, 1]) {
      for (const { client } of [source, target]) await run(client, `SELECT ${db}`);
      await expectEqualData([source.client], [target.client]);
    }
  });

  test.each([
    ['SUNIONSTORE all set own', "'own'"],
    ['FUNCTION FLUSH', 'own libraries'],
  ])("--replace stops at %s, which would involve the target's own data", async (command, reason) => {
    const [source, target] = await startPair();
    await run(source.client, 'SADD set a');
    await run(target.client, 'SADD own b', library('own'));
    const tool = await startFollowing(source.address, target.address, '--replace');
    await run(source.client, command);
    tool.child.kill('SIGINT');
    expect(await tool.ended).toEqual({ code: 1, output: expect.stringContaining(reason) });
    expect(await run(target.client, 'EXISTS all', 'SMEMBERS own', 'FCALL own 0')).toEqual([0, ['b'], 1]);
  });

  test.each(['BY weight:*', 'BY nosort GET # GET user:*->name'])(
    "--replace stops at SORT %s only if it reads one of the target's own keys",
    async (patterns) => {
      const [source, target] = await startPair();
      await run(source.client, 'RPUSH known a', 'RPUSH ids a b', 'SET weight:a 1', 'HSET user:a name A');
      await run(target.client, 'SET weight:b 2', 'HSET user:b name B');
      const tool = await startFollowing(source.address, target.address, '--replace');
      await run(source.client, `SORT known ${patterns} STORE first`, `SORT ids ${patterns} STORE second`);
      tool.child.kill('SIGINT');
      expect(await tool.ended).toEqual({ code: 1, output: expect.stringMatching(/SORT.*'(weight|user):b'/) });
      expect(await run(target.client, 'LRANGE first 0 -1', 'EXISTS second')).toEqual([
        await source.client.send('LRANGE', 'first', 0, -1),
        0,
      ]);
    },
  );

  test('--skip-unsupported skips the keys that an unknown command writes, and no others', async () => {
    // A renamed command is replicated under its new name, like the command of a module.
    const renamed = ['BITOP', 'MSET', 'PUBLISH'].flatMap((name) => ['--rename-command', name, `my.${name}`]);
    const [source, target] = await Promise.all([startServer('Valkey', ...renamed), startServer('Kvasir')]);
    await run(source.client, ...['NOT', 'index', 'in', 'out', 'a', 'b'].map((key) => `SET ${key} 1`));
    const tool = await startFollowing(source.address, target.address, '--skip-unsupported');
    await run(source.client, 'my.BITOP NOT out in', 'my.MSET a 2 b 2', 'my.PUBLISH index x');
    const output = await tool.finish();
    expect(((await target.client.send('KEYS', '*')) as string[]).sort()).toEqual(['NOT', 'in', 'index']);
    expect(output).toContain('Skipped: The source ran MY.PUBLISH');
  });

  test.each([
    ['WIPE', '+command'],
    ['my.INCR k', '-command'],
  ])('--skip-unsupported stops at %s with %s, whose effect is unknown', async (command, rule) => {
    const renamed = ['--rename-command', 'FLUSHALL', 'WIPE', '--rename-command', 'INCR', 'my.INCR'];
    const [source, target] = await Promise.all([startServer('Valkey', ...renamed), startServer('Kvasir')]);
    await run(source.client, 'SET k 1', `ACL SETUSER default ${rule}`);
    const tool = await startFollowing(source.address, target.address, '--skip-unsupported');
    await run(source.client, command);
    tool.child.kill('SIGINT');
    expect(await tool.ended).toEqual({ code: 1, output: expect.stringContaining('which keys it changes') });
  });

  test('--skip-unsupported skips what SORT and KEEPTTL take from a skipped key', async () => {
    const [source, target] = await Promise.all([
      startServer('Valkey', '--rename-command', 'INCR', 'my.INCR'),
      startServer('Kvasir'),
    ]);
    await run(source.client, 'RPUSH ids a b', 'MSET w:a 1 w:b 2', 'SET price 1 EX 9000');
    const tool = await startFollowing(source.address, target.address, '--skip-unsupported');
    await run(source.client, 'my.INCR w:b', 'SORT ids BY w:* STORE sorted', 'SORT ids BY v:* STORE other');
    await run(source.client, 'my.INCR price', 'INCRBYFLOAT price 0.5');
    await tool.finish();
    expect(((await target.client.send('KEYS', '*')) as string[]).sort()).toEqual(['ids', 'other', 'w:a']);
  });

  test('a key that has expired in the file is no difference from a key of the target', async () => {
    const directory = temporaryDirectory();
    const [source, target] = await Promise.all([
      startServer('Valkey', '--dir', directory),
      startServer('Kvasir'),
    ]);
    await run(source.client, 'CONFIG SET import-mode yes', 'SET session old PXAT 1', 'SET k 1', 'SAVE');
    await run(target.client, 'SET session new');
    await runImport(0, join(directory, 'dump.rdb'), target.address);
    expect(await target.client.send('MGET', 'session', 'k')).toEqual(['new', '1']);
  });

  test('Ctrl-C while the snapshot is awaited ends the import before --flush', async () => {
    const [source, target] = await startPair();
    await run(source.client, 'CONFIG SET repl-diskless-sync-delay 9000');
    await run(target.client, 'SET own 1');
    const tool = startTool(['import', source.address, target.address, '--flush']);
    await expect.poll(() => infoField(source.client, 'connected_slaves')).toBe('1');
    tool.child.kill('SIGINT');
    const ended = await tool.ended;
    expect(await target.client.send('KEYS', '*')).toEqual(['own']);
    expect(ended).toEqual({ code: 1, output: expect.stringContaining('Nothing was written') });
  });

  test('a Sentinel is not taken for an empty source', async () => {
    const [target, port] = await Promise.all([startServer('Kvasir'), freePort()]);
    const config = join(temporaryDirectory(), 'sentinel.conf');
    writeFileSync(config, `bind 127.0.0.1\nport ${port}\n`);
    await spawnUntil('Sentinel ID', [findValkeyServer()!, config, '--sentinel']);
    await run(target.client, 'SET own 1');
    expect(await runImport(1, addressOf({ port }), target.address, '--flush')).toContain('Sentinel');
    expect(await runCli(['import', target.address, '--from', addressOf({ port })])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('Sentinel'),
    });
    expect(await target.client.send('KEYS', '*')).toEqual(['own']);
  });

  test('a server that has yet to load its first key is not taken for an empty source', async () => {
    const directory = temporaryDirectory();
    mkdirSync(join(directory, 'appendonlydir'));
    writeFileSync(join(directory, 'appendonlydir/appendonly.aof.manifest'), 'file a.aof seq 1 type i\n');
    writeFileSync(join(directory, 'appendonlydir/a.aof'), '*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n'.repeat(500_000));
    const [target, port] = await Promise.all([startServer('Kvasir'), freePort()]);
    const options = `--bind 127.0.0.1 --port ${port} --appendonly yes --key-load-delay 100`.split(' ');
    await spawnUntil('Server initialized', [findValkeyServer()!, '--dir', directory, ...options]);
    await run(target.client, 'SET own 1');
    expect(await runImport(1, addressOf({ port }), target.address, '--flush', '--scan')).toContain('loading');
    expect(await target.client.send('KEYS', '*')).toEqual(['own']);
  });

  test.each<ServerKind>(['Kvasir', 'Valkey'])('a second import into %s is refused', async (kind) => {
    const [[source, target], other] = await Promise.all([startPair(kind), startServer('Valkey')]);
    await run(source.client, 'SET k 1');
    const tool = await startFollowing(source.address, target.address);
    const second = await runImport(1, other.address, target.address, '--flush', '--no-follow');
    expect(second).toContain('another import');
    await tool.finish();
    expect(await target.client.send('KEYS', '*')).toEqual(['k']);
  });

  test.each([
    ['CONFIG SET import-mode no', 'import-mode'],
    ['REPLICAOF 127.0.0.1 PORT', 'replica'],
  ])('fails after %s on the target, although the source is idle', async (command, reason) => {
    const [[source, target], empty] = await Promise.all([startPair(), startServer('Valkey')]);
    await run(source.client, 'SET k 1');
    const tool = await startFollowing(source.address, target.address);
    await run(target.client, command.replace('PORT', `${empty.port}`));
    tool.child.kill('SIGINT');
    expect(await tool.ended).toEqual({
      code: 1,
      output: expect.stringMatching(`${reason}.*\n.*may no longer`),
    });
  });

  test('CONFIG REWRITE does not store the import-mode of an importer', async () => {
    const config = join(temporaryDirectory(), 'kvasir.conf');
    writeFileSync(config, '');
    const [source, target] = await Promise.all([startServer('Valkey'), startKvasir([], { config })]);
    onTestFinished(() => target.kill());
    const tool = await startFollowing(source.address, addressOf(target));
    await run(await target.connect(), 'CONFIG REWRITE');
    await tool.finish();
    expect(readFileSync(config, 'utf8')).not.toContain('import-mode');
  });

  test.each<ServerKind>(['Kvasir', 'Valkey'])(
    '%s keeps what outlives a deadline that passed while the importer lagged',
    async (kind) => {
      const [source, target] = await startPair(kind);
      const tool = await startFollowing(source.address, target.address);
      tool.child.kill('SIGSTOP');
      const script = `
      local function c(line) local w = {} for x in line:gmatch('%S+') do w[#w + 1] = x end return redis.call(unpack(w)) end
      c'HSETEX h PX 50 FIELDS 2 a 1 b 2' c'HINCRBY h a 1' c'HINCRBYFLOAT h b 1.5'
      redis.call('RESTORE', 'restored', 0, c'DUMP h') c'COPY h copied'
      for _, k in ipairs{'h', 'restored', 'copied'} do c('HPERSIST ' .. k .. ' FIELDS 2 a b') end
      c'SADD s a' c'PEXPIRE s 50' c'SUNIONSTORE union s' c'RENAME s renamed' c'PEXPIRE renamed 9000000 GT'
      c'SET t 1 PX 50' c'APPEND t 2' c'GETEX t PERSIST'
      c'SET clock 1 PX 60'`;
      await run(source.client, ['EVAL', script, 0]);
      await expect.poll(() => source.client.send('GET', 'clock')).toBeNull();
      tool.child.kill('SIGCONT');
      await tool.finish();
      expect(await expectEqualData([source.client], [target.client])).toBe(6);
    },
  );
});
