/** One fault on three fresh hosts (test/torture/cluster-rounds/network.ts), while two clients write. It runs as their router. */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, openSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseInfo } from '../../../../src/base/info-text.js';
import { isComplete, parseGroup } from '../../../../src/client/group.js';
import {
  addHost,
  createRouter,
  nodeAddress,
  onHost,
  PORT,
  partition,
} from '../../../../test/torture/cluster-rounds/network.js';
import { until } from '../../servers/nodes.js';
import { RespClient } from '../../servers/resp.js';
import type { ServerProgram } from '../../servers/server.js';
import { type Outcome, outcomeOf } from './outcome.js';
import { NAME, SentinelWriter } from './writer.js';

export const FAULTS = ['switchover', 'crash', 'freeze', 'partition'] as const;

export interface Trial {
  readonly program: ServerProgram;
  readonly fault: (typeof FAULTS)[number];
  /** cluster-node-timeout, or down-after-milliseconds. */
  readonly timeoutMs: number;
  readonly cores: readonly number[];
  readonly folder: string;
}

const HOSTS = [0, 1, 2];
/** The host of the client whose time without writes is measured. */
const OUTSIDE = 3;
const SENTINEL_PORT = 26_379;
/** How long the clients write before the fault, and after the recovery. */
const MARGIN_MS = 1000;

async function ask(host: number, port: number, ...command: string[]): Promise<string> {
  const client = await RespClient.open({ host: nodeAddress(host), port });
  return client.command(...command).finally(() => client.close());
}

const all = (holds: (host: number) => Promise<boolean>) => async () =>
  (await Promise.all(HOSTS.map((host) => holds(host).catch(() => false)))).every(Boolean);

function launch(
  { program, cores, folder }: Trial,
  host: number,
  name: string,
  args: readonly string[],
): ChildProcess {
  const cwd = join(folder, `${name}${host}`);
  mkdirSync(cwd);
  const log = openSync(`${cwd}.log`, 'w');
  return spawn('taskset', ['-c', cores.join(), ...onHost(host), program.path, ...args], {
    cwd,
    stdio: ['ignore', log, log],
  });
}

function launchServer(trial: Trial, host: number, args: readonly string[]): ChildProcess {
  const common = [
    '--bind',
    nodeAddress(host),
    '--protected-mode',
    'no',
    '--save',
    '',
    '--repl-diskless-sync-delay',
    '0',
  ];
  return launch(trial, host, 'server', [...common, ...args]);
}

async function startGroup(trial: Trial): Promise<ChildProcess[]> {
  const peers = HOSTS.map((host) => `${nodeAddress(host)}:${PORT}`);
  const args = [
    '--cluster-node-timeout',
    `${trial.timeoutMs}`,
    '--failover-group',
    NAME,
    '--failover-peers',
    ...peers,
  ];
  const servers = HOSTS.map((host) => launchServer(trial, host, args));
  await until(
    'the group',
    all(async (host) =>
      isComplete(parseGroup(parseInfo(await ask(host, PORT, 'INFO', 'group')))!, HOSTS.length),
    ),
  );
  return servers;
}

async function startWithSentinels(trial: Trial): Promise<ChildProcess[]> {
  const servers = HOSTS.map((host) =>
    launchServer(trial, host, host === 0 ? [] : ['--replicaof', nodeAddress(0), `${PORT}`]),
  );
  await until(
    'the replicas',
    all(async (host) => host === 0 || (await ask(host, PORT, 'ROLE')).includes('connected')),
  );
  for (const host of HOSTS) {
    const file = join(trial.folder, `sentinel${host}.conf`);
    const lines = [
      `bind ${nodeAddress(host)}`,
      `port ${SENTINEL_PORT}`,
      'protected-mode no',
      `sentinel monitor ${NAME} ${nodeAddress(0)} ${PORT} 2`,
      `sentinel down-after-milliseconds ${NAME} ${trial.timeoutMs}`,
      // A split vote is repeated after twice this.
      `sentinel failover-timeout ${NAME} ${2 * trial.timeoutMs}`,
    ];
    writeFileSync(file, `${lines.join('\n')}\n`);
    launch(trial, host, 'sentinel', [file, '--sentinel']);
  }
  await until(
    'the Sentinels',
    all(async (host) => {
      const replicas = await ask(host, SENTINEL_PORT, 'SENTINEL', 'REPLICAS', NAME);
      const quorum = await ask(host, SENTINEL_PORT, 'SENTINEL', 'CKQUORUM', NAME);
      return replicas.match(/master-link-status\nok/g)?.length === 2 && quorum.startsWith('OK 3 ');
    }),
  );
  return servers;
}

export async function runTrial(trial: Trial): Promise<Outcome> {
  createRouter();
  for (const host of [...HOSTS, OUTSIDE]) addHost(host);
  const isGroup = trial.program.id === 'kvasir';
  const servers = await (isGroup ? startGroup : startWithSentinels)(trial);
  const port = isGroup ? PORT : SENTINEL_PORT;
  const hostOf = (address: string) => HOSTS.find((host) => nodeAddress(host) === address.split('\n')[0])!;
  const primary = hostOf(await ask(0, port, 'SENTINEL', 'GET-MASTER-ADDR-BY-NAME', NAME));
  const others = HOSTS.filter((host) => host !== primary);
  const sentinels = HOSTS.map((host) => ({ host: nodeAddress(host), port }));
  const [outside, beside] = [new SentinelWriter(OUTSIDE, sentinels), new SentinelWriter(primary, sentinels)];
  // The fault must not keep step with the servers' heartbeats.
  await sleep(MARGIN_MS * (1 + Math.random()));
  if (outside.acknowledged.length === 0 || beside.acknowledged.length === 0)
    throw new Error('a client cannot write');

  if (trial.fault === 'switchover') await ask(others[0]!, port, 'SENTINEL', 'FAILOVER', NAME, 'COORDINATED');
  else if (trial.fault === 'partition')
    partition(
      [...others, OUTSIDE].flatMap((host) => [
        { from: primary, to: host },
        { from: host, to: primary },
      ]),
    );
  else servers[primary]!.kill(trial.fault === 'crash' ? 'SIGKILL' : 'SIGSTOP');

  const writingTo = () => hostOf(outside.acknowledged.at(-1)!.server);
  await until('a write to the new primary', async () => writingTo() !== primary, 120);
  await sleep(MARGIN_MS);
  const acknowledged = [outside.stop(), beside.stop()] as const;
  const kept = new Set((await ask(writingTo(), PORT, 'KEYS', '*')).split('\n'));
  return outcomeOf(...acknowledged, kept);
}
