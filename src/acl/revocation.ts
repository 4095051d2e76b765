/** What a change of users takes away. */
import type { User } from './user.js';

const USER_COMMANDS = ['acl|setuser', 'acl|deluser', 'acl|setrole', 'acl|delrole', 'acl|load', 'config|set'];

interface Rights {
  allows(user: string, command: string): boolean;
}

/** Whether `after` refuses a login that `before` accepted. */
export function revokesLogin(before: User, after: User | undefined): boolean {
  if (!before.enabled || after?.isOpen) return false;
  if (!after?.enabled || before.isOpen) return true;
  const kept = new Set(after.passwords);
  return before.passwords.some((hash) => !kept.has(hash));
}

/** Whether the user has lost a command that changes users. */
export function demotes(before: Rights, after: Rights, name: string): boolean {
  return USER_COMMANDS.some((command) => before.allows(name, command) && !after.allows(name, command));
}
