/** The CLUSTER subcommands other than those about keys (native/core/commands/cluster/cluster.cc). The topology (src/cluster/topology.ts) does the work. */

import { asciiLower } from '../base/bytes.js';
import {
  ErrorReply,
  MapReply,
  NO_REPLY,
  OK,
  type Reply,
  Status,
  SYNTAX_ERROR,
  Verbatim,
} from '../base/reply.js';
import { SLOTS } from '../base/slots.js';
import type { Cluster } from '../cluster/cluster.js';
import type { Refusal } from '../cluster/gossip/commands.js';
import { RECOVERING } from '../cluster/gossip/failover/recovery.js';
import { type Answer, SYNTAX, wrongClientError } from '../cluster/migration/answers.js';
import { rangesText } from '../cluster/migration/ranges.js';
import { Pending } from '../cluster/pending.js';
import type { Outcome, TopologyCommands } from '../cluster/topology.js';
import type { SetSlot } from '../cluster/view/open-slots.js';
import { parseInteger } from '../config/numbers.js';
import { BUS_PORT_OFFSET, HIGHEST_PORT } from '../node/settings.js';
import type { CommandCall, TsHandler } from './context.js';

const DISABLED = new ErrorReply('ERR This instance has cluster support disabled');
const NOT_AN_INTEGER = new ErrorReply('ERR value is not an integer or out of range');
const BAD_SLOT = new ErrorReply('ERR Invalid or out of range slot');
/** A copy must not lead its clients to the cluster of its original. */
const IS_COPY = new ErrorReply("CLUSTERDOWN This node's directory is a copy. See INFO replication.");
/** Replicas above this version accept CLUSTER SETSLOT from their primary. */
const SETSLOT_BY_PRIMARY = 0x0702ff;
const SETSLOT_TIMEOUT = 2000;

type ClusterHandler = (cluster: Cluster, call: CommandCall, args: string[]) => Reply | Promise<Reply>;

function handler(run: ClusterHandler): TsHandler {
  return (call, args) => {
    const { cluster } = call.server;
    if (cluster === null) return DISABLED;
    cluster.finishHandover();
    return run(cluster, call, args);
  };
}

function answer(refusal: Refusal): Reply {
  return refusal === null ? OK : new ErrorReply(`ERR ${refusal}`);
}

/** Runs an administrative command. A client that cannot wait for the controller, as in a transaction, is told that it was sent. */
function administer(
  cluster: Cluster,
  { client, server }: CommandCall,
  run: (commands: TopologyCommands) => Outcome,
  reply: (refusal: Refusal) => Reply = answer,
): Reply | Promise<Reply> {
  const outcome = cluster.order(({ commands }) => run(commands));
  if (!(outcome instanceof Pending)) return reply(outcome);
  if (outcome.refusal !== undefined) return reply(outcome.refusal);
  if (client.mayBlock) return new Promise<Refusal>((resolve) => outcome.onResolved(resolve)).then(reply);
  outcome.onResolved((refusal) => {
    if (refusal !== null) server.log.warning(`A CLUSTER command that could not wait has failed: ${refusal}`);
  });
  return reply(null);
}

function describeRequester({ server, client }: CommandCall): string {
  return server.native.reactor.describeClient(client.id);
}

const startMigrations = handler((cluster, call, args) =>
  migrationAnswer(cluster.migrations.migrate(args, describeRequester(call))),
);

const migrateSlots: TsHandler = (call, args) => {
  // Redact the credentials before any check, because a refused command is logged too. AUTH2 is a likely
  // mistake, since MIGRATE has it.
  for (const [i, word] of args.entries()) {
    if (!/^auth2?$/i.test(word)) continue;
    call.server.native.commands.redact(i + 1);
    call.server.native.commands.redact(i + 2);
  }
  return startMigrations(call, args);
};

function endpointType({ server }: CommandCall): 'ip' | 'hostname' | 'unknown-endpoint' {
  return server.config.choice('cluster-preferred-endpoint-type');
}

function isFromPrimary({ server, client }: CommandCall): boolean {
  return server.native.links.primary()?.id === client.id;
}

function slotOf(text: string): number | null {
  const slot = parseInteger(text);
  return slot === null || slot < 0n || slot >= BigInt(SLOTS) ? null : Number(slot);
}

function usage(call: CommandCall, name: string): ErrorReply {
  const { fullName } = call.server.commands.lookup(`cluster|${name}`)!;
  return new ErrorReply(`ERR wrong number of arguments for '${fullName}' command`);
}

function unknownSubcommand(name: string): ErrorReply {
  return new ErrorReply(
    `ERR unknown subcommand or wrong number of arguments for '${name.slice(0, 128)}'. Try CLUSTER HELP.`,
  );
}

// ---------------------------------------------------------------------- slots

function refusalOnReplica(cluster: Cluster, commands: string): ErrorReply | null {
  if (!cluster.topology.view.myself.isReplica) return null;
  return new ErrorReply(`ERR Please use ${commands} only with primaries.`);
}

/** ADDSLOTS and DELSLOTS */
function slotList(order: 'addSlots' | 'delSlots'): TsHandler {
  return handler((cluster, call, args) => {
    const slots: number[] = [];
    for (const text of args.slice(2)) {
      const slot = slotOf(text);
      if (slot === null) return BAD_SLOT;
      slots.push(slot);
    }
    return (
      refusalOnReplica(cluster, 'ADDSLOTS/DELSLOTS') ??
      administer(cluster, call, (commands) => commands[order](slots))
    );
  });
}

/** ADDSLOTSRANGE and DELSLOTSRANGE */
function slotRanges(order: 'addSlots' | 'delSlots', name: string): TsHandler {
  return handler((cluster, call, args) => {
    if (args.length % 2 === 1) return usage(call, name);
    const slots: number[] = [];
    for (let i = 2; i < args.length; i += 2) {
      const first = slotOf(args[i]!);
      const last = first === null ? null : slotOf(args[i + 1]!);
      if (first === null || last === null) return BAD_SLOT;
      if (first > last) {
        return new ErrorReply(`ERR start slot number ${first} is greater than end slot number ${last}`);
      }
      for (let slot = first; slot <= last; slot++) slots.push(slot);
    }
    return (
      refusalOnReplica(cluster, 'ADDSLOTSRANGE/DELSLOTSRANGE') ??
      administer(cluster, call, (commands) => commands[order](slots))
    );
  });
}

const setSlot = handler((cluster, call, args) => {
  const fromPrimary = isFromPrimary(call);
  if (!fromPrimary && cluster.topology.view.myself.isReplica) {
    return new ErrorReply('ERR Please use SETSLOT only with masters.');
  }
  if (cluster.migrations.importing) return new ErrorReply('ERR Slot import in progress.');
  if (cluster.migrations.exporting) return new ErrorReply('ERR Slot export in progress.');
  const slot = slotOf(args[2]!);
  if (slot === null) return BAD_SLOT;
  const action = asciiLower(args[3]!);
  const named = action === 'migrating' || action === 'importing' || action === 'node';
  if (!(named && args.length >= 5) && action !== 'stable') {
    return new ErrorReply('ERR Invalid CLUSTER SETSLOT action or number of arguments. Try CLUSTER HELP');
  }
  const order: SetSlot = named ? { action, id: args[4]! } : { action: 'stable' };
  const refusal = cluster.topology.commands.checkSetSlot(slot, order, fromPrimary);
  if (refusal !== null) return answer(refusal);
  // A recovering primary must not give a slot away: the slot may look empty here while a replica has its
  // keys.
  const {
    recovering,
    view: { myself },
  } = cluster.topology;
  const releasesSlot = named && myself.slots.has(slot) && args[4] !== myself.id;
  if (recovering && releasesSlot) return answer(RECOVERING);
  let timeout = SETSLOT_TIMEOUT;
  for (let i = named ? 5 : 4; i < args.length; i++) {
    if (asciiLower(args[i]!) !== 'timeout') continue;
    if (i + 1 >= args.length) return new ErrorReply('ERR Missing timeout value');
    const wanted = parseInteger(args[++i]!);
    if (wanted === null) return new ErrorReply('ERR timeout is not an integer or out of range');
    if (wanted < 0n) return new ErrorReply('ERR timeout is negative');
    timeout = Number(wanted);
  }
  const run = () => administer(cluster, call, (commands) => commands.setSlot(slot, order, fromPrimary));
  const { primarySide } = call.server.replication;
  const capable = primarySide.copies.filter(({ version }) => version > SETSLOT_BY_PRIMARY);
  if (cluster.topology.view.myself.isReplica || (capable.length === 0 && primarySide.copies.length > 0))
    return run();
  // Replicate the command even to replicas that are syncing or disconnected. A replica that missed IMPORTING
  // would delete the slot's keys when promoted.
  call.server.native.cluster.replicateCommand();
  // Online replicas apply the change first, so that a promoted replica knows of it if this primary dies afterwards.
  const replicas = capable.filter(({ stage }) => stage === 'online');
  if (replicas.length === 0 || !call.client.mayBlock) return run();
  const { native } = call.server;
  return primarySide.acks.waitFor(replicas.length, timeout).then((all) => {
    if (!all) return new ErrorReply('NOREPLICAS Not enough good replicas to write.');
    // A full sync that began during the wait has the change neither in its snapshot nor in the replication
    // log after the snapshot. So append the command to the log again.
    const hasNewReplica = primarySide.copies.some(({ id }) => !replicas.some((online) => online.id === id));
    if (hasNewReplica && cluster.topology.commands.checkSetSlot(slot, order, fromPrimary) === null)
      native.replication.append(args);
    return run();
  });
});

// ---------------------------------------------------------------------- nodes

const meet = handler((cluster, call, args) => {
  if (args.length > 5) return unknownSubcommand(args[1]!);
  const [, , ip, portText, busText] = args as [string, string, string, string, string?];
  const port = parseInteger(portText);
  if (port === null) return new ErrorReply(`ERR Invalid base port specified: ${portText}`);
  if (port <= 0n || port > BigInt(HIGHEST_PORT)) return new ErrorReply('ERR Port number is out of range');
  const bus = busText === undefined ? port + BigInt(BUS_PORT_OFFSET) : parseInteger(busText);
  if (bus === null) return new ErrorReply(`ERR Invalid bus port specified: ${busText}`);
  if (bus <= 0n || bus > BigInt(HIGHEST_PORT)) {
    return new ErrorReply('ERR Cluster bus port number is out of range');
  }
  return administer(cluster, call, (commands) =>
    commands.meet(ip, Number(port), Number(bus), describeRequester(call)),
  );
});

const replicate = handler((cluster, call, args) => {
  if (args.length > 4) return unknownSubcommand(args[1]!);
  if (args.length === 4) {
    if (asciiLower(args[2]!) !== 'no' || asciiLower(args[3]!) !== 'one') return unknownSubcommand(args[1]!);
    return administer(cluster, call, (commands) => commands.replicateNoOne(describeRequester(call)));
  }
  return administer(cluster, call, (commands) => commands.replicate(args[2]!));
});

const failover = handler((cluster, call, args) => {
  let how: 'default' | 'force' | 'takeover' = 'default';
  let replica: string | null = null;
  const fromPrimary = isFromPrimary(call);
  for (let i = 2; i < args.length; i++) {
    const word = asciiLower(args[i]!);
    if (word === 'force') {
      if (how === 'default') how = 'force';
    } else if (word === 'takeover') {
      how = 'takeover';
    } else if (word === 'replicaid' && fromPrimary && i + 1 < args.length) {
      replica = args[++i]!;
    } else {
      return SYNTAX_ERROR;
    }
  }
  // The primary addressed the command to another of its replicas.
  if (replica !== null && replica !== cluster.topology.view.myself.id) return OK;
  return administer(cluster, call, (commands) =>
    commands.failover(how, describeRequester(call), fromPrimary),
  );
});

const reset = handler((cluster, call, args) => {
  if (args.length > 3) return unknownSubcommand(args[1]!);
  const word = asciiLower(args[2] ?? 'soft');
  if (word !== 'soft' && word !== 'hard') return SYNTAX_ERROR;
  const run = (commands: TopologyCommands) => commands.reset(word === 'hard', describeRequester(call));
  const forgetIndexes = (reply: Reply): Reply | Promise<Reply> => {
    const forgotten = reply === OK ? call.server.search!.forgetDefinitions() : null;
    return forgotten !== null && call.client.mayBlock ? forgotten.then(() => reply) : reply;
  };
  const reply = administer(cluster, call, run);
  return reply instanceof Promise ? reply.then(forgetIndexes) : forgetIndexes(reply);
});

const setConfigEpoch = handler((cluster, call, args) => {
  const epoch = parseInteger(args[2]!);
  if (epoch === null) return NOT_AN_INTEGER;
  return administer(cluster, call, (commands) => commands.setConfigEpoch(Number(epoch)));
});

const bumpEpoch = handler((cluster, call) => {
  const epochOf = () => cluster.topology.view.myself.epoch;
  const before = epochOf();
  const reply = (refusal: Refusal) =>
    refusal === null
      ? new Status(`${epochOf() === before ? 'STILL' : 'BUMPED'} ${epochOf()}`)
      : answer(refusal);
  return administer(cluster, call, (commands) => commands.bumpEpoch(), reply);
});

const saveConfig = handler((cluster) => {
  const error = cluster.save();
  return error === null ? OK : new ErrorReply(`ERR error saving the cluster node config: ${error}`);
});

const countFailureReports = handler((cluster, _call, args) => {
  const counted = cluster.topology.commands.countFailureReports(args[2]!);
  return 'error' in counted ? new ErrorReply(`ERR ${counted.error}`) : counted.count;
});

// ---------------------------------------------------------------------- views

const replicas = handler((cluster, call, args) => {
  const node = cluster.topology.view.table.find(args[2]!);
  if (node === undefined) return new ErrorReply(`ERR Unknown node ${args[2]}`);
  if (node.isReplica) return new ErrorReply('ERR The specified node is not a master');
  return cluster.topology.views.replicas(node, call.client);
});

const slots = handler((cluster, call) =>
  cluster.isCopy ? IS_COPY : cluster.replies.slots(call.client, endpointType(call), call.client.resp),
);

const shards = handler((cluster, call) =>
  cluster.isCopy ? IS_COPY : cluster.replies.shards(call.client, endpointType(call)),
);

const links = handler((cluster) =>
  cluster.topology.views.links().map(
    (link) =>
      new MapReply([
        ['direction', link.direction],
        ['node', link.node],
        ['create-time', link.createTime],
        ['events', link.events],
        ['send-buffer-allocated', link.sendBufferAllocated],
        ['send-buffer-used', link.sendBufferUsed],
      ]),
  ),
);

// ---------------------------------------------------------------------- atomic slot migration

function migrationAnswer(refusal: Answer): Reply {
  return refusal === SYNTAX ? SYNTAX_ERROR : answer(refusal);
}

const syncSlots = handler((cluster, call, args) => {
  const { topology, migrations } = cluster;
  const word = asciiLower(args[2]!);
  const fromPrimary = isFromPrimary(call);
  const { id } = call.client;
  // The command comes from a file that is being loaded, or from this node's primary.
  const tracking = fromPrimary || cluster.restoring;
  if (word === 'establish') return migrationAnswer(migrations.establish(args, tracking ? 0 : id));
  if (word === 'finish') return migrationAnswer(tracking ? migrations.finish(args) : wrongClientError(word));
  if (fromPrimary && word === 'capa') migrations.primaryCapability(args.slice(3));
  if (fromPrimary || topology.view.myself.isReplica) return OK;
  const refusal = migrations.message(word, id, args.slice(3));
  return refusal === undefined ? NO_REPLY : migrationAnswer(refusal);
});

const getSlotMigrations = handler(({ migrations }) =>
  migrations.jobs.map((job) => {
    const nodes: [string, Reply][] = job.trackingOnly
      ? []
      : [
          ['target_node', job.target],
          ['source_node', job.source],
        ];
    return new MapReply([
      ['name', job.name],
      ['operation', job.operation],
      ['slot_ranges', rangesText(job.ranges)],
      ...nodes,
      ['create_time', job.createdAt],
      ['last_update_time', job.updatedAt],
      ['last_ack_time', job.acknowledgedAt],
      ['state', job.state],
      ['message', job.message],
      ['cow_size', 0],
      ['remaining_repl_size', job.remaining],
    ]);
  }),
);

/** The handlers, by full subcommand name. */
export const clusterHandlers = {
  'cluster|addslots': slotList('addSlots'),
  'cluster|addslotsrange': slotRanges('addSlots', 'addslotsrange'),
  'cluster|bumpepoch': bumpEpoch,
  'cluster|cancelslotmigrations': handler(({ migrations }, call) =>
    migrationAnswer(migrations.cancel(describeRequester(call))),
  ),
  'cluster|count-failure-reports': countFailureReports,
  'cluster|delslots': slotList('delSlots'),
  'cluster|delslotsrange': slotRanges('delSlots', 'delslotsrange'),
  'cluster|failover': failover,
  'cluster|flushslots': handler(
    (cluster, call) =>
      refusalOnReplica(cluster, 'FLUSHSLOTS') ??
      administer(cluster, call, (commands) => commands.flushSlots()),
  ),
  'cluster|forget': handler((cluster, call, args) =>
    administer(cluster, call, (commands) => commands.forget(args[2]!, describeRequester(call))),
  ),
  'cluster|getslotmigrations': getSlotMigrations,
  'cluster|migrateslots': migrateSlots,
  'cluster|info': handler((cluster) => new Verbatim('txt', cluster.info())),
  'cluster|links': links,
  'cluster|meet': meet,
  'cluster|myid': handler((cluster) => cluster.topology.views.myId),
  'cluster|myshardid': handler((cluster) => cluster.topology.views.myShardId),
  'cluster|nodes': handler((cluster, call) => new Verbatim('txt', cluster.topology.views.nodes(call.client))),
  'cluster|replicas': replicas,
  'cluster|replicate': replicate,
  'cluster|reset': reset,
  'cluster|saveconfig': saveConfig,
  'cluster|set-config-epoch': setConfigEpoch,
  'cluster|setslot': setSlot,
  'cluster|shards': shards,
  'cluster|slots': slots,
  'cluster|syncslots': syncSlots,
  'cluster|slaves': replicas,
} as const;
