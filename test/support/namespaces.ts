/**
 * A star of network namespaces. The round's own namespace is the router, and drops packets by routing rules.
 *
 * Host n has the subnet 10.77.n.0/24, with the node at .2 and the router at .1. A client that binds to the router's address there
 * shares the partitions of that host. A client that does not bind gets the address in its peer's subnet, and so reaches every node.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';

export const PORT = 6379;
export const FAILOVER_PORT = 6380;
export const BUS_PORT = PORT + 10_000;

export const nodeAddress = (host: number): string => `10.77.${host}.2`;
export const clientAddress = (host: number): string => `10.77.${host}.1`;

/** The command prefix that runs a command in a host's network namespace. */
export const onHost = (host: number): string[] => ['nsenter', `--net=/run/netns/host${host}`];

/** Drops the packets from one host to another. With `port`, only those of connections that `from` opens to that port. */
export interface Cut {
  readonly from: number;
  readonly to: number;
  readonly port?: number | undefined;
}

/** Run a command as the router, in namespaces that end with it. `ip netns` keeps its names under /run. */
export const UNSHARE_ARGUMENTS = [
  ...['--net', '--mount', '--pid', '--mount-proc', '--kill-child'],
  ...['sh', '-c', 'mount -t tmpfs tmpfs /run && exec "$@"', 'sh'],
];
const PROBE =
  'ip netns add n && ip link add v0 type veth peer name v1 netns n && nsenter --net=/run/netns/n true && ' +
  'ip rule add ipproto tcp dport 1 blackhole && echo 1 > /proc/sys/net/ipv4/ip_forward';

/** Why this machine cannot build the star; undefined if it can. */
export function namespaceObstacle(): string | undefined {
  const probe = spawnSync('unshare', [...UNSHARE_ARGUMENTS, 'sh', '-c', PROBE], { encoding: 'utf8' });
  if (probe.status === 0) return undefined;
  return probe.error?.message ?? probe.stderr.trim().split('\n')[0];
}

function ip(commands: readonly string[], wrapper: readonly string[] = []): void {
  const [program, ...args] = [...wrapper, 'ip', '-batch', '-'];
  execFileSync(program!, args, {
    input: `${commands.join('\n')}\n`,
  });
}

export function createRouter(): void {
  writeFileSync('/proc/sys/net/ipv4/ip_forward', '1');
  // The reverse path filter would make one-way cuts symmetric.
  for (const scope of ['all', 'default']) writeFileSync(`/proc/sys/net/ipv4/conf/${scope}/rp_filter`, '0');
  ip(['link set lo up']);
}

export function addHost(host: number): void {
  ip([
    `netns add host${host}`,
    `link add veth${host} type veth peer name eth0 netns host${host}`,
    `address add ${clientAddress(host)}/24 dev veth${host}`,
    `link set veth${host} up`,
  ]);
  ip(
    [
      'link set lo up',
      `address add ${nodeAddress(host)}/24 dev eth0`,
      'link set eth0 up',
      `route add default via ${clientAddress(host)}`,
    ],
    onHost(host),
  );
}

/** Each partition's routing rules get a separate priority, so that partitions can overlap. */
let nextPriority = 1;

/** Returns the function that heals the partition. */
export function partition(cuts: readonly Cut[]): () => void {
  const priority = nextPriority++;
  const rules = cuts.map(({ from, to, port }) => {
    const connections = port === undefined ? '' : `ipproto tcp dport ${port}`;
    return `priority ${priority} from 10.77.${from}.0/24 to 10.77.${to}.0/24 ${connections} blackhole`;
  });
  ip(rules.map((rule) => `rule add ${rule}`));
  return () => ip(rules.map((rule) => `rule delete ${rule}`));
}
