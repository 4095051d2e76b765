/**
 * A replica's link to its primary as a state machine without sockets, files or clocks: (state, event, now) -> (state,
 * effects). See docs/internals/replication-protocol.md; the words of the log are Valkey's.
 *
 *   none --follow--> connect --> connecting --> handshake --> transfer --> connected
 *                       ^            |              |   |         |            ^ |
 *                       |            |              |   `-----------+CONTINUE--' |
 *                       `------------+--------------+-------------+--------------'
 *                                        what fails is tried again
 *
 * `cached`: our data are part of a history, at a place, from which a primary of the same history can go on. That is so
 * after the link was lost, after a restart, and where we were the primary. It ends when other data are loaded.
 */
import { command } from './command.js';
import { authentication, openDataChannel } from './dual-channel.js';
import { DataSetStep, ID } from './replica-data-set.js';
import type {
  Address,
  Channel,
  Question,
  ReplicaEffect,
  ReplicaEvent,
  ReplicaState,
  ReplicaWorld,
} from './replica-link.js';

export interface ReplicaStep {
  readonly state: ReplicaState;
  readonly effects: readonly ReplicaEffect[];
}

export const NOT_A_REPLICA: ReplicaState = {
  primary: null,
  phase: 'none',
  cached: false,
  questions: [],
  stage: 'header',
  mode: 'file',
  start: null,
  lastHeard: 0,
  downSince: 0,
  second: -Infinity,
  retriedAt: -Infinity,
  backoff: 0,
  aofStopped: false,
  data: null,
};

/** What a tick does it does once a second, and for a replica only. */
export function tickIsDue({ primary, second }: ReplicaState, now: number): boolean {
  return primary !== null && now - second >= 1000;
}

export function replicaStep(
  state: ReplicaState,
  event: ReplicaEvent,
  now: number,
  world: ReplicaWorld,
): ReplicaStep {
  const step = new Step(state, now, world);
  step.run(event);
  return { state: step.state, effects: step.effects };
}

class Step extends DataSetStep {
  run(event: ReplicaEvent): void {
    switch (event.type) {
      case 'follow':
        this.#follow(event.primary, event.handingOver, event.unrelated);
        break;
      case 'unfollow':
        this.#unfollow();
        break;
      case 'configured':
        this.state.primary = event.primary;
        this.state.phase = 'connect';
        this.do({ type: 'role', primary: event.primary });
        break;
      case 'restored':
        this.#cacheMyself();
        break;
      case 'tick':
        this.#tick();
        break;
      case 'opening':
        this.log('PRIMARY <-> REPLICA sync started');
        break;
      case 'refused':
        this.#refused(event.channel, event.error);
        break;
      case 'connected':
        if (event.channel === 'main') this.#connected();
        else this.answered(openDataChannel(this.world));
        break;
      case 'line':
        this.state.lastHeard = this.now;
        if (event.channel === 'main') this.#line(event.text);
        else this.dataLine(event.text);
        break;
      case 'failed':
        if (event.channel === 'main') this.#failed(event.error);
        else this.dataFailed(event.error);
        break;
      case 'received':
        this.received();
        break;
      case 'unopened':
        this.warn(`Opening the temp file needed for PRIMARY <-> REPLICA synchronization: ${event.error}`);
        this.retryLater();
        break;
      case 'unwritable':
        this.unwritable(event.error);
        break;
      case 'installed':
        this.installed(event.ok);
        break;
      case 'unloadable':
        this.backOff();
        break;
      case 'loaded':
        this.loaded(event.outcome);
        break;
      case 'gone':
        this.#gone(event.broken);
        break;
    }
  }

  // ------------------------------------------------------------------ whom we follow

  #follow(primary: Address, handingOver: boolean, unrelated: boolean): void {
    const wasPrimary = this.state.primary === null;
    this.#leave();
    this.state.primary = primary;
    this.state.backoff = 0;
    if (unrelated) this.discardCached();
    else if (wasPrimary) this.#cacheMyself();
    this.do({ type: 'role', primary });
    if (!handingOver) this.do({ type: 'turn-away-blocked' });
    this.log(`Connecting to PRIMARY ${primary.host}:${primary.port}`);
    this.connect();
  }

  #unfollow(): void {
    if (this.state.primary === null) return;
    this.#leave();
    this.discardCached();
    this.state.primary = null;
    this.state.phase = 'none';
    this.state.downSince = 0;
    this.do({ type: 'branch' });
    this.do({ type: 'drop-replicas' });
    this.do({ type: 'role', primary: null });
    this.restartAof(false);
  }

  /** Ends whatever there is with the present primary. */
  #leave(): void {
    if (this.state.phase === 'connected') {
      this.#noteLost(false);
      this.state.downSince = this.now;
      this.do({ type: 'close-primary' });
    } else {
      this.disconnect();
    }
    this.state.phase = 'connect';
  }

  #cacheMyself(): void {
    this.discardCached();
    this.log(
      'Before turning into a replica, using my own primary parameters to synthesize a cached primary: I may be able to ' +
        'synchronize with the new primary with just a partial transfer.',
    );
    this.state.cached = true;
  }

  // ------------------------------------------------------------------ the link

  #refused(channel: Channel, error: string): void {
    if (channel === 'data') {
      this.dataFailed(error);
      return;
    }
    this.warn(`Unable to connect to PRIMARY: ${error}`);
    this.state.phase = 'connect';
  }

  #connected(): void {
    if (this.state.phase !== 'connecting') return;
    this.log('Non blocking connect for SYNC fired the event.');
    this.state.phase = 'handshake';
    this.ask(['ping'], command('PING'));
  }

  #line(text: string): void {
    if (this.state.phase === 'transfer') {
      this.header('main', text);
      return;
    }
    const [question, ...rest] = this.state.questions;
    if (this.state.phase !== 'handshake' || question === undefined) return;
    // A primary that has nothing to say yet keeps us from giving it up.
    if ((question === 'psync' || question === 'stream') && text === '') {
      this.listen();
      return;
    }
    this.state.questions = rest;
    switch (question) {
      case 'ping':
        this.#answeredPing(text);
        break;
      case 'primary-id-length':
        if (text === '$40') this.listen();
        else this.#primaryIdRefused(text);
        break;
      case 'primary-id':
        this.#verifyPrimaryId(text);
        break;
      case 'psync':
        this.#answeredPsync(text);
        break;
      case 'identify':
        this.identified(text);
        break;
      case 'stream':
        this.streams(text);
        break;
      default:
        this.#answeredOption(question, text);
    }
  }

  #answeredOption(question: Question, text: string): void {
    if (question === 'auth' && text.startsWith('-')) {
      this.warn(`Unable to AUTH to PRIMARY: ${text}`);
      this.retryLater();
      return;
    }
    if (text.startsWith('-')) {
      this.log(`(Non critical) Primary does not understand REPLCONF ${OPTION_NAMES[question]}: ${text}`);
    }
    if (this.state.questions.length > 0) this.listen();
    else this.#askForStream();
  }

  #verifyPrimaryId(id: string): void {
    const expected = this.world.primaryNode?.id;
    if (id === expected) this.#askForStream();
    else this.#rejectPrimary(`it is node ${id}, not ${expected}`);
  }

  /** The replication user may lack the permission for CLUSTER MYID. The cluster bus then has to confirm the address. */
  #primaryIdRefused(reply: string): void {
    if (this.world.primaryNode?.confirmedByBus) this.#askForStream();
    else this.#rejectPrimary(`it has not answered on the cluster bus, and CLUSTER MYID returned '${reply}'`);
  }

  #rejectPrimary(reason: string): void {
    const { host, port } = this.state.primary!;
    this.warn(`Not synchronizing with ${host}:${port}: ${reason}`);
    this.retryLater();
  }

  #answeredPing(text: string): void {
    const refused = /^-(NOAUTH|NOPERM|ERR operation not permitted)/.test(text);
    if (!text.startsWith('+') && !refused) {
      this.warn(`Error reply to PING from primary: '${text}'`);
      this.retryLater();
      return;
    }
    this.log('Primary replied to PING, replication can continue...');
    const { password, port, address, version, nodeId, dualChannel, skipsChecksum } = this.world;
    const questions: Question[] = ['port', 'capabilities', 'version'];
    let bytes = command('REPLCONF', 'listening-port', String(port));
    if (address !== null) {
      questions.splice(1, 0, 'address');
      bytes += command('REPLCONF', 'ip-address', address);
    }
    const capabilities = ['eof', 'psync2'];
    if (skipsChecksum) capabilities.push('skip-rdb-checksum');
    if (dualChannel) capabilities.push('dual-channel');
    bytes += command('REPLCONF', ...capabilities.flatMap((name) => ['capa', name]));
    bytes += command('REPLCONF', 'version', version);
    if (nodeId !== null) {
      questions.push('node');
      bytes += command('REPLCONF', 'SET-CLUSTER-NODE-ID', nodeId);
    }
    if (this.world.primaryNode !== null) {
      questions.push('primary-id-length', 'primary-id');
      bytes += command('CLUSTER', 'MYID');
    }
    if (password !== null) {
      questions.unshift('auth');
      bytes = authentication(this.world) + bytes;
    }
    this.ask(questions, bytes);
  }

  #askForStream(): void {
    const { id, offset } = this.world.place;
    if (this.state.cached) {
      this.log(`Trying a partial resynchronization (request ${id}:${offset + 1}).`);
    } else {
      this.log('Partial resynchronization not possible (no cached primary)');
    }
    const wanted = this.state.cached ? [id, String(offset + 1)] : ['?', '-1'];
    if (this.world.failingOver) wanted.push('FAILOVER');
    this.ask(['psync'], command('PSYNC', ...wanted));
  }

  #answeredPsync(text: string): void {
    if (this.world.failingOver) {
      const accepted = /^\+(FULLRESYNC|CONTINUE|DUALCHANNELSYNC)/.test(text);
      this.do({ type: 'failover-answered', accepted });
      if (!accepted) {
        this.retryLater();
        return;
      }
    }
    if (text.startsWith('+FULLRESYNC')) {
      this.fullSync(text);
      return;
    }
    if (text.startsWith('+CONTINUE')) {
      this.#goOn(text.slice('+CONTINUE '.length).trimEnd());
      return;
    }
    if (text.startsWith('+DUALCHANNELSYNC')) {
      this.openDataChannel();
      return;
    }
    if (text.startsWith('-NOMASTERLINK') || text.startsWith('-LOADING')) {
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
    this.expectDataSet(null);
  }

  #goOn(id: string): void {
    if (!this.state.cached) {
      this.warn('Unexpected reply to PSYNC from primary: it was not asked to continue');
      this.retryLater();
      return;
    }
    this.log('Successful partial resynchronization with primary.');
    if (ID.test(id) && id !== this.world.place.id) {
      this.log(`Primary replication ID changed to ${id}`);
      this.do({ type: 'rename', id });
      this.do({ type: 'drop-replicas' });
    }
    this.do({ type: 'record' });
    this.state.cached = false;
    this.state.start = this.world.place;
    this.online('kept');
    this.log('PRIMARY <-> REPLICA sync: Primary accepted a Partial Resynchronization.');
    this.restartAof(false);
  }

  // ------------------------------------------------------------------ what goes wrong

  #failed(error: string): void {
    if (this.state.data !== null) {
      this.warn('Dual channel replication: Provisional primary closed connection');
      this.giveUp();
      return;
    }
    switch (this.state.phase) {
      case 'connecting':
        this.warn(`Error condition on socket for SYNC: ${error}`);
        this.retryLater();
        break;
      case 'handshake':
        this.warn(`Failed to read response from the server: ${error}`);
        if (this.state.questions[0] === 'psync') this.warn('Primary did not reply to PSYNC, will try later');
        this.retryLater();
        break;
      case 'transfer':
        this.transferFailed(error);
        break;
    }
  }

  #noteLost(broken: boolean): void {
    this.log('Connection with primary lost.');
    // A primary without offsets cannot go on anywhere.
    if (broken || this.state.start === null) return;
    this.log('Caching the disconnected primary state.');
    this.state.cached = true;
  }

  #gone(broken: boolean): void {
    if (this.state.phase !== 'connected') return;
    this.#noteLost(broken);
    this.state.downSince = this.now;
    this.reconnect();
  }

  // ------------------------------------------------------------------ once a second

  #tick(): void {
    if (!tickIsDue(this.state, this.now)) return;
    this.state.second = this.now;
    const { timeout, heard } = this.world;
    const late = (since: number) => this.now - since > timeout;
    const { phase, stage } = this.state;
    if ((phase === 'connecting' || phase === 'handshake') && late(this.state.lastHeard)) {
      this.warn('Timeout connecting to the PRIMARY...');
      this.giveUp();
    } else if (phase === 'transfer' && (stage === 'installing' || stage === 'loading')) {
      // The primary may take us for dead while we are busy.
      this.send('\n');
    } else if (phase === 'transfer') {
      if (late(Math.max(heard, this.state.lastHeard))) {
        this.warn(
          "Timeout receiving bulk data from PRIMARY... If the problem persists try to set the 'repl-timeout' parameter " +
            'in valkey.conf to a larger value.',
        );
        this.giveUp();
        return;
      }
      if (stage === 'receiving') this.send('\n');
    } else if (phase === 'connected') {
      if (late(heard)) {
        this.warn('PRIMARY timeout: no data nor PING received...');
        this.do({ type: 'close-primary' });
      } else if (this.state.start !== null) {
        this.do({ type: 'acknowledge' });
      }
    } else if (phase === 'connect' && this.now - this.state.retriedAt >= this.state.backoff) {
      this.state.retriedAt = this.now;
      const { host, port } = this.state.primary!;
      this.log(`Connecting to PRIMARY ${host}:${port}`);
      this.connect();
    }
  }
}

const OPTION_NAMES: Partial<Record<Question, string>> = {
  port: 'listening-port',
  address: 'ip-address',
  capabilities: 'capa',
  version: 'VERSION',
  node: 'SET-CLUSTER-NODE-ID',
};
