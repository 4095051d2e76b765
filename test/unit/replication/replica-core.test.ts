import { describe, expect, test } from 'vitest';
import { NOT_A_REPLICA, replicaStep } from '../../../src/replication/replica-core.js';
import type {
  Channel,
  LoadMode,
  ReplicaEffect,
  ReplicaEnvironment,
  ReplicaEvent,
  ReplicaState,
} from '../../../src/replication/replica-types.js';

const OURS = 'a'.repeat(40);
const THEIRS = 'b'.repeat(40);
const MARK = '0123456789'.repeat(4);
const PRIMARY = { host: 'there', port: 6379 };

/** A replica whose clock and inputs the test controls. Effects are returned as strings; log lines are collected separately. */
class Harness {
  state: ReplicaState = NOT_A_REPLICA;
  now = 1_000_000;
  log: string[] = [];
  readonly env: { -readonly [K in keyof ReplicaEnvironment]: ReplicaEnvironment[K] } = {
    port: 7000,
    address: null,
    user: null,
    password: null,
    version: '9.1.2',
    nodeId: null,
    primaryNode: null,
    dualChannel: false,
    skipsChecksum: false,
    failingOver: false,
    timeout: 60_000,
    mode: 'file',
    position: { id: OURS, offset: 100 },
    linkInputAt: 0,
  };

  send(event: ReplicaEvent): string[] {
    const { state, effects } = replicaStep(this.state, event, this.now, this.env);
    this.state = state;
    const words: string[] = [];
    for (const effect of effects) {
      if (effect.type === 'log') this.log.push(effect.text);
      else words.push(word(effect));
    }
    return words;
  }

  line(text: string): string[] {
    return this.send({ type: 'line', channel: 'main', text });
  }

  /** Runs the handshake until PSYNC is sent. */
  handshake(): string[] {
    this.send({ type: 'follow', primary: PRIMARY, handingOver: false, unrelated: false });
    this.send({ type: 'opening' });
    this.send({ type: 'connected', channel: 'main' });
    this.line('+PONG');
    this.line('+OK');
    this.line('+OK');
    return this.line('+OK');
  }

  /** Runs a full sync until the replication stream starts. */
  synchronize(mode: LoadMode = 'file'): string[] {
    this.env.mode = mode;
    this.handshake();
    this.line(`+FULLRESYNC ${THEIRS} 500`);
    this.line(`$EOF:${MARK}`);
    if (mode === 'file') {
      this.send({ type: 'received' });
      this.send({ type: 'installed', ok: true });
    }
    const words = this.send({ type: 'loaded', outcome: 'ok' });
    this.env.position = { id: THEIRS, offset: 500 };
    return words;
  }

  second(seconds = 1): string[] {
    const words: string[] = [];
    for (let i = 0; i < seconds; i++) {
      this.now += 1000;
      words.push(...this.send({ type: 'tick' }));
    }
    return words;
  }
}

const on = (channel: Channel) => (channel === 'data' ? 'data ' : '');

function word(effect: ReplicaEffect): string {
  switch (effect.type) {
    case 'send':
      if (effect.bytes === '\n') return 'send a newline';
      return `send ${on(effect.channel)}${effect.bytes
        .replaceAll(/\*\d+\r\n|\$\d+\r\n/g, '')
        .replaceAll('\r\n', ' ')
        .trimEnd()}`;
    case 'receive':
      return `receive ${on(effect.channel)}${effect.length} '${effect.mark}' ${effect.mode}${effect.serving ? ' serving' : ''}`;
    case 'connect':
      return `connect ${on(effect.channel)}${effect.primary.host}:${effect.primary.port}`;
    case 'read-line':
      return effect.channel === 'data' ? 'read-line data' : 'read-line';
    case 'adopt':
      return `adopt ${effect.position === null ? 'nothing' : `${effect.position.id[0]} ${effect.position.offset}`}`;
    case 'rename':
      return `rename ${effect.id[0]}`;
    case 'start-streaming':
      return effect.db === 'kept' ? 'start-streaming' : 'start-streaming fresh';
    case 'role':
      return effect.primary === null ? 'primary' : 'replica';
    case 'failover-answered':
      return effect.accepted ? 'accepted' : 'refused';
    case 'restart-aof':
      return effect.reuse ? 'restart-aof with the file' : 'restart-aof';
    default:
      return effect.type;
  }
}

describe('the handshake', () => {
  test('goes from PING to PSYNC', () => {
    const harness = new Harness();
    expect(harness.send({ type: 'follow', primary: PRIMARY, handingOver: false, unrelated: false })).toEqual([
      'replica',
      'reject-blocked-clients',
      'connect there:6379',
    ]);
    expect(harness.send({ type: 'connected', channel: 'main' })).toEqual(['send PING', 'read-line']);
    expect(harness.line('+PONG')).toEqual([
      'send REPLCONF listening-port 7000 REPLCONF capa eof capa psync2 capa dialects REPLCONF version 9.1.2',
      'read-line',
    ]);
    expect(harness.line('+OK')).toEqual(['read-line']);
    expect(harness.line('-ERR what?')).toEqual(['read-line']);
    expect(harness.log).toContain('(Non critical) Primary does not understand REPLCONF capa: -ERR what?');
    expect(harness.line('+OK')).toEqual([`send PSYNC ${OURS} 101`, 'read-line']);
    expect(harness.state.phase).toBe('handshake');
  });

  test('with an unrelated primary drops the cached state and requests a full sync', () => {
    const harness = new Harness();
    harness.handshake();
    harness.line('+CONTINUE');
    expect(harness.state.phase).toBe('connected');
    harness.now += 5000;
    harness.send({
      type: 'follow',
      primary: { host: 'elsewhere', port: 1 },
      handingOver: false,
      unrelated: true,
    });
    expect(harness.state.cached).toBe(false);
    expect(harness.state.downSince).toBe(0);
    harness.send({ type: 'connected', channel: 'main' });
    harness.line('+PONG');
    harness.line('+OK');
    harness.line('+OK');
    expect(harness.line('+OK')).toEqual(['send PSYNC ? -1', 'read-line']);
  });

  test('authenticates, announces its address and skips the checksum when configured to', () => {
    const harness = new Harness();
    Object.assign(harness.env, { user: 'me', password: 'secret', address: '10.0.0.1', skipsChecksum: true });
    harness.send({ type: 'follow', primary: PRIMARY, handingOver: false, unrelated: false });
    harness.send({ type: 'connected', channel: 'main' });
    expect(harness.line('-NOAUTH Authentication required.')[0]).toBe(
      'send AUTH me secret REPLCONF listening-port 7000 REPLCONF ip-address 10.0.0.1 ' +
        'REPLCONF capa eof capa psync2 capa dialects capa skip-rdb-checksum REPLCONF version 9.1.2',
    );
    expect(harness.line('-WRONGPASS no')).toEqual(['disconnect']);
    expect(harness.log.at(-1)).toBe('Unable to AUTH to PRIMARY: -WRONGPASS no');
    expect(harness.state.phase).toBe('connect');
    expect(harness.second()).toEqual(['connect there:6379']);
  });

  test.each([
    { lines: ['$40', THEIRS], confirmedByBus: false, accepted: true },
    { lines: ['$40', OURS], confirmedByBus: true, accepted: false },
    { lines: ['-NOPERM no permissions'], confirmedByBus: true, accepted: true },
    { lines: ['-NOPERM no permissions'], confirmedByBus: false, accepted: false },
    { lines: ['-ERR This instance has cluster support disabled'], confirmedByBus: false, accepted: false },
  ])('in a cluster, PSYNC is sent only to the expected node: %j', ({ lines, confirmedByBus, accepted }) => {
    const harness = new Harness();
    harness.env.primaryNode = { id: THEIRS, confirmedByBus };
    expect(harness.handshake()).toEqual(['read-line']);
    const last = lines.map((line) => harness.line(line)).at(-1);
    expect(last).toEqual(accepted ? [`send PSYNC ${OURS} 101`, 'read-line'] : ['disconnect']);
    expect(harness.state.cached).toBe(true);
  });

  test('is retried after a wrong reply to PING', () => {
    const harness = new Harness();
    harness.send({ type: 'follow', primary: PRIMARY, handingOver: false, unrelated: false });
    harness.send({ type: 'connected', channel: 'main' });
    expect(harness.line('-LOADING')).toEqual(['disconnect']);
    expect(harness.log.at(-1)).toBe("Error reply to PING from primary: '-LOADING'");
  });

  test('a failing connection is tried again once a second', () => {
    const harness = new Harness();
    harness.send({ type: 'follow', primary: PRIMARY, handingOver: false, unrelated: false });
    harness.send({ type: 'failed', channel: 'main', error: 'Connection refused' });
    expect(harness.log.at(-1)).toBe('Error condition on socket for SYNC: Connection refused');
    expect(harness.second()).toEqual(['connect there:6379']);
    harness.send({ type: 'refused', channel: 'main', error: 'Network is unreachable' });
    expect(harness.log.at(-1)).toBe('Unable to connect to PRIMARY: Network is unreachable');
    expect(harness.state.phase).toBe('connect');
    harness.now += 300;
    expect(harness.send({ type: 'tick' })).toEqual([]);
    expect(harness.second()).toEqual(['connect there:6379']);
  });

  test('a silent primary is given up after repl-timeout', () => {
    const harness = new Harness();
    harness.handshake();
    expect(harness.second(60)).toEqual([]);
    expect(harness.second()).toEqual(['disconnect', 'connect there:6379']);
    expect(harness.log).toContain('Timeout connecting to the PRIMARY...');
  });

  test('empty lines before the answer to PSYNC keep it alive', () => {
    const harness = new Harness();
    harness.handshake();
    for (let i = 0; i < 5; i++) {
      expect(harness.second(50)).toEqual([]);
      expect(harness.line('')).toEqual(['read-line']);
    }
    expect(harness.state.phase).toBe('handshake');
  });

  test.each(['-NOMASTERLINK not now', '-LOADING not yet', '-BUSY in a script'])(
    '%s: retries later',
    (answer) => {
      const harness = new Harness();
      harness.handshake();
      expect(harness.line(answer)).toEqual(['disconnect']);
      expect(harness.second()).toEqual(['connect there:6379']);
      expect(harness.state.cached).toBe(true);
    },
  );
});

describe('a full sync', () => {
  test('through a file', () => {
    const harness = new Harness();
    harness.handshake();
    expect(harness.line(`+FULLRESYNC ${THEIRS} 500`)).toEqual(['read-line']);
    expect(harness.line('')).toEqual(['read-line']);
    expect(harness.line('$1234')).toEqual(["receive 1234 '' file"]);
    expect(harness.send({ type: 'received' })).toEqual(['prepare-load', 'install']);
    expect(harness.send({ type: 'installed', ok: true })).toEqual(['forget-history', 'load']);
    expect(harness.second()).toEqual(['send a newline']);
    expect(harness.send({ type: 'loaded', outcome: 'ok' })).toEqual([
      'adopt b 500',
      'start-streaming fresh',
      'acknowledge',
      'restart-aof with the file',
    ]);
    expect(harness.log.filter((line) => line.includes('PRIMARY <-> REPLICA sync:'))).toEqual([
      'Replica bio thread: PRIMARY <-> REPLICA sync: receiving 1234 bytes from primary to disk',
      'PRIMARY <-> REPLICA sync: Loading DB in memory',
      'PRIMARY <-> REPLICA sync: Finished with success',
    ]);
  });

  test('directly into memory: the history is dropped before the transfer', () => {
    const harness = new Harness();
    harness.env.mode = 'direct';
    harness.handshake();
    harness.line(`+FULLRESYNC ${THEIRS} 500`);
    expect(harness.line(`$EOF:${MARK}`)).toEqual([
      'prepare-load',
      'forget-history',
      `receive 0 '${MARK}' direct`,
    ]);
    expect(harness.state.cached).toBe(false);
    expect(harness.send({ type: 'received' })).toEqual([]);
    expect(harness.send({ type: 'loaded', outcome: 'ok' })).toEqual([
      'adopt b 500',
      'start-streaming fresh',
      'acknowledge',
      'restart-aof',
    ]);
  });

  test('into a side keyspace: the old data stays until the load is complete', () => {
    const harness = new Harness();
    harness.env.mode = 'aside';
    harness.handshake();
    harness.line(`+FULLRESYNC ${THEIRS} 500`);
    expect(harness.line(`$EOF:${MARK}`)).toEqual(['prepare-load', `receive 0 '${MARK}' aside`]);
    expect(harness.state.cached).toBe(true);
    expect(harness.send({ type: 'loaded', outcome: 'ok' })).toEqual([
      'forget-history',
      'swap-in-loaded',
      'adopt b 500',
      'start-streaming fresh',
      'acknowledge',
      'restart-aof',
    ]);
  });

  test('into a side keyspace, with the same replication id: clients are served', () => {
    const harness = new Harness();
    harness.env.mode = 'aside';
    harness.handshake();
    harness.line(`+FULLRESYNC ${OURS} 500`);
    expect(harness.line(`$EOF:${MARK}`).at(-1)).toBe(`receive 0 '${MARK}' aside serving`);
    expect(harness.send({ type: 'loaded', outcome: 'failed' })).toEqual([
      'discard-loaded',
      'disconnect',
      'connect there:6379',
    ]);
    expect(harness.state.cached).toBe(true);
  });

  test.each(['file', 'direct'] as const)('%s: a partial data set is discarded', (mode) => {
    const harness = new Harness();
    harness.env.mode = mode;
    harness.handshake();
    harness.line(`+FULLRESYNC ${THEIRS} 500`);
    harness.line(`$EOF:${MARK}`);
    if (mode === 'file') {
      harness.send({ type: 'received' });
      harness.send({ type: 'installed', ok: true });
    }
    expect(harness.send({ type: 'loaded', outcome: 'failed' })).toEqual([
      'clear-dataset',
      'disconnect',
      'connect there:6379',
    ]);
    expect(harness.state.cached).toBe(false);
  });

  test('an incompatible RDB leaves the old data', () => {
    const harness = new Harness();
    harness.env.mode = 'direct';
    harness.handshake();
    harness.line(`+FULLRESYNC ${THEIRS} 500`);
    harness.line(`$EOF:${MARK}`);
    expect(harness.send({ type: 'loaded', outcome: 'refused' })).toEqual([
      'disconnect',
      'connect there:6379',
    ]);
    expect(harness.log).toContain(
      'PRIMARY <-> REPLICA sync: RDB version or signature incompatible, old data preserved',
    );
  });

  test('a disk that is full', () => {
    const harness = new Harness();
    harness.handshake();
    harness.line(`+FULLRESYNC ${THEIRS} 500`);
    harness.line('$1234');
    expect(harness.send({ type: 'unwritable', error: 'No space left on device' })).toEqual([
      'disconnect',
      'connect there:6379',
    ]);
  });

  test('a primary that aborts', () => {
    const harness = new Harness();
    harness.handshake();
    harness.line(`+FULLRESYNC ${THEIRS} 500`);
    expect(harness.line('-ERR no memory')).toEqual(['disconnect', 'connect there:6379']);
    expect(harness.log).toContain('PRIMARY aborted replication with an error: ERR no memory');
  });

  test('a diskless load that outlasts repl-timeout after the last byte has come', () => {
    const harness = new Harness();
    harness.env.mode = 'direct';
    harness.handshake();
    harness.line(`+FULLRESYNC ${THEIRS} 500`);
    harness.line('$1234');
    harness.send({ type: 'received' });
    expect(harness.second(200)).toEqual(Array(200).fill('send a newline'));
  });

  test('a primary that falls silent', () => {
    const harness = new Harness();
    harness.handshake();
    harness.line(`+FULLRESYNC ${THEIRS} 500`);
    harness.line('$1234');
    harness.env.linkInputAt = harness.now + 30_000;
    expect(harness.second(90)).toEqual(Array(90).fill('send a newline'));
    expect(harness.second()).toEqual(['disconnect', 'connect there:6379']);
  });

  test('falls back to SYNC without PSYNC: one acknowledgement, and no cached state', () => {
    const harness = new Harness();
    harness.handshake();
    expect(harness.line("-ERR unknown command 'PSYNC'")).toEqual(['send SYNC', 'read-line']);
    harness.line('$1234');
    harness.send({ type: 'received' });
    harness.send({ type: 'installed', ok: true });
    expect(harness.send({ type: 'loaded', outcome: 'ok' })).toEqual([
      'adopt nothing',
      'start-streaming fresh',
      'acknowledge',
      'restart-aof with the file',
    ]);
    harness.env.linkInputAt = harness.now;
    expect(harness.second()).toEqual([]);
    harness.send({ type: 'gone', broken: false });
    expect(harness.state.cached).toBe(false);
  });
});

describe('a partial resync', () => {
  test('after a lost connection', () => {
    const harness = new Harness();
    harness.synchronize();
    harness.env.position = { id: THEIRS, offset: 700 };
    expect(harness.send({ type: 'gone', broken: false })).toEqual(['connect there:6379']);
    expect(harness.log.slice(-3)).toEqual([
      'Connection with primary lost.',
      'Caching the disconnected primary state.',
      'Reconnecting to PRIMARY there:6379',
    ]);
    harness.send({ type: 'connected', channel: 'main' });
    harness.line('+PONG');
    harness.line('+OK');
    harness.line('+OK');
    expect(harness.line('+OK')[0]).toBe(`send PSYNC ${THEIRS} 701`);
    expect(harness.line('+CONTINUE')).toEqual(['create-backlog', 'start-streaming']);
    expect(harness.state.phase).toBe('connected');
  });

  test('with a new replication id', () => {
    const harness = new Harness();
    harness.handshake();
    expect(harness.line(`+CONTINUE ${THEIRS}`)).toEqual([
      'rename b',
      'drop-replicas',
      'create-backlog',
      'start-streaming',
    ]);
    harness.send({ type: 'gone', broken: false });
    expect(harness.state.cached).toBe(true);
  });

  test('is not tried after a corrupt replication stream', () => {
    const harness = new Harness();
    harness.synchronize();
    harness.send({ type: 'gone', broken: true });
    expect(harness.state.cached).toBe(false);
    expect(harness.log).not.toContain('Caching the disconnected primary state.');
  });

  test('is refused if a full sync was requested', () => {
    const harness = new Harness();
    harness.send({ type: 'configured', primary: PRIMARY });
    harness.second();
    harness.send({ type: 'connected', channel: 'main' });
    harness.line('+PONG');
    harness.line('+OK');
    harness.line('+OK');
    expect(harness.line('+OK')[0]).toBe('send PSYNC ? -1');
    expect(harness.line('+CONTINUE')).toEqual(['disconnect']);
  });

  test('after a restart', () => {
    const harness = new Harness();
    expect(harness.send({ type: 'configured', primary: PRIMARY })).toEqual(['replica']);
    harness.send({ type: 'restored' });
    expect(harness.second()).toEqual(['connect there:6379']);
    expect(harness.state.cached).toBe(true);
  });
});

describe('dual-channel sync', () => {
  /** Runs until the RDB connection is requested. */
  function opened(mode: LoadMode = 'direct'): Harness {
    const harness = new Harness();
    Object.assign(harness.env, { dualChannel: true, mode });
    harness.handshake();
    expect(harness.line('+DUALCHANNELSYNC')).toEqual(['connect data there:6379']);
    return harness;
  }

  const onData = (harness: Harness, text: string) => harness.send({ type: 'line', channel: 'data', text });

  /** Runs until the RDB transfer is about to start. */
  function announced(mode: LoadMode = 'direct'): Harness {
    const harness = opened(mode);
    harness.send({ type: 'connected', channel: 'data' });
    onData(harness, '+OK');
    onData(harness, `$ENDOFF:500 ${THEIRS} 3 17`);
    return harness;
  }

  test('the RDB arrives on one channel while the stream waits on the other', () => {
    const harness = opened();
    expect(harness.send({ type: 'connected', channel: 'data' })).toEqual([
      'send data REPLCONF capa eof rdb-only 1 rdb-channel 1 listening-port 7000 version 9.1.2',
      'read-line data',
    ]);
    expect(onData(harness, '+OK')).toEqual(['send data SYNC', 'read-line data']);
    expect(onData(harness, '')).toEqual(['read-line data']);
    expect(onData(harness, `$ENDOFF:500 ${THEIRS} 3 17`)).toEqual([
      'read-line data',
      'send REPLCONF set-rdb-client-id 17',
      'read-line',
    ]);
    expect(harness.line('+OK')).toEqual(['pause', `send PSYNC ${THEIRS} 501`, 'read-line']);
    expect(onData(harness, `$EOF:${MARK}`)).toEqual([
      'prepare-load',
      'forget-history',
      `receive data 0 '${MARK}' direct`,
    ]);
    expect(harness.line('+CONTINUE')).toEqual(['buffer']);
    expect(harness.state.phase).toBe('transfer');
    expect(harness.send({ type: 'loaded', outcome: 'ok' })).toEqual([
      'close-data',
      'adopt b 500',
      'start-streaming fresh',
      'acknowledge',
      'restart-aof',
    ]);
    expect(harness.state.phase).toBe('connected');
  });

  test('the RDB is loaded before the stream starts', () => {
    const harness = announced('file');
    harness.line('+OK');
    onData(harness, `$EOF:${MARK}`);
    expect(harness.send({ type: 'received' })).toEqual(['prepare-load', 'install']);
    expect(harness.send({ type: 'installed', ok: true })).toEqual(['forget-history', 'load']);
    expect(harness.send({ type: 'loaded', outcome: 'ok' })).toEqual(['close-data']);
    expect(harness.send({ type: 'failed', channel: 'data', error: 'connection lost' })).toEqual([]);
    expect(harness.line('+CONTINUE').slice(0, 2)).toEqual(['adopt b 500', 'start-streaming fresh']);
  });

  test.each(['+what', '-ERR no'])('an invalid reply: %s', (answer) => {
    const harness = opened();
    harness.send({ type: 'connected', channel: 'data' });
    onData(harness, '+OK');
    expect(onData(harness, answer)).toEqual(['disconnect']);
    expect(harness.state).toMatchObject({ phase: 'connect', data: null });
    expect(harness.second()).toEqual(['connect there:6379']);
  });

  test('the RDB connection fails', () => {
    const harness = opened();
    expect(harness.send({ type: 'refused', channel: 'data', error: 'no' })).toEqual(['disconnect']);
    expect(harness.state.phase).toBe('connect');
  });

  test('the main connection fails during the RDB transfer', () => {
    const harness = announced();
    harness.line('+OK');
    onData(harness, `$EOF:${MARK}`);
    harness.line('+CONTINUE');
    expect(harness.send({ type: 'failed', channel: 'main', error: 'connection lost' })).toEqual([
      'disconnect',
      'clear-dataset',
      'connect there:6379',
    ]);
  });

  test('PSYNC is refused', () => {
    const harness = announced();
    harness.line('+OK');
    expect(harness.line('-ERR gone')).toEqual(['disconnect', 'connect there:6379']);
  });
});

describe('the replication stream', () => {
  test('is acknowledged once a second', () => {
    const harness = new Harness();
    harness.synchronize();
    harness.env.linkInputAt = harness.now + 5000;
    expect(harness.second(3)).toEqual(['acknowledge', 'acknowledge', 'acknowledge']);
  });

  test('that stops is given up after repl-timeout', () => {
    const harness = new Harness();
    harness.synchronize();
    harness.env.linkInputAt = harness.now;
    harness.second(60);
    expect(harness.second()).toEqual(['close-primary']);
    expect(harness.log.at(-1)).toBe('PRIMARY timeout: no data nor PING received...');
  });
});

describe('changing or leaving the primary', () => {
  const OTHER = { host: 'elsewhere', port: 1 };

  test.each(['connect', 'connecting', 'handshake', 'transfer', 'connected'] as const)('in %s', (phase) => {
    const reach: Record<typeof phase, (harness: Harness) => void> = {
      connect: (harness) => {
        harness.send({ type: 'follow', primary: PRIMARY, handingOver: false, unrelated: false });
        harness.send({ type: 'failed', channel: 'main', error: 'no' });
      },
      connecting: (harness) =>
        harness.send({ type: 'follow', primary: PRIMARY, handingOver: false, unrelated: false }),
      handshake: (harness) => harness.handshake(),
      transfer: (harness) => {
        harness.handshake();
        harness.line(`+FULLRESYNC ${THEIRS} 500`);
      },
      connected: (harness) => harness.synchronize(),
    };
    const leave = phase === 'connect' ? [] : [phase === 'connected' ? 'close-primary' : 'disconnect'];
    const following = new Harness();
    reach[phase](following);
    expect(following.state.phase).toBe(phase);
    expect(following.send({ type: 'follow', primary: OTHER, handingOver: false, unrelated: false })).toEqual([
      ...leave,
      'replica',
      'reject-blocked-clients',
      'connect elsewhere:1',
    ]);
    // Late events from the old connection are ignored.
    expect(following.send({ type: 'gone', broken: false })).toEqual([]);

    const alone = new Harness();
    reach[phase](alone);
    expect(alone.send({ type: 'unfollow' })).toEqual([
      ...leave,
      'branch-history',
      'drop-replicas',
      'primary',
    ]);
    expect(alone.send({ type: 'gone', broken: false })).toEqual([]);
    expect(alone.second(3)).toEqual([]);
    expect(alone.state).toMatchObject({ phase: 'none', primary: null, cached: false });
  });

  test('during a load: the partial data is dropped, and the AOF restarts', () => {
    const harness = new Harness();
    harness.env.mode = 'direct';
    harness.handshake();
    harness.line(`+FULLRESYNC ${THEIRS} 500`);
    harness.line('$1234');
    expect(harness.send({ type: 'unfollow' })).toEqual([
      'disconnect',
      'clear-dataset',
      'branch-history',
      'drop-replicas',
      'primary',
      'restart-aof',
    ]);
    expect(harness.send({ type: 'loaded', outcome: 'ok' })).toEqual([]);
  });

  test('PSYNC FAILOVER asks the new primary to take over', () => {
    const harness = new Harness();
    harness.env.failingOver = true;
    expect(harness.send({ type: 'follow', primary: OTHER, handingOver: true, unrelated: false })).toEqual([
      'replica',
      'connect elsewhere:1',
    ]);
    harness.send({ type: 'connected', channel: 'main' });
    harness.line('+PONG');
    harness.line('+OK');
    harness.line('+OK');
    expect(harness.line('+OK')[0]).toBe(`send PSYNC ${OURS} 101 FAILOVER`);
    const refusing = new Harness();
    Object.assign(refusing, { state: harness.state });
    refusing.env.failingOver = true;
    expect(refusing.line('-ERR no')).toEqual(['refused', 'disconnect']);
    expect(harness.line(`+CONTINUE ${THEIRS}`)[0]).toBe('accepted');
  });

  test('leaving does nothing without a primary', () => {
    expect(new Harness().send({ type: 'unfollow' })).toEqual([]);
  });
});

describe('a lasting failure is retried once at once, then once a second', () => {
  const failures: Record<string, (harness: Harness) => void> = {
    'PSYNC and SYNC are refused': (harness) => {
      harness.line('-NOAUTH Authentication required.');
      harness.line('-NOAUTH Authentication required.');
    },
    'the RDB cannot be read': (harness) => {
      harness.env.mode = 'aside';
      harness.line(`+FULLRESYNC ${THEIRS} 500`);
      harness.line('$100');
      harness.send({ type: 'loaded', outcome: 'refused' });
    },
    'the disk is full': (harness) => {
      harness.line(`+FULLRESYNC ${THEIRS} 500`);
      harness.line('$100');
      harness.send({ type: 'unwritable', error: 'No space left on device' });
    },
    'a dual-channel sync is cut': (harness) => {
      harness.line('+DUALCHANNELSYNC');
      harness.send({ type: 'failed', channel: 'main', error: 'connection lost' });
    },
    'the primary hangs up after CONTINUE': (harness) => {
      harness.line('+CONTINUE');
      harness.send({ type: 'gone', broken: false });
    },
  };

  test.each(Object.entries(failures))('%s', (_name, fail) => {
    const harness = new Harness();
    harness.handshake();
    fail(harness);
    for (let attempt = 0; attempt < 3; attempt++) {
      expect(harness.state.phase).toBe('connecting');
      harness.send({ type: 'connected', channel: 'main' });
      for (const line of ['+PONG', '+OK', '+OK', '+OK']) harness.line(line);
      fail(harness);
      expect(harness.state.phase).toBe('connect');
      harness.second();
    }
  });
});
