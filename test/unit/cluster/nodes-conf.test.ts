import { describe, expect, test } from 'vitest';
import { Flag } from '../../../src/bus/wire/wire.js';
import { parseNodesConf, type SavedCluster } from '../../../src/cluster/view/nodes-conf.js';
import { Harness, id, START } from './harness.js';

/** Written by Valkey 9.1.2: hostnames, a slot that is being moved, single slots and ranges. */
const VALKEY = `c1703a2a35f625a9eeb6b81f8f12d8e7e28b5853 127.0.0.1:7802@17802,h7802.example,tls-port=0,shard-id=1c36339fd0f2ca9f997159e636ed7b554fe5adab master - 0 1796040294231 1 connected 8001-16383
f89c89d89d40232ec3673f85fde7a63dbbcc6937 127.0.0.1:7801@17801,h7801.example,tls-port=0,shard-id=5582b4cca673716c87ec619d31c123838ace3e29 myself,master - 0 0 0 connected 0-10 12 14-8000 [5->-c1703a2a35f625a9eeb6b81f8f12d8e7e28b5853]
vars currentEpoch 1 lastVoteEpoch 0
`;

const A = id('a');
const B = id('b');
const line = (fields: string) => `${A} 127.0.0.1:1@2 ${fields}\nvars currentEpoch 0 lastVoteEpoch 0\n`;
const MYSELF = line('myself,master - 0 0 0 connected');

function parsed(text: string, tls = false): SavedCluster {
  const result = parseNodesConf(text, tls);
  if (!result.ok) throw new Error(result.reason);
  return result.saved;
}

/** Read by a node, and written again. */
function rewritten(text: string): string {
  const harness = new Harness(parsed(text), { ip: '127.0.0.1', tcpPort: 7801, busPort: 17801 });
  return harness.bus.nodesConf();
}

describe('nodes.conf', () => {
  test('from Valkey round-trips, except for times and link states', () => {
    const saved = parsed(VALKEY);
    const own = saved.nodes.find((node) => node.id === saved.myself)!;
    expect(own.slots).toEqual([
      [0, 10],
      [12, 12],
      [14, 8000],
    ]);
    expect([...saved.migrating]).toEqual([[5, 'c1703a2a35f625a9eeb6b81f8f12d8e7e28b5853']]);
    const harness = new Harness(saved, {
      ip: '127.0.0.1',
      tcpPort: 7801,
      busPort: 17801,
      announced: own.announced,
    });
    // Times and link states belong to the earlier run.
    const expected = VALKEY.replace('1796040294231 1 connected', `${START} 1 disconnected`);
    expect(harness.bus.nodesConf()).toBe(expected);
  });

  test('round-trips every announced field in Valkey’s order', () => {
    const aux =
      'host,availability-zone=z1,client-tls-port=5,client-tcp-port=4,client-ipv6=::1,client-ipv4=192.0.2.1,tls-port=3,' +
      `nodename=ada,shard-id=${B}`;
    const text = `${A} 10.0.0.1:1@2,${aux} myself,master,nofailover - 0 0 7 connected 3\nvars currentEpoch 9 lastVoteEpoch 8\n`;
    const saved = parsed(text);
    const [own] = saved.nodes;
    expect(own).toMatchObject({ tcpPort: 1, tlsPort: 3, busPort: 2, shardId: B });
    const harness = new Harness(saved, {
      ip: '10.0.0.1',
      tcpPort: 1,
      tlsPort: 3,
      busPort: 2,
      announced: own!.announced,
      replicaNoFailover: true,
    });
    expect(harness.bus.nodesConf()).toBe(text);
  });

  test('round-trips replicas, failure flags and importing slots', () => {
    const text =
      `${A} 10.0.0.1:6379@16379,,tls-port=0,shard-id=${A} myself,master - 0 0 2 connected 0-9 [12-<-${B}]\n` +
      `${B} 10.0.0.2:6379@16379,,tls-port=0,shard-id=${B} master,fail? - 0 0 3 disconnected 10-20\n` +
      `${id('c')} 10.0.0.3:6379@16379,,tls-port=0,shard-id=${A} slave ${A} 0 0 2 disconnected\n` +
      `${id('d')} :0@0,,tls-port=0,shard-id=${id('d')} master,fail,noaddr - 0 0 0 disconnected\n` +
      'vars currentEpoch 3 lastVoteEpoch 1\n';
    expect(rewritten(text).replace('127.0.0.1:7801@17801', '10.0.0.1:6379@16379')).toBe(text);
  });

  test('is read in older formats: no bus port, shard or aux fields, and both sets of role names', () => {
    const text =
      `${A} 127.0.0.1:7000 myself,primary - 0 0 5 connected\n\n` +
      `${B} ::1:7001@17002 replica ${A} 1 1 5 connected\nvars currentEpoch 2 lastVoteEpoch 0 somethingElse 7\n`;
    const result = parseNodesConf(text, false);
    expect(result).toMatchObject({
      ok: true,
      log: ["Skipping unknown cluster config variable 'somethingElse'"],
    });
    const saved = parsed(text);
    expect(saved.nodes[0]).toMatchObject({ tcpPort: 7000, busPort: 17000, shardId: null });
    expect(saved.nodes[1]).toMatchObject({ ip: '::1', tcpPort: 7001, configEpoch: 0, pinged: true });
    // currentEpoch is raised to the greatest config epoch.
    expect(saved.currentEpoch).toBe(5);
    expect(parsed(text, true).nodes[0]).toMatchObject({ tcpPort: 0, tlsPort: 7000, busPort: 17000 });
    const harness = new Harness(saved);
    expect(harness.node('b').shardId).toBe(harness.node('a').shardId);
  });

  test('a replica in another shard than its primary is moved there', () => {
    const text =
      `${A} 1.1.1.1:1@2,,tls-port=0,shard-id=${id('x')} myself,slave ${B} 0 0 1 connected\n` +
      `${B} 1.1.1.2:1@2,,tls-port=0,shard-id=${id('y')} master - 0 0 1 connected\n` +
      'vars currentEpoch 1 lastVoteEpoch 0\n';
    const harness = new Harness(parsed(text));
    expect(harness.myself.shardId).toBe(id('y'));
    expect(harness.logged(/has a different shard id \(x+\) than its primary b+ \(y+\)/)).toBe(true);
  });

  test('flags are read', () => {
    const flags = (words: string) =>
      parsed(`${MYSELF}${B} 1.1.1.1:1@2 ${words} - 0 0 0 connected\n`).nodes[1]!.flags;
    expect(flags('noflags')).toBe(0);
    expect(flags('slave,fail?')).toBe(Flag.replica | Flag.pfail);
    expect(flags('noaddr')).toBe(Flag.noaddr | Flag.fail);
  });

  const corrupt: [string, string][] = [
    ['too few fields', line('myself,master - 0 0 0')],
    ['an id that is none', MYSELF.replace(A, A.toUpperCase())],
    ['a primary that is none', line('myself,slave xyz 0 0 0 connected')],
    ['no port', MYSELF.replace('127.0.0.1:1@2', 'localhost')],
    ['an aux without a value', MYSELF.replace('@2', '@2,,nodename')],
    ['an aux that nobody knows', MYSELF.replace('@2', '@2,,color=red')],
    ['an aux of characters that mean something', MYSELF.replace('@2', '@2,,nodename=a;b')],
    ['a shard that is no id', MYSELF.replace('@2', '@2,,shard-id=abc')],
    ['a port beyond ports', MYSELF.replace('@2', '@2,,tls-port=65536')],
    ['an address that is none', MYSELF.replace('@2', '@2,,client-ipv4=1.2.3.256')],
    ['a slot beyond slots', line('myself,master - 0 0 0 connected 16384')],
    ['a range beyond slots', line('myself,master - 0 0 0 connected 1-16384')],
    ['an open slot beyond slots', line(`myself,master - 0 0 0 connected [16384->-${B}]`)],
    ['an open slot of nobody', line('myself,master - 0 0 0 connected [5->-b]')],
    ['vars without a value', `${MYSELF}vars currentEpoch\n`],
    ['a node twice', `${MYSELF}${MYSELF}`],
    ['nobody that is us', line('master - 0 0 0 connected')],
    ['two that are us', `${MYSELF}${MYSELF.replace(A, B)}`],
    ['an epoch beyond counting', line('myself,master - 0 0 99999999999999999999 connected')],
  ];
  test.each(corrupt)('is rejected as corrupt: %s', (_what, text) => {
    expect(parseNodesConf(text, false)).toMatchObject({
      ok: false,
      reason: expect.stringMatching(/^Unrecoverable error: corrupted cluster config file "/),
    });
  });

  test('is rejected with a different message for an unknown flag', () => {
    expect(parseNodesConf(line('myself,admiral - 0 0 0 connected'), false)).toMatchObject({
      ok: false,
      reason: 'Unknown flag in Valkey cluster config file',
    });
  });
});
