/** Finds what would not carry over, without writing anything. */

import type { Fields } from '../../base/info-text.js';
import { formatAddress } from '../../client/address.js';
import { addressOf, parseGroup } from '../../client/cluster/group.js';
import { counted } from '../../client/cluster/node-state.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { requireDataServer } from '../../client/info.js';
import type { DataRecord } from '../../native/import.js';
import type { Report } from '../cluster/screen.js';
import { Capacity, MemoryForecast } from './capacity.js';
import { Deployment, text } from './deployment.js';
import { payloadMemory } from './eviction-guard.js';
import { Findings } from './findings.js';
import { readIndexes } from './indexes.js';
import { describeKey, hasExpired, readKey, readKeyIfAllowed } from './key-state.js';
import { libraryConflict, libraryName } from './library.js';
import { RdbFile } from './rdb-file.js';
import { compareRestored } from './restored-state.js';
import { isSeries, readRules, ruleObstacle, UNCHECKED_RULES } from './series.js';
import { serverWarnings } from './server-warnings.js';
import { readReplyLimit } from './size-limits.js';
import {
  readRecords,
  readsAffectEviction,
  requireNoOpenSlots,
  requireServedKeys,
  type Source,
  sourceReplication,
} from './source.js';
import { TargetCheck } from './target-check.js';
import { ValueReader } from './value-reader.js';
import { beyondDatabaseZero, missingDatabase, UNFINISHED_MIGRATION, type WritePolicy } from './writer.js';

const NAMED_DIFFERENCES = 10;

export interface PreflightOptions extends WritePolicy {
  readonly check?: boolean;
  readonly flush?: boolean;
  readonly scan?: boolean;
  /** A key that the target has with the same value is no conflict. */
  readonly isRestore?: boolean;
  /** The target has held these keys, with as much memory as it has now. So they are not estimated. */
  readonly isUndo?: boolean;
  /** An undo raises maxmemory. So only keys that surely exceed the room by more than these bytes are refused. */
  readonly headroom?: number;
  /** The target's keys stay, and are no conflict. */
  readonly keepExisting?: boolean;
  /** The target has no keys of its own to lose. */
  readonly allowsEviction?: boolean;
  /** The source is an undo copy, so neither a function library nor a value on the target may block the keys. */
  readonly readsUndoCopy?: boolean;
  /** Sentences that name the caller's options. */
  readonly conflictRemedy?: string;
  readonly engineRemedy?: string;
}

export interface CopyPlan {
  /** Includes the expired ones. */
  keys: number;
  expired: number;
  /** In a restore, the keys that the target has with another value or expiry time. */
  differing: number;
  /** Describes the first few of those. */
  readonly differences: string[];
  mayNotFit: boolean;
  /** In bytes. */
  largestPayload: number;
  /** The memory of the keys in Kvasir. Null without the option `headroom`. */
  addedBytes: number | null;
  /** Obstacles that hold only if the copy cannot use import-mode. */
  readonly withoutImportMode: string[];
  readonly keysByShard: Map<string, number>;
  /** Their sources. */
  readonly libraries: Set<string>;
}

/** The first version of Redis that reads the payloads that the importer sends. */
export const OLDEST_TARGET = 7.2;

/** @throws ToolError if the import cannot succeed with these options */
export async function preflight(
  source: Source,
  target: Deployment | null,
  options: PreflightOptions,
  report: Report,
): Promise<CopyPlan> {
  report.step('Checking the source');
  for (const side of [source, target]) {
    if (!(side instanceof Deployment)) continue;
    await side.each(async (shard) => requireDataServer(shard.name, await shard.info('default')));
    await side.requireAgreement();
    await side.requireServing();
  }
  const replication = source instanceof RdbFile ? [] : await source.each(sourceReplication);
  if (target !== null) await checkTarget(replication, target);
  if (source instanceof Deployment) {
    await requireServedKeys(source);
    if (!(await requireNoOpenSlots(source)))
      report.warning('The source refuses CLUSTER NODES. Make sure that none of its slots is being migrated.');
    for await (const warning of serverWarnings(source, target, options.scan === true))
      report.warning(warning);
  }
  if (target !== null) {
    for (const shard of target.shards) {
      if ((await shard.setting('import-mode')) === 'yes')
        report.warning(
          `${shard.name} is in import-mode, so its keys do not expire. Unless another import is running, run CONFIG SET import-mode no there.`,
        );
    }
  }
  const limit = options.check ? Infinity : undefined;
  const conflicts = new Findings((line) => report.error(line), limit);
  const unsupported = new Findings((line) => {
    if (!options.skipUnsupported) report.error(line);
    else if (options.check) report.warning(`Would be skipped: ${line}`);
  }, limit);
  let unread = 0;
  const findConflict =
    target !== null && (await comparesKeys(target, options, report))
      ? await conflictFinder(target, options, () => unread++)
      : null;
  // Only a restore reads the target's values.
  const reader = findConflict && target && options.isRestore ? await ValueReader.of(target) : null;
  const databases = new Set<number>();
  const obstacles: string[] = [];
  const capacity =
    target === null || options.isUndo ? null : await Capacity.of(source, target, options.flush ?? false);
  const targetCheck = target && (await TargetCheck.of(target, options));
  const forecast = options.check && !options.isRestore ? new MemoryForecast() : null;
  const addIndex = (record: DataRecord): void => {
    forecast?.addIndex(record);
    capacity?.addIndex(record);
  };
  // The copy will take them from a snapshot.
  if (source instanceof Deployment && !options.scan && (forecast !== null || capacity !== null))
    for (const record of (await readIndexes(source.shards[0]!)) ?? []) addIndex(record);
  const notices = new Set<string>();
  const warnOnce = (notice: string): void => {
    if (!notices.has(notice)) report.warning(notice);
    notices.add(notice);
  };
  const brokenRules = options.skipUnsupported
    ? new Findings((line) => report.warning(`Left out: ${line}`), limit)
    : unsupported;
  const plan: CopyPlan = {
    keys: 0,
    expired: 0,
    differing: 0,
    differences: [],
    mayNotFit: false,
    largestPayload: 0,
    addedBytes: options.headroom ? 0 : null,
    withoutImportMode: [],
    keysByShard: new Map(),
    libraries: new Set(),
  };
  for await (const records of readRecords(source, await needsPayloads(source, target, options, report))) {
    for (const record of records) {
      const { kind, db, data } = record;
      if (kind === 'unsupported-key' || kind === 'unsupported-data') unsupported.add(data.toString('latin1'));
      if (kind === 'slot-import') obstacles.push(UNFINISHED_MIGRATION);
      if (kind === 'index') addIndex(record);
      if (kind === 'notice') warnOnce(data.toString('latin1'));
      if (kind === 'library' && target !== null) {
        const library = data.toString('latin1');
        plan.libraries.add(library);
        const needsEngine =
          !options.readsUndoCopy && !(options.isRestore && (await target.holdsLibrary(library)));
        if (needsEngine && (await lacksEngine(target, library)))
          obstacles.push(
            `The target has no engine for function library '${libraryName(library)}'. ${options.engineRemedy ?? 'Delete it on the source.'}`,
          );
      }
      if (kind !== 'key') continue;
      countKey(plan, record, target);
      databases.add(db);
      forecast?.addKey(record);
    }
    if (target?.clustered && records.some(isSeries)) {
      if (source instanceof RdbFile) warnOnce(UNCHECKED_RULES);
      else
        for (const line of (await readRules(source, records)).flatMap(
          (rule) => ruleObstacle(rule, target) ?? [],
        ))
          brokenRules.add(line);
    }
    const found =
      findConflict === null
        ? []
        : await (reader?.map(records, findConflict) ?? Promise.all(records.map(findConflict)));
    for (const [i, conflict] of found.entries()) {
      if (conflict === null) continue;
      if (records[i]!.kind === 'key' && plan.differing++ < NAMED_DIFFERENCES)
        plan.differences.push(describeKey(records[i]!));
      if (!options.replace && !options.keepExisting) conflicts.add(conflict);
    }
    const written = records.filter(({ kind }, i) => kind === 'key' && !(options.keepExisting && found[i]));
    await targetCheck?.add(written);
    if (capacity !== null) await Promise.all(written.map((key) => capacity.addKey(key)));
  }
  if (unread > 0)
    report.line(`Not compared, because the target refuses DUMP or PEXPIRETIME: ${counted(unread, 'key')}.`);
  if (forecast !== null && plan.keys > 0) report.line(forecast.describe());
  for (const db of databases)
    if (target !== null && !(await target.hasDatabase(db))) obstacles.push(missingDatabase(target, db));
  if (source instanceof RdbFile && target !== null && options.flush && !options.onlyDatabaseZero) {
    if ((await target.each((shard) => source.isReplacedByFlush(shard))).includes(true))
      obstacles.push(
        `${source.path} is the target's own file, which --flush would empty. Import a copy of it.`,
      );
  }
  if (options.onlyDatabaseZero) {
    const flushed = target !== null && options.flush ? await target.each((shard) => shard.databases()) : [];
    const used = { source: [...databases], target: flushed.flat().map(([db]) => db) };
    for (const side of ['source', 'target'] as const) {
      const other = used[side].find((db) => db !== 0);
      if (other !== undefined) obstacles.push(beyondDatabaseZero(side, other));
    }
  }
  const memory = capacity?.verdict(
    options.isRestore === true && !options.allowsEviction && !options.headroom,
    options.isRestore === true,
    options.headroom,
  ) ?? {
    obstacles: [],
    doubts: [],
  };
  const mayLiftLimits =
    source instanceof Deployment && !options.scan && target?.info.kvasir_version !== undefined;
  for (const { message, isModuleLimit } of targetCheck?.oversized ?? [])
    (isModuleLimit && mayLiftLimits ? plan.withoutImportMode : obstacles).push(message);
  for (const message of plan.withoutImportMode)
    report.warning(`Only a copy by replication can pass this limit: ${message}`);
  obstacles.push(...((await targetCheck?.obstacles()) ?? []), ...memory.obstacles);
  for (const doubt of memory.doubts) report.warning(doubt);
  if (unsupported.count > 0 && !options.skipUnsupported)
    obstacles.push(`Unsupported items: ${unsupported.count}. --skip-unsupported leaves them out.`);
  if (conflicts.count > 0)
    obstacles.push(
      `Already on the target: ${conflicts.count}. ${options.conflictRemedy ?? '--replace overwrites them.'}`,
    );
  if (obstacles.length > 0) throw new ToolError([...obstacles, 'Nothing was written.'].join('\n'));
  const { keys } = plan;
  plan.mayNotFit = memory.doubts.length > 0;
  if (plan.mayNotFit) report.warning(`${keys} keys can be copied if they fit.`);
  else report.ok(`${keys} keys can be copied.${target === null ? ' No target was checked.' : ''}`);
  return plan;
}

function countKey(plan: CopyPlan, { key, deadline, data }: DataRecord, target: Deployment | null): void {
  plan.keys++;
  plan.largestPayload = Math.max(plan.largestPayload, data.length);
  if (plan.addedBytes !== null) plan.addedBytes += payloadMemory(key, data).bytes;
  if (target === null) return;
  const { name } = target.shardOf(key);
  if (hasExpired(deadline, target.now())) plan.expired++;
  else plan.keysByShard.set(name, (plan.keysByShard.get(name) ?? 0) + 1);
}

/** Whether the preflight reads values. Where that counts as an access, it does so only to protect the target's keys. */
async function needsPayloads(
  source: Source,
  target: Deployment | null,
  options: PreflightOptions,
  report: Report,
): Promise<boolean> {
  if (source instanceof RdbFile || !source.readsTouchKeys) return true;
  if (target === null) return false;
  if (!(options.flush || options.replace) || (await target.keyCounts()).keys === 0) return false;
  if (options.scan || !(await source.each(readsAffectEviction)).includes(true)) return true;
  report.warning(
    'The values were not checked against the target, because reading them would change which keys the source evicts. To check them, use an RDB file.',
  );
  return false;
}

/** @param sources INFO replication of each source shard. */
async function checkTarget(sources: readonly Fields[], target: Deployment): Promise<void> {
  if (target.version < OLDEST_TARGET)
    throw new ToolError(`The target must be Kvasir, Valkey, or Redis ${OLDEST_TARGET} or later.`);
  await target.each(async (shard) => {
    const info = await shard.info('replication');
    if (info.role !== 'master')
      throw new NodeError(shard.name, `the target is a replica. ${primaryOf(target, info)}`);
    if (sources.some((other) => other.master_replid === info.master_replid))
      throw new NodeError(shard.name, 'the target is the source, or its primary');
  });
}

/** A sentence that names the primary of a replica with this INFO replication. */
function primaryOf({ info, endpoint }: Deployment, { master_host, master_port }: Fields): string {
  const group = parseGroup(info);
  if (group === null)
    return `Its primary is ${formatAddress({ host: master_host ?? '', port: Number(master_port) })}.`;
  if (group.primary === null) return `Its group has no primary: ${group.reason}.`;
  return `Its group's primary is ${formatAddress(addressOf(group.primary, Boolean(endpoint.access.tls)))}.`;
}

/** False if the target does not list its engines. */
async function lacksEngine(target: Deployment, library: string): Promise<boolean> {
  const shard = target.shards[0]!;
  // Kvasir's FUNCTION STATS lists JavaScript if it holds such a library, whether or not it can load one.
  const info = `${await shard.request(['INFO', 'scriptingengines'])}`;
  const named = [...info.matchAll(/^engine_\d+:name=([^,]+)/gm)].map(([, name]) => name!);
  const engines = named.length > 0 ? named : (await shard.list(['FUNCTION', 'STATS'])).at(-1);
  const needed = /^#!(\S+)/.exec(library)?.[1]?.toLowerCase();
  return Array.isArray(engines) && !engines.some((engine) => text(engine).toLowerCase() === needed);
}

/** With --replace, a restore compares keys only for its plan. An undo must not fail for that. */
async function comparesKeys(target: Deployment, options: PreflightOptions, report: Report): Promise<boolean> {
  if (!options.replace) return true;
  if (!options.isRestore) return false;
  if (options.flush || !options.readsUndoCopy) return true;
  if ((await readReplyLimit(target)) === Infinity) return true;
  report.line('The keys that will be overwritten are not listed, because the target limits its replies.');
  return false;
}

async function conflictFinder(
  target: Deployment,
  { flush, replace, isRestore, readsUndoCopy }: PreflightOptions,
  onUnread: () => void,
): Promise<(record: DataRecord) => Promise<string | null>> {
  const libraries = await target.libraries();
  const occupied = new Set(
    flush ? [] : (await target.each((shard) => shard.databases())).flat().map(([db]) => db),
  );
  return async (record) => {
    if (record.kind === 'library') return libraryConflict(record.data.toString('latin1'), libraries);
    if (record.kind !== 'key' || !occupied.has(record.db) || hasExpired(record.deadline, target.now()))
      return null;
    if (!isRestore)
      return (await target.exists(record)) ? `Key ${describeKey(record)} exists on the target.` : null;
    const present = await (readsUndoCopy && replace ? readKeyIfAllowed : readKey)(target, record);
    if (present === null) onUnread();
    const differs =
      present !== null && present.data !== null && compareRestored(record, present, target) !== null;
    return differs ? `Key ${describeKey(record)} exists with another value or TTL.` : null;
  };
}
