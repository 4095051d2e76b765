/** The rules for shared users (docs/internals/shared-users.md). The controller stores the lines of an ACL file, and does not parse them. */
import { createHash } from 'node:crypto';
import { countOf, SLOTS } from '../../base/slots.js';
import { type ChangeOf, type CommandOf, type Refusal, STALE } from './changes.js';
import type { Draft } from './draft.js';
import type { Metadata, NodeRecord, UserLines } from './state.js';

/** The sender builds the command again from the newer state. */
export const USERS_CHANGED = 'The users have changed meanwhile. Try again.';

const digests = new WeakMap<UserLines, string>();

export function digestOf(lines: UserLines): string {
  if (!digests.has(lines)) digests.set(lines, createHash('sha256').update(lines.join('\n')).digest('hex'));
  return digests.get(lines)!;
}

/** An offer names its process, because a restart reads the users from the files again. */
export function offerOf({ process }: NodeRecord, lines: UserLines): string {
  return `${process} ${digestOf(lines)}`;
}

export const wantsSharing = ({ description }: NodeRecord): boolean => description.sharesUsers === true;

/** Sharing begins with the offer that makes all offers equal. */
export function offerUsers(draft: Draft, sender: NodeRecord, { lines }: CommandOf<'offer-users'>): Refusal {
  if (draft.users !== null || !draft.nodes.all.every(wantsSharing)) return USERS_CHANGED;
  draft.updateNode(sender.id, { usersOffer: offerOf(sender, lines) });
  if (draft.nodes.all.every((node) => node.usersOffer === offerOf(node, lines)))
    draft.users = { version: draft.index, author: '', lines };
  return null;
}

export function setUsers(draft: Draft, sender: NodeRecord, command: CommandOf<'set-users'>): Refusal {
  const { lines, replaces } = command;
  if (draft.users === null || digestOf(draft.users.lines) !== replaces) return USERS_CHANGED;
  if (digestOf(lines) !== replaces) draft.users = { version: draft.index, author: sender.id, lines };
  return null;
}

export function usersSaved(draft: Draft, sender: NodeRecord, { version }: ChangeOf<'users-saved'>): Refusal {
  if (draft.users === null || version > draft.users.version) return STALE;
  if ((sender.usersVersion ?? 0) < version) draft.updateNode(sender.id, { usersVersion: version });
  return null;
}

/** The log says neither that the node has saved this version, nor that it has missed it. */
export function isAwaited({ usersVersion = 0, usersMissed = 0 }: NodeRecord, version: number): boolean {
  return Math.max(usersVersion, usersMissed) < version;
}

export function usersOverdue(draft: Draft, { version }: ChangeOf<'users-overdue'>): Refusal {
  if (draft.users === null || version > draft.users.version) return STALE;
  for (const node of draft.nodes.all)
    if (isAwaited(node, version)) draft.updateNode(node.id, { usersMissed: draft.users.version });
  return null;
}

/** Ends the sharing once no node wants it. Voids the offers unless all want it, because nodes then change their users freely. */
export function reviewUsers(draft: Draft): void {
  const nodes = draft.nodes.all;
  if (nodes.every(wantsSharing)) return;
  // A node that lacks the last change would keep its outdated users for good.
  const isSaved = nodes.every(({ usersVersion }) => usersVersion === draft.users?.version);
  if (isSaved && !nodes.some(wantsSharing)) draft.users = null;
  for (const { id, usersOffer } of nodes) if (usersOffer) draft.updateNode(id, { usersOffer: '' });
}

/** What a cluster that shares its users tells another in a MEET. */
export interface UsersSummary {
  readonly digest: string;
  /** It is one node that has neither keys nor all slots, and whose users no command has changed. */
  readonly isNew: boolean;
}

export function summarizeUsers({ header, nodes, users, assigned }: Metadata): UsersSummary | undefined {
  if (users === null) return undefined;
  const serves = header.used || countOf(assigned) === SLOTS;
  return { digest: digestOf(users.lines), isNew: nodes.size === 1 && users.author === '' && !serves };
}

/** Why the cluster of `guest` may not end and join that of `host`, or null. Only a new node gives up its users. */
export function refuseMerge(guest: UsersSummary | undefined, host: UsersSummary | undefined): Refusal {
  if (guest?.digest === host?.digest || (guest?.isNew && !host?.isNew)) return null;
  return guest === undefined || host === undefined
    ? 'only one of the clusters shares its users. Set shared-users alike on all nodes'
    : 'the clusters have different users. Compare ACL LIST, and make them equal';
}
