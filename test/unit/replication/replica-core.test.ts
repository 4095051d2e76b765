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
class Bench {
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
      return effect.db === 'kept'
        ? 'start-streaming'
        : `start-streaming ${effect.db === 'file' ? 'fresh' : effect.db}`;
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
    const bench = new Bench();
    expect(bench.send({ type: 'follow', primary: PRIMARY, handingOver: false, unrelated: false })).toEqual([
      'replica',
      'reject-blocked-clients',
      'connect there:6379',
    ]);
    expect(bench.send({ type: 'connected', channel: 'main' })).toEqual(['send PING', 'read-line']);
    expect(bench.line('+PONG')).toEqual([
      'send REPLCONF listening-port 7000 REPLCONF capa eof capa psync2 REPLCONF version 9.1.2',
      'read-line',
    ]);
    expect(bench.line('+OK')).toEqual(['read-line']);
    expect(bench.line('-ERR what?')).toEqual(['read-line']);
    expect(bench.log).toContain('(Non critical) Primary does not understand REPLCONF capa: -ERR what?');
    expect(bench.line('+OK')).toEqual([`send PSYNC ${OURS} 101`, 'read-line']);
    expect(bench.state.phase).toBe('handshake');
  });

  test('with an unrelated primary drops the cached state and requests a full sync', () => {
    const bench = new Bench();
    bench.handshake();
    bench.line('+CONTINUE');
    expect(bench.state.phase).toBe('connected');
    bench.now += 5000;
    bench.send({
      type: 'follow',
      primary: { host: 'elsewhere', port: 1 },
      handingOver: false,
      unrelated: true,
    });
    expect(bench.state.cached).toBe(false);
    expect(bench.state.downSince).toBe(0);
    bench.send({ type: 'connected', channel: 'main' });
    bench.line('+PONG');
    bench.line('+OK');
    bench.line('+OK');
    expect(bench.line('+OK')).toEqual(['send PSYNC ? -1', 'read-line']);
  });

  test('authenticates, announces its address and skips the checksum when configured to', () => {
    const bench = new Bench();
    Object.assign(bench.env, { user: 'me', password: 'secret', address: '10.0.0.1', skipsChecksum: true });
    bench.send({ type: 'follow', primary: PRIMARY, handingOver: false, unrelated: false });
    bench.send({ type: 'connected', channel: 'main' });
    expect(bench.line('-NOAUTH Authentication required.')[0]).toBe(
      'send AUTH me secret REPLCONF listening-port 7000 REPLCONF ip-address 10.0.0.1 ' +
        'REPLCONF capa eof capa psync2 capa skip-rdb-checksum REPLCONF version 9.1.2',
    );
    expect(bench.line('-WRONGPASS no')).toEqual(['disconnect']);
    expect(bench.log.at(-1)).toBe('Unable to AUTH to PRIMARY: -WRONGPASS no');
    expect(bench.state.phase).toBe('connect');
    expect(bench.second()).toEqual(['connect there:6379']);
  });

  test.each([
    { lines: ['$40', THEIRS], confirmedByBus: false, accepted: true },
    { lines: ['$40', OURS], confirmedByBus: true, accepted: false },
    { lines: ['-NOPERM no permissions'], confirmedByBus: true, accepted: true },
    { lines: ['-NOPERM no permissions'], confirmedByBus: false, accepted: false },
    { lines: ['-ERR This instance has cluster support disabled'], confirmedByBus: false, accepted: false },
  ])('in a cluster, PSYNC is sent only to the expected node: %j', ({ lines, confirmedByBus, accepted }) => {
    const bench = new Bench();
    bench.env.primaryNode = { id: THEIRS, confirmedByBus };
    expect(bench.handshake()).toEqual(['read-line']);
    const last = lines.map((line) => bench.line(line)).at(-1);
    expect(last).toEqual(accepted ? [`send PSYNC ${OURS} 101`, 'read-line'] : ['disconnect']);
    expect(bench.state.cached).toBe(true);
  });

  test('is retried after a wrong reply to PING', () => {
    const bench = new Bench();
    bench.send({ type: 'follow', primary: PRIMARY, handingOver: false, unrelated: false });
    bench.send({ type: 'connected', channel: 'main' });
    expect(bench.line('-LOADING')).toEqual(['disconnect']);
    expect(bench.log.at(-1)).toBe("Error reply to PING from primary: '-LOADING'");
  });

  test('a failing connection is tried again once a second', () => {
    const bench = new Bench();
    bench.send({ type: 'follow', primary: PRIMARY, handingOver: false, unrelated: false });
    bench.send({ type: 'failed', channel: 'main', error: 'Connection refused' });
    expect(bench.log.at(-1)).toBe('Error condition on socket for SYNC: Connection refused');
    expect(bench.second()).toEqual(['connect there:6379']);
    bench.send({ type: 'refused', channel: 'main', error: 'Network is unreachable' });
    expect(bench.log.at(-1)).toBe('Unable to connect to PRIMARY: Network is unreachable');
    expect(bench.state.phase).toBe('connect');
    bench.now += 300;
    expect(bench.send({ type: 'tick' })).toEqual([]);
    expect(bench.second()).toEqual(['connect there:6379']);
  });

  test('a silent primary is given up after repl-timeout', () => {
    const bench = new Bench();
    bench.handshake();
    expect(bench.second(60)).toEqual([]);
    expect(bench.second()).toEqual(['disconnect', 'connect there:6379']);
    expect(bench.log).toContain('Timeout connecting to the PRIMARY...');
  });

  test('empty lines before the answer to PSYNC keep it alive', () => {
    const bench = new Bench();
    bench.handshake();
    for (let i = 0; i < 5; i++) {
      expect(bench.second(50)).toEqual([]);
      expect(bench.line('')).toEqual(['read-line']);
    }
    expect(bench.state.phase).toBe('handshake');
  });

  test.each(['-NOMASTERLINK not now', '-LOADING not yet', '-BUSY in a script'])(
    '%s: retries later',
    (answer) => {
      const bench = new Bench();
      bench.handshake();
      expect(bench.line(answer)).toEqual(['disconnect']);
      expect(bench.second()).toEqual(['connect there:6379']);
      expect(bench.state.cached).toBe(true);
    },
  );
});

describe('a full sync', () => {
  test('through a file', () => {
    const bench = new Bench();
    bench.handshake();
    expect(bench.line(`+FULLRESYNC ${THEIRS} 500`)).toEqual(['read-line']);
    expect(bench.line('')).toEqual(['read-line']);
    expect(bench.line('$1234')).toEqual(["receive 1234 '' file"]);
    expect(bench.send({ type: 'received' })).toEqual(['prepare-load', 'install']);
    expect(bench.send({ type: 'installed', ok: true })).toEqual(['forget-history', 'load']);
    expect(bench.second()).toEqual(['send a newline']);
    expect(bench.send({ type: 'loaded', outcome: 'ok' })).toEqual([
      'adopt b 500',
      'start-streaming fresh',
      'acknowledge',
      'restart-aof with the file',
    ]);
    expect(bench.log.filter((line) => line.includes('PRIMARY <-> REPLICA sync:'))).toEqual([
      'Replica bio thread: PRIMARY <-> REPLICA sync: receiving 1234 bytes from primary to disk',
      'PRIMARY <-> REPLICA sync: Loading DB in memory',
      'PRIMARY <-> REPLICA sync: Finished with success',
    ]);
  });

  test('directly into memory: the history is dropped before the transfer', () => {
    const bench = new Bench();
    bench.env.mode = 'direct';
    bench.handshake();
    bench.line(`+FULLRESYNC ${THEIRS} 500`);
    expect(bench.line(`$EOF:${MARK}`)).toEqual([
      'prepare-load',
      'forget-history',
      `receive 0 '${MARK}' direct`,
    ]);
    expect(bench.state.cached).toBe(false);
    expect(bench.send({ type: 'received' })).toEqual([]);
    expect(bench.send({ type: 'loaded', outcome: 'ok' })).toEqual([
      'adopt b 500',
      'start-streaming fresh',
      'acknowledge',
      'restart-aof',
    ]);
  });

  test('into a side keyspace: the old data stays until the load is complete', () => {
    const bench = new Bench();
    bench.env.mode = 'aside';
    bench.handshake();
    bench.line(`+FULLRESYNC ${THEIRS} 500`);
    expect(bench.line(`$EOF:${MARK}`)).toEqual(['prepare-load', `receive 0 '${MARK}' aside`]);
    expect(bench.state.cached).toBe(true);
    expect(bench.send({ type: 'loaded', outcome: 'ok' })).toEqual([
      'forget-history',
      'swap-in-loaded',
      'adopt b 500',
      'start-streaming fresh',
      'acknowledge',
      'restart-aof',
    ]);
  });

  test('into a side keyspace, with the same replication id: clients are served', () => {
    const bench = new Bench();
    bench.env.mode = 'aside';
    bench.handshake();
    bench.line(`+FULLRESYNC ${OURS} 500`);
    expect(bench.line(`$EOF:${MARK}`).at(-1)).toBe(`receive 0 '${MARK}' aside serving`);
    expect(bench.send({ type: 'loaded', outcome: 'failed' })).toEqual([
      'discard-loaded',
      'disconnect',
      'connect there:6379',
    ]);
    expect(bench.state.cached).toBe(true);
  });

  test.each(['file', 'direct'] as const)('%s: a partial data set is discarded', (mode) => {
    const bench = new Bench();
    bench.env.mode = mode;
    bench.handshake();
    bench.line(`+FULLRESYNC ${THEIRS} 500`);
    bench.line(`$EOF:${MARK}`);
    if (mode === 'file') {
      bench.send({ type: 'received' });
      bench.send({ type: 'installed', ok: true });
    }
    expect(bench.send({ type: 'loaded', outcome: 'failed' })).toEqual([
      'clear-dataset',
      'disconnect',
      'connect there:6379',
    ]);
    expect(bench.state.cached).toBe(false);
  });

  test('an incompatible RDB leaves the old data', () => {
    const bench = new Bench();
    bench.env.mode = 'direct';
    bench.handshake();
    bench.line(`+FULLRESYNC ${THEIRS} 500`);
    bench.line(`$EOF:${MARK}`);
    expect(bench.send({ type: 'loaded', outcome: 'refused' })).toEqual(['disconnect', 'connect there:6379']);
    expect(bench.log).toContain(
      'PRIMARY <-> REPLICA sync: RDB version or signature incompatible, old data preserved',
    );
  });

  test('a disk that is full', () => {
    const bench = new Bench();
    bench.handshake();
    bench.line(`+FULLRESYNC ${THEIRS} 500`);
    bench.line('$1234');
    expect(bench.send({ type: 'unwritable', error: 'No space left on device' })).toEqual([
      'disconnect',
      'connect there:6379',
    ]);
  });

  test('a primary that aborts', () => {
    const bench = new Bench();
    bench.handshake();
    bench.line(`+FULLRESYNC ${THEIRS} 500`);
    expect(bench.line('-ERR no memory')).toEqual(['disconnect', 'connect there:6379']);
    expect(bench.log).toContain('PRIMARY aborted replication with an error: ERR no memory');
  });

  test('a diskless load that outlasts repl-timeout after the last byte has come', () => {
    const bench = new Bench();
    bench.env.mode = 'direct';
    bench.handshake();
    bench.line(`+FULLRESYNC ${THEIRS} 500`);
    bench.line('$1234');
    bench.send({ type: 'received' });
    expect(bench.second(200)).toEqual(Array(200).fill('send a newline'));
  });

  test('a primary that falls silent', () => {
    const bench = new Bench();
    bench.handshake();
    bench.line(`+FULLRESYNC ${THEIRS} 500`);
    bench.line('$1234');
    bench.env.linkInputAt = bench.now + 30_000;
    expect(bench.second(90)).toEqual(Array(90).fill('send a newline'));
    expect(bench.second()).toEqual(['disconnect', 'connect there:6379']);
  });

  test('falls back to SYNC without PSYNC: one acknowledgement, and no cached state', () => {
    const bench = new Bench();
    bench.handshake();
    expect(bench.line("-ERR unknown command 'PSYNC'")).toEqual(['send SYNC', 'read-line']);
    bench.line('$1234');
    bench.send({ type: 'received' });
    bench.send({ type: 'installed', ok: true });
    expect(bench.send({ type: 'loaded', outcome: 'ok' })).toEqual([
      'adopt nothing',
      'start-streaming fresh',
      'acknowledge',
      'restart-aof with the file',
    ]);
    bench.env.linkInputAt = bench.now;
    expect(bench.second()).toEqual([]);
    bench.send({ type: 'gone', broken: false });
    expect(bench.state.cached).toBe(false);
  });
});

describe('a partial resync', () => {
  test('after a lost connection', () => {
    const bench = new Bench();
    bench.synchronize();
    bench.env.position = { id: THEIRS, offset: 700 };
    expect(bench.send({ type: 'gone', broken: false })).toEqual(['connect there:6379']);
    expect(bench.log.slice(-3)).toEqual([
      'Connection with primary lost.',
      'Caching the disconnected primary state.',
      'Reconnecting to PRIMARY there:6379',
    ]);
    bench.send({ type: 'connected', channel: 'main' });
    bench.line('+PONG');
    bench.line('+OK');
    bench.line('+OK');
    expect(bench.line('+OK')[0]).toBe(`send PSYNC ${THEIRS} 701`);
    expect(bench.line('+CONTINUE')).toEqual(['create-backlog', 'start-streaming']);
    expect(bench.state.phase).toBe('connected');
  });

  test('with a new replication id', () => {
    const bench = new Bench();
    bench.handshake();
    expect(bench.line(`+CONTINUE ${THEIRS}`)).toEqual([
      'rename b',
      'drop-replicas',
      'create-backlog',
      'start-streaming',
    ]);
    bench.send({ type: 'gone', broken: false });
    expect(bench.state.cached).toBe(true);
  });

  test('is not tried after a corrupt replication stream', () => {
    const bench = new Bench();
    bench.synchronize();
    bench.send({ type: 'gone', broken: true });
    expect(bench.state.cached).toBe(false);
    expect(bench.log).not.toContain('Caching the disconnected primary state.');
  });

  test('is refused if a full sync was requested', () => {
    const bench = new Bench();
    bench.send({ type: 'configured', primary: PRIMARY });
    bench.second();
    bench.send({ type: 'connected', channel: 'main' });
    bench.line('+PONG');
    bench.line('+OK');
    bench.line('+OK');
    expect(bench.line('+OK')[0]).toBe('send PSYNC ? -1');
    expect(bench.line('+CONTINUE')).toEqual(['disconnect']);
  });

  test('after a restart', () => {
    const bench = new Bench();
    expect(bench.send({ type: 'configured', primary: PRIMARY })).toEqual(['replica']);
    bench.send({ type: 'restored' });
    expect(bench.second()).toEqual(['connect there:6379']);
    expect(bench.state.cached).toBe(true);
  });
});

describe('dual-channel sync', () => {
  /** Runs until the RDB connection is requested. */
  function opened(mode: LoadMode = 'direct'): Bench {
    const bench = new Bench();
    Object.assign(bench.env, { dualChannel: true, mode });
    bench.handshake();
    expect(bench.line('+DUALCHANNELSYNC')).toEqual(['connect data there:6379']);
    return bench;
  }

  const onData = (bench: Bench, text: string) => bench.send({ type: 'line', channel: 'data', text });

  /** Runs until the RDB transfer is about to start. */
  function announced(mode: LoadMode = 'direct'): Bench {
    const bench = opened(mode);
    bench.send({ type: 'connected', channel: 'data' });
    onData(bench, '+OK');
    onData(bench, `$ENDOFF:500 ${THEIRS} 3 17`);
    return bench;
  }

  test('the RDB arrives on one channel while the stream waits on the other', () => {
    const bench = opened();
    expect(bench.send({ type: 'connected', channel: 'data' })).toEqual([
      'send data REPLCONF capa eof rdb-only 1 rdb-channel 1 listening-port 7000 version 9.1.2',
      'read-line data',
    ]);
    expect(onData(bench, '+OK')).toEqual(['send data SYNC', 'read-line data']);
    expect(onData(bench, '')).toEqual(['read-line data']);
    expect(onData(bench, `$ENDOFF:500 ${THEIRS} 3 17`)).toEqual([
      'read-line data',
      'send REPLCONF set-rdb-client-id 17',
      'read-line',
    ]);
    expect(bench.line('+OK')).toEqual(['pause', `send PSYNC ${THEIRS} 501`, 'read-line']);
    expect(onData(bench, `$EOF:${MARK}`)).toEqual([
      'prepare-load',
      'forget-history',
      `receive data 0 '${MARK}' direct`,
    ]);
    expect(bench.line('+CONTINUE')).toEqual(['buffer']);
    expect(bench.state.phase).toBe('transfer');
    expect(bench.send({ type: 'loaded', outcome: 'ok' })).toEqual([
      'close-data',
      'adopt b 500',
      'start-streaming 3',
      'acknowledge',
      'restart-aof',
    ]);
    expect(bench.state.phase).toBe('connected');
  });

  test('the RDB is loaded before the stream starts', () => {
    const bench = announced('file');
    bench.line('+OK');
    onData(bench, `$EOF:${MARK}`);
    expect(bench.send({ type: 'received' })).toEqual(['prepare-load', 'install']);
    expect(bench.send({ type: 'installed', ok: true })).toEqual(['forget-history', 'load']);
    expect(bench.send({ type: 'loaded', outcome: 'ok' })).toEqual(['close-data']);
    expect(bench.send({ type: 'failed', channel: 'data', error: 'connection lost' })).toEqual([]);
    expect(bench.line('+CONTINUE').slice(0, 2)).toEqual(['adopt b 500', 'start-streaming 3']);
  });

  test.each(['+what', '-ERR no'])('an invalid reply: %s', (answer) => {
    const bench = opened();
    bench.send({ type: 'connected', channel: 'data' });
    onData(bench, '+OK');
    expect(onData(bench, answer)).toEqual(['disconnect']);
    expect(bench.state).toMatchObject({ phase: 'connect', data: null });
    expect(bench.second()).toEqual(['connect there:6379']);
  });

  test('the RDB connection fails', () => {
    const bench = opened();
    expect(bench.send({ type: 'refused', channel: 'data', error: 'no' })).toEqual(['disconnect']);
    expect(bench.state.phase).toBe('connect');
  });

  test('the main connection fails during the RDB transfer', () => {
    const bench = announced();
    bench.line('+OK');
    onData(bench, `$EOF:${MARK}`);
    bench.line('+CONTINUE');
    expect(bench.send({ type: 'failed', channel: 'main', error: 'connection lost' })).toEqual([
      'disconnect',
      'clear-dataset',
      'connect there:6379',
    ]);
  });

  test('PSYNC is refused', () => {
    const bench = announced();
    bench.line('+OK');
    expect(bench.line('-ERR gone')).toEqual(['disconnect', 'connect there:6379']);
  });
});

describe('the replication stream', () => {
  test('is acknowledged once a second', () => {
    const bench = new Bench();
    bench.synchronize();
    bench.env.linkInputAt = bench.now + 5000;
    expect(bench.second(3)).toEqual(['acknowledge', 'acknowledge', 'acknowledge']);
  });

  test('that stops is given up after repl-timeout', () => {
    const bench = new Bench();
    bench.synchronize();
    bench.env.linkInputAt = bench.now;
    bench.second(60);
    expect(bench.second()).toEqual(['close-primary']);
    expect(bench.log.at(-1)).toBe('PRIMARY timeout: no data nor PING received...');
  });
});

describe('changing or leaving the primary', () => {
  const OTHER = { host: 'elsewhere', port: 1 };

  test.each(['connect', 'connecting', 'handshake', 'transfer', 'connected'] as const)('in %s', (phase) => {
    const reach: Record<typeof phase, (bench: Bench) => void> = {
      connect: (bench) => {
        bench.send({ type: 'follow', primary: PRIMARY, handingOver: false, unrelated: false });
        bench.send({ type: 'failed', channel: 'main', error: 'no' });
      },
      connecting: (bench) =>
        bench.send({ type: 'follow', primary: PRIMARY, handingOver: false, unrelated: false }),
      handshake: (bench) => bench.handshake(),
      transfer: (bench) => {
        bench.handshake();
        bench.line(`+FULLRESYNC ${THEIRS} 500`);
      },
      connected: (bench) => bench.synchronize(),
    };
    const leave = phase === 'connect' ? [] : [phase === 'connected' ? 'close-primary' : 'disconnect'];
    const following = new Bench();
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

    const alone = new Bench();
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
    const bench = new Bench();
    bench.env.mode = 'direct';
    bench.handshake();
    bench.line(`+FULLRESYNC ${THEIRS} 500`);
    bench.line('$1234');
    expect(bench.send({ type: 'unfollow' })).toEqual([
      'disconnect',
      'clear-dataset',
      'branch-history',
      'drop-replicas',
      'primary',
      'restart-aof',
    ]);
    expect(bench.send({ type: 'loaded', outcome: 'ok' })).toEqual([]);
  });

  test('PSYNC FAILOVER asks the new primary to take over', () => {
    const bench = new Bench();
    bench.env.failingOver = true;
    expect(bench.send({ type: 'follow', primary: OTHER, handingOver: true, unrelated: false })).toEqual([
      'replica',
      'connect elsewhere:1',
    ]);
    bench.send({ type: 'connected', channel: 'main' });
    bench.line('+PONG');
    bench.line('+OK');
    bench.line('+OK');
    expect(bench.line('+OK')[0]).toBe(`send PSYNC ${OURS} 101 FAILOVER`);
    const refusing = new Bench();
    Object.assign(refusing, { state: bench.state });
    refusing.env.failingOver = true;
    expect(refusing.line('-ERR no')).toEqual(['refused', 'disconnect']);
    expect(bench.line(`+CONTINUE ${THEIRS}`)[0]).toBe('accepted');
  });

  test('leaving does nothing without a primary', () => {
    expect(new Bench().send({ type: 'unfollow' })).toEqual([]);
  });
});

describe('a lasting failure is retried once at once, then once a second', () => {
  const failures: Record<string, (bench: Bench) => void> = {
    'PSYNC and SYNC are refused': (bench) => {
      bench.line('-NOAUTH Authentication required.');
      bench.line('-NOAUTH Authentication required.');
    },
    'the RDB cannot be read': (bench) => {
      bench.env.mode = 'aside';
      bench.line(`+FULLRESYNC ${THEIRS} 500`);
      bench.line('$100');
      bench.send({ type: 'loaded', outcome: 'refused' });
    },
    'the disk is full': (bench) => {
      bench.line(`+FULLRESYNC ${THEIRS} 500`);
      bench.line('$100');
      bench.send({ type: 'unwritable', error: 'No space left on device' });
    },
    'a dual-channel sync is cut': (bench) => {
      bench.line('+DUALCHANNELSYNC');
      bench.send({ type: 'failed', channel: 'main', error: 'connection lost' });
    },
    'the primary hangs up after CONTINUE': (bench) => {
      bench.line('+CONTINUE');
      bench.send({ type: 'gone', broken: false });
    },
  };

  test.each(Object.entries(failures))('%s', (_name, fail) => {
    const bench = new Bench();
    bench.handshake();
    fail(bench);
    for (let attempt = 0; attempt < 3; attempt++) {
      expect(bench.state.phase).toBe('connecting');
      bench.send({ type: 'connected', channel: 'main' });
      for (const line of ['+PONG', '+OK', '+OK', '+OK']) bench.line(line);
      fail(bench);
      expect(bench.state.phase).toBe('connect');
      bench.second();
    }
  });
});
