/** Gives a new node what the cluster's databases need on it: their limits, their protection from eviction, and their users. */
import { parseInfo } from '../../base/info-text.js';
import { printable } from '../../base/printable.js';
import { readUsers } from '../../client/cluster/differences.js';
import { LIMITS } from '../../client/cluster/limits.js';
import type { Member } from '../../client/cluster/view.js';
import { readWholeLayout } from '../../client/cluster/whole-databases.js';
import type { Argument } from '../../client/connection.js';
import { NodeError } from '../../client/errors.js';
import { readSetting } from '../../client/info.js';
import type { Context } from './context.js';
import { saveSettings } from './node-settings.js';

type Settings = ReadonlyMap<string, string>;

/** The settings that a new node gets. An empty one is left out. */
export async function readDatabaseSettings({ connection }: Member): Promise<Settings> {
  const settings = new Map<string, string>();
  for (const name of [LIMITS, 'noeviction-databases']) {
    const value = await readSetting(connection, name);
    if (value) settings.set(name, value);
  }
  return settings;
}

/**
 * @param model a member of the cluster
 * @param settings those of `model`, which replace the node's own
 * @throws NodeError
 */
export async function copyDatabaseSetup(
  { report, dryRun }: Context,
  model: Member,
  settings: Settings,
  node: Member,
): Promise<void> {
  const { connection, name } = node;
  const commands: Argument[][] = [];
  const copied: string[] = [];
  for (const [setting, value] of settings) {
    const own = await readSetting(connection, setting);
    if (own === value) continue;
    if (own === undefined) {
      report.warning(
        `${name} lacks ${setting} or refuses CONFIG GET, so it does not get the cluster's value.`,
      );
      continue;
    }
    if (setting === LIMITS && (await readSetting(connection, 'maxmemory')) === '0')
      throw new NodeError(
        name,
        `the cluster's ${LIMITS} needs a maxmemory there. Set one. Nothing was changed.`,
      );
    report.line(`${name} gets ${setting} "${value}"`);
    // CONFIG SET merges limits into the previous ones.
    commands.push(['CONFIG', 'SET', setting, ''], ['CONFIG', 'SET', setting, value]);
    copied.push(setting);
  }
  const { users, lenient } = await compareLogins(model, node).catch((error: unknown) => {
    if (!(error instanceof NodeError)) throw error;
    report.warning(`${name} does not get the cluster's users: ${error.message}`);
    return NO_DIFFERENCE;
  });
  // Either side may be the outdated one, so neither is overwritten.
  if (lenient.length > 0)
    throw new NodeError(
      name,
      `it accepts logins that ${model.name} refuses: ${printable(lenient.join(', '))}. Make these equal on all nodes first.`,
    );
  if (users.length > 0) {
    report.line(`${name} gets ${printable(users.map(({ kind, id }) => `${kind} ${id}`).join(', '))}`);
    commands.push(...users.map(({ kind, id, rules }) => ['ACL', `SET${kind}`, id, ...rules]));
    copied.push('the users');
  }
  if (dryRun || copied.length === 0) return;
  await connection.askAll(commands);
  const advice = `Add ${copied.join(' and ')} to its configuration, or a restart undoes this.`;
  try {
    if (users.length > 0 && (await readSetting(connection, 'aclfile'))) await connection.ask(['ACL', 'SAVE']);
    if (!(await saveSettings(node))) report.warning(`${name} has no configuration file. ${advice}`);
  } catch (error) {
    // A container's file is often read-only, which is no reason to keep the node out.
    if (!(error instanceof NodeError)) throw error;
    report.warning(`${error.message}. ${advice}`);
  }
}

interface LoginDifference {
  /** The roles and then the users that only the model has. */
  readonly users: readonly { kind: string; id: string; rules: string[] }[];
  /** The users as whom the node accepts a password that the model refuses. */
  readonly lenient: readonly string[];
}

const NO_DIFFERENCE: LoginDifference = { users: [], lenient: [] };

/** The hashes of a user's passwords, or `nopass`. None if it is off or does not exist. */
function passwordsOf(definition = ''): string[] {
  const rules = definition.split(' ');
  return rules.includes('on') ? rules.filter((rule) => rule === 'nopass' || rule.startsWith('#')) : [];
}

/**
 * The applications of whole databases log in on whichever node has the data. Shared users reach the node when it joins.
 * @throws NodeError
 */
async function compareLogins(model: Member, node: Member): Promise<LoginDifference> {
  if ((await readWholeLayout([model])) === null) return NO_DIFFERENCE;
  if (parseInfo(`${await model.connection.request(['INFO', 'users'])}`).shared_users === 'in-force')
    return NO_DIFFERENCE;
  const present = await readUsers(node.connection);
  const wanted = ((await model.connection.ask(['ACL', 'LIST'])) as string[])
    .sort()
    .map((line) => line.split(' ') as [string, string, ...string[]])
    .map(([kind, id, ...rules]) => ({ kind, id, rules }));
  const accepted = new Map(
    wanted.map(({ kind, id, rules }) => [`${kind} ${id}`, passwordsOf(rules.join(' '))]),
  );
  const isLenient = (subject: string): boolean => {
    const passwords = accepted.get(subject) ?? [];
    return (
      !passwords.includes('nopass') &&
      passwordsOf(present.get(subject)).some((one) => !passwords.includes(one))
    );
  };
  return {
    users: wanted.filter(({ kind, id }) => !present.has(`${kind} ${id}`)),
    lenient: [...present.keys()].filter(isLenient),
  };
}
