/** Bun and Deno, imitated by their entries in `process.versions`. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageRoot } from '../../../src/base/package-root.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

const PROGRAM = `
  const { createCluster, createServer } = await import(${JSON.stringify(join(packageRoot, 'dist/bundle/index.js'))});
  const report = ({ code, message }) => console.log(code, message);
  await createServer().listen().catch(report);
  await createServer({ worker: true }).listen().catch(report);
  await createCluster().catch(report);`;

test.each(['Bun', 'Deno'])('under %s, starting a server fails with the remedy', async (name) => {
  const env = { NODE_OPTIONS: `--import=data:text/javascript,process.versions.${name.toLowerCase()}=1` };
  const remedy = `The Kvasir server needs Node.js: ${name} lacks .* "node_modules/.bin/kvasir server" .*\n`;
  const embedded = new ToolProcess([process.execPath, '--input-type=module', '-e', PROGRAM], env);
  const standalone = new ToolProcess([...KVASIR, 'server', '--port', 0], env);
  const cluster = new ToolProcess([...KVASIR, 'cluster', 'start', '--dir', temporaryDirectory()], env);
  expect(await embedded.exited).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(`^(ERR_KVASIR_ADDON ${remedy}){3}$`),
  });
  for (const { exited } of [standalone, cluster])
    expect(await exited).toMatchObject({ code: 1, stderr: expect.stringMatching(`^${remedy}$`) });
});
