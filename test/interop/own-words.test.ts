/** Command documentation, HELP and the DOCTOR reports are our own text. */

import { expect, onTestFinished, test } from 'vitest';
import { freePort, startKvasir } from '../support/kvasir.js';
import type { RespClient } from '../support/resp-client.js';
import { findValkeyServer, startValkey } from '../support/valkey.js';
import { proseOf } from './prose.js';

const binary = findValkeyServer();

async function collectProse(
  start: (options: string[]) => Promise<{ connect(): Promise<RespClient>; stop(): Promise<void> }>,
) {
  const cluster = ['--cluster-enabled', 'yes', '--cluster-port', `${await freePort()}`];
  const server = await start([...cluster, '--enable-debug-command', 'yes']);
  onTestFinished(() => server.stop());
  const client = await server.connect();
  const helps = ((await client.send('COMMAND', 'LIST')) as string[]).filter((name) => name.endsWith('|help'));
  const texts: string[] = [];
  for (const name of ['command|docs', 'command|info', 'debug|help', ...helps])
    texts.push(...proseOf(await client.raw(...name.split('|'))));
  for (const name of ['LATENCY', 'MEMORY']) texts.push((await client.send(name, 'DOCTOR')) as string);
  client.close();
  return texts;
}

function runsOfEightWords(text: string) {
  const words = text.match(/\b[A-Za-z][a-z]+/g) ?? [];
  return words.slice(7).map((_, i) =>
    words
      .slice(i, i + 8)
      .join(' ')
      .toLowerCase(),
  );
}

test.skipIf(binary === undefined)('no text shares eight words in a row with Valkey', async () => {
  const ours = await collectProse(startKvasir);
  const theirs = await collectProse((options) => startValkey(binary!, options));
  expect(Math.min(ours.length, theirs.length)).toBeGreaterThan(800);
  const taken = new Set(theirs.flatMap(runsOfEightWords));
  expect(ours.filter((text) => runsOfEightWords(text).some((run) => taken.has(run)))).toEqual([]);
});
