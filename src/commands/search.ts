/** Search: indexes on hashes and JSON documents, in the dialect of Redis's query engine. */

import {
  type Argument,
  block,
  type CommandSpec,
  command,
  double,
  group,
  integer,
  multiple,
  native,
  oneof,
  optional,
  string,
  token,
} from './spec.js';

type Declaration = Pick<CommandSpec, 'summary' | 'arity'> & Partial<CommandSpec>;

const flag = (word: string) => optional(token(word));
const choice = (name: string, words: string, word?: string) =>
  oneof(
    name,
    words.split(' ').map((one) => token(one)),
    word === undefined ? {} : { token: word },
  );
/** A keyword, a count and that many arguments. */
const counted = (word: string, item: string): Argument =>
  block(word.toLowerCase(), [integer('count'), multiple(string(item))], { token: word });

const INDEX = string('index');
const ALIAS = string('alias');
const QUERY = string('query');
const FIELDS = multiple(
  block('field', [
    string('source'),
    optional(string('name', { token: 'AS' })),
    choice('type', 'TEXT TAG NUMERIC GEO VECTOR'),
    optional(multiple(string('option'))),
  ]),
);
const LIMIT = optional(block('limit', [integer('offset'), integer('count')], { token: 'LIMIT' }));
const DIALECT = optional(integer('dialect', { token: 'DIALECT' }));
const SCORER = optional(string('scorer', { token: 'SCORER' }));
const QUERY_OPTIONS = [
  SCORER,
  flag('VERBATIM'),
  optional(integer('slop', { token: 'SLOP' })),
  flag('INORDER'),
  optional(integer('milliseconds', { token: 'TIMEOUT' })),
  optional(counted('PARAMS', 'name-or-value')),
  DIALECT,
];

const DEFINES = { flags: ['write', 'denyoom'] } as const;
const PER_MATCH = 'O(N) for N documents that the narrowest condition matches';
const PER_KEY = 'O(N) for N keys in the database, in the background';

function ft(name: string, declaration: Declaration): CommandSpec {
  return command(`ft.${name}`, {
    since: '2.0.0',
    origin: 'module',
    complexity: 'O(1)',
    flags: ['readonly'],
    categories: ['search'],
    traits: ['usesIndexes'],
    arguments: [INDEX],
    handler: native(`ft.${name}`),
    ...declaration,
  });
}

const COMMANDS = [
  ft('_list', {
    summary: 'Lists the indexes of the selected database.',
    complexity: 'O(N) for N indexes',
    arity: 1,
    arguments: [],
  }),

  ft('aggregate', {
    summary: 'Groups, transforms and sorts the documents that match a query.',
    complexity: PER_MATCH,
    arity: -3,
    arguments: [
      INDEX,
      QUERY,
      flag('ADDSCORES'),
      optional(
        multiple(
          oneof('step', [
            counted('LOAD', 'field'),
            block('apply', [string('expression'), string('name', { token: 'AS' })], { token: 'APPLY' }),
            string('condition', { token: 'FILTER' }),
            counted('GROUPBY', 'property'),
            block(
              'reduce',
              [
                string('function'),
                integer('count'),
                optional(multiple(string('argument'))),
                optional(string('name', { token: 'AS' })),
              ],
              { token: 'REDUCE' },
            ),
            counted('SORTBY', 'property-or-order'),
          ]),
        ),
      ),
      LIMIT,
      optional(
        block('cursor', [
          token('WITHCURSOR'),
          optional(integer('count', { token: 'COUNT' })),
          optional(integer('milliseconds', { token: 'MAXIDLE' })),
        ]),
      ),
      ...QUERY_OPTIONS,
    ],
  }),

  ft('aliasadd', {
    summary: 'Gives an index a further name.',
    arity: 3,
    ...DEFINES,
    arguments: [ALIAS, INDEX],
  }),

  ft('aliasdel', { summary: 'Removes an alias.', arity: 2, flags: ['write'], arguments: [ALIAS] }),

  ft('aliasupdate', {
    summary: 'Adds an alias, or moves it to another index.',
    arity: 3,
    ...DEFINES,
    arguments: [ALIAS, INDEX],
  }),

  ft('alter', {
    summary: 'Adds fields to an index.',
    complexity: PER_KEY,
    arity: -6,
    ...DEFINES,
    arguments: [INDEX, token('SCHEMA'), token('ADD'), FIELDS],
  }),

  ft('create', {
    summary: 'Creates an index on the hashes or JSON documents with some prefixes.',
    complexity: PER_KEY,
    arity: -3,
    ...DEFINES,
    arguments: [
      INDEX,
      optional(choice('key-type', 'HASH JSON', 'ON')),
      optional(counted('PREFIX', 'prefix')),
      optional(counted('STOPWORDS', 'word')),
      optional(double('score', { token: 'SCORE' })),
      optional(string('score-field', { token: 'SCORE_FIELD' })),
      token('SCHEMA'),
      FIELDS,
    ],
  }),

  ft('cursor', {
    summary: 'Reads the next rows of an aggregation, or deletes its cursor.',
    complexity: 'O(N) for N rows returned',
    arity: -4,
    arguments: [
      choice('action', 'READ DEL'),
      INDEX,
      integer('cursor'),
      optional(integer('count', { token: 'COUNT' })),
    ],
  }),

  ft('dropindex', {
    summary: 'Drops an index, and with DD deletes its documents too.',
    complexity: 'O(1); with DD, O(N) for N documents',
    arity: -2,
    flags: ['write'],
    categories: ['search', 'dangerous'],
    arguments: [INDEX, flag('DD')],
  }),

  ft('explain', { summary: 'Shows how a query is parsed.', arity: -3, arguments: [INDEX, QUERY, DIALECT] }),

  ft('explaincli', {
    summary: 'Shows how a query is parsed, as an array of lines.',
    arity: -3,
    arguments: [INDEX, QUERY, DIALECT],
  }),

  ft('hybrid', {
    summary: 'Fuses the results of a text query and of a vector query.',
    since: '8.4.0',
    complexity: PER_MATCH,
    arity: -7,
    arguments: [
      INDEX,
      string('query', { token: 'SEARCH' }),
      SCORER,
      block('vsim', [string('field'), string('vector')], { token: 'VSIM' }),
      optional(oneof('method', [counted('KNN', 'option'), counted('RANGE', 'option')])),
      optional(string('filter', { token: 'FILTER' })),
      optional(
        oneof('combine', [counted('RRF', 'option'), counted('LINEAR', 'option')], { token: 'COMBINE' }),
      ),
      optional(multiple(string('step'))),
      optional(counted('PARAMS', 'name-or-value')),
      optional(integer('milliseconds', { token: 'TIMEOUT' })),
    ],
  }),

  ft('info', {
    summary: 'Gives the definition and the statistics of an index.',
    arity: -2,
    arguments: [INDEX, optional(choice('scope', 'LOCAL PRIMARY'))],
  }),

  ft('search', {
    summary: 'Finds the documents that match a query.',
    complexity: PER_MATCH,
    arity: -3,
    arguments: [
      INDEX,
      QUERY,
      flag('NOCONTENT'),
      flag('WITHSCORES'),
      flag('WITHSORTKEYS'),
      optional(counted('INKEYS', 'key')),
      optional(counted('INFIELDS', 'field')),
      optional(counted('RETURN', 'field')),
      optional(
        block('summarize', [
          token('SUMMARIZE'),
          optional(counted('FIELDS', 'field')),
          optional(integer('fragments', { token: 'FRAGS' })),
          optional(integer('words', { token: 'LEN' })),
          optional(string('separator', { token: 'SEPARATOR' })),
        ]),
      ),
      optional(
        block('highlight', [
          token('HIGHLIGHT'),
          optional(counted('FIELDS', 'field')),
          optional(block('tags', [string('open'), string('close')], { token: 'TAGS' })),
        ]),
      ),
      optional(block('sort', [string('field'), optional(choice('order', 'ASC DESC'))], { token: 'SORTBY' })),
      LIMIT,
      ...QUERY_OPTIONS,
    ],
  }),

  ft('tagvals', {
    summary: 'Lists the distinct values of a TAG field.',
    complexity: 'O(N) for N values',
    arity: 3,
    arguments: [INDEX, string('field')],
  }),
];

/** The forms in which Redis sends definitions to its replicas and its AOF. */
const REPLICATED_FORMS = {
  aliasadd: 'ifnx',
  aliasdel: 'ifx',
  alter: 'ifnx',
  create: 'ifnx',
  dropindex: 'ifx',
};

const replicatedForms = Object.entries(REPLICATED_FORMS).map(([base, suffix]): CommandSpec => {
  const name = `ft._${base}${suffix}`;
  return {
    ...COMMANDS.find((spec) => spec.name === `ft.${base}`)!,
    name,
    summary: `Runs FT.${base.toUpperCase()} unless its effect is there already. Redis replicates it in this form.`,
    handler: native(name),
  };
});

/** docs/internals/search.md has their operations. */
const BETWEEN_NODES = [
  ft('_shardread', {
    summary: "Gives another node of a cluster this shard's part of a query, or its index definitions.",
    complexity: 'That of the query',
    arity: -2,
    flags: ['readonly', 'admin', 'noscript'],
    categories: [],
    traits: [],
    arguments: [
      choice('operation', 'PART REST VERSION DEFINITIONS COMMANDS'),
      optional(multiple(string('argument'))),
    ],
  }),

  ft('_shardwrite', {
    summary: "Changes this shard's index definitions for another node of a cluster.",
    complexity: PER_KEY,
    arity: -3,
    flags: ['write', 'admin', 'noscript'],
    categories: [],
    traits: [],
    arguments: [choice('operation', 'DECIDE APPLY INSTALL COUNTER'), multiple(string('argument'))],
  }),
];

export const searchCommands = group(
  'search',
  [...replicatedForms, ...BETWEEN_NODES, ...COMMANDS].map((spec) => ({
    ...spec,
    replicaNeeds: ['search', ...(spec.replicaNeeds ?? [])],
  })),
);
