/** Decides whether a primary's claim wins a slot that our table does not list as that primary's. */

/** What a slot is to this node when the claim arrives. */
export type Standing =
  | 'unassigned'
  /** Ours: see OwnSlot. */
  | 'served'
  | 'offered'
  | 'granted'
  | 'in-doubt'
  /** Another node owns and claims it. */
  | 'claimed'
  /** Our primary holds it without claiming it, so it would be in doubt after our promotion. */
  | 'withheld'
  /** Its owner has given it up. */
  | 'ceded';

export interface ClaimFacts {
  /** The claim's epoch is greater than the owner's, or equal while the slot migrates to the claimer. */
  readonly isNewer: boolean;
  readonly fromOurShard: boolean;
  /** The claimer's shard has a primary with a greater epoch. */
  readonly fromReplacedPrimary: boolean;
  /** The claimer is the target of the slot's grant, or in its shard, and has a newer epoch than the grant. */
  readonly redeemsGrant: boolean;
}

const newer = (claim: ClaimFacts) => claim.isNewer;

/**
 * A replaced primary of any shard may restart with its old claims. Those must not win a slot that is in doubt
 * or withheld, because our shard would delete the slot's keys.
 */
const WINS: Readonly<Record<Standing, (claim: ClaimFacts) => boolean>> = {
  unassigned: () => true,
  served: newer,
  offered: newer,
  granted: (claim) => claim.isNewer || (claim.redeemsGrant && !claim.fromOurShard),
  'in-doubt': (claim) => claim.isNewer || !(claim.fromOurShard || claim.fromReplacedPrimary),
  claimed: newer,
  withheld: (claim) => claim.isNewer || !claim.fromReplacedPrimary,
  ceded: () => true,
};

export function claimWins(standing: Standing, claim: ClaimFacts): boolean {
  return WINS[standing](claim);
}
