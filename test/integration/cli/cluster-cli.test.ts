/** `kvasir cluster …` against clusters of Kvasir nodes, and of real Valkey nodes where there are any. */

import { once } from 'node:events';
import { connect, createServer, type Server } from 'node:net';
import { networkInterfaces } from 'node:os';
import { afterEach, describe, expect, test } from 'vitest';
import { type CliNode, type CliSettings, kvasirNode, runCli, valkeyNode } from '../../support/cluster-cli.js';
import { freePort, startKvasir } from '../../support/kvasir.js';
import { infoField, until } from '../../support/replication.js';
import { type RespClient, RespError } from '../../support/resp-client.js';
import { findValkeyServer } from '../../support/valkey.js';

const SLOT_OF_FOO = 12182;

type Start = (...options: string[]) => Promise<CliNode>;

const ipv6 = Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === '::1'));
if (!ipv6) console.warn('cluster-cli: no IPv6 here; not tested');

/** IPv4 and IPv6 loopback, where both exist. */
const loopback = ['--bind', '127.0.0.1', ...(ipv6 ? ['::1'] : [])];

const valkey = findValkeyServer();
if (valkey === undefined) console.warn('cluster-cli: no valkey-server here; only Kvasir nodes are tested');
const kinds: [string, Start][] = [['Kvasir', kvasirNode]];
if (valkey !== undefined) kinds.push(['Valkey', (...options) => valkeyNode(valkey, ...options)]);

const nodes: CliNode[] = [];
const others: (() => Promise<unknown>)[] = [];
afterEach(async () => {
  await Promise.all(nodes.splice(0).map((node) => node.stop()));
  await Promise.all(others.splice(0).map((stop) => stop()));
});

async function start(kind: Start, count: number, ...options: string[]): Promise<CliNode[]> {
  return Promise.all(
    Array.from({ length: count }, async () => {
      const node = await kind(...options);
      nodes.push(node);
      return node;
    }),
  );
}

/** Runs a command that must succeed. */
async function cli(args: readonly string[], settings?: CliSettings): Promise<string> {
  const { code, stdout, stderr } = await runCli(args, settings);
  expect({ code, stderr, stdout: code === 0 ? '' : stdout }).toEqual({ code: 0, stderr: '', stdout: '' });
  return stdout;
}

/** Runs a command that must fail, and returns its stdout and stderr. */
async function refused(args: readonly string[], settings?: CliSettings): Promise<string> {
  const { code, stdout, stderr } = await runCli(args, settings);
  expect({ code, stdout }).toMatchObject({ code: 1 });
  return `${stdout}${stderr}`;
}

const addresses = (some: readonly CliNode[]) => some.map(({ address }) => address);

async function cluster(
  kind: Start,
  primaries: number,
  replicas = 0,
  ...options: string[]
): Promise<CliNode[]> {
  const started = await start(kind, primaries * (1 + replicas), ...options);
  await cli(['create', ...addresses(started), '--replicas', `${replicas}`, '--yes']);
  return started;
}

/** The number of slots that a node reports as its own. */
async function slotsOf(node: CliNode): Promise<number> {
  const lines = String(await node.client.send('CLUSTER', 'NODES')).split('\n');
  const words = lines
    .find((line) => line.includes('myself'))!
    .split(' ')
    .slice(8);
  return words.reduce((sum, word) => {
    const [, first, last] = /^(\d+)(?:-(\d+))?$/.exec(word) ?? [];
    return first === undefined ? sum : sum + Number(last ?? first) - Number(first) + 1;
  }, 0);
}

const keysOf = (node: CliNode) => node.client.send('DBSIZE').then(Number);

/** Writes keys across all slots to their owners, and returns their number. */
async function fill(some: readonly CliNode[], count = 600): Promise<number> {
  for (let i = 0; i < count; i++) {
    const replies = await Promise.all(some.map(({ client }) => client.send('SET', `key:${i}`, `value ${i}`)));
    expect(replies.filter((reply) => reply === 'OK')).toHaveLength(1);
  }
  return count;
}

/** Checks that every key that fill() has written is on its slot's owner, with the right value. */
async function filled(some: readonly CliNode[], count: number): Promise<void> {
  const owners = new Map(some.map(({ port, client }) => [port, client]));
  for (let i = 0; i < count; i++) {
    let reply = await some[0]!.client.send('GET', `key:${i}`);
    if (reply instanceof RespError) {
      const port = Number(/^MOVED \d+ .*:(\d+)$/.exec(reply.message)?.[1]);
      reply = await owners.get(port)!.send('GET', `key:${i}`);
    }
    expect([i, reply]).toEqual([i, `value ${i}`]);
  }
}

const sends = (client: RespClient, text: string) => client.send(...(text.split(' ') as [string]));

describe.each(kinds)('on nodes of %s', (_kind, kind) => {
  test('create: shows a plan, asks for confirmation, and builds a working cluster with replicas', async () => {
    const started = await start(kind, 6);
    const args = ['create', ...addresses(started), '--replicas', '1'];

    const plan = await cli([...args, '--dry-run']);
    expect(plan).toContain('3 primaries, 3 replicas');
    expect(plan).toContain(`${started[0]!.address}: slots 0-5460`);
    expect(plan).toContain('On the same host as their primary: 3 replicas');
    expect(await refused(args, { stdin: 'no\n' })).toContain('Nothing was changed.');
    expect(await refused(args)).toContain('Nothing was changed.');
    expect(await Promise.all(started.map(slotsOf))).toEqual([0, 0, 0, 0, 0, 0]);
    for (const { client } of started) {
      expect(String(await client.send('CLUSTER', 'INFO'))).toContain('cluster_known_nodes:1\r\n');
    }

    expect(await cli(args, { stdin: 'yes\n' })).toContain('[OK] All 16384 slots are covered.');
    expect(await Promise.all(started.map(slotsOf))).toEqual([5461, 5462, 5461, 0, 0, 0]);
    const followed = started.slice(3).map(async ({ client }) => {
      expect(await infoField(client, 'role')).toBe('slave');
      return Number(await infoField(client, 'master_port'));
    });
    expect((await Promise.all(followed)).sort()).toEqual(
      started
        .slice(0, 3)
        .map(({ port }) => port)
        .sort(),
    );
    await fill(started.slice(0, 3), 30);

    const info = await cli(['info', started[4]!.address]);
    expect(info).toMatch(/: 5462 slots, \d+ keys?, 1 replica\n/);
    expect(info).toContain('30 keys in 3 primaries');
    expect(info).toMatch(/^(Kvasir|Valkey) \d+\.\d+\.\d+ on \d nodes/m);
    expect(await cli(['check', started[5]!.address])).toContain('[OK] No slot is open.');
  });

  test('create: reports unsuitable nodes', async () => {
    const [a, b, c] = await start(kind, 3);
    const all = [a!.address, b!.address, c!.address];
    await c!.client.send('CLUSTER', 'ADDSLOTS', 1);
    expect(await refused(['create', ...all, '--yes'])).toBe(`${c!.address}: the node already has slots\n`);
    await c!.client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 0, 2, 16383);
    await until(
      'a cluster of one',
      () => c!.client.send('SET', 'foo', 'bar'),
      (reply) => reply === 'OK',
    );
    await c!.client.send('CLUSTER', 'DELSLOTSRANGE', 0, 16383);
    expect(await refused(['create', ...all, '--yes'])).toBe(
      `${c!.address}: the node is not empty, it has 1 key\n`,
    );
    const port = await freePort();
    expect(await refused(['create', a!.address, `127.0.0.1:${port}`, '--yes'])).toBe(
      `127.0.0.1:${port}: could not connect (ECONNREFUSED)\n`,
    );
    expect(await refused(['create', a!.address, b!.address, '--replicas', '2', '--yes'])).toBe(
      '--replicas 2 needs at least 3 nodes\n',
    );
    expect(await refused(['create', a!.address, a!.address, '--yes'])).toBe(
      `${a!.address} is listed twice\n`,
    );
    await cli(['create', a!.address, b!.address, '--yes']);
    expect(await refused(['create', a!.address, '--yes'])).toBe(
      `${a!.address}: the node is already in a cluster\n`,
    );
  });

  test('reshard --legacy: keys go with their slots, and nothing happens before it is confirmed', async () => {
    const started = await cluster(kind, 3);
    const [a, b, c] = started as [CliNode, CliNode, CliNode];
    const count = await fill(started);
    const before = await Promise.all(started.map(keysOf));
    const args = [
      'reshard',
      a.address,
      '--from',
      `${a.id.slice(0, 12)},${b.address}`,
      '--to',
      c.id,
      '--slots',
      '101',
    ];

    expect(await cli([...args, '--legacy', '--dry-run'])).toContain('101 slots');
    expect(await refused([...args, '--legacy'], { stdin: 'y\n' })).toContain('Nothing was changed.');
    expect(await Promise.all(started.map(slotsOf))).toEqual([5461, 5462, 5461]);

    const output = await cli([...args, '--legacy', '--yes', '--pipeline', '2']);
    expect(output).toContain(`Moving 51 slots from ${b.address} to ${c.address}: 5461-5511\n`);
    expect(output).toContain('100% (101 of 101 slots)\n');
    expect(output).not.toContain('\r');
    expect(output).not.toContain('\u001b');
    expect(await Promise.all(started.map(slotsOf))).toEqual([5411, 5411, 5562]);
    const after = await Promise.all(started.map(keysOf));
    expect(after[2]! - before[2]!).toBeGreaterThan(0);
    await filled(started, count);
    await cli(['check', b.address]);
  });

  test('reshard: invalid arguments', async () => {
    const [a, b, c] = (await cluster(kind, 3)) as [CliNode, CliNode, CliNode];
    const order = (from: string, to: string) =>
      refused(['reshard', a.address, '--from', from, '--to', to, '--slots', '1', '--yes']);
    expect(await order('all', 'ffff')).toBe("the cluster has no node 'ffff'\n");
    expect(await order(b.id, b.id)).toBe(`${b.address} cannot be both source and target\n`);
    await c.client.send('CLUSTER', 'SETSLOT', SLOT_OF_FOO, 'MIGRATING', a.id);
    expect(await order('all', b.id)).toContain(`${c.address} is migrating 1 slot: ${SLOT_OF_FOO}`);
  });

  test('rebalance --legacy: an empty node, weights, and one that is emptied', async () => {
    const started = await cluster(kind, 3);
    const [a, b, c] = started as [CliNode, CliNode, CliNode];
    const count = await fill(started);
    expect(await cli(['rebalance', a.address])).toContain('nothing to move');
    const weights = ['--weight', `${a.id}=1`, `${b.address}=1`, `${c.id.slice(0, 10)}=1.02`];
    expect(await cli(['rebalance', a.address, '--simulate', '--threshold', '1', ...weights])).toContain(
      'Plan for moving',
    );
    expect(await Promise.all(started.map(slotsOf))).toEqual([5461, 5462, 5461]);
    await cli(['rebalance', a.address, '--legacy', '--threshold', '1', ...weights]);
    expect(await Promise.all(started.map(slotsOf))).toEqual([5425, 5425, 5534]);

    const [d] = (await start(kind, 1)) as [CliNode];
    await cli(['add-node', d.address, a.address]);
    expect(await cli(['rebalance', a.address, '--threshold', '10'])).toContain('nothing to move');
    await cli(['rebalance', a.address, '--legacy', '--use-empty', '--weight', `${d.id}=0.01`]);
    expect(await Promise.all([...started, d].map(slotsOf))).toEqual([5443, 5443, 5443, 55]);
    await filled([...started, d], count);
    expect(await refused(['del-node', a.address, d.id])).toContain(`${d.address} has 55 slots`);
    await cli(['rebalance', a.address, '--legacy', '--weight', `${d.id}=0`]);
    expect(await slotsOf(d)).toBe(0);
    await filled(started, count);
    await cli(['check', c.address]);
  });

  test('fix: interrupted moves', async () => {
    const started = await cluster(kind, 3);
    const [a, b, c] = started as [CliNode, CliNode, CliNode];
    const tags = Array.from({ length: 20 }, (_, i) => `{foo}${i}`);
    for (const key of tags) expect(await c.client.send('SET', key, 'v')).toBe('OK');
    // One half-done move, one that only the source knows of, and one that only the target knows of.
    await sends(a.client, `CLUSTER SETSLOT ${SLOT_OF_FOO} IMPORTING ${c.id}`);
    await sends(c.client, `CLUSTER SETSLOT ${SLOT_OF_FOO} MIGRATING ${a.id}`);
    expect(
      await sends(c.client, `MIGRATE 127.0.0.1 ${a.port}  0 5000 KEYS ${tags.slice(0, 5).join(' ')}`),
    ).toBe('OK');
    await sends(b.client, `CLUSTER SETSLOT 6000 MIGRATING ${a.id}`);
    await sends(b.client, `CLUSTER SETSLOT 1 IMPORTING ${a.id}`);

    const check = await refused(['check', a.address]);
    expect(check).toContain(`[ERR] ${c.address} is migrating 1 slot: ${SLOT_OF_FOO}`);
    expect(check).toContain(`[ERR] ${a.address} is importing 1 slot: ${SLOT_OF_FOO}`);
    expect(await refused(['fix', a.address], { stdin: '\n' })).toContain('Nothing was changed.');
    const plan = await runCli(['fix', b.address, '--dry-run']);
    expect(plan.stdout).toContain(
      `the move of slot ${SLOT_OF_FOO} from ${c.address} to ${a.address} is finished`,
    );
    expect(await c.client.send('CLUSTER', 'COUNTKEYSINSLOT', SLOT_OF_FOO)).toBe(15);

    expect(await cli(['fix', b.address, '--yes'])).toContain('[OK] No slot is open.');
    expect(await a.client.send('CLUSTER', 'COUNTKEYSINSLOT', SLOT_OF_FOO)).toBe(20);
    expect(await Promise.all(started.map(slotsOf))).toEqual([5462, 5462, 5460]);
    for (const key of tags) expect(await a.client.send('GET', key)).toBe('v');
    expect(await cli(['fix', a.address])).toContain('There is nothing to fix.');
  });

  test('fix: the state left by a killed reshard', async () => {
    const started = await cluster(kind, 3);
    const [a, b, c] = started as [CliNode, CliNode, CliNode];
    const count = await fill(started);
    const order = ['--from', b.id, '--to', c.id, '--slots', '500', '--yes', '--legacy', '--pipeline', '1'];
    const { signal } = await runCli(['reshard', a.address, ...order], { killAt: '10%' });
    expect(signal).toBe('SIGKILL');
    expect(await slotsOf(c)).toBeGreaterThan(5461 + 49);
    await cli(['fix', a.address, '--yes']);
    await cli(['check', a.address]);
    await filled(started, count);
  });

  test('fix: keys that are on both sides are overwritten only if nothing is lost', async () => {
    const started = await cluster(kind, 3);
    const [a, , c] = started as [CliNode, CliNode, CliNode];
    await c.client.send('SET', 'foo', 'here');
    await c.client.send('SET', '{foo}same', 'both');
    await sends(a.client, `CLUSTER SETSLOT ${SLOT_OF_FOO} IMPORTING ${c.id}`);
    await sends(c.client, `CLUSTER SETSLOT ${SLOT_OF_FOO} MIGRATING ${a.id}`);
    for (const order of ['ASKING', 'SET {foo}same both', 'ASKING', 'SET foo there']) {
      expect(await sends(a.client, order)).toBe('OK');
    }
    const output = await refused(['fix', a.address, '--yes']);
    expect(output).toContain(
      `${a.address}: these keys already exist with a different value than on ${c.address}: foo.`,
    );
    await cli(['fix', a.address, '--yes', '--replace']);
    expect(await a.client.send('GET', 'foo')).toBe('here');
    expect(await a.client.send('GET', '{foo}same')).toBe('both');
    expect(await keysOf(c)).toBe(0);
  });

  test('fix: a slot that two nodes claim', async () => {
    const started = await cluster(kind, 3);
    const [a, b, c] = started as [CliNode, CliNode, CliNode];
    await c.client.send('SET', 'foo', 'bar');
    // `a` claims the slot without a new epoch, so the conflict is not resolved at once. Other nodes learn of
    // the claim only from later bus messages.
    await sends(a.client, `CLUSTER DELSLOTS ${SLOT_OF_FOO}`);
    await sends(a.client, `CLUSTER ADDSLOTS ${SLOT_OF_FOO}`);
    const output = await runCli(['fix', b.address, '--yes']);
    expect(output.stdout).toContain('[OK] All nodes agree on slot ownership.');
    const owners = started.map(async (node) => [await slotsOf(node), await node.client.send('GET', 'foo')]);
    const [atA, atB, atC] = await Promise.all(owners);
    expect(Number(atA![0]) + Number(atB![0]) + Number(atC![0])).toBe(16384);
    expect([atA, atB, atC].filter((at) => at![1] === 'bar')).toHaveLength(1);
  });

  test('fix: keys in more than one database', async () => {
    const started = await cluster(kind, 2, 0, '--cluster-databases', '4');
    const [a, b] = started as [CliNode, CliNode];
    await b.client.send('SET', 'foo', 'in 0');
    await b.client.send('SELECT', 3);
    await b.client.send('SET', 'foo', 'in 3');
    await sends(a.client, `CLUSTER SETSLOT ${SLOT_OF_FOO} IMPORTING ${b.id}`);
    await sends(b.client, `CLUSTER SETSLOT ${SLOT_OF_FOO} MIGRATING ${a.id}`);
    await cli(['fix', b.address, '--yes']);
    expect(await cli(['info', a.address])).toMatch(/: 8193 slots, 2 keys, 0 replicas\n/);
    expect(await a.client.send('GET', 'foo')).toBe('in 0');
    await a.client.send('SELECT', 3);
    expect(await a.client.send('GET', 'foo')).toBe('in 3');
  });

  test('nodes by name, and over IPv6', async () => {
    const started = await start(kind, 2, ...loopback);
    const [a, b] = started as [CliNode, CliNode];
    const names = started.map(({ port }) => (ipv6 ? `[::1]:${port}` : `localhost:${port}`));
    await cli(['create', ...names, '--yes']);
    const ip = ipv6 ? '::1' : '127.0.0.1';
    expect(String(await b.client.send('CLUSTER', 'NODES'))).toContain(` ${ip}:${a.port}@${a.bus}`);
    const [c] = (await start(kind, 1, ...loopback)) as [CliNode];
    await cli(['add-node', `localhost:${c.port}`, names[0]!]);
    await cli(['reshard', names[1]!, '--from', names[0]!, '--to', c.id, '--slots', '2', '--yes', '--legacy']);
    expect(await slotsOf(c)).toBe(2);
    expect(await cli(['check', `localhost:${a.port}`])).toContain(`${ipv6 ? '[::1]' : ip}:${b.port} (`);
  });

  test('fix: unassigned slots, with and without keys', async () => {
    const started = await cluster(kind, 3);
    const [a, b, c] = started as [CliNode, CliNode, CliNode];
    await c.client.send('SET', 'foo', 'bar');
    for (const { client } of started) {
      await sends(client, `CLUSTER DELSLOTS 1 2 3 ${SLOT_OF_FOO}`);
    }
    expect(await refused(['check', a.address])).toContain(
      `[ERR] no reachable node owns 4 slots: 1-3 ${SLOT_OF_FOO}`,
    );
    await cli(['fix', a.address, '--yes']);
    const [atA, atB, atC] = await Promise.all(started.map(slotsOf));
    expect([atA! + atB! + atC!, atB]).toEqual([16384, 5462]);
    expect(await c.client.send('GET', 'foo')).toBe('bar');
    await until(
      'service',
      () => b.client.send('SET', 'b', 'x'),
      (reply) => reply instanceof RespError && reply.message.startsWith('MOVED'),
    );
  });

  test('fix: takes the slots of a dead primary only on request', async () => {
    const started = await cluster(kind, 4);
    const [a, b, c, d] = started as [CliNode, CliNode, CliNode, CliNode];
    await d.stop();
    const check = await refused(['check', a.address]);
    expect(check).toContain(
      `${d.address} (primary of 4096 slots) does not answer: could not connect (ECONNREFUSED)`,
    );
    expect(check).toContain('no reachable node owns 4096 slots: 12288-16383');
    expect(await refused(['fix', a.address, '--yes'])).toContain(
      `Unreachable primaries own slots: ${d.address}`,
    );
    await cli(['fix', a.address, '--yes', '--with-unreachable-primaries']);
    expect(await Promise.all([a, b, c].map(slotsOf))).toEqual([5462, 5461, 5461]);
    // The new node never meets the dead one.
    const [e] = (await start(kind, 1)) as [CliNode];
    await cli(['add-node', e.address, a.address]);
    expect(await cli(['del-node', a.address, d.id])).toContain('it was not reset');
    expect(await cli(['check', b.address])).not.toContain('WARNING');
  });

  test('add-node and del-node', async () => {
    const started = await cluster(kind, 3);
    const [a, b, c] = started as [CliNode, CliNode, CliNode];
    const [d, e] = (await start(kind, 2)) as [CliNode, CliNode];
    expect(await cli(['add-node', d.address, a.address, '--replica-of', b.id, '--dry-run'])).toContain(
      `${d.address} becomes a replica of ${b.address}`,
    );
    expect(String(await d.client.send('CLUSTER', 'INFO'))).toContain('cluster_known_nodes:1\r\n');
    await cli(['add-node', d.address, a.address, '--replica-of', b.id]);
    expect(await infoField(d.client, 'master_port')).toBe(`${b.port}`);
    await cli(['add-node', e.address, d.address, '--replica']);
    expect([a.port, c.port]).toContain(Number(await infoField(e.client, 'master_port')));
    expect(await refused(['add-node', e.address, a.address])).toBe(
      `${e.address}: the node is already in a cluster\n`,
    );

    // Removing a primary reassigns its replica to another one.
    const [f, g] = (await start(kind, 2, '--cluster-allow-replica-migration', 'no')) as [CliNode, CliNode];
    const library = "#!lua name=lib\nserver.register_function('f', function() return 1 end)";
    const loaded = await a.client.send('FUNCTION', 'LOAD', library);
    await cli(['add-node', f.address, a.address]);
    expect(loaded).toBe('lib');
    expect(await f.client.send('FCALL', 'f', 0)).toBe(1);
    await cli(['add-node', g.address, a.address, '--replica-of', f.address]);
    await cli(['reshard', a.address, '--from', a.id, '--to', f.id, '--slots', '2', '--yes', '--legacy']);
    expect(await refused(['del-node', a.address, f.id])).toContain(`${f.address} has 2 slots`);
    await cli(['reshard', a.address, '--from', f.id, '--to', a.id, '--slots', '2', '--yes', '--legacy']);
    expect(await infoField(g.client, 'master_port')).toBe(`${f.port}`);
    expect(await cli(['del-node', a.address, f.address])).toContain(`${g.address} becomes a replica of`);
    expect(started.map(({ port }) => port)).toContain(Number(await infoField(g.client, 'master_port')));
    for (const { client } of [a, b, c, d, e, g]) {
      expect(String(await client.send('CLUSTER', 'NODES'))).not.toContain(f.id);
    }
    expect(String(await f.client.send('CLUSTER', 'INFO'))).toContain('cluster_known_nodes:1\r\n');

    await cli(['del-node', a.address, e.id]);
    expect(await infoField(e.client, 'role')).toBe('master');
    expect((await cli(['check', c.address])).match(/WARNING.*/g)).toEqual([
      expect.stringContaining('WARNING] library lib differs'),
      expect.stringMatching(/ has no replica\.$/),
    ]);
    expect(await refused(['del-node', f.address, f.id])).toContain('is the only node of its cluster');
  });

  test('passwords, also those that MIGRATE needs', async () => {
    const password = 'gehäim';
    const started = await start(kind, 2);
    const [a, b] = started as [CliNode, CliNode];
    for (const { client } of started) {
      await client.send('CONFIG', 'SET', 'primaryauth', Buffer.from(password));
      await client.send('CONFIG', 'SET', 'requirepass', Buffer.from(password));
      expect(await client.send('AUTH', Buffer.from(password))).toBe('OK');
    }
    expect(await refused(['create', a.address, b.address, '--yes'])).toContain(`${a.address}: NOAUTH`);
    expect(await refused(['check', a.address, '--password', 'falsch'])).toContain(`${a.address}: WRONGPASS`);
    expect(await refused(['check', a.address, '--user', 'default'])).toBe('--user needs --password\n');
    await cli(['create', a.address, b.address, '--yes'], { env: { KVASIR_PASSWORD: password } });
    const count = await fill(started, 300);
    const args = ['reshard', a.address, '--from', a.id, '--to', b.id, '--slots', '100', '--yes', '--legacy'];
    await cli([...args, '--password', password]);
    await cli([...args, '--user', 'default'], { env: { REDISCLI_AUTH: password } });
    expect(await Promise.all(started.map(slotsOf))).toEqual([7992, 8392]);
    await filled(started, count);
  });
});

describe('atomic migration', () => {
  test.for(kinds)('of %s: reshard and rebalance move slots as a whole', async ([, kind]) => {
    const started = await cluster(kind, 3);
    const [a, b, c] = started as [CliNode, CliNode, CliNode];
    const count = await fill(started);
    const output = await cli([
      'reshard',
      a.address,
      '--from',
      'all',
      '--to',
      c.id,
      '--slots',
      '1000',
      '--yes',
    ]);
    expect(output).not.toContain('key by key');
    expect(output).toContain('[OK] 1000 slots moved.');
    expect(await Promise.all(started.map(slotsOf))).toEqual([4961, 4962, 6461]);
    const jobs = (await a.client.send('CLUSTER', 'GETSLOTMIGRATIONS')) as unknown[][];
    expect(jobs).toHaveLength(1);
    expect(jobs[0]).toEqual(expect.arrayContaining(['EXPORT', '0-499', c.id, 'success']));

    await cli(['rebalance', b.address]);
    expect(await Promise.all(started.map(slotsOf))).toEqual([5461, 5461, 5462]);
    // Move the same slots again: the earlier job must not be taken for the new one.
    await cli(['reshard', a.address, '--from', a.id, '--to', c.id, '--slots', '500', '--yes']);
    await filled(started, count);
    await cli(['check', b.address]);
  });

  test.for(kinds)('of %s: a failure reports its reason and moves nothing', async ([, kind]) => {
    const started = await cluster(kind, 3);
    const [a, b, c] = started as [CliNode, CliNode, CliNode];
    // The source has no password for the target.
    await c.client.send('CONFIG', 'SET', 'requirepass', 'geheim');
    await c.client.send('AUTH', 'geheim');
    for (const { client } of [a, b]) await client.send('CONFIG', 'SET', 'requirepass', 'geheim');
    for (const { client } of [a, b]) await client.send('AUTH', 'geheim');
    const output = await refused([
      'reshard',
      a.address,
      '--from',
      a.id,
      '--to',
      c.id,
      '--slots',
      '10',
      '--yes',
      '--password',
      'geheim',
    ]);
    expect(output).toContain(`${a.address}: the migration of slots 0-9 to ${c.address} has failed: `);
    expect(await Promise.all(started.map(slotsOf))).toEqual([5461, 5462, 5461]);
    await cli(['check', b.address, '--password', 'geheim']);
  });

  test('falls back with a notice if a node does not support it', async () => {
    const [, kind] = kinds.at(-1)!;
    const started = await cluster(kind, 3);
    const [a, b] = started as [CliNode, CliNode, CliNode];
    const count = await fill(started, 200);
    const unknown = "-ERR unknown subcommand 'GETSLOTMIGRATIONS'. Try CLUSTER HELP.\r\n";
    const older = await startProxyFor(a, async () => unknown);
    const order = ['--from', b.id, '--to', a.id, '--slots', '100', '--yes'];
    const output = await cli(['reshard', older, ...order]);
    expect(output).toMatch(new RegExp(`No CLUSTER MIGRATESLOTS on .*${older}.*: .* are moved key by key`));
    expect(await slotsOf(a)).toBe(5561);
    await filled(started, count);
  });

  test('a node that has given its last slot away may no longer list the migration', async () => {
    const started = await cluster(kvasirNode, 2);
    const [a, b] = started as [CliNode, CliNode];
    let asked = 0;
    const proxyWithoutJobs = await startProxyFor(a, async () => {
      // The tool sends two queries before the migration: one to check for support, and one to list earlier
      // jobs.
      if (++asked > 2)
        await until(
          'slots',
          () => slotsOf(b),
          (count) => count === 16_384,
        );
      return '*0\r\n';
    });
    const order = ['--from', a.id, '--to', b.id, '--slots', '8192', '--yes'];
    expect(await cli(['reshard', proxyWithoutJobs, ...order])).toContain('[OK] 8192 slots moved.');
  });
});

test.skipIf(valkey === undefined)('Kvasir and Valkey nodes in one cluster', async () => {
  const [a] = (await start(kvasirNode, 1)) as [CliNode];
  const [b, c] = (await start(kinds[1]![1], 2)) as [CliNode, CliNode];
  await cli(['create', ...addresses([a, b]), '--yes']);
  await cli(['add-node', c.address, a.address, '--replica-of', a.id]);
  const count = await fill([a, b], 300);
  for (const [from, to] of [
    [a, b],
    [b, a],
  ] as const) {
    await cli([
      'reshard',
      a.address,
      '--from',
      from.id,
      '--to',
      to.id,
      '--slots',
      '150',
      '--yes',
      '--legacy',
    ]);
  }
  expect(await Promise.all([a, b].map(slotsOf))).toEqual([8192, 8192]);
  await filled([a, b], count);
  expect((await cli(['check', c.address])).match(/WARNING.*/g)).toEqual([
    expect.stringMatching(/ has no replica\.$/),
  ]);
});

/** Starts a proxy for a node that answers GETSLOTMIGRATIONS itself and forwards everything else. Returns its address. */
async function startProxyFor({ port }: CliNode, migrations: () => Promise<string>): Promise<string> {
  const server: Server = createServer((client) => {
    const node = connect(port, '127.0.0.1');
    client.on('data', (chunk) => {
      if (!chunk.includes('GETSLOTMIGRATIONS')) node.write(chunk);
      else void migrations().then((reply) => client.write(reply));
    });
    node.on('data', (chunk) => client.write(chunk));
    client.on('close', () => node.destroy());
    node.on('close', () => client.destroy());
    client.on('error', () => {});
    node.on('error', () => {});
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  others.push(() => new Promise((resolve) => server.close(resolve)));
  return `127.0.0.1:${(server.address() as { port: number }).port}`;
}

test('a server without cluster mode is reported', async () => {
  const server = await startKvasir();
  try {
    expect(await refused(['check', `127.0.0.1:${server.port}`])).toBe(
      `127.0.0.1:${server.port}: ERR This instance has cluster support disabled\n`,
    );
  } finally {
    await server.stop();
  }
});
