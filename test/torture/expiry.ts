/**
 * Lets keys and hash fields really expire on the server under test. The reference server (shadow.ts) deletes
 * them instead.
 */
import type { Random } from '../interop/differential/random.js';
import { LARGE_NAMESPACE, NAMESPACES } from './dataset.js';
import { type Call, send } from './operation.js';
import { type Server, waitFor } from './server.js';
import type { Executor } from './shadow.js';

/** Returns once no later command can depend on the moment of expiry. */
export async function expireSomething(random: Random, execute: Executor, shadow: Server): Promise<void> {
  const namespace = random.chance(0.2) ? LARGE_NAMESPACE : random.pick(NAMESPACES);
  if (random.chance(0.5)) {
    const key = namespace.tag + random.pick([...'klszhx']) + random.int(0, 1);
    await execute([
      { ...namespace, calls: [{ args: ['PEXPIRE', key, '1'], keys: [key], mirror: () => ['DEL', key] }] },
    ]);
    const expired = Date.now() + 2;
    await waitFor('the deadline to pass', async () => Date.now() > expired);
    return;
  }
  const key = `${namespace.tag}h${random.int(0, 1)}`;
  const fields = ['f0', `f${random.int(1, 30)}`];
  const expire: Call = {
    args: ['HPEXPIRE', key, '1', 'FIELDS', '2', ...fields],
    keys: [key],
    mirror: () => ['HDEL', key, ...fields],
  };
  if ((await execute([{ ...namespace, calls: [expire] }])).length === 0) return;
  // Expired fields count in HLEN and keep their key alive until active expiry removes them.
  const length = { ...namespace, calls: [{ args: ['HLEN', key], keys: [key], unstableReply: true }] };
  await waitFor(`active expiry of fields of ${key}`, async () => {
    const [outcome] = await execute([length]);
    return outcome === undefined || String(outcome.replies) === String(await send(shadow.data, length));
  });
}
