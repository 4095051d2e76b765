/** The configuration supplies only a group's first shared users, so `kvasir group start` sends those that it is given later. */
import { Connection } from '../../client/connection.js';
import { splitWords } from '../../config/quoting.js';
import type { Endpoint } from '../access.js';
import { nameOf } from '../cluster/local/node-config.js';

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

/** `lines` are configuration lines. @throws NodeError */
export async function applyGivenUsers(
  { address, access }: Endpoint,
  lines: readonly string[],
): Promise<void> {
  const ordered = ['aclfile', 'role', 'requirepass', 'user'].flatMap((name) =>
    lines.filter((line) => nameOf(line) === name),
  );
  const connection = await Connection.open(address, access);
  try {
    for (const line of ordered) await connection.ask(commandFor(line));
  } finally {
    connection.close();
  }
}
