/** nodes.conf and CLUSTER NODES stay well-formed, whatever text a peer or the configuration announces. */
import { expect, test } from 'vitest';
import { NOTHING_ANNOUNCED } from '../../../src/base/announced.js';
import { MessageType } from '../../../src/bus/wire/wire.js';
import { parseNodesConf } from '../../../src/cluster/view/nodes-conf.js';
import { Random } from '../../simulation/random.js';
import { Harness, id } from './harness.js';

const MEMBERS = [
  { name: 'a', slots: [0, 8000], epoch: 1 },
  { name: 'b', slots: [8001, 16383], epoch: 2 },
] as const;
const PIECES = [
  ' ',
  ',',
  '=',
  '\n',
  '\r',
  '\t',
  '`',
  '`20',
  '%',
  '@',
  ':',
  '"',
  '\\',
  ',tls-port=1',
  'vars',
  'eu-1',
];

function load(text: string) {
  const parsed = parseNodesConf(text, false);
  if (!parsed.ok) throw new Error(parsed.reason);
  return parsed.saved;
}

test('random text is read back the same, or dropped', () => {
  const random = new Random(1);
  const piece = () => (random.chance(0.5) ? random.pick(PIECES) : String.fromCharCode(1 + random.below(255)));
  const text = () => Array.from({ length: random.below(4) }, piece).join('');
  const announce = () => ({
    ...NOTHING_ANNOUNCED,
    hostname: text(),
    nodename: text(),
    clientIpv4: text(),
    clientIpv6: text(),
    availabilityZone: text(),
  });
  const harness = Harness.up('a', MEMBERS);
  for (let round = 0; round < 300; round++) {
    const [mine, theirs] = [announce(), announce()];
    harness.bus.configured({ ...harness.settings, announced: mine });
    const gossip = [{ id: id('z'), ip: text() }];
    harness.receiveInbound('b', MessageType.ping, { ip: text(), gossip, extensions: { announced: theirs } });

    const { nodes } = harness.bus.table;
    const file = harness.bus.nodesConf();
    expect(load(file).nodes.map(({ ip, announced }) => [ip, announced])).toEqual(
      nodes.map(({ ip, announced }) => [ip, announced]),
    );
    expect(nodes.slice(0, 2).map(({ announced }) => announced.availabilityZone)).toEqual([
      mine.availabilityZone,
      [...theirs.availabilityZone].some((c) => c < ' ') ? '' : theirs.availabilityZone,
    ]);
    // Valkey and earlier releases refuse other characters.
    for (const [, zone] of file.matchAll(/availability-zone=([^,]*)/g))
      expect(zone).toMatch(/^[-./:\w`\x80-\xff]+$/);
    const lines = harness.bus.views.nodes({ tls: false, ipv6: round % 2 === 0 }).split(/[\r\n]/);
    expect(lines.slice(0, -1).map((line) => line.split(/[ \t]/)[3])).toEqual(nodes.map(() => '-'));
    if (nodes.length > 2) harness.bus.table.delete(harness.node('z'));
  }
});

test.each(['eu-1', 'rack 1', 'a,b', 'a=b', 'two\nlines', '50%'])(
  'a file with the raw zone %j loads',
  (zone) => {
    const line = (name: string, flags: string) =>
      `${id(name)} 10.0.0.1:6379@16379,,availability-zone=${zone},tls-port=0,shard-id=${id(name)} ${flags} - 0 0 1 connected\n`;
    const { nodes } = load(
      `${line('a', 'myself,master')}${line('b', 'master')}vars currentEpoch 1 lastVoteEpoch 0\n`,
    );
    expect(nodes.map(({ announced }) => announced.availabilityZone)).toEqual([zone, zone]);
  },
);

test('CLUSTER INFO counts the slots in doubt', () => {
  const harness = Harness.up('a', MEMBERS);
  expect(harness.bus.views.info()).toContain('cluster_slots_in_doubt:0\r\n');
  harness.bus.doubt([1, 2, 3]);
  expect(harness.bus.views.info()).toMatch(/cluster_slots_ok:16381\r\n.*cluster_slots_in_doubt:3\r\n/s);
});
