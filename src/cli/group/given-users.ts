/** The configuration supplies only a group's first shared users, so `kvasir group start` sends those that it is given later. */
import { isLoopback } from '../../base/announced.js';
import { Connection } from '../../client/connection.js';
import { splitWords } from '../../config/quoting.js';
import type { Endpoint } from '../access.js';
import { lastValue, nameOf } from '../cluster/local/node-config.js';

const EMPTY_ROLE = ['resetkeys', 'resetchannels', '-@all', 'alldbs', 'clearselectors'];

function commandFor(line: string): string[] {
  const [, first = '', ...rules] = splitWords(line) ?? [];
  switch (nameOf(line)) {
    case 'requirepass':
      return ['ACL', 'SETUSER', 'default', 'on', 'resetpass', first === '' ? 'nopass' : `>${first}`];
    case 'user':
      return ['ACL', 'SETUSER', first, 'reset', ...rules];
    case 'role':
      return ['ACL', 'SETROLE', first, ...EMPTY_ROLE, ...rules];
    default:
      return ['ACL', 'LOAD'];
  }
}

const usersIn = (lines: readonly string[]): string[] =>
  lines.filter((line) => nameOf(line) === 'user').map((line) => splitWords(line)![1]!);

/** Undoes the `user` lines of the last run that this run has replaced. */
export function commandsForDroppedUsers(before: readonly string[], now: readonly string[]): string[][] {
  const password = lastValue(now, 'requirepass');
  const standard = ['reset', 'on', '~*', '&*', '+@all', password ? `>${password}` : 'nopass'];
  return usersIn(before)
    .filter((name) => !usersIn(now).includes(name))
    .map((name) => (name === 'default' ? ['ACL', 'SETUSER', name, ...standard] : ['ACL', 'DELUSER', name]));
}

async function withoutProtectedMode(connection: Connection, command: readonly string[]): Promise<void> {
  const [, mode] = (await connection.ask(['CONFIG', 'GET', 'protected-mode'])) as [string, string];
  await connection.ask(['CONFIG', 'SET', 'protected-mode', 'no']);
  await connection.ask(command);
  await connection.ask(['CONFIG', 'SET', 'protected-mode', mode]);
}

/** Runs the commands of `undo`, and then applies the configuration lines. @throws NodeError */
export async function applyGivenUsers(
  { address, access }: Endpoint,
  lines: readonly string[],
  undo: readonly string[][],
): Promise<void> {
  const ordered = ['aclfile', 'role', 'requirepass', 'user'].flatMap((name) =>
    lines.filter((line) => nameOf(line) === name),
  );
  const connection = await Connection.open(address, access);
  try {
    for (const command of [...undo, ...ordered.map(commandFor)]) {
      // Protected mode forbids sharing a default user without a password, for the sake of nodes on other hosts.
      const mayBeRefused = command[2] === 'default' && command.includes('nopass') && isLoopback(address.host);
      await (mayBeRefused ? withoutProtectedMode(connection, command) : connection.ask(command));
    }
  } finally {
    connection.close();
  }
}
