/**
 * Reads and writes nodes.conf, a node's view of the cluster, in Valkey's format (docs/internals/cluster-protocol.md):
 *
 *   <id> <ip>:<port>@<bus port>,[hostname],[aux=value,...] <flags> <primary|-> <ping ms> <pong ms> <epoch> <link> [slots]
 *   vars currentEpoch <n> lastVoteEpoch <n> [doubtfulSlots <first>-<last>,...] [durability <word>]
 *        [historyStart <offset> unsyncedNodes <id>,...] [historyInAof 1] [recoveryOffset <offset>]
 *        [controller <word>] [promisedController <word>] [endedController <word>]
 *        [databases <n> [firstWholeDatabase <n>]] [busPassword 1]
 *
 * The variables in brackets are Kvasir's. Valkey skips unknown variables.
 */

import {
  type Announced,
  escapeAux,
  isAuxText,
  isIpv6Text,
  NOTHING_ANNOUNCED,
  unescapeAux,
} from '../../base/announced.js';
import { isNodeId } from '../../base/node-id.js';
import { type DatabaseLayout, NO_WHOLE_DATABASE } from '../../base/whole-databases.js';
import { Flag } from '../../bus/wire/wire.js';
import { type Durability, parseDurability } from '../../node/durability.js';
import type { ClusterView } from './cluster-view.js';
import { ClusterNode, flagNames, unixTime } from './node.js';
import type { NodeTable } from './node-table.js';
import { ranges, SlotSet, validSlot } from './slot-set.js';

/** The variables that record a change to or from the controller. */
const CONTROLLER_VARS = ['controller', 'promisedController', 'endedController'];

export interface SavedNode {
  readonly id: string;
  readonly ip: string;
  readonly tcpPort: number;
  readonly tlsPort: number;
  readonly busPort: number;
  readonly announced: Announced;
  readonly flags: number;
  readonly primary: string | null;
  /** null in a file from a version without shards. */
  readonly shardId: string | null;
  /** Whether a ping was outstanding, and whether a pong was ever received. The times of an earlier run are meaningless. */
  readonly pinged: boolean;
  readonly ponged: boolean;
  readonly configEpoch: number;
  /** Inclusive ranges. */
  readonly slots: readonly (readonly [first: number, last: number])[];
}

/** See gossip/failover/own-history.ts. */
export interface SavedHistory {
  readonly start: number;
  readonly unsynced: readonly string[];
  readonly isInAof: boolean;
}

export interface SavedCluster {
  readonly myself: string;
  readonly nodes: readonly SavedNode[];
  /** Open slots, with the ID of the target (migrating) or the source (importing). */
  readonly migrating: ReadonlyMap<number, string>;
  readonly importing: ReadonlyMap<number, string>;
  readonly currentEpoch: number;
  readonly lastVoteEpoch: number;
  /**
   * Slots that their owner does not claim, or has offered (doubtful.ts). Any of them that no node's line
   * lists belongs to this node.
   */
  readonly doubtful: readonly number[];
  readonly durability?: Durability;
  readonly history?: SavedHistory;
  /** See BusContext.recoveryOffset. */
  readonly recoveryOffset?: number;
  /** The node had a password for the bus. */
  readonly hasBusPassword?: true;
  /** See database-record.ts. */
  readonly databases?: DatabaseLayout;
  /** Those of CONTROLLER_VARS that the file has. */
  readonly vars: ReadonlyMap<string, string>;
}

export type ParsedNodes =
  | { readonly ok: true; readonly saved: SavedCluster; readonly log: readonly string[] }
  /** `line`: the invalid line. `reason`: Valkey's fatal error message. */
  | { readonly ok: false; readonly reason: string; readonly line: string };

// ---------------------------------------------------------------------- writing

/** Adds variables, each after a space, to a whole file. Its last line has the variables. */
export function withVars(file: Buffer, vars: string): Buffer {
  return vars === '' ? file : Buffer.concat([file.subarray(0, -1), Buffer.from(`${vars}\n`)]);
}

/** Every field of another node that this function reads must also be compared in nodes-conf-writer.ts. */
export function savedLine(view: ClusterView, node: ClusterNode): string {
  const { announced } = node;
  let address = `${node.ip}:${node.tcpPort}@${node.busPort || node.formerBusPort},${announced.hostname}`;
  if (announced.availabilityZone !== '')
    address += `,availability-zone=${escapeAux(announced.availabilityZone)}`;
  if (announced.clientTlsPort > 0) address += `,client-tls-port=${announced.clientTlsPort}`;
  if (announced.clientPort > 0) address += `,client-tcp-port=${announced.clientPort}`;
  if (announced.clientIpv6 !== '') address += `,client-ipv6=${announced.clientIpv6}`;
  if (announced.clientIpv4 !== '') address += `,client-ipv4=${announced.clientIpv4}`;
  address += `,tls-port=${node.tlsPort}`;
  if (announced.nodename !== '') address += `,nodename=${announced.nodename}`;
  address += `,shard-id=${node.shardId}`;
  // Our unclaimed slots are left off the line, because a server that ignores doubtfulSlots would claim them.
  const { unclaimed } = view.table;
  const slots =
    node !== view.myself || unclaimed.count === 0
      ? node.slots
      : [...node.slots].filter((slot) => !unclaimed.has(slot));
  return `${node.id} ${address} ${nodeState(view, node, slots)}`;
}

/** The fields from the flags onwards, which CLUSTER NODES and nodes.conf share. */
export function nodeState(
  view: ClusterView,
  node: ClusterNode,
  slots: SlotSet | readonly number[] = node.slots,
): string {
  const link = node.is(Flag.myself) || view.isConnected(node) ? 'connected' : 'disconnected';
  const wallOffset = view.wallOffset();
  const fields = [
    flagNames(node.flags),
    node.primary?.id ?? '-',
    `${unixTime(node.pingSent, wallOffset)}`,
    `${unixTime(node.pongReceived, wallOffset)}`,
    `${node.epoch}`,
    link,
  ];
  fields.push(...(slots instanceof SlotSet ? slots.cachedRanges() : ranges(slots)).map(rangeText));
  if (node.is(Flag.myself)) fields.push(...openSlots(view));
  return fields.join(' ');
}

export function rangeText([first, last]: readonly [number, number]): string {
  return first === last ? `${first}` : `${first}-${last}`;
}

function openSlots({ table }: ClusterView): string[] {
  const open = [...new Set([...table.migrating.keys(), ...table.importing.keys()])].sort((a, b) => a - b);
  return open.map((slot) => {
    const target = table.migrating.get(slot);
    return target !== undefined ? `[${slot}->-${target.id}]` : `[${slot}-<-${table.importing.get(slot)!.id}]`;
  });
}

// ---------------------------------------------------------------------- reading

const FLAG_BY_NAME: Readonly<Record<string, number>> = {
  myself: Flag.myself,
  master: Flag.primary,
  primary: Flag.primary,
  slave: Flag.replica,
  replica: Flag.replica,
  'fail?': Flag.pfail,
  fail: Flag.fail,
  handshake: Flag.handshake,
  noaddr: Flag.noaddr | Flag.fail,
  nofailover: Flag.nofailover,
  noflags: 0,
};

class Corrupt extends Error {}

function corrupt(): never {
  throw new Corrupt();
}

/** `tls`: if an old file has only one port for a node, it is the TLS port. */
export function parseNodesConf(text: string, tls: boolean): ParsedNodes {
  const parsed = parse(text, tls);
  if (parsed.ok) return parsed;
  const repaired = parse(
    text.replace(
      RAW_ZONE,
      (_, zone: string) => `,availability-zone=${isAuxText(zone) ? zone : escapeAux(zone)}`,
    ),
    tls,
  );
  return repaired.ok ? repaired : parsed;
}

/**
 * Matches an unescaped availability-zone value, as Valkey and earlier Kvasir releases write it. It may
 * contain any text, but a port or an address field always follows it.
 */
const RAW_ZONE = /,availability-zone=(.*?)(?=,(?:(?:client-)?(?:tls|tcp)-port|client-ipv[46])=)/gs;

function parse(text: string, tls: boolean): ParsedNodes {
  const parser = new Parser(tls);
  let line = '';
  try {
    for (line of text.split('\n')) if (/[^ \t\r]/.test(line)) parser.line(line);
    line = '';
    return { ok: true, saved: parser.finish(), log: parser.log };
  } catch (error) {
    if (!(error instanceof Corrupt)) throw error;
    const reason = error.message || `Unrecoverable error: corrupted cluster config file "${line}".`;
    return { ok: false, reason, line };
  }
}

class Parser {
  readonly log: string[] = [];
  readonly #nodes = new Map<string, SavedNode>();
  readonly #migrating = new Map<number, string>();
  readonly #importing = new Map<number, string>();
  readonly #claimed = new Set<number>();
  #myself: string | null = null;
  #currentEpoch = 0;
  #lastVoteEpoch = 0;
  #history: SavedHistory | null = null;
  #recoveryOffset: number | null = null;
  readonly #doubtful: number[] = [];
  #durability: Durability | null = null;
  #hasBusPassword = false;
  #databases: number | null = null;
  #firstWhole = NO_WHOLE_DATABASE;
  readonly #controllerVars = new Map<string, string>();

  constructor(private readonly tls: boolean) {}

  line(text: string): void {
    const fields = text.split(/[ \t\r\0]+/).filter((field) => field !== '');
    if (fields[0]?.toLowerCase() === 'vars') this.#vars(fields);
    else this.#node(fields);
  }

  finish(): SavedCluster {
    if (this.#myself === null) corrupt();
    let currentEpoch = this.#currentEpoch;
    for (const { configEpoch } of this.#nodes.values()) currentEpoch = Math.max(currentEpoch, configEpoch);
    return {
      myself: this.#myself,
      nodes: [...this.#nodes.values()],
      migrating: this.#migrating,
      importing: this.#importing,
      currentEpoch,
      lastVoteEpoch: this.#lastVoteEpoch,
      doubtful: this.#doubtful,
      ...(this.#history === null ? {} : { history: this.#history }),
      ...(this.#recoveryOffset === null ? {} : { recoveryOffset: this.#recoveryOffset }),
      ...(this.#hasBusPassword && { hasBusPassword: true }),
      ...(this.#databases !== null && {
        databases: { count: this.#databases, firstWhole: this.#firstWhole },
      }),
      vars: this.#controllerVars,
      ...(this.#durability === null ? {} : { durability: this.#durability }),
    };
  }

  #vars(fields: readonly string[]): void {
    if (fields.length % 2 === 0) corrupt();
    for (let i = 1; i < fields.length; i += 2) {
      const name = fields[i]!.toLowerCase();
      const controllerVar = CONTROLLER_VARS.find((known) => known.toLowerCase() === name);
      if (name === 'currentepoch') this.#currentEpoch = natural(fields[i + 1]!);
      else if (name === 'lastvoteepoch') this.#lastVoteEpoch = natural(fields[i + 1]!);
      else if (name === 'doubtfulslots') this.#doubts(fields[i + 1]!);
      else if (name === 'durability') this.#durability = parseDurability(fields[i + 1]!);
      else if (name === 'historystart') this.#amendHistory({ start: natural(fields[i + 1]!) });
      else if (name === 'unsyncednodes') this.#amendHistory({ unsynced: fields[i + 1]!.split(',') });
      else if (name === 'historyinaof') this.#amendHistory({ isInAof: natural(fields[i + 1]!) !== 0 });
      else if (name === 'recoveryoffset') this.#recoveryOffset = natural(fields[i + 1]!);
      else if (name === 'buspassword') this.#hasBusPassword = natural(fields[i + 1]!) !== 0;
      else if (name === 'databases') this.#databases = natural(fields[i + 1]!);
      else if (name === 'firstwholedatabase') this.#firstWhole = natural(fields[i + 1]!);
      else if (controllerVar !== undefined) this.#controllerVars.set(controllerVar, fields[i + 1]!);
      // Release 0.2 wrote `inSync`, which is no longer used.
      else if (name !== 'insync') this.log.push(`Skipping unknown cluster config variable '${fields[i]}'`);
    }
  }

  #amendHistory(part: Partial<SavedHistory>): void {
    this.#history = { start: 0, unsynced: [], isInAof: false, ...this.#history, ...part };
  }

  #doubts(text: string): void {
    for (const field of text.split(',')) {
      const [first, last] = slotRange(field);
      for (let slot = first; slot <= last; slot++) this.#doubtful.push(slot);
    }
  }

  #node(fields: readonly string[]): void {
    if (fields.length < 8) corrupt();
    const [id, address, flagText, primaryText, ping, pong, epoch] = fields as [
      string,
      string,
      string,
      string,
      string,
      string,
      string,
    ];
    if (!isNodeId(id)) corrupt();
    if (this.#nodes.has(id)) {
      this.log.push(`Duplicate nodeid detected: ${id}`);
      corrupt();
    }
    const flags = this.#flags(flagText, id);
    const primary = primaryText.startsWith('-') ? null : primaryText;
    if (primary !== null && !isNodeId(primary)) corrupt();
    const slots: [number, number][] = [];
    for (const field of fields.slice(8)) this.#slots(field, slots);
    this.#nodes.set(id, {
      id,
      ...this.#address(address),
      flags,
      primary,
      pinged: natural(ping) !== 0,
      ponged: natural(pong) !== 0,
      // The epoch on a replica's line is that of its primary.
      configEpoch: primary !== null && (flags & Flag.replica) !== 0 ? 0 : natural(epoch),
      slots,
    });
  }

  #flags(text: string, id: string): number {
    let flags = 0;
    for (const name of text.split(',')) {
      const flag = FLAG_BY_NAME[name.toLowerCase()];
      if (flag === undefined) throw new Corrupt('Unknown flag in Valkey cluster config file');
      flags |= flag;
    }
    if ((flags & Flag.myself) !== 0) {
      if (this.#myself !== null) corrupt();
      this.#myself = id;
    }
    return flags;
  }

  #address(
    text: string,
  ): Pick<SavedNode, 'ip' | 'tcpPort' | 'tlsPort' | 'busPort' | 'announced' | 'shardId'> {
    const [address, hostname, ...aux] = text.split(',') as [string, string | undefined, ...string[]];
    const values = auxValues(aux);
    const colon = address.lastIndexOf(':');
    if (colon < 0) corrupt();
    const [portText, busText] = address.slice(colon + 1).split('@') as [string, string | undefined];
    const port = natural(portText);
    let tcpPort = Number(values.get('tcp-port') ?? 0);
    let tlsPort = Number(values.get('tls-port') ?? 0);
    const named = values.has('tcp-port') || values.has('tls-port');
    if (!values.has('tcp-port') && (named || !this.tls)) tcpPort = port;
    else if (!values.has('tls-port')) tlsPort = port;
    const announced: Announced = {
      hostname: hostname ?? '',
      nodename: values.get('nodename') ?? '',
      clientIpv4: values.get('client-ipv4') ?? '',
      clientIpv6: values.get('client-ipv6') ?? '',
      clientPort: Number(values.get('client-tcp-port') ?? 0),
      clientTlsPort: Number(values.get('client-tls-port') ?? 0),
      availabilityZone: unescapeAux(values.get('availability-zone') ?? ''),
    };
    const nothing = Object.values(announced).every((value) => value === '' || value === 0);
    return {
      ip: address.slice(0, colon),
      tcpPort,
      tlsPort,
      busPort: busText === undefined ? (this.tls ? tlsPort : tcpPort) + 10000 : natural(busText),
      announced: nothing ? NOTHING_ANNOUNCED : announced,
      shardId: values.get('shard-id') ?? null,
    };
  }

  #slots(field: string, slots: [number, number][]): void {
    if (field.startsWith('[')) {
      const open = /^\[(\d+)-([<>])-([0-9a-z]{40})\]/.exec(field);
      if (open === null || !validSlot(Number(open[1]))) corrupt();
      (open[2] === '>' ? this.#migrating : this.#importing).set(Number(open[1]), open[3]!);
      return;
    }
    const [first, last] = slotRange(field);
    // If two lines list a slot, the first one wins.
    for (let slot = first; slot <= last; slot++) {
      if (this.#claimed.has(slot)) continue;
      this.#claimed.add(slot);
      const range = slots.at(-1);
      if (range !== undefined && range[1] === slot - 1) range[1] = slot;
      else slots.push([slot, slot]);
    }
  }
}

function slotRange(text: string): [first: number, last: number] {
  const [firstText, lastText] = text.split('-') as [string, string | undefined];
  const first = natural(firstText);
  const last = lastText === undefined ? first : natural(lastText);
  return validSlot(first) && validSlot(last) ? [first, last] : corrupt();
}

const AUX_CHECKS: Readonly<Record<string, (value: string) => boolean>> = {
  'shard-id': isNodeId,
  nodename: () => true,
  'tcp-port': isPort,
  'tls-port': isPort,
  'client-ipv4': (value) => value === '' || isIpv4(value),
  'client-ipv6': (value) => value === '' || isIpv6Text(value),
  'client-tcp-port': isPort,
  'client-tls-port': isPort,
  'availability-zone': () => true,
  // Written by Valkey 9.2. The value is not kept, because the node's next ping carries it.
  'replica-priority': (value) => /^\d{1,10}$/.test(value),
};

function auxValues(aux: readonly string[]): Map<string, string> {
  const values = new Map<string, string>();
  for (const field of aux) {
    const parts = field.split('=');
    const [name, value] = parts;
    if (parts.length !== 2 || !isAuxText(name!) || !isAuxText(value!)) corrupt();
    const check = Object.hasOwn(AUX_CHECKS, name!) ? AUX_CHECKS[name!] : undefined;
    if (check === undefined || !check(value!)) corrupt();
    values.set(name!, value!);
  }
  return values;
}

function isPort(value: string): boolean {
  return /^\d{1,5}$/.test(value) && Number(value) <= 65535;
}

function isIpv4(value: string): boolean {
  return /^\d{1,3}(\.\d{1,3}){3}$/.test(value) && value.split('.').every((part) => Number(part) <= 255);
}

/** Parses like C's atoi: stops at the first non-digit. */
function natural(text: string): number {
  const digits = /^\d+/.exec(text);
  const value = digits === null ? 0 : Number(digits[0]);
  return Number.isSafeInteger(value) ? value : corrupt();
}

// ---------------------------------------------------------------------- restoring the node table

/** What restoreTable() needs from its caller. */
export interface RestoreContext {
  readonly now: number;
  randomId(): string;
  notice(text: string): void;
}

/** Fills an empty table from the saved state. Returns this node. */
export function restoreTable(table: NodeTable, saved: SavedCluster, context: RestoreContext): ClusterNode {
  const { now } = context;
  const make = (id: string, shardId = context.randomId()): ClusterNode => {
    const node = new ClusterNode(id, shardId, 0, now);
    table.add(node);
    return node;
  };
  for (const one of saved.nodes) {
    const node = make(one.id, one.shardId ?? undefined);
    node.flags = one.flags;
    if (node.is(Flag.pfail)) table.markPfail(node);
    const lostAddress = node.is(Flag.noaddr) && one.ip === '';
    if (lostAddress) node.formerBusPort = one.busPort;
    table.setAddress(node, one.ip, one.tcpPort, one.tlsPort, lostAddress ? 0 : one.busPort);
    node.announced = one.announced;
    node.pingSent = one.pinged ? now : 0;
    node.pongReceived = one.ponged ? now : 0;
    node.configEpoch = one.configEpoch;
  }
  const myself = table.find(saved.myself)!;
  myself.flags |= Flag.myself;
  for (const one of saved.nodes) {
    if (one.primary === null) continue;
    const node = table.find(one.id)!;
    node.primary = table.find(one.primary) ?? make(one.primary);
    node.primary.addReplica(node);
  }
  for (const one of saved.nodes) {
    const node = table.find(one.id)!;
    // A replica is in the shard of its primary, whatever the file says.
    const shardId = (node.primary ?? node).shardId;
    if (node.shardId !== shardId && one.shardId !== null) {
      context.notice(
        `Node ${node.id} has a different shard id (${one.shardId}) than its primary ${node.primary!.id} (${shardId}). ` +
          "Updating replica's shard id to match primary's shard id.",
      );
    }
    table.joinShard(node, shardId);
    for (const [first, last] of one.slots) {
      table.setOwners(first, last, node);
    }
  }
  for (const slot of saved.doubtful) {
    if (table.owner(slot) === null) {
      if (myself.isReplica) continue;
      table.setOwners(slot, slot, myself);
    }
    table.unclaim(slot);
  }
  for (const [slot, id] of saved.migrating) table.migrating.set(slot, table.find(id) ?? make(id));
  for (const [slot, id] of saved.importing) table.importing.set(slot, table.find(id) ?? make(id));
  context.notice(`Node configuration loaded, I'm ${myself.id}`);
  return myself;
}
