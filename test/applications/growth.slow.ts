/** Applications that know no cluster keep their URLs while one server grows into three shards with replicas. */
import { expect, test } from 'vitest';
import { slotOfWholeDatabase } from '../../src/base/whole-databases.js';
import { splitWords } from '../../src/config/quoting.js';
import { codeBlocks, readPage } from '../docs/pages.js';
import { backedUp, backupInfo, backupOptions } from '../support/backup.js';
import { connectTo, say, WHOLE } from '../support/database-ports.js';
import { type GroupNode, groupNodes, primaryAmong } from '../support/group.js';
import { freePort } from '../support/kvasir.js';
import { WAIT_MS } from '../support/timeouts.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../support/tool-process.js';
import { APPLICATIONS, settingsInGuide } from './applications.js';
import { type LastPops, recordPops } from './pops.js';
import { Tenant } from './tenant.js';

const PASSWORD = 'change-me';
/** It has no application, and listens to every channel. */
const IDLE_DB = APPLICATIONS.length + 1;
const DATABASES = Array.from({ length: IDLE_DB }, (_, i) => i + 1);
const POLL_MS = 200;
const CLUSTER = ['--cluster-enabled', 'yes', '--durable-replication', 'yes', '--cluster-databases', '16'];

/** The options that create the guide's user for a database. */
function userOf(db: number): string[] {
  const [command] = codeBlocks(readPage('docs/guides/tenants.md'), 'text')[0]!.trim().split('\n');
  return ['--user', ...splitWords(command!.replaceAll('7', `${db}`))!.slice('ACL SETUSER'.split(' ').length)];
}

async function kvasir(...args: (string | number)[]): Promise<void> {
  const { code, stdout, stderr } = await new ToolProcess([...KVASIR, ...args], {
    KVASIR_PASSWORD: PASSWORD,
    XDG_STATE_HOME: temporaryDirectory(),
  }).finish();
  expect(code, `${args.join(' ')}\n${stdout}${stderr}`).toBe(0);
}

/** The primary that owns each database, as `observer` sees it. */
async function ownersOf(observer: GroupNode, nodes: readonly GroupNode[]): Promise<GroupNode[]> {
  const ranges = (await observer.send('CLUSTER', 'SLOTS')) as [number, number, [string, number]][];
  return DATABASES.map(slotOfWholeDatabase).map((slot) => {
    const [, , [, port]] = ranges.find(([first, last]) => first <= slot && slot <= last)!;
    return nodes.find((node) => node.port === port)!;
  });
}

async function primariesAmong(nodes: readonly GroupNode[]): Promise<GroupNode[]> {
  const infos = await Promise.all(nodes.map((node) => node.info()));
  return nodes.filter((_, i) => infos[i]!.role === 'master');
}

/** Every application completes a job that is added from now on. */
async function expectProgress(tenants: readonly Tenant[], step: string): Promise<void> {
  const counts = tenants.map(({ acknowledged }) => acknowledged.length + 1);
  for (const [i, tenant] of tenants.entries()) {
    const hasProgressed = () => !tenant.done.isDisjointFrom(new Set(tenant.acknowledged.slice(counts[i])));
    await expect
      .poll(hasProgressed, { message: `${tenant.application.name} after ${step}`, interval: POLL_MS })
      .toBe(true);
  }
}

/** Every acknowledged job has run, except one that a pop is known to have taken. */
async function expectNoneMissing(
  tenants: readonly Tenant[],
  step: string,
  lastPop?: LastPops,
): Promise<void> {
  for (const tenant of tenants.filter(({ application }) => !application.isBroadcast)) {
    const expected = new Set(tenant.acknowledged);
    expected.delete(lastPop?.(tenant) ?? '');
    // BullMQ takes up to a minute to find a job whose reply was cut off.
    await expect
      .poll(() => [...expected.difference(tenant.done)], {
        message: `the missing jobs of ${tenant.application.name} after ${step}`,
        timeout: 60_000 + WAIT_MS,
        interval: POLL_MS,
      })
      .toEqual([]);
  }
}

/** Runs `action` while the queues are empty and no job is added. */
async function whileIdle<T>(tenants: readonly Tenant[], action: () => Promise<T>): Promise<T> {
  await Promise.all(tenants.map((tenant) => tenant.pause()));
  await expectNoneMissing(tenants, 'a pause');
  const result = await action();
  for (const tenant of tenants) tenant.isPaused = false;
  return result;
}

test.each(APPLICATIONS)('$name has the settings that the guide names', (application) => {
  const source = readPage(`test/applications/programs/${application.producer.split(' ').at(-1)}`);
  for (const setting of settingsInGuide(application).inSource)
    expect(source + application.worker).toContain(setting);
});

test('six applications run through growth, moves, a crash and a restore', async () => {
  // It is removed after the nodes have stopped writing to it.
  const backups = temporaryDirectory();
  const nodes = await groupNodes(6);
  const first = nodes[0]!;
  const ports = new Map<number, number>();
  for (const db of DATABASES) ports.set(db, await freePort());
  const options = [
    ...[...WHOLE, '--requirepass', PASSWORD, '--primaryauth', PASSWORD, ...backupOptions(backups)],
    ...DATABASES.flatMap(userOf),
  ];
  const firstOptions = [...options, '--database-ports', [...ports].flat().join(' ')];
  const logIn = async (db: number) => {
    const client = await connectTo(ports.get(db)!);
    expect(await client.send('AUTH', `t${db}`, `secret${db}`)).toBe('OK');
    return client;
  };
  for (const node of nodes) node.password = PASSWORD;
  await first.start(firstOptions);
  const tenants = APPLICATIONS.map((application, i) => {
    const db = DATABASES[i]!;
    return new Tenant(application, db, `redis://t${db}:secret${db}@127.0.0.1:${ports.get(db)}/${db}`);
  });
  const django = tenants.find(({ application }) => application.name === 'Django')!;
  const countCached = async (jobs: readonly string[]) =>
    (await logIn(django.db)).send('EXISTS', ...jobs.map((job) => `:1:${job}`));

  /** All applications work, have lost nothing, and hear only their own messages. */
  const check = async (step: string, lastPop?: LastPops) => {
    const listener = await logIn(IDLE_DB);
    await listener.send('PSUBSCRIBE', '*');
    await expectProgress(tenants, step);
    await (await logIn(IDLE_DB)).send('PUBLISH', 'own', step);
    expect(await listener.readReply()).toEqual(['pmessage', '*', 'own', step]);
    listener.close();
    await expectNoneMissing(tenants, step, lastPop);
    for (const { db, done } of tenants)
      expect([...done].filter((job) => !job.startsWith(`job-${db}-`))).toEqual([]);
    const cached = [...django.acknowledged];
    expect(await countCached(cached), `the cached keys after ${step}`).toBe(cached.length);
    console.log(`checked ${step}`);
  };
  const move = async (targetOf: (owner: GroupNode, db: number) => GroupNode) => {
    const owners = await ownersOf(first, nodes);
    const targets = owners.map((owner, i) => targetOf(owner, DATABASES[i]!));
    for (const [i, db] of DATABASES.entries())
      if (targets[i] !== owners[i])
        await kvasir('cluster', 'move-database', first.address, '--db', db, '--to', targets[i]!.address);
    await expect
      .poll(async () => (await ownersOf(first, nodes)).map(({ port }) => port))
      .toEqual(targets.map(({ port }) => port));
  };
  await check('the start');

  await Promise.all(nodes.slice(1).map((node) => node.start([...options, ...CLUSTER])));
  const stopped = tenants.filter(({ application }) => application.stopsForRestart);
  await whileIdle(stopped, () => Promise.all(stopped.map((tenant) => tenant.stopWorker())));
  await first.kill('SIGTERM');
  await first.start([...firstOptions, ...CLUSTER]);
  await kvasir('cluster', 'form', '--replicas', 1, ...nodes.map(({ address }) => address));
  for (const tenant of stopped) tenant.startWorker();
  const primaries = await primariesAmong(nodes);
  expect(primaries).toHaveLength(3);
  await check('the growth');

  // The URLs name the first node, so another one is killed. The second moves bring it all databases.
  const victim = primaries.find((node) => node !== first)!;
  await move((owner) => primaries.find((node) => node !== owner && node !== victim)!);
  await check('the first moves');
  await move(() => victim);
  await check('the second moves');

  await expect.poll(() => victim.info()).toMatchObject({ durable_in_sync_replicas: '1' });
  const infos = await Promise.all(nodes.map((node) => node.info()));
  const successor = nodes[infos.findIndex(({ master_port }) => master_port === `${victim.port}`)]!;
  const endRecording = await whileIdle(tenants, () => recordPops(successor, victim));
  await expectProgress(tenants, 'the pause');
  await victim.kill();
  await primaryAmong([successor]);
  const lastPop = await endRecording();
  await check('the crash', lastPop);
  await victim.start();

  const inEachDatabase = (...commands: string[]) =>
    Promise.all(DATABASES.map(async (db) => say(await logIn(db), ...commands)));
  await inEachDatabase('SET changed before', 'SET deleted before');
  await django.pause();
  // The third primary has no slots left.
  const time = await backedUp(first, successor);
  const backedUpCount = django.acknowledged.length;
  await inEachDatabase('SET changed after', 'DEL deleted', 'SET added after');
  django.isPaused = false;
  await expectProgress([django], 'the backup');
  await django.pause();
  const restore = ['--at', time, '--db', django.db, '--flush', '--undo-dir', temporaryDirectory()];
  // The store also has the backups from before the growth.
  const deployment = (await backupInfo(first)).backup_id!;
  await kvasir('backup', 'restore', backups, first.address, '--deployment', deployment, ...restore);
  expect(await countCached(django.acknowledged.splice(backedUpCount))).toBe(0);
  expect(await inEachDatabase('MGET changed deleted added')).toEqual(
    DATABASES.map((db) => [db === django.db ? ['before', 'before', null] : ['after', null, 'after']]),
  );
  django.isPaused = false;
  await check('the restore', lastPop);
});
