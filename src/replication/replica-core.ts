/**
 * The replica's state machine, without sockets, files or clocks: (state, event, now) -> (state, effects).
 * See docs/internals/replication-protocol.md.
 *
 *   none --follow--> connect --> connecting --> handshake --> transfer --> connected
 *                       ^            |              |   |         |            ^ |
 *                       |            |              |   `-----------+CONTINUE--' |
 *                       `------------+--------------+-------------+--------------'
 *                                        every failure is retried
 *
 * `cached`: the data has a replication position from which a partial sync is possible. That holds after a lost link,
 * a restart or a demotion, until other data is loaded.
 */

import { check } from '../base/check.js';
import { command } from '../base/request.js';
import { authCommand, openRdbChannel } from './dual-channel.js';
import { parseHello } from './hello.js';
import { FullSyncStep, REPLICATION_ID } from './replica-full-sync.js';
import type {
  Address,
  Channel,
  PendingReply,
  ReplicaEffect,
  ReplicaEnvironment,
  ReplicaEvent,
  ReplicaState,
} from './replica-types.js';

export interface ReplicaStep {
  readonly state: ReplicaState;
  readonly effects: readonly ReplicaEffect[];
}

export const NOT_A_REPLICA: ReplicaState = {
  primary: null,
  phase: 'none',
  cached: false,
  pendingReplies: [],
  hello: '',
  knowsVersion: true,
  identified: false,
  stage: 'header',
  mode: 'file',
  start: null,
  lastInputAt: 0,
  downSince: 0,
  syncBeganAt: 0,
  syncDuration: -1,
  tickedAt: -Infinity,
  retriedAt: -Infinity,
  backoff: 0,
  aofStopped: false,
  data: null,
};

/** Ticks act once a second, and only on a replica. */
export function tickIsDue({ primary, tickedAt }: ReplicaState, now: number): boolean {
  // An idle cron runs about once a second, and may be a little early.
  return primary !== null && now - tickedAt >= 950;
}

/** A whole snapshot has arrived, so the sync can finish without the primary. */
export function isLoadingSnapshot({ phase, stage, data }: ReplicaState): boolean {
  return (phase === 'transfer' || data !== null) && (stage === 'installing' || stage === 'loading');
}

export function replicaStep(
  state: ReplicaState,
  event: ReplicaEvent,
  now: number,
  env: ReplicaEnvironment,
): ReplicaStep {
  const step = new Step(state, now, env);
  step.run(event);
  checkInvariants(step.state);
  return { state: step.state, effects: step.effects };
}

function checkInvariants({ primary, phase, cached, aofStopped, data }: ReplicaState): void {
  check((primary === null) === (phase === 'none'), 'only a replica has a link to a primary');
  check(
    data === null || phase === 'handshake' || phase === 'transfer',
    'the RDB channel is open only during a sync',
  );
  check(phase !== 'connected' || !cached, 'a connected replica has no cached position');
  check(
    !aofStopped || (phase !== 'connected' && phase !== 'none'),
    'the AOF restarts when a sync ends or the replica is promoted',
  );
}

class Step extends FullSyncStep {
  run(event: ReplicaEvent): void {
    switch (event.type) {
      case 'follow':
        this.#follow(event.primary, event.handingOver, event.unrelated);
        break;
      case 'unfollow':
        this.#unfollow();
        break;
      case 'detach':
        if (this.state.primary !== null) this.#leavePrimary();
        break;
      case 'reconnect':
        if (this.state.phase === 'connect' && this.state.backoff === 0) this.connect();
        break;
      case 'configured':
        this.state.primary = event.primary;
        this.state.phase = 'connect';
        this.emit({ type: 'role', primary: event.primary });
        break;
      case 'restored':
        this.#cacheOwnPosition();
        break;
      case 'tick':
        this.#tick();
        break;
      case 'opening':
        this.log('PRIMARY <-> REPLICA sync started');
        break;
      case 'refused':
        this.#onConnectError(event.channel, event.error);
        break;
      case 'connected':
        if (event.channel === 'main') this.#onConnected();
        else this.applyRdbChannelStep(openRdbChannel(this.env));
        break;
      case 'line':
        this.state.lastInputAt = this.now;
        if (event.channel === 'main') this.#onLine(event.text);
        else this.onRdbChannelLine(event.text);
        break;
      case 'failed':
        if (event.channel === 'main') this.#onLinkFailed(event.error);
        else this.onRdbChannelFailed(event.error);
        break;
      case 'received':
        this.onReceived();
        break;
      case 'unopened':
        this.warn(`Opening the temp file needed for PRIMARY <-> REPLICA synchronization: ${event.error}`);
        this.retryLater();
        break;
      case 'unwritable':
        this.onWriteError(event.error);
        break;
      case 'installed':
        this.onInstalled(event.ok);
        break;
      case 'unloadable':
        this.backOff();
        break;
      case 'loaded':
        this.onLoaded(event.outcome);
        break;
      case 'gone':
        this.#onPrimaryGone(event.broken);
        break;
    }
  }

  // ------------------------------------------------------------------ role changes

  #follow(primary: Address, handingOver: boolean, unrelated: boolean): void {
    const wasPrimary = this.state.primary === null;
    this.#leavePrimary();
    this.state.primary = primary;
    this.state.identified = false;
    this.state.backoff = 0;
    if (unrelated) {
      this.discardCached();
      // Our data is from another shard. Forget when its link went down, so that this replica does not look
      // recent enough for an election.
      this.state.downSince = 0;
    } else if (wasPrimary) {
      this.#cacheOwnPosition();
    }
    this.emit({ type: 'role', primary });
    if (!handingOver) this.emit({ type: 'reject-blocked-clients' });
    this.log(`Connecting to PRIMARY ${primary.host}:${primary.port}`);
    this.connect();
  }

  #unfollow(): void {
    if (this.state.primary === null) return;
    this.#leavePrimary();
    this.discardCached();
    this.state.primary = null;
    this.state.phase = 'none';
    this.state.downSince = 0;
    this.state.syncDuration = -1;
    this.emit({ type: 'branch-history' });
    this.emit({ type: 'drop-replicas' });
    this.emit({ type: 'role', primary: null });
    this.restartAof(false);
  }

  /** Closes the link to the current primary, in any phase. */
  #leavePrimary(): void {
    if (this.state.phase === 'connected') {
      this.#recordDisconnect(false);
      this.state.downSince = this.now;
      this.emit({ type: 'close-primary' });
    } else {
      this.disconnect();
    }
    this.state.phase = 'connect';
  }

  #cacheOwnPosition(): void {
    this.discardCached();
    this.log(
      'Before turning into a replica, using my own primary parameters to synthesize a cached primary: I may be able to ' +
        'synchronize with the new primary with just a partial transfer.',
    );
    this.state.cached = true;
  }

  // ------------------------------------------------------------------ the link

  #onConnectError(channel: Channel, error: string): void {
    if (channel === 'data') {
      this.onRdbChannelFailed(error);
      return;
    }
    this.warn(`Unable to connect to PRIMARY: ${error}`);
    this.state.phase = 'connect';
  }

  #onConnected(): void {
    if (this.state.phase !== 'connecting') return;
    this.log('Non blocking connect for SYNC fired the event.');
    this.state.phase = 'handshake';
    this.request(['ping'], command('PING'));
  }

  #onLine(text: string): void {
    if (this.state.phase === 'transfer') {
      this.onPayloadHeader('main', text);
      return;
    }
    const [pending, ...rest] = this.state.pendingReplies;
    if (this.state.phase !== 'handshake' || pending === undefined) return;
    // A keepalive.
    if ((pending === 'psync' || pending === 'main-channel-psync') && text === '') {
      this.readLine();
      return;
    }
    this.state.pendingReplies = rest;
    switch (pending) {
      case 'ping':
        this.#onPingReply(text);
        break;
      case 'primary-id-length':
        if (text === '$40') this.readLine();
        else this.#primaryIdRefused(text);
        break;
      case 'hello':
        this.#onHelloLine(text);
        break;
      case 'primary-id':
        this.#verifyPrimaryId(text);
        break;
      case 'psync':
        this.#onPsyncReply(text);
        break;
      case 'rdb-client-id':
        this.onRdbClientIdReply(text);
        break;
      case 'main-channel-psync':
        this.onMainChannelPsyncReply(text);
        break;
      default:
        this.#onOptionReply(pending, text);
    }
  }

  #onOptionReply(pending: PendingReply, text: string): void {
    if (pending === 'auth' && text.startsWith('-')) {
      this.warn(`Unable to AUTH to PRIMARY: ${text}`);
      this.retryLater();
      return;
    }
    if (pending === 'version') {
      const refused = /^-(NOPERM|ERR unknown command)/.test(text);
      this.state.knowsVersion = refused ? null : !text.startsWith('-ERR Unrecognized REPLCONF option');
    }
    if (text.startsWith('-')) {
      this.log(`(Non critical) Primary does not understand REPLCONF ${OPTION_NAMES[pending]}: ${text}`);
    }
    if (this.state.pendingReplies.length > 0) this.readLine();
    else this.#sendPsync();
  }

  /** Every user may send HELLO, whose reply names the server's mode. */
  #onHelloLine(text: string): void {
    this.state.hello += `${text}\r\n`;
    const reply = parseHello(this.state.hello);
    if (reply === 'incomplete') {
      this.state.pendingReplies = ['hello'];
      this.readLine();
    } else if (reply === 'invalid') this.#rejectPrimary('its reply to HELLO is invalid');
    else if (reply === 'cluster')
      this.#rejectPrimary("it is a cluster's node, and lacks the keys of the other shards");
    else this.#sendPsync();
  }

  #verifyPrimaryId(id: string): void {
    const expected = this.env.primaryNode?.id;
    if (id === expected) this.#sendPsync();
    else this.#rejectPrimary(`it is node ${id}, not ${expected}`);
  }

  /** The replication user may lack the permission for CLUSTER MYID. The cluster bus then has to confirm the address. */
  #primaryIdRefused(reply: string): void {
    if (this.env.primaryNode?.confirmedByBus) this.#sendPsync();
    else this.#rejectPrimary(`it has not answered on the cluster bus, and CLUSTER MYID returned '${reply}'`);
  }

  #rejectPrimary(reason: string): void {
    const { host, port } = this.state.primary!;
    this.warn(`Not synchronizing with ${host}:${port}: ${reason}`);
    this.retryLater();
  }

  #onPingReply(text: string): void {
    // A durable primary at `maxclients` refuses the PING, but not the rest. Any other closes the connection.
    const refused = /^-(NOAUTH|NOPERM|ERR operation not permitted|ERR max number of clients)/.test(text);
    if (!text.startsWith('+') && !refused) {
      this.warn(`Error reply to PING from primary: '${text}'`);
      this.retryLater();
      return;
    }
    this.log('Primary replied to PING, replication can continue...');
    const { password, port, address, version, nodeId, dualChannel, skipsChecksum } = this.env;
    const pendingReplies: PendingReply[] = ['port', 'capabilities', 'version'];
    let bytes = command('REPLCONF', 'listening-port', String(port));
    if (address !== null) {
      pendingReplies.splice(1, 0, 'address');
      bytes += command('REPLCONF', 'ip-address', address);
    }
    const capabilities = ['eof', 'psync2', 'dialects'];
    if (skipsChecksum) capabilities.push('skip-rdb-checksum');
    if (dualChannel) capabilities.push('dual-channel');
    bytes += command('REPLCONF', ...capabilities.flatMap((name) => ['capa', name]));
    bytes += command('REPLCONF', 'version', version);
    if (nodeId !== null) {
      pendingReplies.push('node');
      bytes += command('REPLCONF', 'SET-CLUSTER-NODE-ID', nodeId);
    }
    if (this.env.primaryNode !== null) {
      pendingReplies.push('primary-id-length', 'primary-id');
      bytes += command(this.env.primaryNode.idCommand ?? 'CLUSTER', 'MYID');
    } else if (this.env.needsAllKeys) {
      pendingReplies.push('hello');
      bytes += command('HELLO');
    }
    if (password !== null) {
      pendingReplies.unshift('auth');
      bytes = authCommand(this.env) + bytes;
    }
    this.request(pendingReplies, bytes);
  }

  #sendPsync(): void {
    const { id, offset } = this.env.position;
    // Then only a snapshot tells whether the primary's JSON writes are in Redis's dialect.
    if (this.state.knowsVersion === null && !this.state.identified && !this.env.failingOver)
      this.discardCached();
    if (this.state.cached) {
      this.log(`Trying a partial resynchronization (request ${id}:${offset + 1}).`);
    } else {
      this.log('Partial resynchronization not possible (no cached primary)');
    }
    const wanted = this.state.cached ? [id, String(offset + 1)] : ['?', '-1'];
    if (this.env.failingOver) wanted.push('FAILOVER');
    this.request(['psync'], command('PSYNC', ...wanted));
  }

  #onPsyncReply(text: string): void {
    if (this.env.failingOver) {
      const accepted = /^\+(FULLRESYNC|CONTINUE|DUALCHANNELSYNC)/.test(text);
      this.emit({ type: 'failover-answered', accepted });
      if (!accepted) {
        this.retryLater();
        return;
      }
    }
    if (text.startsWith('+FULLRESYNC')) {
      this.onFullResync(text);
      return;
    }
    if (text.startsWith('+CONTINUE')) {
      this.#onContinue(text.slice('+CONTINUE '.length).trimEnd());
      return;
    }
    if (text.startsWith('+DUALCHANNELSYNC')) {
      this.openRdbChannel();
      return;
    }
    if (/^-(NOMASTERLINK|LOADING|BUSY)/.test(text)) {
      this.log(`Primary is currently unable to PSYNC but should be in the future: ${text}`);
      this.retryLater();
      return;
    }
    if (text.startsWith('-ERR')) {
      this.log(`Primary does not support PSYNC or is in error state (reply: ${text})`);
    } else {
      this.warn(`Unexpected reply to PSYNC from primary: ${text}`);
    }
    this.log('Retrying with SYNC...');
    this.send('SYNC\r\n');
    this.expectRdb(null);
  }

  #onContinue(id: string): void {
    if (!this.state.cached) {
      this.warn('Unexpected reply to PSYNC from primary: it was not asked to continue');
      this.retryLater();
      return;
    }
    this.log('Successful partial resynchronization with primary.');
    if (REPLICATION_ID.test(id) && id !== this.env.position.id) {
      this.log(`Primary replication ID changed to ${id}`);
      this.emit({ type: 'rename', id });
      this.emit({ type: 'drop-replicas' });
    }
    this.emit({ type: 'create-backlog' });
    this.state.cached = false;
    this.state.start = this.env.position;
    this.goOnline('kept');
    this.log('PRIMARY <-> REPLICA sync: Primary accepted a Partial Resynchronization.');
    this.restartAof(false);
  }

  // ------------------------------------------------------------------ failures

  #onLinkFailed(error: string): void {
    if (this.state.data !== null) {
      this.warn('Dual channel replication: Provisional primary closed connection');
      this.onMainChannelLost();
      return;
    }
    switch (this.state.phase) {
      case 'connecting':
        this.warn(`Error condition on socket for SYNC: ${error}`);
        this.retryLater();
        break;
      case 'handshake':
        this.warn(`Failed to read response from the server: ${error}`);
        if (this.state.pendingReplies[0] === 'psync')
          this.warn('Primary did not reply to PSYNC, will try later');
        this.retryLater();
        break;
      case 'transfer':
        this.onTransferFailed(error);
        break;
    }
  }

  #recordDisconnect(broken: boolean): void {
    this.log('Connection with primary lost.');
    // A primary that supports only SYNC has no offsets to continue from.
    if (broken || this.state.start === null) return;
    this.log('Caching the disconnected primary state.');
    this.state.cached = true;
  }

  #onPrimaryGone(broken: boolean): void {
    if (this.state.phase !== 'connected') return;
    this.#recordDisconnect(broken);
    this.state.downSince = this.now;
    this.reconnect();
  }

  // ------------------------------------------------------------------ once a second

  #tick(): void {
    if (!tickIsDue(this.state, this.now)) return;
    this.state.tickedAt = this.now;
    const { timeout, linkInputAt } = this.env;
    const timedOut = (since: number) => this.now - since > timeout;
    const { phase, stage } = this.state;
    if ((phase === 'connecting' || phase === 'handshake') && timedOut(this.state.lastInputAt)) {
      this.warn('Timeout connecting to the PRIMARY...');
      this.onMainChannelLost();
    } else if (phase === 'transfer' && (stage === 'installing' || stage === 'loading')) {
      // A keepalive, because no ACK is sent before the load ends.
      this.send('\n');
    } else if (phase === 'transfer') {
      if (timedOut(Math.max(linkInputAt, this.state.lastInputAt))) {
        this.warn(
          "Timeout receiving bulk data from PRIMARY... If the problem persists try to set the 'repl-timeout' parameter " +
            'in valkey.conf to a larger value.',
        );
        this.abortSync();
        return;
      }
      if (stage === 'receiving') this.send('\n');
    } else if (phase === 'connected') {
      if (timedOut(linkInputAt)) {
        this.warn('PRIMARY timeout: no data nor PING received...');
        this.emit({ type: 'close-primary' });
      } else if (this.state.start !== null) {
        this.emit({ type: 'acknowledge' });
      }
    } else if (phase === 'connect' && this.now - this.state.retriedAt >= this.state.backoff) {
      if (this.env.primaryNode?.isDetached) return;
      this.state.retriedAt = this.now;
      const { host, port } = this.state.primary!;
      this.log(`Connecting to PRIMARY ${host}:${port}`);
      this.connect();
    }
  }
}

const OPTION_NAMES: Partial<Record<PendingReply, string>> = {
  port: 'listening-port',
  address: 'ip-address',
  capabilities: 'capa',
  version: 'VERSION',
  node: 'SET-CLUSTER-NODE-ID',
};
