/** Validates the controller's messages and saved records, which are JSON (docs/internals/controller.md). */

import type { Announced } from '../base/announced.js';
import { addressOrNone, isAcceptable } from '../base/announced.js';
import { isNodeId } from '../base/node-id.js';
import { SLOTS } from '../base/slots.js';
import type { DatabaseLayout } from '../base/whole-databases.js';
import {
  either,
  type Fields,
  type Guard,
  integer,
  isBoolean,
  list,
  nullable,
  oneOf,
  optional,
  pair,
  partial,
  record,
  tagged,
  text,
  where,
} from './guards.js';
import type { Change, Command, Member } from './metadata/changes.js';
import type { Founder, Rank } from './metadata/cluster-rules.js';
import type { Deadlock, Report } from './metadata/election.js';
import type {
  Contact,
  Description,
  Generation,
  Header,
  Image,
  LogEntry,
  Move,
  NodeRecord,
  Patch,
  ShardRecord,
  Users,
  Write,
} from './metadata/state.js';
import { MAX_ASSIGNED_EPOCH } from './metadata/state.js';
import type { UsersSummary } from './metadata/user-rules.js';
import { findInconsistency } from './metadata/verify.js';
import type { Envelope, Message } from './node/messages.js';
import type { Saved, SavedChange } from './node/storage/saved.js';
import { LONGEST_PULSE } from './node/timing.js';
import type { Base, RaftBody, RaftMessage, SavedLog, Vote } from './raft/types.js';
import { type StoredLocal, storedRecordFields } from './stored-copy.js';

/** Later indexes, terms and versions must stay safe integers. */
const count = integer(0, 2 ** 52);
/** See copyIdOf(). */
const incarnation = integer(0, 2 ** 32);
const epoch = integer(0, MAX_ASSIGNED_EPOCH + 2 ** 51);
const port = integer(0, 65_535);
const slot = integer(0, SLOTS - 1);
const anyText = text();
export const isId = text(isNodeId);
const idOrNone = either(isId, oneOf(''));
const ids = list(isId);
const ip = text((value) => addressOrNone(value) === value);
const voter = text((value) => /^[0-9a-z]{40}\/[0-9a-z]{40}$/.test(value));
const voters = where(list(voter), (keys) => new Set(keys).size === keys.length);
const slots = where(list(where(pair(slot, slot), ([first, last]) => first <= last)), (ranges) =>
  ranges.every(([first], i) => i === 0 || first > ranges[i - 1]![1] + 1),
);

const announced = where(
  record<Announced>({
    hostname: anyText,
    nodename: anyText,
    clientIpv4: anyText,
    clientIpv6: anyText,
    clientPort: port,
    clientTlsPort: port,
    availabilityZone: anyText,
  }),
  isAcceptable,
);

const databases = optional(
  record<DatabaseLayout>({ count: integer(1, 2 ** 31), firstWhole: integer(-1, SLOTS - 1) }),
);

const description = record<Description>({
  ip,
  busPort: port,
  tcpPort: port,
  tlsPort: port,
  announced,
  file: isId,
  durable: isBoolean,
  leaving: isBoolean,
  noFailover: isBoolean,
  priority: count,
  machine: optional(anyText),
  sharesUsers: optional(isBoolean),
  databases,
  pulse: optional(integer(1, LONGEST_PULSE)),
  slowDisk: optional(isBoolean),
  failingDisk: optional(isBoolean),
  confirms: optional(isBoolean),
  sentinelPort: optional(port),
  unlisted: optional(isBoolean),
});

export const isFounder = record<Founder>({ id: isId, process: isId, description });

const nodeFields: Fields<NodeRecord> = {
  id: isId,
  description,
  shard: isId,
  process: idOrNone,
  incarnation,
  health: oneOf('up', 'gone', 'failed'),
  origin: isId,
  merges: count,
  command: count,
  refusal: nullable(anyText),
  usersOffer: optional(anyText),
  usersVersion: optional(count),
  usersMissed: optional(count),
};
const node = record(nodeFields);

const shardFields: Fields<ShardRecord> = {
  id: isId,
  nodes: ids,
  primary: isId,
  led: isBoolean,
  term: count,
  version: count,
  epoch,
  inSync: ids,
  candidates: ids,
  slow: optional(ids),
  aheadInTerm: optional(count),
  slots,
  ceded: slots,
  unconfirmed: ids,
  inherited: record({ term: count, version: count }),
};
const shard = record(shardFields);

const moveFields: Fields<Move> = { id: anyText, source: isId, target: isId, slots };
const move = record(moveFields);
const generation = record<Generation>({ number: count, id: idOrNone });
const contact = record<Contact>({ id: isId, ip, busPort: port });

const header = record<Header>({
  cluster: isId,
  createdAt: count,
  generation,
  used: isBoolean,
  epoch,
  forgotten: ids,
  stranded: list(shard),
  successor: nullable(either(oneOf('gossip'), contact)),
});

const userLines = where(list(text((line) => /^(user|role) [^\n]*$/.test(line))), (lines) =>
  lines.some((line) => line.startsWith('user default ')),
);
const users = record<Users>({ version: count, author: idOrNone, lines: userLines });

export const image = where(
  record<Image>({
    index: count,
    voters,
    header,
    nodes: list(node),
    shards: list(shard),
    moves: list(move),
    users: optional(users),
  }),
  (value) => findInconsistency(value) === null,
);

function writes<T extends { readonly id: string }>(fields: Fields<T>): Guard<readonly Write<T>[]> {
  const id = fields.id as Guard<string>;
  const edit = where(pair(id, partial(fields)), ([, changed]) => !('id' in changed));
  return list(either(edit, either(record(fields), id)));
}

const patch = record<Patch>({
  header: nullable(header),
  nodes: writes(nodeFields),
  shards: writes(shardFields),
  moves: writes(moveFields),
  users: optional(nullable(users)),
});

const entries = where(
  list(record<LogEntry>({ index: count, term: count, data: nullable(patch), voters: nullable(voters) })),
  (all) => all.every(({ index }, i) => index === all[0]!.index + i),
);

const command = tagged<Command>({
  'add-slots': { slots },
  'delete-slots': { slots },
  'assign-slot': { slot, node: isId, cede: isBoolean },
  forget: { node: isId },
  replicate: { primary: isId },
  'new-shard': { shard: isId },
  force: { incarnation, complete: isBoolean },
  'take-over': { incarnation },
  'set-epoch': { epoch },
  'bump-epoch': {},
  'offer-users': { lines: userLines },
  'set-users': { lines: userLines, replaces: anyText },
});

const change = tagged<Change>({
  start: { description, replaces: count, takesOver: isBoolean },
  return: { description, shard },
  admit: { id: isId, process: isId, description, shard: isId },
  describe: { description },
  'set-in-sync': {
    shard: isId,
    version: count,
    replicas: list(record<Member>({ id: isId, incarnation })),
    belowMinimum: isBoolean,
    slow: optional(ids),
  },
  renew: { incarnation, term: count },
  switch: { shard: isId, term: count, to: isId, version: count },
  'open-move': { id: anyText, source: isId, slots, version: count },
  'complete-move': { id: anyText },
  'close-move': { id: anyText },
  'mark-used': { used: isBoolean },
  dissolve: { into: contact },
  absorb: { id: isId, image },
  confirm: { shard },
  'users-saved': { version: count },
  'users-overdue': { version: count },
  command: { number: count, command },
});

const base = record<Base>({ index: count, term: count, voters });
const vote = record<Vote>({ term: count, votedFor: nullable(voter) });

const raftBody = where(
  tagged<RaftBody<Patch>>({
    vote: { kind: oneOf('pre', 'normal', 'transfer'), lastIndex: count, lastTerm: count },
    voted: { pre: isBoolean, granted: isBoolean },
    append: { prevIndex: count, prevTerm: count, entries, commit: count, matched: count },
    appended: { ok: isBoolean, index: count },
    snapshot: { base },
    campaign: {},
  }),
  (body) => body.type !== 'append' || (body.entries[0]?.index ?? body.prevIndex + 1) === body.prevIndex + 1,
);

const rank = record<Rank>({
  cluster: isId,
  createdAt: count,
  used: isBoolean,
  users: optional(record<UsersSummary>({ digest: anyText, isNew: isBoolean })),
  databases,
});

const deadlock = record<Deadlock>({
  shard: isId,
  term: count,
  absent: ids,
  best: nullable(isId),
  isComplete: isBoolean,
  needsConsent: isBoolean,
});

const message = tagged<Message>({
  raft: {
    raft: record<RaftMessage<Patch>>({ from: voter, to: voter, term: count, body: raftBody }),
    image: nullable(image),
  },
  heartbeat: {
    sentAt: count,
    stopped: optional(isId),
    suspects: optional(list(pair(isId, oneOf('silent', 'lost')))),
    timeout: integer(0, 2 ** 63),
    index: count,
    report: record<Report>({ stoppedIn: count, term: count, offset: count, complete: isBoolean }),
  },
  request: { change },
  update: {
    entries,
    image: nullable(image),
    offsets: list(pair(isId, count)),
    deadlock: optional(deadlock),
    confirmedAt: optional(count),
  },
  redirect: { leader: nullable(isId) },
  moved: { voters: list(contact) },
  'cut-off': { leader: isId },
  pulse: { sentAt: count, term: count, caughtUp: optional(ids) },
  echo: { sentAt: count },
  probe: {},
  present: {},
  'want-state': {},
  state: { image, confirmedAgo: optional(count) },
  meet: { rank },
  met: { rank },
  join: { image },
  gossip: { ended: nullable(isId) },
  'switch-to-me': {},
  'switch-over': {},
  'want-users': {},
  users: { lines: userLines },
  'ask-serving': {},
  serving: { term: count },
  'abort-migration': { name: anyText, reason: anyText },
});

const envelope = record<Envelope>({
  cluster: idOrNone,
  generation,
  from: isId,
  process: isId,
  to: idOrNone,
  ip,
  busPort: port,
  group: optional(anyText),
  format: optional(count),
  message,
});

/** The answers of a node that follows no log. */
const WITHOUT_LOG: readonly Message['type'][] = ['present', 'gossip', 'want-state'];

/** A member that names no format would drop the parts of the state that it does not know. */
export const isEnvelope = where(
  envelope,
  ({ format, message }) => format !== undefined || WITHOUT_LOG.includes(message.type),
);

const local = record<StoredLocal>({
  node: isId,
  file: isId,
  processes: ids,
  stopped: optional(isId),
  inherited: nullable(shard),
  ...storedRecordFields,
});

export const isSaved = record<Omit<Saved, 'local'> & { local: StoredLocal }>({
  local,
  image,
  log: record<SavedLog<Patch>>({ vote, base, entries }),
});

export const isSavedChange = record<Omit<SavedChange, 'local'> & { local: StoredLocal | null }>({
  local: nullable(local),
  applied: entries,
  log: nullable(record({ vote, entries })),
});
