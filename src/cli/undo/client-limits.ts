/**
 * Lifts the limits on a client's buffers while an undo runs. A server can hold a value that no request or reply within them
 * could carry, and it would close the connection after the flush.
 */
import type { Endpoint } from '../access.js';
import type { Report } from '../cluster/screen.js';
import { Deployment, type Shard } from '../import/deployment.js';
import { type Setting, TemporarySettings } from '../import/temporary-settings.js';

/** The part of each parameter that applies to the tool, and its value without a limit. */
const LIMITS = [
  { name: 'maxmemory-clients', part: /.+/, value: '0' },
  { name: 'client-output-buffer-limit', part: /normal \d+ \d+ \d+/, value: 'normal 0 0 0' },
];

async function limitsToLift(shard: Shard): Promise<Setting[]> {
  const settings: Setting[] = [];
  for (const { name, part, value } of LIMITS) {
    const usual = part.exec((await shard.setting(name)) ?? '')?.[0] ?? value;
    if (usual !== value) settings.push({ name, value, usual });
  }
  return settings;
}

/** A shard that refuses CONFIG SET keeps its limits. */
export function withoutClientLimits<T>(
  endpoint: Endpoint,
  report: Report,
  work: () => Promise<T>,
): Promise<T> {
  return Deployment.use(endpoint, async (target) => {
    const settings = new TemporarySettings((line) => report.warning(line));
    try {
      for (const shard of target.shards)
        for (const setting of await limitsToLift(shard))
          if (await settings.set(shard, setting))
            report.line(`Lifting ${setting.name} on ${shard.name} until the undo has ended.`);
      return await work();
    } finally {
      await settings.end();
    }
  });
}
