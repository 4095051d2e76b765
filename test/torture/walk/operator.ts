/** Actions of an operator: saves, rewrites, settings, flushes, restarts and changes of the topology. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '../../interop/differential/random.js';
import { addExpiringKeys } from '../expiring-stop.js';
import { keyless } from '../operation.js';
import { type Action, needsReplica } from './action.js';
import { VOLATILE_PREFIX } from './clients.js';
import type { Node } from './node.js';
import { LIMITS, SETTINGS, VALKEY_SETTINGS } from './plan.js';
import { eventually } from './process.js';
import type { Walk } from './walk.js';

/** How long an operator waits before using force. Either outcome is checked, so this sets no limit on speed. */
const OPERATOR_WAIT_MS = 2500;

function setParameter(name: string, choices: typeof SETTINGS, names = Object.keys(choices)): Action {
  return {
    name,
    run(walk, node, random) {
      const parameter = random.pick(names);
      walk.mayRefuseWrites ||= choices === LIMITS;
      const value = random.pick(choices[parameter]!);
      const fixed = node.kind === 'valkey' ? VALKEY_SETTINGS[parameter] : undefined;
      return walk.configure(node, parameter, fixed ?? value);
    },
  };
}

function flush(name: string, draw: (walk: Walk, random: Random) => string[], transaction = false): Action {
  return {
    name,
    weight: 0.5,
    target: 'primary',
    async run(walk, _, random) {
      const operation = {
        ...walk.writer.operation(keyless(...draw(walk, random))),
        transaction,
      };
      walk.disruptions++;
      await walk.writer.write([operation]);
      walk.disruptions++;
      if (random.chance(0.7)) await walk.refill(random);
    },
  };
}

/** Records that, after a clean shutdown, each enabled kind of file must hold every acknowledged write. */
export function guaranteeEverything(walk: Walk, node: Node): void {
  const { head } = walk.writer;
  if (node.hasAof) node.guarantees.aofAfterCrash = node.guarantees.aofAfterPowerLoss = head;
  if (node.parameters.save !== '') node.guarantees.rdb = head;
}

async function shutDown(walk: Walk, node: Node, random: Random, options?: string[]): Promise<void> {
  const { process } = node;
  await addExpiringKeys(process, VOLATILE_PREFIX);
  if (options === undefined) process.signal('SIGTERM');
  const refused = options === undefined ? [] : [walk.command(node, 'SHUTDOWN', ...options)];
  await Promise.race([process.exited, sleep(OPERATOR_WAIT_MS, undefined, { ref: false }), ...refused]);
  await process.kill();
  await walk.writer.pause();
  walk.checkExit(node, process.ending === 0 ? 0 : 'SIGKILL');
  const clean = process.ending === 0 && !options?.includes('NOSAVE');
  if (clean && node === walk.primary) guaranteeEverything(walk, node);
  await walk.restart(node, clean ? 'a clean shutdown' : 'a forced shutdown', false, random);
}

async function kill(walk: Walk, node: Node, random: Random, powerLoss: boolean): Promise<void> {
  await node.process.kill();
  walk.checkExit(node, 'SIGKILL');
  await walk.restart(node, 'SIGKILL', powerLoss, random);
}

function changePrimary(walk: Walk, successor: Node): void {
  walk.disruptions++;
  walk.mayRefuseWrites = true;
  walk.primary.resetGuarantees();
  successor.resetGuarantees();
  walk.primary.upstream = successor;
  successor.upstream = undefined;
  walk.primary = successor;
}

async function failOver(walk: Walk, primary: Node, random: Random): Promise<void> {
  const target = random.pick(walk.nodes.filter((node) => node.upstream === primary));
  const to = ['TO', '127.0.0.1', target.replicationPort];
  walk.disruptions++;
  walk.mayRefuseWrites = true;
  if ((await walk.command(primary, 'FAILOVER', ...to, 'TIMEOUT', 1000)) !== 'OK') return;
  const abortAt = performance.now() + random.pick([0, OPERATOR_WAIT_MS, OPERATOR_WAIT_MS]);
  let aborted = false;
  await eventually(
    () => `the failover of ${primary.name} does not end`,
    walk.settings.patienceMs,
    async () => {
      if (!(await primary.observe())) return !primary.process.alive;
      if (primary.info.master_failover_state === 'no-failover') return true;
      if (performance.now() > abortAt)
        aborted ||= (await walk.command(primary, 'FAILOVER', 'ABORT')) === 'OK';
      return false;
    },
  );
  await walk.writer.pause();
  primary.resetGuarantees();
  if (!primary.process.alive) return;
  if (primary.info.role === 'slave') changePrimary(walk, target);
  await walk.attachWriter(aborted ? 'after FAILOVER ABORT' : 'after FAILOVER', walk.writer.head);
}

const follows = (node: Node | undefined, other: Node): boolean =>
  node !== undefined && (node === other || follows(node.upstream, other));

export const OPERATOR_ACTIONS: readonly Action[] = [
  {
    name: 'SAVE',
    weight: 0.5,
    async run(walk, node) {
      const { head } = walk.writer;
      if ((await walk.command(node, 'SAVE')) !== 'OK' || node !== walk.primary) return;
      node.guarantees.rdb = head;
      node.runningSave = undefined;
    },
  },
  {
    name: 'BGSAVE',
    weight: 2,
    async run(walk, node, random) {
      const entry = walk.writer.head;
      const reply = await walk.command(node, 'BGSAVE', ...random.pick([[], ['SCHEDULE']]));
      if (reply === 'Background saving started' && node === walk.primary)
        node.runningSave = { entry, second: Math.floor(Date.now() / 1000) };
    },
  },
  { name: 'BGSAVE CANCEL', weight: 2, run: (walk, node) => walk.command(node, 'BGSAVE', 'CANCEL') },
  { name: 'BGREWRITEAOF', weight: 2, run: (walk, node) => walk.command(node, 'BGREWRITEAOF') },
  {
    name: 'toggle the AOF',
    run: (walk, node) => walk.configure(node, 'appendonly', node.hasAof ? 'no' : 'yes'),
  },
  setParameter('set appendfsync', SETTINGS, ['appendfsync']),
  setParameter('change a setting', SETTINGS),
  setParameter('change a limit', LIMITS),
  {
    name: 'lower maxmemory',
    weight: 3,
    needs: (plan) => plan.memory === 'tight',
    async run(walk, node, random) {
      await walk.configure(
        node,
        'maxmemory-policy',
        random.pick([
          'allkeys-random',
          'allkeys-lru',
          'volatile-ttl',
          ...(node.kind === 'kvasir' ? ['allkeys-adaptive', 'volatile-adaptive'] : []),
        ]),
      );
      await walk.configure(node, 'maxmemory-eviction-tenacity', random.pick([0, 10]));
      await walk.configure(node, 'maxmemory', random.pick([1, '3mb', '6mb', 0]));
    },
  },
  flush('FLUSHALL', (_, random) => ['FLUSHALL', random.pick(['SYNC', 'ASYNC'])]),
  flush('FLUSHALL in a transaction', () => ['FLUSHALL'], true),
  flush('FLUSHDB', (_, random) => ['FLUSHDB', random.pick(['SYNC', 'ASYNC'])]),
  flush('SWAPDB', (walk, random) => ['SWAPDB', `${walk.writer.db}`, `${random.int(0, 2)}`]),
  {
    name: 'CLIENT PAUSE',
    async run(walk, node, random) {
      walk.pauses++;
      await walk.command(node, 'CLIENT', 'PAUSE', random.int(20, 400), random.pick(['WRITE', 'ALL']));
      walk.pauses++;
    },
  },
  {
    name: 'kill clients',
    weight: 0.5,
    async run(walk, node) {
      walk.disruptions++;
      await walk.command(node, 'CLIENT', 'KILL', 'TYPE', 'normal');
      walk.disruptions++;
    },
  },
  {
    name: 'kill a link',
    needs: needsReplica,
    run: (walk, node, random) =>
      walk.command(
        node,
        'CLIENT',
        'KILL',
        'TYPE',
        node.upstream && random.chance(0.7) ? 'master' : 'replica',
      ),
  },
  {
    name: 'force a full sync',
    target: 'primary',
    needs: needsReplica,
    async run(walk, node) {
      await walk.command(node, 'DEBUG', 'CHANGE-REPL-ID');
      await walk.command(node, 'CLIENT', 'KILL', 'TYPE', 'replica');
    },
  },
  {
    name: 'REPLICAOF',
    target: 'replica',
    needs: needsReplica,
    async run(walk, node, random) {
      node.upstream = random.pick(walk.nodes.filter((other) => !follows(other, node)));
      if (random.chance(0.5)) await walk.command(node, 'REPLICAOF', 'NO', 'ONE');
      await walk.command(node, 'REPLICAOF', '127.0.0.1', node.upstream.portForReplicas);
    },
  },
  {
    name: 'promote',
    weight: 0.5,
    target: 'replica',
    needs: needsReplica,
    async run(walk, node) {
      if ((await walk.command(node, 'REPLICAOF', 'NO', 'ONE')) !== 'OK') return;
      const former = walk.primary;
      await walk.writer.pause();
      changePrimary(walk, node);
      await walk.attachWriter('after its promotion', undefined);
      await walk.command(former, 'REPLICAOF', '127.0.0.1', node.portForReplicas);
    },
  },
  { name: 'FAILOVER', weight: 0.5, target: 'primary', needs: needsReplica, run: failOver },
  { name: 'SIGTERM', weight: 0.3, run: (walk, node, random) => shutDown(walk, node, random) },
  {
    name: 'SHUTDOWN',
    weight: 0.3,
    run: (walk, node, random) =>
      shutDown(walk, node, random, random.pick([[], ['NOW'], ['NOSAVE'], ['NOSAVE', 'NOW']])),
  },
  { name: 'SIGKILL', weight: 0.3, run: (walk, node, random) => kill(walk, node, random, false) },
  {
    name: 'power loss',
    weight: 0.3,
    target: 'kvasir',
    run: (walk, node, random) => kill(walk, node, random, true),
  },
];
