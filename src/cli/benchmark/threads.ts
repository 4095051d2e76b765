/** Divides one load among the threads of the generator. A thread serves one primary, so each primary gets at least one. */
import type { LoadThread } from '../../native/benchmark.js';
import { type Keys, type Naming, tagsOf } from './keys.js';
import { type Load, type Plan, shareOf } from './options.js';
import type { Primary } from './target.js';
import { subscribersOf, workloadOf } from './workloads.js';

const WARMUP_SHARE = 0.1;

/** A primary's part of the plan. */
export interface Share {
  readonly primary: Primary;
  readonly clients: number;
  readonly threads: number;
  /** One for each dataset. */
  readonly keys: readonly Keys[];
}

export const connectionsOf = ({ clients, threads }: Share, plan: Plan): number =>
  clients + threads * subscribersOf(plan);

/** @throws NodeError */
export async function threadsOf(
  share: Share,
  load: Load,
  plan: Plan,
  naming: Naming,
): Promise<Omit<LoadThread, 'seed'>[]> {
  const { primary, threads } = share;
  const { ip, address, access } = await primary.node.connect();
  const { dataset, subscribers, mix } = workloadOf(load);
  const keys = share.keys.find((one) => one.dataset === dataset);
  const tags = tagsOf(primary, naming);
  // PUBLISH would load every node of a cluster, with no limit on what waits on the bus.
  const sharded = primary.info.cluster_enabled === '1' ? 'S' : '';
  return Array.from({ length: threads }, (_, part) => {
    const clients = shareOf(share.clients, threads, part);
    const channel = `${naming.prefix}channel:${part}{${tags[0]}}`;
    return {
      ip,
      port: address.port,
      socket: address.path ?? '',
      login: primary.node.login,
      clients,
      pipeline: load.pipeline,
      rate: ((plan.rate ?? 0) * clients) / plan.clients,
      mix: mix({
        ...(keys?.templates ?? { key: '', sameKey: '', perKey: 1 }),
        ttl: `${naming.ttlSeconds}`,
        publish: [`${sharded}PUBLISH`, channel],
      }),
      subscribers,
      subscription: [`${sharded}SUBSCRIBE`, channel],
      keys: keys?.count ?? 1,
      tags: tags.join(''),
      valueSize: plan.valueSize,
      warmupSeconds: WARMUP_SHARE * plan.seconds,
      seconds: plan.seconds,
      timeoutSeconds: access.timeoutMs / 1000,
    };
  });
}
