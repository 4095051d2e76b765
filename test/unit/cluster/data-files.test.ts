/** What a node says about its files and its offset. After a restart, that decides whose data the shard keeps. */
import { describe, expect, test } from 'vitest';
import { DataFiles } from '../../../src/node/data-files.js';
import { durabilityVariable, parseDurability } from '../../../src/node/durability.js';

const SYNCED = 'aof-synced';
const OTHER_SHARD = 'other-shard';
const USED_STANDALONE = 'used-standalone';

/** The word that nodes.conf would get. */
const recorded = (files) => durabilityVariable(files.durability).split(' ')[2] ?? null;

/** By default a restarted replica under the controller, which has loaded keys from an AOF that ends at offset 50. */
function server(saved: string | null = SYNCED, settings: Record<string, unknown> = {}) {
  const values: Record<string, unknown> = {
    dir: '/a',
    save: [],
    appendonly: true,
    appendfsync: 'always',
    ...settings,
  };
  const listeners: ((names: string[]) => void)[] = [];
  const read = (name: string) => values[name];
  const state = {
    isControlled: true,
    isStoreFailing: false,
    hasKeys: true,
    aof: {
      foundAtStart: true,
      start: { loadedOffset: 50 },
      hasBase: true,
      isNewest: false,
      stats: { writeOk: true },
    },
    rdb: { loader: { foundAtStart: false }, predatesSync: false, isCurrent: true },
    topology: {
      recovering: false,
      view: { myself: { isReplica: true } },
      commands: { saveConfig: () => {} },
    },
    replication: {
      following: true,
      clusterOffset: 0,
      history: { id: 'shared', offset: 0, secondOffset: -1 },
      replicaSide: { discarded: false, offset: 0, dataAge: Infinity },
      fields: () => ({
        replicationId: 'shared',
        replicationOffset: state.replication.history.offset,
        streamDb: 0,
      }),
    },
  };
  const { aof, rdb, replication } = state;
  const dependencies = {
    config: {
      value: read,
      bool: (name: string) => read(name) === true,
      choice: read,
      onChange: (listener: never) => listeners.push(listener),
    },
    native: {
      cluster: { hasKeys: () => state.hasKeys },
      journal: { setOffsetLimit: () => {} },
    },
    ...{ aof, rdb, replication },
    topology: () => state.topology,
    isControlled: () => state.isControlled,
    isStoreFailing: () => state.isStoreFailing,
    isRestored: () => true,
  };
  const files = new DataFiles(dependencies as never, parseDurability(saved ?? ''));
  const configure = (name: string, value: unknown) => {
    values[name] = value;
    for (const listener of listeners) listener([name]);
  };
  const synchronize = (offset: number) => {
    Object.assign(replication.replicaSide, { offset, dataAge: 0 });
    replication.clusterOffset = replication.history.offset = offset;
    files.update();
  };
  return { state, files, configure, synchronize };
}

test.each([
  SYNCED,
  'aof-recent',
  'aof-written:a-boot',
  'clean-shutdown',
  'clean-shutdown-empty',
  'clean-shutdown-aof',
  'clean-shutdown-aof-empty',
  OTHER_SHARD,
  USED_STANDALONE,
])('%s is saved as it was read', (word) => {
  expect(recorded(server(word).files)).toBe(word);
});

test('an unknown word says nothing about the files', () => {
  const { files } = server('clean-shutdown-later');
  expect([recorded(files), files.verdict]).toEqual([null, 'incomplete']);
});

describe('under the controller', () => {
  test.each([
    [SYNCED, null],
    [OTHER_SHARD, OTHER_SHARD],
    [USED_STANDALONE, USED_STANDALONE],
  ])("%s is saved as %s until the controller's file can be written", (before, meanwhile) => {
    const { state, files, synchronize } = server(before);
    state.isStoreFailing = true;
    for (let saves = 0; saves < 2; saves++) {
      files.update();
      expect(recorded(files)).toBe(meanwhile);
      files.saved();
    }
    files.update();
    expect(files.isSavePending).toBe(false);
    state.isStoreFailing = false;
    synchronize(70);
    expect([files.isSavePending, recorded(files)]).toEqual([true, SYNCED]);
    files.saved();
    state.isStoreFailing = true;
    expect(recorded(files)).toBeNull();
  });

  test('an empty AOF is a complete copy, and a missing one is not', () => {
    const { state, files } = server();
    state.hasKeys = false;
    expect(files.assessLoad().intact).toBe(true);
    state.aof.foundAtStart = false;
    expect(files.assessLoad().intact).toBe(false);
  });

  test('an RDB file that stands in for a missing AOF is not complete', () => {
    const { state, files } = server();
    state.aof.foundAtStart = false;
    state.rdb.loader.foundAtStart = true;
    expect(files.verdict).toBe('incomplete');
  });

  test('a clean shutdown without keys does not vouch for files that are gone', () => {
    const { state, files } = server('clean-shutdown-aof-empty');
    state.hasKeys = state.aof.foundAtStart = false;
    expect(files.assessLoad().intact).toBe(false);
  });

  test('DEBUG RESTART does not vouch for files that lack writes', () => {
    const { state, files } = server();
    state.aof.stats.writeOk = false;
    files.trustDuring(() => files.shutDown() === undefined);
    expect(recorded(files)).toBe('aof-recent');
  });
});

describe('under gossip', () => {
  function gossiping(...args: Parameters<typeof server>) {
    const one = server(...args);
    one.state.isControlled = false;
    return one;
  }

  test('deletions of expired keys at the start do not raise the offset, on the bus or in a file', () => {
    const { state, files, synchronize } = gossiping(null, { appendonly: false });
    Object.assign(state.replication, { clusterOffset: 90, history: { offset: 90, secondOffset: 51 } });
    files.limitToLoadedOffset();
    expect([files.offset, files.assessLoad().outdatedAt, files.filePosition()!.replicationOffset]).toEqual([
      50, 50, 50,
    ]);
    expect(files.filePosition()!.replicationId).not.toBe('shared');
    synchronize(95);
    expect([files.offset, files.filePosition()!.replicationId]).toEqual([95, 'shared']);
  });

  test.each([
    ['with keys', 'aof-written:another-boot', true, true, true],
    ['that an interrupted recovery has loaded', 'aof-recent', true, true, true],
    ['that was off at the crash', null, true, true, false],
    ['of another shard', OTHER_SHARD, true, true, false],
    ['whose keys were deleted', SYNCED, true, false, true],
    ['that an earlier start has created', null, true, false, false],
    ['that was off at the shutdown', 'clean-shutdown', true, true, false],
    ['that was off at a shutdown without keys', 'clean-shutdown-empty', true, true, false],
    ['that was on at the shutdown', 'clean-shutdown-aof', true, true, true],
    ['that is missing', SYNCED, false, true, false],
  ])("whether an AOF %s beats a replica's file", (_, saved, isFound, hasKeys, wins) => {
    const { state, files } = gossiping(saved);
    state.aof.foundAtStart = isFound;
    state.hasKeys = hasKeys;
    expect(files.assessLoad().isFromAof).toBe(wins);
  });

  test.each([
    ['with an offset is compared', 50, true, {}, 0],
    ['of an earlier release is kept', -1, true, {}, null],
    ['without offset and keys is compared', -1, false, {}, 0],
    ['of an earlier release in durable mode is compared', -1, true, { 'durable-replication': true }, 1],
  ])('after a reboot, an AOF %s', (_, aofOffset, hasKeys, settings, outdatedAt) => {
    const { state, files } = gossiping('aof-written:another-boot', settings);
    state.aof.start.loadedOffset = aofOffset;
    state.hasKeys = hasKeys;
    expect(files.assessLoad()).toMatchObject({ outdatedAt, aofOffset: Math.max(0, aofOffset) });
  });

  test.each([OTHER_SHARD, null])("another shard's offset is not reported (saved: %s)", (saved) => {
    const { state, files } = gossiping(saved);
    state.replication.clusterOffset = 90;
    if (saved === null) files.shardChanged();
    expect(files.offset).toBe(0);
  });

  test('a replica with save points reports the offset of its AOF, even after a reboot', () => {
    const { files } = gossiping('aof-written:another-boot', { save: [{ seconds: 60, changes: 1 }] });
    files.assessLoad();
    expect(files.offset).toBe(50);
  });

  test('with the mode on, a complete AOF beats only a primary without keys, and only until a full sync', () => {
    const DURABLE = { 'durable-replication': true };
    const [complete, incomplete, empty] = [
      gossiping(SYNCED, DURABLE),
      gossiping(null, DURABLE),
      gossiping(null, DURABLE),
    ];
    empty.state.hasKeys = false;
    expect(
      [complete, incomplete, empty].map(({ files }) => [files.assessLoad().outdatedAt, files.offset]),
    ).toEqual([
      [null, 1],
      [1, 0],
      [0, 0],
    ]);
    complete.files.discardsData('shared');
    expect(complete.files.offset).toBe(0);
  });
});

describe('nodes.conf', () => {
  test('vouches for no AOF without a base', () => {
    const { state, files } = server();
    state.aof.hasBase = false;
    files.update();
    expect(recorded(files)).toBeNull();
  });

  test('vouches for no files in a directory that the server has left', () => {
    const { files, configure } = server();
    configure('dir', '/b');
    expect(recorded(files)).toBeNull();
    files.nodesConfMoved();
    expect(recorded(files)).toBe(SYNCED);
  });

  test("marks another shard's files until they are replaced, also at a shutdown", () => {
    const stopped = server().files;
    stopped.shardChanged();
    stopped.shutDown();
    expect(recorded(stopped)).toBe(OTHER_SHARD);
    const { state, files, synchronize } = server();
    files.shardChanged();
    state.rdb.predatesSync = true;
    state.aof.hasBase = false;
    synchronize(10);
    expect(recorded(files)).toBe(OTHER_SHARD);
    state.aof.hasBase = true;
    files.update();
    expect(recorded(files)).toBe(SYNCED);
  });

  test('marks an RDB file with a higher offset than a diskless sync has brought', () => {
    const { state, files, synchronize } = server(null, { appendonly: false });
    state.aof.hasBase = false;
    synchronize(90);
    files.discardsData('shared');
    state.rdb.predatesSync = true;
    synchronize(10);
    expect(recorded(files)).toBe(OTHER_SHARD);
  });

  test.each([
    ['another history', 90, 'other', 'other', OTHER_SHARD],
    ['the same history', 90, 'shared', 'shared', null],
    ['another history, if the sync fails', 90, 'other', 'shared', null],
    ['a first history', 0, 'other', 'other', null],
  ])('under gossip, after a diskless sync to a higher offset of %s', (_, offset, offered, id, durability) => {
    const { state, files, synchronize } = server(null, { appendonly: false });
    state.isControlled = state.aof.hasBase = false;
    synchronize(offset);
    files.discardsData(offered);
    state.rdb.predatesSync = true;
    state.replication.history.id = id;
    synchronize(200);
    expect(recorded(files)).toBe(durability);
    state.rdb.predatesSync = false;
    files.update();
    expect(recorded(files)).toBeNull();
  });

  test.each<[string, boolean, (one: ReturnType<typeof server>) => unknown, string | null]>([
    ['a complete AOF', true, () => {}, 'clean-shutdown-aof'],
    ['a failed write to the AOF', true, ({ state }) => (state.aof.stats.writeOk = false), 'aof-recent'],
    ['an AOF without a base', true, ({ state }) => (state.aof.hasBase = state.rdb.isCurrent = false), null],
    [
      'a current RDB file, and an AOF without a base',
      true,
      ({ state }) => (state.aof.hasBase = false),
      'clean-shutdown',
    ],
    ['an AOF that was only loaded', false, ({ state }) => (state.aof.isNewest = true), 'clean-shutdown-aof'],
    ['a current RDB file', false, () => {}, 'clean-shutdown'],
    ['an outdated RDB file', false, ({ state }) => (state.rdb.isCurrent = false), null],
    ['a renamed RDB file', false, ({ configure }) => configure('dbfilename', 'other.rdb'), null],
  ])('at a shutdown with %s', (_, appendonly, before, durability) => {
    const one = server(null, { appendonly });
    one.state.aof.hasBase = appendonly;
    before(one);
    one.files.shutDown();
    expect(recorded(one.files)).toBe(durability);
    // A timer may fire before the process ends.
    one.files.update();
    expect(recorded(one.files)).toBe(durability);
  });
});
