// Property tests: whatever is accepted is read back unchanged from each text format, or at least stays in its field.

import { tmpdir } from 'node:os';
import { expect, test } from 'vitest';
import { AclDeclarations } from '../../../src/acl/declarations.js';
import { parseAclFile } from '../../../src/acl/file.js';
import type { RuleContext } from '../../../src/acl/selector.js';
import { User } from '../../../src/acl/user.js';
import { toUtf8 } from '../../../src/base/bytes.js';
import { Log } from '../../../src/base/log.js';
import { normalizeText } from '../../../src/base/text-file.js';
import { CommandTable } from '../../../src/commands/registry.js';
import { Config } from '../../../src/config/config.js';
import { PrivateDirectory } from '../../../src/config/directory.js';
import { type Directives, loadConfig } from '../../../src/config/file.js';
import { parameters } from '../../../src/config/parameters.js';
import { quote } from '../../../src/config/quoting.js';
import { rewrittenText } from '../../../src/config/rewrite.js';
import { Exposition } from '../../../src/http/metrics/exposition.js';
import { Random } from '../../simulation/random.js';
import { awkwardText } from '../../support/awkward-text.js';

const context: RuleContext = { commands: new CommandTable(), allChannels: () => false, warn: () => {} };

function loaded(text: string, user: Directives['user'] = () => null): Config {
  const config = new Config({ directory: new PrivateDirectory(tmpdir()) });
  const sources = { arguments: { file: null, stdin: true, options: '' }, readStdin: () => text };
  loadConfig(config, sources, { renameCommand: () => null, user });
  return config;
}

function randomUser(random: Random): User {
  const rule = (): string =>
    random.chance(0.3)
      ? random.pick(['%RW~*', '%R~*', '%W~*', '+get', '-@read', '+@all', 'db=1,2', 'resetkeys', 'resetdbs'])
      : random.pick(['~', '%R~', '%W~', '&', '+select|']) + awkwardText(random);
  const user = new User(awkwardText(random).replace(/[\0\t-\r ]/g, ''), context);
  // A refused rule changes nothing.
  for (let i = random.below(8); i > 0; i--) {
    const selector = `(${[rule(), rule()].map((one) => (random.chance(0.7) ? quote(one) : one)).join(' ')})`;
    user.apply(random.pick([rule(), rule(), selector, `>${awkwardText(random)}`, 'on']));
  }
  return user;
}

/**
 * The user's permissions as text. `allCommands` is left out, because it only lets the core skip the table of
 * commands.
 */
function permissions(user: User) {
  const { selectors, ...login } = user.compile();
  return JSON.stringify([
    login,
    selectors.map(({ allCommands: _, commands, firstArguments, ...rest }) => [
      Buffer.from(commands).toString('hex'),
      firstArguments.map(([id, words]) => [id, words.toSorted()]),
      rest,
    ]),
  ]);
}

test('users survive the ACL file', () => {
  const random = new Random(1);
  for (let i = 0; i < 3000; i++) {
    const user = randomUser(random);
    const line = `user ${user.describe()}\n`;
    const read = parseAclFile(normalizeText(line), 'f', context);
    expect(typeof read === 'string' ? read : [...read.users.values()].map(permissions), line).toEqual([
      permissions(user),
    ]);
  }
});

test('users survive the configuration file', () => {
  const random = new Random(2);
  for (let round = 0; round < 100; round++) {
    const named = Array.from({ length: 30 }, () => randomUser(random)).map(
      (user) => [user.name, user] as const,
    );
    const users = [...new Map(named).values()];
    const declared = new AclDeclarations(context);
    const text = rewrittenText(loaded(''), '', { users: () => users.map((user) => user.describe()) });
    loaded(text, (words) => declared.addUser(words));
    const read = declared.users.map(({ name, rules }) => {
      const user = new User(name, context);
      for (const rule of rules) user.apply(rule);
      return user;
    });
    expect(read.map(permissions), text).toEqual(users.map(permissions));
  }
});

test('parameters survive the configuration file', () => {
  const random = new Random(3);
  const numbers = [
    '0',
    '1',
    '-1',
    '7%',
    '3gb',
    '1025',
    '2147483648',
    '9223372036854775807',
    '18446744073709551615',
  ];
  const words = [...numbers, 'yes', 'no', 'An', 'Km', '99.99999999', '1e-9', 'pubsub', 'nosave'];
  // The first three parameters name files that loading would open. The last is a client ID, which is never
  // written to the file.
  const fixed = ['dir', 'logfile', 'cluster-enabled', 'import-mode-client'];
  // Most combinations of a group's or a tier's parameters are refused, and so are most numbers of databases.
  const varied = parameters.filter(
    ({ name }) =>
      !fixed.includes(name) &&
      !/^failover-|\btier\b|^debug-force-|^noeviction-|^database-|-whole-database$/.test(name),
  );
  for (let round = 0; round < 150; round++) {
    const config = loaded('');
    for (const parameter of varied) {
      const multiple = parameter.type === 'special' && parameter.multiple;
      for (let attempt = parameter.type === 'special' ? 20 : 1; attempt > 0; attempt--) {
        const value = Array.from({ length: multiple ? 1 + random.below(4) : 1 }, () =>
          random.chance(0.4) ? awkwardText(random) : random.pick(words),
        );
        if (config.load(parameter, value, false) === null) break;
      }
    }
    config.loaded();
    const read = loaded(rewrittenText(config, '', { users: () => [] }));
    const values = (of: Config) => Object.fromEntries(varied.map((one) => [one.name, of.raw(one)]));
    expect(values(read)).toEqual(values(config));
  }
});

test.each([
  ['legacy', /^\d+:M \d+ # [\t -~\x80-\xff]*\n$/],
  [
    'logfmt',
    /^pid=\d+ role=primary timestamp="\d+" level=warning message="(?:[\t !#-[\]-~\x80-\xff]|\\\\)*"\n$/,
  ],
  ['json', /^\{[ -\xff]*\}\n$/],
] as const)('a message is one %s record of the log', (format, record) => {
  const random = new Random(4);
  let line = '';
  const write = (_: string, bytes: Uint8Array) => {
    line = Buffer.from(bytes).toString('latin1');
  };
  const log = new Log({ format, timestampFormat: 'milliseconds' }, { write });
  for (let i = 0; i < 1000; i++) {
    const message = awkwardText(random);
    log.warning(Buffer.from(message, 'latin1'));
    expect(line).toMatch(record);
    if (format === 'json') expect(JSON.parse(line).message).toBe(message.split('\0')[0]);
  }
});

test('label values survive the metrics', () => {
  const random = new Random(5);
  for (let i = 0; i < 1000; i++) {
    const value = awkwardText(random);
    const metrics = new Exposition();
    metrics.gauge('m', 'Help.')(1, { label: value });
    const [, escaped] = /^# HELP m Help.\n# TYPE m gauge\nm\{label="((?:[^"\\\n]|\\["\\n])*)"\} 1\n$/.exec(
      `${metrics}`,
    )!;
    expect(escaped!.replace(/\\(.)/g, (_, c) => (c === 'n' ? '\n' : c))).toBe(toUtf8(value));
  }
});
