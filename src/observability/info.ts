/** INFO: which sections are asked for, and their text. The fields are in info-fields.ts. */
import { asciiLower, cString } from '../base/bytes.js';
import type { InfoField } from '../base/info-field.js';
import { type InfoSection, infoSections } from './info-fields.js';
import type { ObservedServer } from './source.js';

const DEFAULT_SECTIONS: ReadonlySet<string> = new Set([
  'server',
  'clients',
  'memory',
  'persistence',
  'stats',
  'replication',
  'cpu',
  'module_list',
  'errorstats',
  'cluster',
  'keyspace',
]);

/** Formats one section. Most fields keep their value between calls, so their lines are reused. */
class SectionFormatter {
  #fields: readonly InfoField[] = [];
  readonly #lines: string[] = [];

  constructor(readonly section: InfoSection) {}

  format(fields: readonly InfoField[]): string {
    const previous = this.#fields;
    const lines = this.#lines;
    lines.length = fields.length;
    for (let i = 0; i < fields.length; i++) {
      const field = fields[i]!;
      const old = previous[i];
      // join() makes a flat string, which is cheaper to copy than a concatenation.
      if (old === undefined || old[1] !== field[1] || old[0] !== field[0])
        lines[i] = [field[0], ':', field[1], '\r\n'].join('');
    }
    this.#fields = fields;
    return `# ${this.section.title}\r\n${lines.join('')}`;
  }
}

const formatters = infoSections.map((section) => new SectionFormatter(section));
const defaultSections = selectSections(['default']);

/** The text of INFO with these arguments. A section that does not exist is left out. */
export function infoText(server: ObservedServer, asked: readonly string[]): string {
  const stats = server.native.stats.counters();
  return (asked.length === 0 ? defaultSections : selectSections(asked))
    .map((formatter) => formatter.format(formatter.section.fields(server, stats)))
    .join('\r\n');
}

function selectSections(asked: readonly string[]): SectionFormatter[] {
  const wanted = new Set<string>();
  let all = false;
  for (const bytes of asked) {
    const word = asciiLower(cString(bytes));
    if (word === 'all' || word === 'everything') all = true;
    else if (word === 'default') for (const name of DEFAULT_SECTIONS) wanted.add(name);
    else wanted.add(word);
  }
  return formatters.filter(
    ({ section }) => (all && section.hidden !== true) || section.names.some((name) => wanted.has(name)),
  );
}
