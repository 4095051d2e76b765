/** SENTINEL, GROUP and FAILOVER on a node of a group. */

import { asciiLower } from '../base/bytes.js';
import type { Log } from '../base/log.js';
import { ErrorReply, NULL_ARRAY, OK, type Reply, SYNTAX_ERROR } from '../base/reply.js';
import type { Config } from '../config/config.js';
import type { Refusal } from '../controller/metadata/changes.js';
import { NOT_IN_SYNC } from '../controller/metadata/shard-rules.js';
import { holdersOf, type NodeRecord } from '../controller/metadata/state.js';
import type { Address } from '../replication/replica-types.js';
import type { FailoverTarget } from '../replication/replication.js';
import { clientAddress, type Transport } from './addresses.js';
import type { Member } from './member.js';
import { Newcomer } from './newcomer.js';
import type { GroupPlane } from './plane.js';
import type { ReplicaLogin } from './replica-login.js';
import { dataShard, hasSuccessor } from './roster.js';
import { type PortStats, SentinelReplies, sentinelInfo, UNKNOWN_PRIMARY } from './sentinel.js';
import { obstacleOf } from './status.js';
import { describeRefusal } from './texts.js';
import { type Instance, watch } from './watch.js';

const NO_SUCH_GROUP = new ErrorReply('ERR No such master with that name');
const CUT_OFF = new ErrorReply('NOQUORUM This node reaches neither a primary nor a majority. Ask another.');
const NO_REPLICA = 'No suitable replica to promote';

export interface CommandHost {
  readonly plane: GroupPlane;
  readonly login: ReplicaLogin;
  readonly isStalled: boolean;
  readonly instances: readonly Instance[];
  listedNoReplica(): void;
  settleSoon(): void;
  release(): void;
}

type Outcome = Reply | Promise<Reply>;

const refuse = (text: string): Reply => new ErrorReply(`ERR ${describeRefusal(text)}`);

export class GroupCommands {
  /** GROUP LEAVE waits for the node's removal. */
  #isLeaving = false;

  constructor(
    private readonly host: CommandHost,
    private readonly config: Config,
    private readonly log: Log,
  ) {}

  /** Null: close the connection. */
  sentinelOnDataPort(args: readonly string[], client: Transport): Reply {
    const port = this.config.int('failover-sentinel-port');
    // StackExchange.Redis takes a server that lists primaries for a Sentinel.
    if (port !== 0 && /^(masters|primaries)$/i.test(args[1]!))
      return new ErrorReply(`ERR This is a data port. The Sentinel port is ${port}.`);
    const reply = this.sentinel(args, client);
    return reply === UNKNOWN_PRIMARY ? null : reply;
  }

  sentinelInfo(sections: readonly string[], client: Transport, stats: PortStats): Reply {
    return sentinelInfo(this.config, this.host.plane.id, this.#repliesFor(client), sections, stats);
  }

  sentinel(args: readonly string[], client: Transport): Reply {
    const { member, id } = this.host.plane;
    const subcommand = asciiLower(args[1]!);
    const replies = this.#repliesFor(client);
    if (subcommand === 'myid') return id;
    if (subcommand === 'masters' || subcommand === 'primaries')
      return replies === null ? [] : [replies.primary()];
    const isOurs = args[2] === this.config.str('failover-group');
    if (subcommand.startsWith('get-')) return isOurs ? (replies?.address() ?? UNKNOWN_PRIMARY) : NULL_ARRAY;
    if (!isOurs) return NO_SUCH_GROUP;
    if (member === null || replies === null) return this.#notAMember;
    switch (subcommand) {
      case 'replicas':
      case 'slaves':
        if (!replies.hasUsableReplica) this.host.listedNoReplica();
        return replies.replicas();
      case 'sentinels':
        return replies.sentinels();
      case 'ckquorum':
        return replies.quorum();
      case 'failover':
        return args.length > 4 || asciiLower(args[3] ?? 'coordinated') !== 'coordinated'
          ? SYNTAX_ERROR
          : this.#switchOver(member);
      default:
        // node-redis stays with the first Sentinel that answers this, even if the answer is that the primary is down.
        return replies.isCutOff ? CUT_OFF : replies.primary();
    }
  }

  /** `by` describes the client, for the log. */
  group(args: readonly string[], by: string): Outcome {
    const { member, phase } = this.host.plane;
    const subcommand = asciiLower(args[1]!);
    this.log.notice(`GROUP ${subcommand.toUpperCase()} requested by '${by}'.`);
    this.host.settleSoon();
    if (phase instanceof Newcomer && subcommand === 'leave') {
      if (phase.hasAskedToJoin)
        return refuse(
          'This node has asked to join. Try again once it is a member, or stop it and use GROUP FORGET.',
        );
      this.host.release();
      return OK;
    }
    if (member === null) return this.#notAMember;
    if (subcommand === 'forget') return this.#forget(member, args[2]!);
    if (subcommand === 'failover') return this.#promote(member, asciiLower(args[2]!));
    return this.#leave(member, subcommand === 'leave');
  }

  /** FAILOVER on a member. Null: ABORT. */
  failover(wanted: FailoverTarget | null): Reply {
    const member = this.host.plane.member!;
    const { leading } = member;
    this.host.settleSoon();
    if (wanted === null) {
      if (!leading?.switchover.isPending) return refuse('No failover in progress.');
      return leading.switchover.abort()
        ? OK
        : refuse(
            'The controller has the request already. It is being withdrawn, but the failover may still happen.',
          );
    }
    if (leading === null) return refuse('FAILOVER is not valid when server is a replica.');
    if (leading.switchover.isPending) return refuse('FAILOVER already in progress.');
    if (wanted.force)
      return refuse('FAILOVER FORCE could lose writes. Send the replica GROUP FAILOVER TAKEOVER.');
    if (!member.node.session.isConnected) return refuse('FAILOVER needs a majority of the voters.');
    const { target, timeout } = wanted;
    const [successor] = target === null ? [leading.switchover.successor] : this.#nodesAt(member, target);
    const { id, myShard } = member.node.store;
    if (successor === undefined && target === null)
      return refuse(
        leading.inSyncReplicas.length === 0
          ? 'FAILOVER requires connected replicas.'
          : 'FAILOVER requires a replica that is up and has a replica-priority above 0, or a target.',
      );
    if (successor === undefined || successor.id === id || successor.shard !== myShard!.id)
      return refuse('FAILOVER target HOST and PORT is not a replica.');
    if (leading.linkOf(successor.id) === undefined) return refuse('FAILOVER target replica is not online.');
    this.log.notice(`FAILOVER requested to node ${successor.id}.`);
    leading.switchover.begin(successor.id, timeout === null ? {} : { timeout });
    return OK;
  }

  /** The node is no member any more. */
  left(): void {
    if (this.#isLeaving) this.host.release();
  }

  #repliesFor(client: Transport): SentinelReplies | null {
    const { instances, isStalled, plane } = this.host;
    const { member } = plane;
    // A copy must not lead its clients to the group of its original.
    if (member === null || member.node.session.isCopy) return null;
    const serving = isStalled || member.isPrimarySilent ? null : member.announcedPrimary;
    return new SentinelReplies(this.config, member, watch(member, instances), serving, client);
  }

  get #notAMember(): Reply {
    const { plane } = this.host;
    const when = plane.member === null ? ' yet' : '';
    return new ErrorReply(`ERR This node is not in the group${when}: ${obstacleOf(plane)}.`);
  }

  #nodesAt({ node }: Member, { host, port }: Address): NodeRecord[] {
    return [...node.store.state.nodes.values()].filter((one) => {
      const { ip, tcpPort, tlsPort, announced } = one.description;
      const told = [false, true].map((flag) => clientAddress(this.config, one, { tls: flag, ipv6: flag }));
      const hosts = [ip, announced.hostname, ...told.map((address) => address.host)].map(asciiLower);
      return (
        hosts.includes(asciiLower(host)) &&
        [tcpPort, tlsPort, ...told.map((address) => address.port)].includes(port)
      );
    });
  }

  #switchOver(member: Member): Reply {
    const { peers, session, store } = member.node;
    const { primary, leading } = member;
    if (!session.isConnected) return new ErrorReply('NOQUORUM A failover needs a majority of the voters.');
    if (leading?.switchover.isPending) return new ErrorReply('INPROG Failover already in progress');
    const canSwitch =
      leading === null ? hasSuccessor(store.state) : leading.switchover.successor !== undefined;
    if (primary === null || !canSwitch) return new ErrorReply(`NOGOODSLAVE ${NO_REPLICA}`);
    if (leading !== null) leading.switchover.begin(leading.switchover.successor!.id);
    else peers.send(primary.id, { type: 'switch-over' });
    this.host.settleSoon();
    return OK;
  }

  #decided(ask: (done: (refusal: Refusal) => void) => void): Promise<Reply> {
    return new Promise((resolve) => ask((refusal) => resolve(refusal === null ? OK : refuse(refusal))));
  }

  /** `name` is a node ID, or HOST:PORT. */
  #forget(member: Member, name: string): Outcome {
    const { commands, store } = member.node;
    const [, host, port] = /^\[?(.+?)\]?:(\d+)$/.exec(name) ?? [];
    const found =
      host === undefined
        ? [store.state.nodes.get(name)]
        : this.#nodesAt(member, { host, port: Number(port) });
    const [node] = found;
    if (node === undefined) return refuse(`Unknown node ${name}`);
    if (found.length > 1) return refuse(`Several nodes have the address ${name}. Give a node ID.`);
    const refusal = this.#protectData(member, node.id);
    if (refusal !== null) return refusal;
    return this.#decided((done) => commands.add(() => ({ type: 'forget', node: node.id }), done));
  }

  #protectData({ node, primary }: Member, id: string): Reply | null {
    const shard = dataShard(node.store.state)!;
    if (id === shard.primary) return refuse('That node is the primary. Fail over first.');
    return primary === null && holdersOf(shard).includes(id)
      ? refuse('That node may have the only copy of the data, because the primary is down. Fail over first.')
      : null;
  }

  #promote(member: Member, how: string): Outcome {
    const { operations, role, session, store } = member.node;
    if (how !== 'force' && how !== 'takeover') return SYNTAX_ERROR;
    if (this.config.bool('failover-witness'))
      return refuse(
        'A witness has no data, and cannot be the primary. If every data node is lost, restart it with an empty directory.',
      );
    if (store.myShard === undefined) return refuse('This node was removed from the group.');
    if (member.leading !== null && session.isConnected) return refuse('This node is the primary already.');
    if (how === 'takeover') return this.#decided((done) => operations.takeOver(done));
    if (!role.report.complete || !holdersOf(store.myShard).includes(store.id)) return refuse(NOT_IN_SYNC);
    const force = () =>
      ({ type: 'force', incarnation: store.myself!.incarnation, complete: role.report.complete }) as const;
    return this.#decided((done) => operations.promote(force, done));
  }

  /** GROUP LEAVE, or GROUP RESET, after which the node joins again. */
  #leave(member: Member, isForGood: boolean): Outcome {
    const { operations, session, store } = member.node;
    const isLast = store.state.nodes.size === 1 && store.myself !== undefined;
    const refusal = isLast && isForGood ? null : this.#protectData(member, store.id);
    if (refusal !== null)
      return member.leading !== null && isForGood
        ? refuse('The primary leaves last. Send GROUP LEAVE to the other nodes first, or fail over.')
        : refusal;
    if (store.myself !== undefined && !session.isConnected)
      return refuse('Leaving needs a majority of the voters.');
    if (
      isForGood &&
      member.leading === null &&
      !this.config.bool('failover-witness') &&
      store.myself !== undefined &&
      this.host.login.lacksOwnPassword
    )
      return refuse(
        'Outside the group this replica logs in with primaryauth, which the shared users do not accept. Set primaryauth first.',
      );
    this.#isLeaving = isForGood;
    return this.#decided((done) => operations.reset(true, done));
  }
}
