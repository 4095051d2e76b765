/** Three hosts on loopback addresses, each with a server and a Sentinel: either a group's node, or Valkey's two programs. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFailed } from 'vitest';
import { parseInfo } from '../../src/base/info-text.js';
import { type GroupNode, groupNodes, groupOptions, NAME } from '../support/group.js';
import { freePort } from '../support/kvasir.js';
import { type RespArgument, RespClient, type RespValue } from '../support/resp-client.js';
import { ToolProcess, temporaryDirectory } from '../support/tool-process.js';
import { findValkeyServer } from '../support/valkey.js';

/** Each worker has its own, so that a partition hits no other test. */
const IPS = [11, 12, 13].map((last) => `127.0.${process.env.VITEST_POOL_ID ?? 0}.${last}`);
const DOWN_AFTER_MS = 3000;
const FAILOVER_TIMEOUT_MS = 5000;

export interface Address {
  readonly host: string;
  readonly port: number;
}

export interface Host {
  readonly server: Address;
  readonly sentinel: Address;
  start(): Promise<unknown>;
  kill(): Promise<unknown>;
}

export async function ask({ host, port }: Address, ...args: RespArgument[]): Promise<RespValue> {
  const client = await RespClient.connect({ host, port });
  return client.send(...args).finally(() => client.close());
}

export const infoOf = async (address: Address) => parseInfo(`${await ask(address, 'INFO')}`);

export function fieldsOf(reply: RespValue): Record<string, string> {
  const words = reply as string[];
  return Object.fromEntries(words.flatMap((word, i) => (i % 2 === 0 ? [[word, words[i + 1]!]] : [])));
}

/** The priorities make both products promote the same replica. */
const serverOptions = (i: number) =>
  `--bind ${IPS[i]} --bind-source-addr ${IPS[i]} --appendonly yes --replica-priority ${i + 1}`.split(' ');

export async function startNodes(...options: (string | number)[]): Promise<GroupNode[]> {
  const nodes = await groupNodes(IPS.length);
  for (const [i, node] of nodes.entries()) node.host = IPS[i]!;
  const shared = [
    '--cluster-node-timeout',
    DOWN_AFTER_MS,
    '--cluster-manual-failover-timeout',
    FAILOVER_TIMEOUT_MS,
    ...options,
  ].map(String);
  await Promise.all(
    nodes.map((node, i) =>
      node.start(groupOptions(nodes, ...serverOptions(i), '--http-bind', node.host, ...shared)),
    ),
  );
  return nodes;
}

export async function startKvasirHosts(): Promise<Host[]> {
  const port = await freePort();
  return (await startNodes('--failover-sentinel-port', port)).map((node) => ({
    server: node,
    sentinel: { host: node.host, port },
    start: () => node.start(),
    kill: () => node.kill(),
  }));
}

export async function startValkeyHosts(): Promise<Host[]> {
  const [port, sentinelPort] = [await freePort(), await freePort()];
  const hosts = IPS.map((host, i): Host => {
    const directory = temporaryDirectory();
    const write = (name: string, lines: string[]) => {
      writeFileSync(join(directory, name), [`dir ${directory}`, ...lines, ''].join('\n'));
      return join(directory, name);
    };
    const server = write('server.conf', [
      `port ${port}`,
      'repl-diskless-sync-delay 0',
      i === 0 ? '' : `replicaof ${IPS[0]} ${port}`,
    ]);
    const sentinel = write('sentinel.conf', [
      `port ${sentinelPort}`,
      `bind ${host}`,
      `bind-source-addr ${host}`,
      `sentinel announce-ip ${host}`,
      // After a crash only the last Sentinel has its quorum, so its events are the same in every run.
      `sentinel monitor ${NAME} ${IPS[0]} ${port} ${host === IPS.at(-1) ? 2 : 3}`,
      `sentinel down-after-milliseconds ${NAME} ${DOWN_AFTER_MS}`,
      `sentinel failover-timeout ${NAME} ${FAILOVER_TIMEOUT_MS}`,
      `sentinel parallel-syncs ${NAME} 2`,
    ]);
    const processes: ToolProcess[] = [];
    const run = (ready: string, ...args: string[]) => {
      processes.push(new ToolProcess([findValkeyServer()!, ...args]));
      return processes.at(-1)!.printed(ready);
    };
    onTestFailed(() => console.log(`--- ${host}\n${processes.at(-1)?.stdout}`));
    return {
      server: { host, port },
      sentinel: { host, port: sentinelPort },
      async start() {
        await run('Ready to accept', server, ...serverOptions(i), '--shutdown-timeout', '0');
        await run('+monitor', sentinel, '--sentinel');
        await ask(this.sentinel, 'SENTINEL', 'DEBUG', 'INFO-PERIOD', 500, 'PUBLISH-PERIOD', 500);
      },
      kill: () => Promise.all(processes.map((process) => process.kill('SIGKILL'))),
    };
  });
  await Promise.all(hosts.map((host) => host.start()));
  return hosts;
}

/** Waits until the Sentinels of `running` agree that just these hosts are up and linked. Returns the primary. */
export async function atRest(running: readonly Host[]): Promise<Host> {
  let primary: Host | undefined;
  const check = async () => {
    const infos = await Promise.all(running.map(({ server }) => infoOf(server)));
    primary = running[infos.findIndex(({ role }) => role === 'master')];
    for (const { sentinel } of running) {
      const list = async (...args: string[]) =>
        ((await ask(sentinel, 'SENTINEL', ...args)) as RespValue[]).map(fieldsOf);
      expect(await list('MASTERS')).toMatchObject([{ ip: primary?.server.host, flags: 'master' }]);
      const instances = [...(await list('REPLICAS', NAME)), ...(await list('SENTINELS', NAME))];
      expect(instances).toHaveLength(2 * (IPS.length - 1));
      for (const instance of instances) {
        if (!running.some(({ server }) => server.host === instance.ip))
          expect(instance.flags).toMatch(/s_down.*disconnected/);
        else if (!/^sentinel(,master_down)?$/.test(instance.flags!))
          expect(instance).toMatchObject({
            flags: 'slave',
            'master-link-status': 'ok',
            'master-host': primary!.server.host,
          });
      }
    }
    return true;
  };
  await expect.poll(check, { interval: 200 }).toBe(true);
  return primary!;
}
