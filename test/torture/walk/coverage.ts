/** Records, for each action (action.ts), the node states in which it has run. */
import type { Action } from './action.js';
import type { Node } from './node.js';

const REPLICA_STATES: Record<string, (node: Node) => boolean> = {
  replica: ({ upstream }) => upstream !== undefined,
  'link down': ({ info }) => info.master_link_status === 'down',
  'receiving a sync': ({ info }) => info.master_sync_in_progress === '1',
  loading: ({ info }) => info.loading === '1' || info.async_loading === '1',
};

const STATES: typeof REPLICA_STATES = {
  primary: ({ upstream }) => upstream === undefined,
  ...REPLICA_STATES,
  'feeding a replica': ({ info }) => /state=online/.test(`${info.slave0}${info.slave1}`),
  'sending a sync': ({ info }) => /state=(?!online)/.test(`${info.slave0}${info.slave1}`),
  saving: ({ info }) => info.rdb_bgsave_in_progress === '1',
  rewriting: ({ info }) => info.aof_rewrite_in_progress === '1',
  'first rewrite': ({ info, aofComplete }) => info.aof_enabled === '1' && !aofComplete,
  'disk fault': ({ activeDiskFaults }) => activeDiskFaults > 0,
  'disk error': ({ info }) => info.aof_last_write_status === 'err' || info.rdb_last_bgsave_status === 'err',
  'blocked clients': ({ info }) => Number(info.blocked_clients) > 0,
  paused: ({ info }) => (info.paused_actions ?? 'none') !== 'none',
  busy: ({ busy }) => busy,
  stopped: ({ stopped }) => stopped,
};

export const statesOf = (node: Node): string[] => Object.keys(STATES).filter((state) => STATES[state]!(node));

function possibleStates({ target }: Action): string[] {
  const impossible = { primary: Object.keys(REPLICA_STATES), replica: ['primary'], kvasir: [] }[
    target ?? 'kvasir'
  ];
  return Object.keys(STATES).filter((state) => !(impossible as string[]).includes(state));
}

export class Coverage {
  readonly #reached = new Set<string>();

  constructor(private readonly actions: readonly Action[]) {}

  record(action: Action, states: readonly string[]): void {
    for (const state of states) this.#reached.add(`${action.name}/${state}`);
  }

  report(): string[] {
    let [possible, unreached] = [0, 0];
    const lines = this.actions.flatMap((action) => {
      const states = possibleStates(action);
      const missing = states.filter((state) => !this.#reached.has(`${action.name}/${state}`));
      possible += states.length;
      unreached += missing.length;
      if (missing.length === 0) return [];
      return [`  ${action.name}: ${missing.length === states.length ? 'any state' : missing.join(', ')}`];
    });
    return [`${unreached} of ${possible} pairs of action and state were never reached:`, ...lines];
  }
}
