/** The ways to run the server that a disturbance hits. */
import { ok } from 'node:assert';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseInfo } from '../../../../src/base/info-text.js';
import { isComplete, parseGroup } from '../../../../src/client/cluster/group.js';
import { FaultyDisk } from '../../../../test/support/faulty-disk.js';
import type { ModeSettings } from '../../options.js';
import { startCluster, until } from '../../servers/nodes.js';
import { infoField } from '../../servers/resp.js';
import { BenchServer, freePort, type ServerProgram } from '../../servers/server.js';
import { tlsArguments, writeCertificate } from '../../servers/tls.js';

export interface Deployment {
  /** The server of the application. A restart replaces it. */
  server: BenchServer;
  /** The other nodes, which run on the load's core. */
  readonly peers?: readonly BenchServer[];
  readonly tlsPort?: number;
  readonly disk?: FaultyDisk;
  /** Throws if the trial has not used what is special about the deployment. */
  verify?(): Promise<void>;
}

export const ARGUMENTS = ['--enable-debug-command', 'yes', '--repl-diskless-sync-delay', '0'];
/** In a cluster, the hash tags of a slot of the server and of a slot of its peer. */
export const TAGS = { own: '{b}', peer: '{f}' };
const FIRST_OWN_SLOT = 3200;
const GROUP_SIZE = 3;

export async function startReplication(replica: BenchServer, primary: BenchServer): Promise<void> {
  await replica.client.command('REPLICAOF', '127.0.0.1', `${primary.port}`);
  await until(
    'the sync',
    async () => infoField(await replica.client.command('INFO', 'replication'), 'master_link_status') === 'up',
  );
}

async function startWithPeers(
  program: ServerProgram,
  settings: ModeSettings,
  count: number,
): Promise<Deployment> {
  const peers: BenchServer[] = [];
  while (peers.length < count) peers.push(await BenchServer.start(program, settings.loadCore, ARGUMENTS));
  return { server: await BenchServer.start(program, settings.serverCore, ARGUMENTS), peers };
}

async function startGroup(
  program: ServerProgram,
  { serverCore, loadCore }: ModeSettings,
): Promise<Deployment> {
  const ports: [port: number, bus: number][] = [];
  while (ports.length < GROUP_SIZE) ports.push([await freePort(), await freePort()]);
  const group = [
    '--failover-group',
    'main',
    '--failover-peers',
    ...ports.map(([port, bus]) => `127.0.0.1:${port}@${bus}`),
  ];
  const members: BenchServer[] = [];
  for (const [port, bus] of ports)
    members.push(
      await BenchServer.start(program, loadCore, [
        ...ARGUMENTS,
        '--port',
        `${port}`,
        '--cluster-port',
        `${bus}`,
        ...group,
      ]),
    );
  for (const { client } of members)
    await until('the group', async () =>
      isComplete(parseGroup(parseInfo(await client.command('INFO', 'group')))!, GROUP_SIZE),
    );
  const roles = await Promise.all(members.map(({ client }) => client.command('ROLE')));
  const server = members.find((_, i) => roles[i]!.startsWith('master'));
  ok(server, 'the group has no primary');
  server.pinThreads(serverCore, serverCore);
  return { server, peers: members.filter((member) => member !== server) };
}

export const DEPLOYMENTS = {
  single: (program, settings) => startWithPeers(program, settings, 0),
  pair: (program, settings) => startWithPeers(program, settings, 1),
  async threads(program, { cores }) {
    const threads = ['--io-threads', '2', '--io-threads-always-active', 'yes'];
    const server = await BenchServer.start(program, cores.join(), [...ARGUMENTS, ...threads]);
    const verify = async (): Promise<void> => {
      const reads = infoField(await server.client.command('INFO', 'stats'), 'io_threaded_reads_processed');
      ok(Number(reads) > 0, 'the I/O thread read nothing');
    };
    return { server, verify };
  },
  async tls(program, { serverCore }) {
    const folder = mkdtempSync(join(tmpdir(), 'kvasir-bench-'));
    const [tlsPort, pem] = [await freePort(), join(folder, 'server.pem')];
    writeCertificate(pem);
    const args = [...ARGUMENTS, ...tlsArguments(tlsPort, pem)];
    return { server: await BenchServer.start(program, serverCore, args, folder), tlsPort };
  },
  async group(program, settings) {
    if (program.id === 'kvasir') return startGroup(program, settings);
    const deployment = await startWithPeers(program, settings, GROUP_SIZE - 1);
    await Promise.all(deployment.peers!.map((peer) => startReplication(peer, deployment.server)));
    return deployment;
  },
  async cluster(program, { serverCore, loadCore }) {
    const members = [
      { core: serverCore, slots: [FIRST_OWN_SLOT, 16383] },
      { core: loadCore, slots: [0, FIRST_OWN_SLOT - 1] },
    ] as const;
    const [own, peer] = await startCluster(program, members, ARGUMENTS);
    return { server: own!.server, peers: [peer!.server] };
  },
  async faultyDisk(program, { serverCore }) {
    const disk = new FaultyDisk();
    const prefix = ['env', ...Object.entries(disk.env).map((variable) => variable.join('='))];
    const args = [...ARGUMENTS, '--bind', '127.0.0.1', '--dir', disk.directory];
    return { server: await BenchServer.start(program, serverCore, args, undefined, prefix), disk };
  },
} satisfies Record<string, (program: ServerProgram, settings: ModeSettings) => Promise<Deployment>>;
