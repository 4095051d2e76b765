/** A group, Valkey with Sentinel, and etcd behind one interface. */
import { once } from 'node:events';
import { Agent, type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { clientAddress, nodeAddress, PORT } from '../../../../test/support/namespaces.js';
import { until } from '../../servers/nodes.js';
import { RespClient } from '../../servers/resp.js';
import { type Deployment, deploy, HOSTS, launch, OUTSIDE, type Setup } from './hosts.js';
import { SentinelWriter } from './writer.js';

/** After so many ms without a reply, etcd's writer tries the next node. */
export const ETCD_PATIENCE_MS = 200;

export interface Store extends Omit<Deployment, 'sentinels'> {
  /** A client of the present primary. */
  connect(): Promise<{ set(key: string): Promise<unknown>; get(key: string): Promise<unknown> }>;
  /** Starts a writer that follows the primary. The list grows with each acknowledged write. */
  write(): readonly { readonly time: number }[];
}

export async function startStore(setup: Setup): Promise<Store> {
  if (setup.program.id === 'etcd') return startEtcd(setup);
  const deployment = await deploy(setup);
  return {
    ...deployment,
    connect: async () => {
      const client = await RespClient.open({ host: nodeAddress(deployment.primary), port: PORT });
      return { set: (key) => client.command('SET', key, 'x'), get: (key) => client.command('GET', key) };
    },
    write: () => new SentinelWriter(OUTSIDE, deployment.sentinels).acknowledged,
  };
}

const agent = new Agent({ keepAlive: true });

async function post(host: number, path: string, body: object, patienceMs = 30_000): Promise<string> {
  const options = {
    agent,
    method: 'POST',
    localAddress: clientAddress(OUTSIDE),
    signal: AbortSignal.timeout(patienceMs),
  };
  const sent = request(`http://${nodeAddress(host)}:2379/v3/${path}`, options).on('error', () => {});
  const [response] = (await once(sent.end(JSON.stringify(body)), 'response')) as [IncomingMessage];
  const reply = await text(response);
  if (response.statusCode !== 200) throw new Error(reply);
  return reply;
}

const put = (host: number, key: string, patienceMs?: number) =>
  post(host, 'kv/put', { key: btoa(key), value: btoa('x') }, patienceMs);

async function startEtcd(setup: Setup): Promise<Store> {
  const url = (host: number, port: number) => `http://${nodeAddress(host)}:${port}`;
  const members = HOSTS.map((host) => `n${host}=${url(host, 2380)}`).join();
  const servers = HOSTS.map((host) =>
    launch(setup, host, 'etcd', [
      ...['--name', `n${host}`, '--initial-cluster', members],
      ...['--listen-peer-urls', url(host, 2380), '--initial-advertise-peer-urls', url(host, 2380)],
      ...['--listen-client-urls', url(host, 2379), '--advertise-client-urls', url(host, 2379)],
    ]),
  );
  let primary = -1;
  await until('etcd', async () => {
    const replies = await Promise.all(HOSTS.map((host) => post(host, 'maintenance/status', {}))).catch(
      () => [],
    );
    primary = replies
      .map((reply) => JSON.parse(reply))
      .findIndex(({ header, leader }) => header.member_id === leader);
    return primary >= 0;
  });
  return {
    servers,
    primary,
    replicas: HOSTS.filter((host) => host !== primary),
    connect: async () => ({
      set: (key) => put(primary, key),
      get: (key) => post(primary, 'kv/range', { key: btoa(key) }),
    }),
    write: () => {
      const acknowledged: { time: number }[] = [];
      void writeToEtcd(primary, acknowledged);
      return acknowledged;
    },
  };
}

async function writeToEtcd(first: number, acknowledged: { time: number }[]): Promise<never> {
  for (let host = first; ; await sleep(1)) {
    try {
      await put(host, `${acknowledged.length}`, ETCD_PATIENCE_MS);
      acknowledged.push({ time: performance.now() });
    } catch {
      host = (host + 1) % HOSTS.length;
    }
  }
}
