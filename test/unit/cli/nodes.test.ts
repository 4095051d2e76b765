import { describe, expect, test } from 'vitest';
import { formatAddress, parseAddress } from '../../../src/client/address.js';
import { findings, joined, type QueriedNode } from '../../../src/client/cluster/check.js';
import { formatSlots, stateOf } from '../../../src/client/cluster/node-state.js';
import { parseNodes } from '../../../src/client/cluster/nodes-text.js';
import { node } from './plans.js';

describe('addresses', () => {
  test.each([
    ['127.0.0.1:6379', { host: '127.0.0.1', port: 6379 }],
    ['db-1.example:1', { host: 'db-1.example', port: 1 }],
    ['[::1]:6379', { host: '::1', port: 6379 }],
    ['fe80::2:7000', { host: 'fe80::2', port: 7000 }],
  ])('%s', (text, address) => {
    expect(parseAddress(text)).toEqual(address);
  });

  test.each(['', 'host', ':6379', 'host:', 'host:0', 'host:65536', 'host:1x', '[host]:1', 'a:b:1', '[::1]'])(
    '%j is invalid',
    (text) => {
      expect(parseAddress(text)).toBeNull();
    },
  );

  test('IPv6 is written in brackets', () => {
    expect(formatAddress({ host: '::1', port: 7 })).toBe('[::1]:7');
    expect(formatAddress({ host: 'h', port: 7 })).toBe('h:7');
  });
});

const A = 'a'.repeat(40);
const B = 'b'.repeat(40);
const C = 'c'.repeat(40);

describe('CLUSTER NODES', () => {
  test('addresses, roles, slots and open slots', () => {
    const [first, second, third, fourth] = parseNodes(
      [
        `${A} 10.0.0.1:7000@17000,host-a,shard-id=5 myself,master - 0 0 3 connected 0-9 20 [30->-${B}] [31-<-${C}]`,
        `${B} ::1:7001@17001 slave ${A} 0 1 2 connected`,
        `${C} :0@0 master,fail,noaddr - 1 0 0 disconnected 16383`,
        `${C} :7003@17003 myself,master - 0 0 0 connected`,
        '',
      ].join('\n'),
    );
    expect(first).toMatchObject({
      id: A,
      address: { host: '10.0.0.1', port: 7000 },
      busPort: 17000,
      epoch: 3,
    });
    expect(formatSlots(first!.slots)).toBe('0-9 20');
    expect([[...first!.migrating], [...first!.importing]]).toEqual([[[30, B]], [[31, C]]]);
    expect(second).toMatchObject({ address: { host: '::1', port: 7001 }, primaryId: A });
    expect([stateOf(first!).replica, stateOf(second!).replica]).toEqual([false, true]);
    expect([third!.address, formatSlots(third!.slots)]).toEqual([null, '16383']);
    expect(fourth).toMatchObject({ address: null, port: 7003, busPort: 17003 });
  });
});

/** Each text is one node's CLUSTER NODES output, with its own line first. */
function witnesses(...texts: string[]): QueriedNode[] {
  return texts.map((text) => {
    const lines = parseNodes(text);
    return { ...stateOf(lines[0]!), lines };
  });
}

const own = (id: string, port: number, rest: string) => `${id} 10.0.0.1:${port}@1 ${rest}`;
const lineA = own(A, 1, 'master - 0 0 1 connected 0-8000');
const lineB = own(B, 2, 'master - 0 0 2 connected 8001-16383');

describe('check', () => {
  test('a healthy cluster has no findings', () => {
    const members = witnesses(`${lineA}\n${lineB}`, `${lineB}\n${lineA}`);
    const found = findings(members, []);
    expect(found).toMatchObject({ errors: [], warnings: [], agreed: true });
    expect([found.uncovered.count, found.open.count, found.disputed.count]).toEqual([0, 0, 0]);
    expect(joined(members)).toBe(true);
  });

  test('open slots are reported per migrating and importing node', () => {
    const found = findings(
      witnesses(`${lineA} [7->-${B}] [8->-${B}]\n${lineB}`, `${lineB} [7-<-${A}]\n${lineA}`),
      [],
    );
    expect(found.errors).toEqual([
      '10.0.0.1:1 is migrating 2 slots: 7-8',
      '10.0.0.1:2 is importing 1 slot: 7',
    ]);
    expect(formatSlots(found.open)).toBe('7-8');
  });

  test('slots of an unreachable primary are uncovered', () => {
    const absent = { ...node('gone', { slots: [[0, 8000]] }), reason: 'no connection' };
    const found = findings(witnesses(`${lineB}\n${lineA}`), [absent]);
    expect(found.errors).toEqual(['no reachable node owns 8001 slots: 0-8000']);
    expect(found.warnings).toEqual(['gone (primary of 8001 slots) does not answer: no connection']);
  });

  test('a slot with two owners is reported with the nodes that disagree', () => {
    const late = own(A, 1, 'master - 0 0 1 connected 0-8001');
    const found = findings(witnesses(`${late}\n${lineB.replace('8001', '8002')}`, `${lineB}\n${lineA}`), []);
    expect(found.agreed).toBe(false);
    expect(formatSlots(found.disputed)).toBe('8001');
    expect(found.errors[0]).toContain('10.0.0.1:1 | 10.0.0.1:2');
  });

  test('warns of replicas of an unknown primary, and of nodes that are not known to all or are marked as failing', () => {
    const replica = own(C, 3, `slave ${'d'.repeat(40)} 0 0 1 connected`);
    const found = findings(
      witnesses(
        `${lineA}\n${lineB.replace('master', 'master,fail?')}\n${replica}`,
        `${lineB}\n${lineA}`,
        `${replica}\n${lineA}\n${lineB}`,
      ),
      [],
    );
    expect(found.errors).toEqual([]);
    expect(found.warnings).toEqual([
      '10.0.0.1:3 is a replica of dddddddd…, which is not a primary of this cluster',
      '10.0.0.1:2 is reachable, but marked as failing by 10.0.0.1:1',
      '10.0.0.1:3 is not known to 10.0.0.1:2',
    ]);
  });

  test('nodes have joined when they know each other, whatever other nodes they know', () => {
    expect(joined(witnesses(`${lineA}\n${lineB}`, lineB))).toBe(false);
    const inHandshake = lineB.replace(B, 'e'.repeat(40)).replace('master', 'handshake');
    expect(joined(witnesses(`${lineA}\n${inHandshake}`, `${lineB}\n${lineA}`))).toBe(false);
    const stranger = own(C, 3, 'handshake - 0 0 0 connected');
    expect(joined(witnesses(`${lineA}\n${lineB}\n${stranger}`, `${lineB}\n${lineA}`))).toBe(true);
    const late = lineB.replace('8001-16383', '8002-16383');
    expect(joined(witnesses(`${lineA}\n${late}`, `${lineB}\n${lineA}`))).toBe(false);
  });
});
