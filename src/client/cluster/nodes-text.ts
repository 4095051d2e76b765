/** Parses the reply to CLUSTER NODES. */
import { SlotSet } from '../../cluster/view/slot-set.js';
import { type Address, parseAddress } from '../address.js';

/** One node as the queried node sees it. */
export interface NodeLine {
  readonly id: string;
  /** Null if the node has no address (`noaddr`), or is the queried node and does not know its own. */
  readonly address: Address | null;
  /** The name that it announces, or ''. Known also without an address. */
  readonly hostname: string;
  readonly port: number;
  readonly busPort: number;
  readonly flags: ReadonlySet<string>;
  readonly primaryId: string | null;
  readonly epoch: number;
  /** This node has answered the queried node's last ping, on a link that is still open. */
  readonly hasAnswered: boolean;
  /** The queried node has tried to ping this node, and has no connection to it. */
  readonly hasFailedPing: boolean;
  readonly slots: SlotSet;
  /** Open slots, each with the ID of the other node. Reported only for the queried node itself. */
  readonly migrating: ReadonlyMap<number, string>;
  readonly importing: ReadonlyMap<number, string>;
}

export function parseNodes(text: string): NodeLine[] {
  return text
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '')
    .map(parseLine);
}

export function isReplica(line: NodeLine): boolean {
  return line.flags.has('slave') || line.flags.has('replica');
}

/**
 * The verdict of the queried node's failure detector. The link state is none: a link to a running node may be closed for a moment,
 * and Valkey shows an attempt to connect as a link. Under a controller without a majority, verdicts do not change.
 */
export function healthOf({ hasAnswered, flags }: NodeLine): 'up' | 'down' | 'undecided' {
  if (['fail', 'fail?', 'noaddr'].some((flag) => flags.has(flag))) return 'down';
  return hasAnswered || flags.has('myself') ? 'up' : 'undecided';
}

function parseLine(line: string): NodeLine {
  const [id, where, flags, primary, pingSent, , epoch, link, ...slotWords] = line.split(' ');
  if (id === undefined || where === undefined || flags === undefined || epoch === undefined) {
    throw new Error(`invalid line in CLUSTER NODES: ${line}`);
  }
  const at = /^(.*?)(?:@(\d+))?(?:,([^,]*).*)?$/.exec(where)!;
  const address = parseAddress(at[1]!);
  const slots = new SlotSet();
  const migrating = new Map<number, string>();
  const importing = new Map<number, string>();
  for (const word of slotWords) {
    const open = /^\[(\d+)-([<>])-(\w+)\]?$/.exec(word);
    if (open !== null) {
      (open[2] === '>' ? migrating : importing).set(Number(open[1]), open[3]!);
      continue;
    }
    const range = /^(\d+)(?:-(\d+))?$/.exec(word);
    if (range === null) continue;
    for (let slot = Number(range[1]); slot <= Number(range[2] ?? range[1]); slot++) slots.add(slot);
  }
  return {
    id,
    address: address !== null && at[3] ? { ...address, hostname: at[3] } : address,
    hostname: at[3] ?? '',
    port: Number(at[1]!.slice(at[1]!.lastIndexOf(':') + 1)),
    busPort: Number(at[2] ?? 0),
    flags: new Set(flags.split(',')),
    primaryId: primary === undefined || primary === '-' ? null : primary,
    epoch: Number(epoch),
    hasAnswered: pingSent === '0' && link === 'connected',
    hasFailedPing: pingSent !== '0' && link !== 'connected',
    slots,
    migrating,
    importing,
  };
}
