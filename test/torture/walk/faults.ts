/** Actions that inject faults: a process that is not scheduled, and a disk or a network that fails. */
import type { Random } from '../../interop/differential/random.js';
import type { DiskOperation, Fault, FaultScope, FaultyDisk } from '../../support/faulty-disk.js';
import { type Action, needsReplica } from './action.js';
import type { Plan } from './plan.js';

const PATHS = ['*', '*', '*', '*.incr.aof', '*temp-*'];

const duration = (random: Random): number => random.int(50, random.pick([300, 1500, 2500]));

type Inject = (disk: FaultyDisk, scope: FaultScope, random: Random) => Fault;

function diskFault(name: string, inject: Inject, { paths = PATHS, onceChance = 0.5 } = {}): Action {
  return {
    name,
    target: 'kvasir',
    run(walk, node, random) {
      const scope = { path: random.pick(paths), once: random.chance(onceChance) };
      const fault = inject(node.disk, scope, random);
      // A fault that affects only one call does not slow the test down, so it can stay armed for longer.
      const milliseconds = scope.once ? 4000 : duration(random);
      walk.trace(`${node.name}: ${JSON.stringify(scope)} for ${milliseconds} ms`);
      walk.mayRefuseWrites = node.diskSuspect = true;
      node.activeDiskFaults++;
      walk.undoAfter(milliseconds, () => {
        fault.end();
        node.activeDiskFaults--;
      });
    },
  };
}

const failing =
  (...operations: DiskOperation[]): Inject =>
  (disk, scope, random) =>
    disk.fail(random.pick(operations), scope);

const needsRelay = (plan: Plan): boolean => plan.relays && needsReplica(plan);

export const FAULT_ACTIONS: readonly Action[] = [
  {
    name: 'SIGSTOP',
    run(walk, node, random) {
      const { process } = node;
      process.signal('SIGSTOP');
      node.stopped = true;
      walk.undoAfter(random.int(20, random.pick([200, 200, 1200])), () => {
        process.signal('SIGCONT');
        node.stopped = false;
      });
    },
  },
  diskFault('full disk', (disk, scope, random) => disk.fill(random.int(0, 5000), scope), { onceChance: 0.1 }),
  diskFault('failing fsync', failing('sync')),
  {
    ...diskFault('failing write-back', failing('write-back')),
    weight: 3,
    // The server calls sync_file_range only for large files, so the data set must be large.
    needs: (plan) => plan.ballast > 2,
  },
  diskFault('failing directory fsync', failing('directory-sync'), { paths: ['*', '.', 'appendonlydir'] }),
  diskFault('failing file operation', failing('rename', 'rename', 'create', 'truncate', 'unlink'), {
    paths: ['*'],
  }),
  diskFault(
    'slow fsync',
    (disk, scope, random) =>
      random.chance(0.5) ? disk.hold('sync', scope) : disk.delay('sync', random.int(10, 300), scope),
    { onceChance: 0 },
  ),
  {
    name: 'cut a link',
    weight: 2,
    needs: needsRelay,
    run(walk, node, random) {
      const bytes = random.int(1, random.pick([1000, 50_000, 50_000 + walk.plan.ballast * 1e6]));
      (node.upstream ?? node).relay!.cutAfter(bytes, random.pick(['close', 'close', 'reset']));
    },
  },
  {
    name: 'stall a link',
    needs: needsRelay,
    run(walk, node, random) {
      const relay = (node.upstream ?? node).relay!;
      relay.stall();
      walk.undoAfter(duration(random), () => relay.resume());
    },
  },
];
