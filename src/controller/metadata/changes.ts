/** What a node can ask the controller for. rules.ts decides each. */
import type { Slots } from '../../base/slots.js';
import type { Contact, Description, Image, ShardRecord, UserLines } from './state.js';

/** Why a change was refused, as the reply to a command without its `ERR ` prefix; null if it was accepted. */
export type Refusal = string | null;

export interface Member {
  readonly id: string;
  readonly incarnation: number;
}

/** What an operator asks for. Commands are numbered, so that each is decided once. */
export type Command =
  | { readonly type: 'add-slots'; readonly slots: Slots }
  | { readonly type: 'delete-slots'; readonly slots: Slots }
  /** `cede`: the previous owner may delete the slot's keys. */
  | { readonly type: 'assign-slot'; readonly slot: number; readonly node: string; readonly cede: boolean }
  | { readonly type: 'forget'; readonly node: string }
  | { readonly type: 'replicate'; readonly primary: string }
  | { readonly type: 'new-shard'; readonly shard: string }
  /** `complete`: the sender's data has every write that it has acknowledged. */
  | { readonly type: 'force'; readonly incarnation: number; readonly complete: boolean }
  | { readonly type: 'take-over'; readonly incarnation: number }
  | { readonly type: 'set-epoch'; readonly epoch: number }
  | { readonly type: 'bump-epoch' }
  | { readonly type: 'offer-users'; readonly lines: UserLines }
  /** `replaces`: the digest of the users that the sender has changed. */
  | { readonly type: 'set-users'; readonly lines: UserLines; readonly replaces: string };

/** A node repeats a change until it sees the result, so each is idempotent or names the version that it assumes. */
export type Change =
  /** `replaces`: the incarnation that the sender believes to have ended. `takesOver`: an operator has sent it TAKEOVER. */
  | {
      readonly type: 'start';
      readonly description: Description;
      readonly replaces: number;
      readonly takesOver: boolean;
    }
  /** From a node that the state lacks. `shard`: its last record of its shard. */
  | { readonly type: 'return'; readonly description: Description; readonly shard: ShardRecord }
  /** A new node of a group. Its shard is created if there is none, as for a witness. */
  | {
      readonly type: 'admit';
      readonly id: string;
      readonly process: string;
      readonly description: Description;
      readonly shard: string;
    }
  | { readonly type: 'describe'; readonly description: Description }
  | {
      readonly type: 'set-in-sync';
      readonly shard: string;
      readonly version: number;
      readonly replicas: readonly Member[];
      /** Removed members become candidates, and candidates stay. Also set while a member that has stopped remains electable. */
      readonly belowMinimum: boolean;
      readonly slow?: readonly string[] | undefined;
    }
  /** A new incarnation, before a full sync. */
  | { readonly type: 'renew'; readonly incarnation: number; readonly term: number }
  /** Any change of the shard's `version` withdraws it. */
  | {
      readonly type: 'switch';
      readonly shard: string;
      readonly term: number;
      readonly to: string;
      readonly version: number;
    }
  /** `source`: the source's primary. `version`: of the sender's shard, which is the target. */
  | {
      readonly type: 'open-move';
      readonly id: string;
      readonly source: string;
      readonly slots: Slots;
      readonly version: number;
    }
  | { readonly type: 'complete-move'; readonly id: string }
  | { readonly type: 'close-move'; readonly id: string }
  | { readonly type: 'mark-used'; readonly used: boolean }
  | { readonly type: 'dissolve'; readonly into: Contact }
  /** `id`: the cluster that has ended. */
  | { readonly type: 'absorb'; readonly id: string; readonly image: Image }
  /** The sender's last record of its shard in an earlier generation. */
  | { readonly type: 'confirm'; readonly shard: ShardRecord }
  | { readonly type: 'users-saved'; readonly version: number }
  | { readonly type: 'users-overdue'; readonly version: number }
  | { readonly type: 'command'; readonly number: number; readonly command: Command };

export type ChangeOf<Type extends Change['type']> = Extract<Change, { type: Type }>;
export type CommandOf<Type extends Command['type']> = Extract<Command, { type: Type }>;

export interface Request {
  readonly node: string;
  readonly process: string;
  readonly change: Change;
}

export const STALE = 'The cluster has changed meanwhile. Try again.';
