/** The two-phase commit with which gossip hands over to the controller. */
import { describe, expect, test } from 'vitest';
import type { BusWorld } from '../../../src/cluster/gossip/world.js';
import { ModeChange } from '../../../src/cluster/mode-change.js';
import { founder } from '../controller/topology.js';
import { Harness, id, type Member } from './harness.js';

const CLUSTER: Member[] = [
  { name: 'a', slots: [0, 8000], epoch: 1 },
  { name: 'b', slots: [8001, 16383], epoch: 2 },
  { name: 'c', of: 'a' },
];

type Step = { type: string; cluster: string; [field: string]: unknown };

const founderOf = (name: string) => ({
  id: id(name),
  process: id(name),
  description: { ...founder(name).description, file: id(name) },
});

/** A node that sees the mode on everywhere. */
class Party {
  readonly harness: Harness;
  readonly change: ModeChange;
  readonly sent: Step[] = [];
  isIdle = true;

  constructor(
    name: string,
    members = CLUSTER,
    readonly vars = new Map<string, string>(),
  ) {
    const harness = Harness.up(name, members);
    this.harness = harness;
    for (const node of harness.bus.table.nodes) node.wantsController = true;
    harness.bus.sendModule = (_to, _module, _event, payload) => void this.sent.push(JSON.parse(`${payload}`));
    const world = {
      now: () => harness.now,
      wallOffset: () => 0,
      random: () => harness.now % 65_536,
    } as BusWorld;
    this.change = new ModeChange(harness.bus, {
      world,
      vars,
      founder: () => founderOf(name),
      isIdle: () => this.isIdle,
    });
  }

  get frozen(): boolean {
    return this.harness.bus.frozen;
  }

  /** Returns the type of the answer, if any. */
  receive(from: string, step: Step): string | undefined {
    this.sent.length = 0;
    this.change.received(id(from), Buffer.from(JSON.stringify(step)));
    return this.sent[0]?.type;
  }

  /** Returns the trial proposal, if any. */
  trial(): Step {
    this.change.update();
    this.harness.now += 300;
    this.change.update();
    return this.sent.at(-1)!;
  }

  /** Returns the proposal that follows a successful trial, if any. */
  propose(): Step {
    const trial = this.trial();
    if (trial === undefined) return trial;
    for (const name of 'bc') this.receive(name, promise(name, trial));
    this.harness.now++;
    this.change.update();
    return this.sent.at(-1)!;
  }
}

const promise = (name: string, { cluster }: Step): Step => ({
  type: 'promise',
  cluster,
  founder: founderOf(name),
});
const withdraw = ({ cluster }: Step): Step => ({ type: 'withdraw', cluster });

describe('the proposer', () => {
  test('is only the node with the lowest ID', () => {
    expect([new Party('a').trial().type, new Party('b').trial()]).toEqual(['propose', undefined]);
  });

  test('freezes, and starts the log only with the promise of every node', () => {
    const a = new Party('a');
    const proposal = a.propose();
    a.receive('b', promise('b', proposal));
    a.receive('c', promise('b', proposal));
    a.receive('c', promise('c', { ...proposal, cluster: id('f') }));
    expect([a.frozen, a.change.update()]).toEqual([true, null]);
    a.receive('c', promise('c', proposal));
    expect(a.change.update()!.shards).toMatchObject([
      { primary: id('a'), nodes: [id('a'), id('c')], inSync: [id('a')], slots: [[0, 8000]] },
      { primary: id('b'), inSync: [id('b')] },
    ]);
  });

  test.each<[string, (a: Party, proposal: Step) => unknown]>([
    ['its view has changed', ({ harness }) => harness.bus.table.setOwners(0, 0, harness.node('b'))],
    ['a node has refused', (a, proposal) => a.receive('b', withdraw(proposal))],
    ['the round has expired', ({ harness }) => (harness.now += 1001)],
  ])('withdraws once %s, and tells a node that asks', (_, event) => {
    const a = new Party('a');
    const proposal = a.propose();
    for (const name of 'bc') a.receive(name, promise(name, proposal));
    event(a, proposal);
    expect([a.change.update(), a.frozen]).toEqual([null, false]);
    expect(a.receive('b', { ...proposal, type: 'ask' })).toBe('withdraw');
  });

  test('freezes no node with its trial', () => {
    const [a, b] = [new Party('a'), new Party('b')];
    expect([b.receive('a', a.trial()), a.frozen, b.frozen, b.vars.size]).toEqual([
      'promise',
      false,
      false,
      0,
    ]);
  });

  test('promises nothing during its own round', () => {
    const a = new Party('a');
    expect(a.receive('b', { ...a.propose(), cluster: id('f') })).toBe('withdraw');
  });
});

describe('another node', () => {
  const proposal = new Party('a').propose();

  test('saves its promise, and stays frozen after a restart', () => {
    const b = new Party('b');
    expect([b.receive('a', proposal), b.frozen]).toEqual(['promise', true]);
    b.harness.bus.settle();
    expect(b.harness.saves).toEqual([true]);
    expect(new Party('b', CLUSTER, b.vars).frozen).toBe(true);
  });

  test.each<[string, (b: Party) => unknown]>([
    ['it sees other slots', ({ harness }) => harness.bus.table.setOwners(0, 0, harness.myself)],
    ['it sees another primary', ({ harness }) => (harness.node('c').primary = harness.myself)],
    ['a node has the mode off', ({ harness }) => (harness.node('c').wantsController = false)],
    ['it suspects a node', ({ harness }) => harness.bus.table.markPfail(harness.node('c'))],
    ['it loads data or migrates', (b) => (b.isIdle = false)],
    ['it has promised to another proposer', (b) => b.receive('c', { ...proposal, cluster: id('f') })],
  ])('refuses if %s', (_, before) => {
    const b = new Party('b');
    before(b);
    expect(b.receive('a', proposal)).toBe('withdraw');
  });

  test('is released only by its proposer, for that round', () => {
    const b = new Party('b');
    b.receive('a', proposal);
    b.receive('c', withdraw(proposal));
    b.receive('a', withdraw({ ...proposal, cluster: id('f') }));
    b.harness.now += 60_000;
    b.change.update();
    expect([b.frozen, b.sent.at(-1)!.type]).toEqual([true, 'ask']);
    b.receive('a', withdraw(proposal));
    expect([b.frozen, b.vars.size]).toEqual([false, 0]);
  });
});

test('no view is proposed in which a replica has slots, which the log would drop', () => {
  const a = new Party('a');
  a.harness.bus.table.setOwners(0, 0, a.harness.node('c'));
  expect(a.propose()).toBeUndefined();
});
