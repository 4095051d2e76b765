/**
 * Three shards with replicas go through a rebalance, a rolling restart, and the crash and prompt restart of each node, all
 * under writes. No write that WAIT confirmed may be lost, and no key that was saved.
 *
 * KVASIR_MAINTENANCE_KEYS and KVASIR_MAINTENANCE_ROUNDS make the run larger. The nodes have default settings, except that
 * without these variables a full sync starts at once.
 */
import { expect, onTestFinished, test } from 'vitest';
import { sleep } from '../../../src/base/timers.js';
import { runCli } from '../../support/cluster-cli.js';
import { History } from '../../support/history.js';
import { freePort, type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';
import { type RespArgument, RespClient, RespError, type RespValue } from '../../support/resp-client.js';
import { TEST_MS } from '../../support/timeouts.js';
import { addressOf, tool } from '../../support/tool-cluster.js';

const { KVASIR_MAINTENANCE_KEYS, KVASIR_MAINTENANCE_ROUNDS } = process.env;
const KEYS = Number(KVASIR_MAINTENANCE_KEYS ?? 2000);
const ROUNDS = Number(KVASIR_MAINTENANCE_ROUNDS ?? 1);
const IS_LARGE = (KVASIR_MAINTENANCE_KEYS ?? KVASIR_MAINTENANCE_ROUNDS) !== undefined;
const WRITERS = 12;
const BATCH = 5000;

function log(text: string): void {
  if (IS_LARGE) console.log(text);
}

async function startDefaultNode(): Promise<RunningKvasir> {
  const server = await startKvasir([
    ...['--cluster-enabled', 'yes', '--cluster-port', `${await freePort()}`],
    // startKvasir() clears the default save points.
    ...['--save', '3600 1 300 100 60 10000'],
    ...(IS_LARGE ? [] : ['--repl-diskless-sync-delay', '0']),
  ]);
  onTestFinished(() => server.kill());
  return server;
}

/** Appends to one list until `stop`, and records the elements that WAIT confirms. */
async function write(
  list: string,
  ports: readonly number[],
  history: History,
  stop: AbortSignal,
): Promise<void> {
  let port = ports[0]!;
  let client: RespClient | undefined;
  for (let attempt = 0; !stop.aborted; attempt++) {
    let reply: RespValue | undefined;
    try {
      client ??= await RespClient.connect({ port });
      const element = history.next(list);
      reply = await client.send('RPUSH', list, element);
      if (typeof reply === 'number' && (await client.send('WAIT', 1, 500)) === 1)
        history.acknowledged(list, element);
    } catch {
      // The node is down, and the write may or may not have happened.
      reply = undefined;
    }
    if (typeof reply !== 'number') {
      const redirect = reply instanceof RespError ? /^MOVED .*:(\d+)$/.exec(reply.message) : null;
      port = redirect === null ? ports[attempt % ports.length]! : Number(redirect[1]);
      client?.close();
      client = undefined;
    }
    await sleep(20);
  }
  client?.close();
}

async function ask(server: RunningKvasir, commands: readonly RespArgument[][]): Promise<RespValue[]> {
  const client = await server.connect();
  return client.pipeline(commands).finally(() => client.close());
}

/** For each command, the reply of the primary that serves its key. */
async function askOwners(
  servers: readonly RunningKvasir[],
  commands: readonly RespArgument[][],
): Promise<RespValue[]> {
  const all = await Promise.all(servers.map((server) => ask(server, commands)));
  return commands.map(
    (_, i) => all.map((replies) => replies[i]!).find((reply) => !(reply instanceof RespError)) ?? null,
  );
}

function* savedKeys(): Generator<string[]> {
  for (let first = 0; first < KEYS; first += BATCH)
    yield Array.from({ length: Math.min(BATCH, KEYS - first) }, (_, i) => `saved:${first + i}`);
}

test('maintenance and crashes lose no confirmed write and no saved key', {
  timeout: IS_LARGE ? 5 * ROUNDS * TEST_MS : TEST_MS,
}, async () => {
  const servers: RunningKvasir[] = [];
  for (let i = 0; i < 6; i++) servers.push(await startDefaultNode());
  const addresses = servers.map((server) => addressOf({ server }));
  const seed = addresses[0]!;
  const infoOfAll = (name: string) =>
    Promise.all(
      servers.map(async (server) => {
        const client = await server.connect();
        return infoField(client, name).finally(() => client.close());
      }),
    );
  const withRole = async (role: string) => {
    const roles = await infoOfAll('role');
    return servers.filter((_, i) => roles[i] === role);
  };
  // A restart is planned only for a healthy cluster.
  const healthy = () =>
    expect
      .poll(() => runCli(['restart', seed, '--command', 'true', '--dry-run']), { timeout: TEST_MS })
      .toMatchObject({ code: 0 });

  await tool(0, 'create', ...addresses, '--replicas', 1, '--yes');
  await healthy();
  for (const keys of savedKeys())
    await askOwners(
      servers.slice(0, 3),
      keys.map((key) => ['SET', key, key.repeat(10)]),
    );
  await healthy();
  for (const server of servers) expect(await ask(server, [['SAVE']])).toEqual(['OK']);

  const history = new History();
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const ports = servers.map(({ port }) => port);
  const writers = Array.from({ length: WRITERS }, (_, i) => write(`list:${i}`, ports, history, stop.signal));
  const waitForWrites = async () => {
    const count = history.count;
    await expect.poll(() => history.count).toBeGreaterThan(count + 2 * WRITERS);
  };

  for (let round = 0; round < ROUNDS; round++) {
    await waitForWrites();
    const primaries = await withRole('master');
    const heavy = addressOf({ server: primaries[round % 3]! });
    expect(await tool(0, 'rebalance', seed, '--by', 'keys', '--weight', `${heavy}=3`)).toContain(
      'slots moved',
    );
    // Crash the nodes first, so that they load files from before the rebalance. The rolling restart would
    // save new files.
    for (const server of [...(await withRole('slave')), ...(await withRole('master'))]) {
      await waitForWrites();
      log(`Killing ${server.port} after ${history.count} confirmed writes`);
      await server.restart({ crash: true });
      await healthy();
    }

    const [roles, runIds] = [await infoOfAll('role'), await infoOfAll('run_id')];
    log('Rolling restart');
    const supervised = servers.map((server) =>
      server.exit().then(([code]) => (code === 0 ? server.restart({ crash: true }) : undefined)),
    );
    expect(await tool(0, 'restart', seed, '--command', 'kill {pid}', '--yes')).toContain('6 nodes restarted');
    await Promise.all(supervised);
    expect(await infoOfAll('role')).toEqual(roles);
    expect((await infoOfAll('run_id')).filter((id) => runIds.includes(id))).toEqual([]);
  }
  await waitForWrites();
  stop.abort();
  await Promise.all(writers);

  const primaries = await withRole('master');
  const lists = await askOwners(
    primaries,
    history.lists.map((list) => ['LRANGE', list, 0, -1]),
  );
  expect(history.lists.flatMap((list, i) => history.faults(list, (lists[i] ?? []) as string[]))).toEqual([]);
  for (const keys of savedKeys()) {
    const values = await askOwners(
      primaries,
      keys.map((key) => ['GET', key]),
    );
    expect(keys.filter((key, i) => values[i] !== key.repeat(10))).toEqual([]);
  }
  await tool(0, 'check', seed);
  log(`Kept ${KEYS} saved keys and ${history.count} confirmed writes in ${ROUNDS} rounds.`);
});
