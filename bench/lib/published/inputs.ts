/** The files that the published set needs and that are not part of Kvasir. */
import { existsSync } from 'node:fs';
import { parseArgs } from 'node:util';

const INPUTS = [
  { option: 'json-module', mode: '--json', content: 'the library of valkey-json' },
  { option: 'bloom-module', mode: '--types', content: 'the library of RedisBloom' },
  { option: 'time-series-module', mode: '--types', content: 'the library of RedisTimeSeries' },
  { option: 'values', mode: '--compression', content: 'each set of values to compress' },
];

/** Checks the command line before hours of runs. Returns a function that gives the part of it which a run takes. */
export function inputsOfRuns(args: string[]): (run: string) => string[] {
  const options = Object.fromEntries(
    INPUTS.map(({ option }) => [option, { type: 'string', multiple: true } as const]),
  );
  const { values } = parseArgs({ args, options });
  const given = INPUTS.flatMap(({ option, mode, content }) => {
    const paths = values[option];
    if (paths === undefined) throw new Error(`Name ${content} with --${option} PATH.`);
    return paths.map((path) => {
      if (!existsSync(path)) throw new Error(`--${option} names ${path}, which does not exist.`);
      return { mode, words: [`--${option}`, path] };
    });
  });
  return (run) => given.filter(({ mode }) => run.split(' ').includes(mode)).flatMap(({ words }) => words);
}
