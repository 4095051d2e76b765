/** Finds what would not carry over, without writing anything. */

import { randomUUID } from 'node:crypto';
import type { Fields } from '../../base/info-text.js';
import { formatAddress } from '../../client/address.js';
import { addressOf, parseGroup } from '../../client/cluster/group.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { requireDataServer } from '../../client/info.js';
import type { DataRecord } from '../../native/import.js';
import { deletes, type Policy, refusalOf } from '../policy.js';
import { Findings, type Report } from '../report.js';
import type { Deployment } from '../server/deployment.js';
import { describeKey, hasExpired, NO_DEADLINE } from '../server/key-state.js';
import { libraryName } from '../server/library.js';
import { sourceReplication } from '../server/scan.js';
import { isSeries, readRules, ruleObstacle, UNCHECKED_RULES } from '../server/series.js';
import { type Shard, text } from '../server/shard.js';
import type { Source } from '../source.js';
import { beyondDatabaseZero, missingDatabase, UNFINISHED_MIGRATION } from '../write/writer.js';
import { Capacity, MemoryForecast } from './capacity.js';
import { Conflicts } from './conflicts.js';
import { TargetCheck } from './target-check.js';

const NAMED_DIFFERENCES = 10;

export interface CopyPlan {
  /** Includes the expired ones. */
  keys: number;
  expired: number;
  /** The keys that conflict. */
  differing: number;
  /** Describes the first few of those. */
  readonly differences: string[];
  mayNotFit: boolean;
  /** By the name of a shard that has a maxmemory, one that should suffice. */
  readonly sufficientMemory: Map<string, number>;
  /** Obstacles that hold only if the copy cannot use import-mode. */
  readonly withoutImportMode: string[];
  readonly keysByShard: Map<string, number>;
  /** Their sources. */
  readonly libraries: Set<string>;
}

/** The first version of Redis that reads the payloads that the importer sends. */
const OLDEST_TARGET = 7.2;

/** @throws ToolError if the transfer cannot succeed under this policy */
export async function preflight(
  source: Source,
  target: Deployment | null,
  policy: Policy,
  report: Report,
): Promise<CopyPlan> {
  report.step('Checking the source');
  const { database } = policy;
  await checkServers(source.server, target, policy, report);
  if (database !== undefined)
    report.line(
      `Only database ${database.from}, into database ${database.to}. Function libraries belong to no database, and are left out.`,
    );
  const limit = policy.listsAll ? Infinity : undefined;
  const refusesUnsupported = policy.onUnsupported === 'refuse';
  const conflicts = new Findings((line) => report.error(line), limit);
  const unsupported = new Findings((line) => {
    if (refusesUnsupported) report.error(line);
    else if (policy.listsAll || policy.onUnsupported === 'fail-last')
      report.warning(`Would be skipped: ${line}`);
  }, limit);
  const brokenRules = refusesUnsupported
    ? unsupported
    : new Findings((line) => report.warning(`Left out: ${line}`), limit);
  const finder = target && (await Conflicts.of(target, policy));
  const capacity = target && (await Capacity.of(source.server, target, policy.flush ?? false));
  const targetCheck = target && (await TargetCheck.of(target, policy));
  const forecast = policy.listsAll ? new MemoryForecast() : null;
  const databases = new Set<number>();
  const obstacles: string[] = [];
  const notices = new Set<string>();
  const warnOnce = (notice: string): void => {
    if (!notices.has(notice)) report.warning(notice);
    notices.add(notice);
  };
  const plan: CopyPlan = {
    keys: 0,
    expired: 0,
    differing: 0,
    differences: [],
    mayNotFit: false,
    sufficientMemory: new Map(),
    withoutImportMode: [],
    keysByShard: new Map(),
    libraries: new Set(),
  };
  for await (const records of source.preview(target, policy, report)) {
    for (const record of records) {
      const { kind, db, data } = record;
      if (kind === 'key') {
        countKey(plan, record, target);
        databases.add(db);
        forecast?.addKey(record);
      } else if (kind === 'index') for (const need of [forecast, capacity]) need?.addIndex(record);
      else if (kind === 'library') plan.libraries.add(data.toString('latin1'));
      else if (kind === 'slot-import') obstacles.push(UNFINISHED_MIGRATION);
      else if (kind === 'notice') warnOnce(data.toString('latin1'));
      else if (kind.startsWith('unsupported')) unsupported.add(data.toString('latin1'));
    }
    if (target !== null && records.some((record) => isSeries(record) && target.isSharded(record.db))) {
      if (source.server === null) warnOnce(UNCHECKED_RULES);
      else
        for (const line of (await readRules(source.server, records)).flatMap(
          (rule) => ruleObstacle(rule, target) ?? [],
        ))
          brokenRules.add(line);
    }
    const found = (await finder?.find(records)) ?? new Map<DataRecord, string>();
    for (const [record, conflict] of found) {
      if (record.kind === 'key' && plan.differing++ < NAMED_DIFFERENCES)
        plan.differences.push(describeKey(record));
      if (policy.onConflict === 'refuse') conflicts.add(conflict);
    }
    const written = records.filter(
      (record) => record.kind === 'key' && !(policy.onConflict === 'keep' && found.has(record)),
    );
    await targetCheck?.add(written);
    await capacity?.addKeys(written);
  }
  // A mistyped number would otherwise only empty the target's database.
  if (database !== undefined && !policy.allowsEmptySource && plan.keys === plan.expired)
    obstacles.push(`The source has no keys in database ${database.from}.`);
  if (forecast !== null && plan.keys > 0) report.line(forecast.describe());
  if (target !== null) obstacles.push(...(await findMissing(target, plan.libraries, databases, policy)));
  const mayLiftLimits = source.mayFollow && target?.info.kvasir_version !== undefined;
  for (const { message, isModuleLimit } of targetCheck?.oversized ?? [])
    (isModuleLimit && mayLiftLimits ? plan.withoutImportMode : obstacles).push(message);
  for (const message of plan.withoutImportMode)
    report.warning(`Only a copy by replication can pass this limit: ${message}`);
  const memory = capacity?.verdict(policy);
  obstacles.push(...((await targetCheck?.obstacles()) ?? []), ...(memory?.obstacles ?? []));
  for (const text of [...(memory?.doubts ?? []), ...(capacity?.excesses() ?? [])]) report.warning(text);
  if (unsupported.count > 0 && refusesUnsupported)
    obstacles.push(refusalOf(`Unsupported items: ${unsupported.count}.`, policy));
  if (conflicts.count > 0)
    obstacles.push(
      `Already on the target: ${conflicts.count}. ${policy.conflictRemedy ?? '--replace overwrites them.'}`,
    );
  if (obstacles.length > 0) throw new ToolError([...obstacles, 'Nothing was written.'].join('\n'));
  const mayNotFit = Boolean(memory?.doubts.length);
  if (mayNotFit) report.warning(`${plan.keys} keys can be copied if they fit.`);
  else report.ok(`${plan.keys} keys can be copied.${target === null ? ' No target was checked.' : ''}`);
  return { ...plan, mayNotFit, ...(memory && { sufficientMemory: memory.sufficient }) };
}

function countKey(plan: CopyPlan, { db, key, deadline }: DataRecord, target: Deployment | null): void {
  plan.keys++;
  if (target === null) return;
  const { name } = target.shardOf({ db, key });
  if (deadline !== NO_DEADLINE && hasExpired(deadline, target.now())) plan.expired++;
  else plan.keysByShard.set(name, (plan.keysByShard.get(name) ?? 0) + 1);
}

/** An obstacle for each engine and database that the target lacks, or that the policy leaves out. */
async function findMissing(
  target: Deployment,
  libraries: ReadonlySet<string>,
  databases: ReadonlySet<number>,
  policy: Policy,
): Promise<string[]> {
  const obstacles: string[] = [];
  for (const library of policy.onUnsupported === 'fail-last' ? [] : libraries) {
    if (
      (await lacksEngine(target, library)) &&
      !(policy.expectsClients && (await target.holdsLibrary(library)))
    )
      obstacles.push(
        `The target has no engine for function library '${libraryName(library)}'. ${policy.engineRemedy ?? 'Delete it on the source.'}`,
      );
  }
  for (const db of databases)
    if (!(await target.hasDatabase(db))) obstacles.push(missingDatabase(target, db));
  if (!policy.onlyDatabaseZero) return obstacles;
  const used = { source: databases, target: policy.flush ? await target.occupiedDatabases() : [] };
  for (const side of ['source', 'target'] as const) {
    const other = [...used[side]].find((db) => db !== 0);
    if (other !== undefined) obstacles.push(beyondDatabaseZero(side, other));
  }
  return obstacles;
}

async function checkServers(
  source: Deployment | null,
  target: Deployment | null,
  policy: Policy,
  report: Report,
): Promise<void> {
  const { database } = policy;
  for (const side of [source, target]) {
    await side?.each(async (shard) => requireDataServer(shard.name, await shard.info('default')));
    await side?.requireAgreement();
    await side?.requireServing();
  }
  if (database === undefined) await source?.each(requireAllDatabases);
  const sources = await source?.each(async (shard) => (await sourceReplication(shard)).master_replid);
  if (target === null) return;
  // The undo copy would lack those databases, and restoring it would delete them.
  if (database === undefined && deletes(policy)) await target.each(requireAllDatabases);
  if (target.version < OLDEST_TARGET)
    throw new ToolError(`The target must be Kvasir, Valkey, or Redis ${OLDEST_TARGET} or later.`);
  await target.each(async (shard) => {
    const info = await shard.info('replication');
    if (info.role !== 'master')
      throw new NodeError(shard.name, `the target is a replica. ${primaryOf(target, info)}`);
    const id = info.master_replid;
    // A hosted service may report no replication ID.
    const lacksId = id === undefined || sources?.includes(undefined);
    const isSource = (id && sources?.includes(id)) || (source && lacksId && (await isShardOf(source, shard)));
    if (isSource && database?.from === database?.to)
      throw new NodeError(shard.name, 'the target is the source, or its primary');
    if ((await shard.setting('import-mode')) === 'yes')
      report.warning(
        `${shard.name} is in import-mode, so its keys do not expire. Unless another import is running, run CONFIG SET import-mode no there.`,
      );
  });
}

/** Kvasir lists only the databases that the user may use. @throws NodeError */
async function requireAllDatabases(shard: Shard): Promise<void> {
  if (await shard.hidesDatabases())
    throw new NodeError(
      shard.name,
      'it has keys in databases that this user may not read. Name one database with --db.',
    );
}

/** Whether the source has the shard's address, or lists the connection to it. */
async function isShardOf(source: Deployment, shard: Shard): Promise<boolean> {
  if (source.shards.some(({ name }) => name === shard.name)) return true;
  const name = `kvasir-target-${randomUUID()}`;
  await shard.request(['CLIENT', 'SETNAME', name]);
  return (await source.each((one) => one.request(['CLIENT', 'LIST']))).some((list) =>
    text(list).includes(name),
  );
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
