/** The values that --compression stores. */
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { generatedRecord } from '../../../../test/support/records.js';
import { uniform } from '../misses/traces.js';

const GENERATED_RECORDS = 60_000;
const MIN_VALUES = 100;

export interface Corpus {
  readonly name: string;
  /** In random order. */
  readonly values: readonly Buffer[];
}

function corpusOf(name: string, values: readonly Buffer[]): Corpus {
  if (values.length < MIN_VALUES)
    throw new Error(`${name} has ${values.length} values; --values needs ${MIN_VALUES}`);
  const random = uniform(1);
  const shuffled = values.map((value) => ({ value, rank: random() })).sort((a, b) => a.rank - b.rank);
  return { name, values: shuffled.map(({ value }) => value) };
}

/** The lines of a file, or the files below a folder. Repeated ones count once. */
function readValues(path: string): Buffer[] {
  const texts = statSync(path).isDirectory()
    ? readdirSync(path, { recursive: true, withFileTypes: true })
        .filter((entry) => entry.isFile())
        .map(({ parentPath, name }) => readFileSync(join(parentPath, name), 'latin1'))
    : readFileSync(path, 'latin1')
        .replace(/^\xef\xbb\xbf/, '')
        .split(/\r\n?|\n/);
  return [...new Set(texts)].filter((text) => text !== '').map((text) => Buffer.from(text, 'latin1'));
}

/** One for each path, and a mix of all in which every third value is replaced by random bytes. */
export function corporaOf(paths: readonly string[]): Corpus[] {
  const corpora =
    paths.length > 0
      ? paths.map((path) => corpusOf(basename(path), readValues(path)))
      : [
          corpusOf(
            'generated',
            Array.from({ length: GENERATED_RECORDS }, (_, id) => Buffer.from(generatedRecord(id))),
          ),
        ];
  const mixed = corpora
    .flatMap(({ values }) => values)
    .map((value, i) => (i % 3 === 0 ? randomBytes(value.length) : value));
  return [...corpora, corpusOf('mix', mixed)];
}
