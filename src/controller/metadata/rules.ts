/** Decides a request. The rules are pure: they read and write only the draft, and a refused change leaves it as it was. */
import { type Command, type Refusal, type Request, STALE } from './changes.js';
import { absorb, admit, confirm, dissolve, markUsed } from './cluster-rules.js';
import type { Draft } from './draft.js';
import { forget, replicate, start, startAndTakeOver, startShard } from './node-rules.js';
import { takeBack } from './return-rules.js';
import { force, renew, setInSync, switchPrimary, takeOver } from './shard-rules.js';
import {
  addSlots,
  assignSlot,
  bumpEpoch,
  closeMove,
  completeMove,
  deleteSlots,
  openMove,
  setEpoch,
} from './slot-rules.js';
import type { NodeRecord } from './state.js';
import { offerUsers, setUsers, usersOverdue, usersSaved } from './user-rules.js';

export const UNCONFIRMED = 'This shard has not reported since CLUSTER FAILOVER TAKEOVER. Try again.';

export function decide(draft: Draft, { node, process, change }: Request): Refusal {
  const sender = draft.nodes.get(node);
  if (draft.header.successor !== null) return STALE;
  if (change.type === 'return') return takeBack(draft, node, process, change);
  if (sender === undefined) return STALE;
  if (change.type === 'confirm') return confirm(draft, sender, change);
  if (change.type === 'start' && change.takesOver) return startAndTakeOver(draft, sender, process, change);
  if (change.type !== 'command' && draft.shardOf(sender).unconfirmed.length > 0) return UNCONFIRMED;
  if (change.type === 'start') return start(draft, sender, process, change);
  if (sender.process !== process) return STALE;
  switch (change.type) {
    case 'describe':
      draft.updateNode(node, { description: change.description });
      return null;
    case 'admit':
      return admit(draft, change);
    case 'set-in-sync':
      return setInSync(draft, sender, change);
    case 'renew':
      return renew(draft, sender, change);
    case 'switch':
      return switchPrimary(draft, sender, change);
    case 'open-move':
      return openMove(draft, sender, change);
    case 'complete-move':
      return completeMove(draft, sender, change.id);
    case 'close-move':
      return closeMove(draft, change.id);
    case 'mark-used':
      return markUsed(draft, change.used);
    case 'dissolve':
      return dissolve(draft, change);
    case 'absorb':
      return absorb(draft, change);
    case 'users-saved':
      return usersSaved(draft, sender, change);
    case 'users-overdue':
      return usersOverdue(draft, change);
    case 'command': {
      if (change.number <= sender.command) return STALE;
      const refusal = decideCommand(draft, sender, change.command);
      if (draft.nodes.get(node) !== undefined) draft.updateNode(node, { command: change.number, refusal });
      return refusal;
    }
  }
}

export function decideCommand(draft: Draft, sender: NodeRecord, command: Command): Refusal {
  switch (command.type) {
    case 'add-slots':
      return addSlots(draft, sender, command);
    case 'delete-slots':
      return deleteSlots(draft, command);
    case 'assign-slot':
      return assignSlot(draft, command);
    case 'forget':
      return forget(draft, sender, command);
    case 'replicate':
      return replicate(draft, sender, command);
    case 'new-shard':
      return startShard(draft, sender, command);
    case 'force':
      return draft.shardOf(sender).unconfirmed.length > 0 ? UNCONFIRMED : force(draft, sender, command);
    case 'take-over':
      return takeOver(draft, sender, command);
    case 'set-epoch':
      return setEpoch(draft, sender, command);
    case 'offer-users':
      return offerUsers(draft, sender, command);
    case 'set-users':
      return setUsers(draft, sender, command);
    case 'bump-epoch':
      return bumpEpoch(draft, sender);
  }
}
