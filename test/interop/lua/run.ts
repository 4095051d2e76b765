/**
 * Runs generated Lua programs in Valkey and in our Lua: run.ts [--programs N] [--seed N] [--show N] [--form FORM].
 * Prints the programs whose results differ, shortest first, and exits with 1 if there are any.
 */

import { parseArgs } from 'node:util';
import { requireValkeyServer } from '../../../scripts/peers.js';
import { startValkey } from '../../support/valkey.js';
import { Random } from '../differential/random.js';
import { FORMS, ServerPair } from './both.js';
import { Generator } from './generator.js';

const { values } = parseArgs({
  options: {
    programs: { type: 'string', default: '100000' },
    seed: { type: 'string', default: '1' },
    form: { type: 'string', default: 'chunk' },
    show: { type: 'string', default: '10' },
  },
});
const form = FORMS.find((one) => one === values.form);
if (form === undefined) throw new Error(`--form must be one of ${FORMS.join(', ')}.`);
const BATCH = 500;
/** Excludes string.rep, which would fill the memory of both sides, and table.insert, which is slow at 2^31. */
const LIBRARY = [
  'string.byte',
  'string.char',
  'string.find',
  'string.format',
  'string.gsub',
  'string.len',
  'string.match',
  'string.sub',
  'string.upper',
  'table.concat',
  'table.remove',
  'table.maxn',
  'table.sort',
  'math.floor',
  'math.max',
  'math.fmod',
  'math.modf',
  'bit.band',
  'bit.lshift',
  'cjson.encode',
  'cjson.decode',
  'cmsgpack.pack',
  'struct.pack',
  'coroutine.wrap',
  'coroutine.resume',
  'coroutine.create',
  'coroutine.yield',
  'xpcall',
];

const valkey = await startValkey(requireValkeyServer());
try {
  const both = await ServerPair.connect(valkey.port);
  both.form = form;
  const generator = new Generator(new Random(Number(values.seed)), LIBRARY);
  const different: { program: string; ours: string; theirs: string }[] = [];
  const count = Number(values.programs);
  for (let done = 0; done < count; done += BATCH) {
    const programs = Array.from({ length: Math.min(BATCH, count - done) }, () => generator.program());
    const theirs = await both.theirs(programs);
    for (const [i, program] of programs.entries()) {
      let ours: string;
      try {
        ours = both.ours(program);
      } catch (error) {
        ours = `thrown: ${error instanceof Error ? `${error}` : JSON.stringify(error)}`;
      }
      if (ours !== theirs[i]) different.push({ program, ours, theirs: theirs[i]! });
    }
  }
  both.close();
  different.sort((a, b) => a.program.length - b.program.length);
  for (const { program, ours, theirs } of different.slice(0, Number(values.show)))
    console.log(`${program}\n  ours:   ${ours}\n  theirs: ${theirs}\n`);
  console.log(`${count} programs, ${different.length} differ`);
  process.exitCode = different.length > 0 ? 1 : 0;
} finally {
  await valkey.stop();
}
