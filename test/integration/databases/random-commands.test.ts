/** The torture test's writes, which cover every type, under limits. KVASIR_TENANTS_SEED and KVASIR_TENANTS_ROUNDS vary the run. */
import { expect, onTestFinished, test } from 'vitest';
import { Random } from '../../interop/differential/random.js';
import { dbstats, expectRecountToAgree } from '../../support/dbstats.js';
import { startKvasir } from '../../support/kvasir.js';
import type { RespArgument } from '../../support/resp-client.js';
import { buildTemplates, NAMESPACES } from '../../torture/dataset.js';
import { Generator } from '../../torture/generator.js';
import { send } from '../../torture/operation.js';

const SEED = Number(process.env.KVASIR_TENANTS_SEED ?? 1);
const ROUNDS = Number(process.env.KVASIR_TENANTS_ROUNDS ?? 2);

test(`the bytes of each database agree with a recount (seed ${SEED})`, async () => {
  const server = await startKvasir([
    ...['--save', '', '--enable-debug-command', 'yes'],
    ...['--maxmemory', '1gb', '--maxmemory-policy', 'allkeys-lru', '--database-maxmemory', '2 20kb'],
  ]);
  onTestFinished(() => server.stop());
  const [control, client] = [await server.connect(), await server.connect()];
  const random = new Random(SEED);
  const call = (...args: RespArgument[]) => control.send(...args);
  const generator = new Generator(await buildTemplates({ control, call }, random), {});
  // Few keys, so that commands meet each other's values.
  const namespaces = NAMESPACES.slice(1, 3);
  for (let batch = 0; batch < ROUNDS * 50; batch++) {
    if (batch % 10 === 0) generator.reweigh(random);
    await Promise.all(Array.from({ length: 100 }, () => send(client, generator.next(random, namespaces))));
    await expectRecountToAgree(control);
  }
  expect((await dbstats(control, 2)).evictions).toBeGreaterThan(0);
}, 600_000);
