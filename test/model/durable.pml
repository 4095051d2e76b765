/*
 * A model of durable-replication (docs/internals/durable-replication.md). `npm run test:model` checks it.
 *
 * Nodes 0 to 2 are one shard, and node 0 leads it at first. B and C are the keepers of the two other shards. NEW_B may
 * replace B. The model follows one write, which represents any write. check() asserts the property.
 *
 * Abstractions:
 * - Any node may become a primary at any time, as if every vote were granted. The rule on votes is checked in step 2.
 * - A node may take any unused ballot above its promise.
 * - A request carries only its round's entry. It may be lost, and its answer may count long after it was given.
 *   A round ends in the same step as its last answer. Nodes that count only if their whole shard answers are asked together.
 * - Other messages only spread records that were written. A record matters when a round ends, so a node may learn any then.
 * - Replicas get the write at once or never, and a joining replica gets it as it joins. It is committed as early as possible.
 * - A full sync and a start with incomplete files are the same event: the data is lost, and the copy ID changes.
 *
 * Left out: TAKEOVER and records without members, which give up the guarantee; slot migration; changes to the set of shards.
 */

/* Bounds on a run. */
#ifndef BALLOTS
#define BALLOTS 2 /* after the first leader's; at most 3 */
#endif
#ifndef CHANGES
#define CHANGES 1 /* members added or removed; at most 3 */
#endif
#ifndef LOSSES
#define LOSSES 1 /* 0 or 1 */
#endif
#ifndef REPLACE_KEEPER
#define REPLACE_KEEPER 0
#endif

/* Each of these disables one rule of the protocol. */
#ifndef NO_VOTE_RULE
#define NO_VOTE_RULE 0 /* a node that is not a member may lead */
#endif
#ifndef NO_CONFIRMATION
#define NO_CONFIRMATION 0 /* a leader stops waiting for a replica before its removal is confirmed */
#endif
#ifndef NO_OWN_KEEPER_RULE
#define NO_OWN_KEEPER_RULE 0 /* a replaced keeper of this shard still counts */
#endif
#ifndef NO_OTHER_KEEPER_RULE
#define NO_OTHER_KEEPER_RULE 0 /* B still counts after it was replaced */
#endif

#define B 3
#define C 4
#define NEW_B 5
#define NODES 6
#define BIT(n) (1 << (n))
#define IN(set, n) (((set) & BIT(n)) != 0)
#define MAX(a, b) ((a) > (b) -> (a) : (b))

/* Records compare as numbers. A member is a bit: 0 to 2 for the first copies, and 3 for the copy after a loss. */
#define RECORD(ballot, version, members) (((ballot) << 6) | ((version) << 4) | (members))
#define BALLOT(r) ((r) >> 6)
#define VERSION(r) (((r) >> 4) & 3)
#define MEMBERS(r) ((r) & 15)
#define COPY(n) (lostNode == (n) -> 8 : BIT(n))
#define NONE 7

mtype = { replica, idle, promising, recording, leading };

/* In nodes.conf. The ballot of a primary that is not idle is its promise. */
byte promise[NODES];
byte record[NODES];
byte keepers = BIT(0) | BIT(B) | BIT(C);
byte knowsNewB; /* the nodes that have the record of NEW_B for its shard */

/* The current round of a node (quorum.ts). Answers are on their way until the round ends. */
byte answered[NODES];
byte keeperBallots[NODES]; /* the ballots under which the answering nodes were this shard's keeper */
byte otherKeepers[NODES]; /* B and NEW_B, if they answered as keepers; for NEW_B also a node in step 3 and its predecessor */
byte heardRecord[NODES];
byte heardNewB; /* the nodes with an answer that has the record of NEW_B */
byte heardPromise; /* of NEW_B */
byte predecessor[3]; /* a set of at most one node */

mtype phase[3];
byte waitsFor[3]; /* copies (in-sync-set.ts) */

/* Replication. Promotions are numbered. A partial sync never leads back to the history of an earlier promotion. */
byte history[3];
byte promotions;
byte hasWrite;
byte writer = NONE; /* the leader that ran the write */
byte acks; /* the copies that have acknowledged it, while it is held */
bool isHeld;
byte commitBallot = NONE;

byte owner[4]; /* of each ballot */
byte written[7]; /* the records after the first */
byte writtenCount;
byte changes;
byte lostNode = NONE;

hidden byte newest, keeper, shards, i;

/* Every leader with a later ballot has the acknowledged write. A replaced leader may serve stale reads, but must not commit. */
inline check() {
  for (i : 0 .. 2) {
    assert(commitBallot == NONE || phase[i] != leading || promise[i] < commitBallot || IN(hasWrite, i))
  }
  skip
}

inline clearRound(n) {
  answered[n] = 0;
  keeperBallots[n] = 0;
  otherKeepers[n] = 0;
  heardRecord[n] = 0;
  heardNewB = heardNewB & ~BIT(n)
}

inline suspend(n, next) {
  clearRound(n);
  phase[n] = next;
  predecessor[n] = 0;
  waitsFor[n] = 0;
  if
  :: writer == n -> isHeld = false; acks = 0
  :: else
  fi;
  skip
}

inline tryCommit(n) {
  if
  :: isHeld && writer == n && (waitsFor[n] & ~acks) == 0 -> commitBallot = promise[n]; isHeld = false; acks = 0
  :: else
  fi;
  check()
}

inline mergeRecord(n, r) {
  record[n] = MAX(record[n], r);
  if
  :: n < 3 && owner[BALLOT(record[n])] != n -> keepers = keepers & ~BIT(n)
  :: else
  fi
}

inline writeRecord(n, r) {
  record[n] = r;
  written[writtenCount] = record[n];
  writtenCount++;
  clearRound(n)
}

/* Node x sends its state to n. */
inline answer(n, x) {
  answered[n] = answered[n] | BIT(x);
  if
  :: x < 3 && IN(keepers, x) -> keeperBallots[n] = keeperBallots[n] | BIT(BALLOT(record[x]))
  :: (x == B || x == NEW_B) && IN(keepers, x) -> otherKeepers[n] = otherKeepers[n] | BIT(x)
  :: n == NEW_B && x < 3 && predecessor[x % 3] != 0 -> otherKeepers[n] = otherKeepers[n] | BIT(x) | predecessor[x]
  :: else
  fi;
  if
  :: record[x] > record[n] -> heardRecord[n] = MAX(heardRecord[n], record[x])
  :: else
  fi;
  if
  :: IN(knowsNewB, x) && !IN(knowsNewB, n) -> heardNewB = heardNewB | BIT(n)
  :: else
  fi
}

/* Sets `keeper` to this shard's keeper, as a set, if it counts for n, whose newest record is `newest` (keeperOf). */
inline findKeeper(n) {
  keeper = 0;
  for (i : 0 .. BALLOTS) {
    if
    :: (i == BALLOT(newest) || NO_OWN_KEEPER_RULE) && owner[i] != NONE &&
       (owner[i] == n -> IN(keepers, n) : IN(keeperBallots[n], i)) -> keeper = BIT(owner[i])
    :: else
    fi
  }
}

#define ALL_ANSWERED(n, nodes) (((answered[n] | BIT(n)) & (nodes)) == (nodes))
#define KNOWS_NEW_B(n) IN(knowsNewB | heardNewB, n)

/* Sets `shards` to the number of shards that have answered n (hasStored). */
inline countShards(n) {
  findKeeper(n);
  shards = (keeper != 0 || ALL_ANSWERED(n, 7) || (answered[n] & predecessor[n]) != 0) +
    ((IN(otherKeepers[n], B) && (!KNOWS_NEW_B(n) || NO_OTHER_KEEPER_RULE)) || IN(otherKeepers[n], NEW_B) ||
     ALL_ANSWERED(n, BIT(B) | BIT(NEW_B))) +
    IN(answered[n], C)
}

inline endRound(n) {
  knowsNewB = knowsNewB | (heardNewB & BIT(n));
  clearRound(n)
}

/* An election, or a new ballot of a node that stays a primary. */
inline begin(n, ballot, isElection) {
  d_step {
    ballot <= BALLOTS && ballot > promise[n] && owner[ballot] == NONE && (isElection || phase[n] != replica);
    if
    :: isElection -> promotions++; history[n] = promotions
    :: else
    fi;
    suspend(n, promising);
    owner[ballot] = n;
    promise[n] = ballot
  }
}

/* While B and C are interchangeable, only B is asked, by symmetry. */
#define ALIKE_FOR(n) (IN(answered[n], B) == IN(answered[n], C))
#define ARE_ALIKE \
  (!REPLACE_KEEPER && promise[B] == promise[C] && record[B] == record[C] && ALIKE_FOR(0) && ALIKE_FOR(1) && ALIKE_FOR(2))

inline request(n, x) {
  promise[x] = promise[n];
  if
  :: x < 3 && phase[x] != replica -> suspend(x, idle)
  :: else
  fi;
  if
  :: phase[n] != promising -> mergeRecord(x, record[n])
  :: else
  fi;
  answer(n, x)
}

#define FIRST ((n + 1) % 3)
#define SECOND ((n + 2) % 3)
#define IS_CANDIDATE(n) (phase[n] == promising || phase[n] == recording)
#define IS_REMOVING(n) (phase[n] == leading && waitsFor[n] != (MEMBERS(record[n]) & ~COPY(n)))
/* The answer of x can count without those of the other nodes of its shard, or completes them. */
#define COUNTS(n, x) \
  (IN(keepers | predecessor[n], x) || (x == B && IN(answered[n], NEW_B)) || \
   (x == NEW_B && IN(knowsNewB, NEW_B) && IN(answered[n], B)) || (x == B && !IN(keepers, NEW_B)))

/* A leader counts for its own shard, so it needs no answers from there. */
inline ask(n, x) {
  d_step {
    x != n && COUNTS(n, x) && (x != C || !ARE_ALIKE) && promise[x] <= promise[n] &&
    (IS_CANDIDATE(n) || (IS_REMOVING(n) && x >= 3));
    request(n, x)
  }
}

#define MAY_ANSWER(x) (IN(answered[n], x) || promise[x] <= promise[n])

inline askOwnShard(n) {
  d_step {
    IS_CANDIDATE(n) && !ALL_ANSWERED(n, 7) && MAY_ANSWER(FIRST) && MAY_ANSWER(SECOND);
    if
    :: !IN(answered[n], FIRST) -> request(n, FIRST)
    :: else
    fi;
    if
    :: !IN(answered[n], SECOND) -> request(n, SECOND)
    :: else
    fi;
    skip
  }
}

/* Step 2 ends if a majority has answered, and step 3 begins. The node has also received written[k], or nothing if that is 0. */
inline promised(n, k) {
  d_step {
    phase[n] == promising && k <= writtenCount && BALLOT(written[k]) < promise[n];
    newest = MAX(record[n], heardRecord[n]);
    newest = MAX(newest, written[k]);
    countShards(n);
    if
    :: shards >= 2 ->
      mergeRecord(n, newest);
      endRound(n);
      if
      :: (MEMBERS(newest) & COPY(n)) != 0 || NO_VOTE_RULE ->
        phase[n] = recording;
        predecessor[n] = keeper & ~BIT(n);
        writeRecord(n, RECORD(promise[n], 0, MEMBERS(newest) | COPY(n)))
      :: else -> phase[n] = idle
      fi
    :: else
    fi;
    skip
  }
}

/* Step 3 or step 5 ends. */
inline recorded(n) {
  d_step {
    newest = record[n];
    countShards(n);
    if
    :: shards >= 2 ->
      endRound(n);
      phase[n] = leading;
      predecessor[n] = 0;
      keepers = keepers | BIT(n);
      waitsFor[n] = MEMBERS(record[n]) & ~COPY(n);
      tryCommit(n)
    :: else
    fi;
    skip
  }
}

/* The leader with the last ballot is excluded: it has no successor that its actions could affect. */
#define MAY_BE_REPLACED(n) (phase[n] == leading && promise[n] < BALLOTS)
#define MAY_CHANGE(n) (MAY_BE_REPLACED(n) && changes < CHANGES)
#define CHANGED(n, copy) RECORD(promise[n], VERSION(record[n]) + 1, MEMBERS(record[n]) ^ (copy))

inline remove(n, copy) {
  d_step {
    MAY_CHANGE(n) && copy != COPY(n) && (MEMBERS(record[n]) & copy) != 0;
    changes++;
    writeRecord(n, CHANGED(n, copy));
    waitsFor[n] = (NO_CONFIRMATION -> waitsFor[n] & ~copy : waitsFor[n]);
    tryCommit(n)
  }
}

#define MAY_FOLLOW(x, n) (x != n && history[x] <= history[n])

/* Node x steps down if it must, and catches up with n. */
inline follow(x, n) {
  suspend(x, replica);
  history[x] = history[n];
  if
  :: IN(hasWrite, n) -> hasWrite = hasWrite | BIT(x); acks = (isHeld && writer == n -> acks | COPY(x) : acks)
  :: else
  fi;
  skip
}

inline add(n, x) {
  d_step {
    MAY_CHANGE(n) && MAY_FOLLOW(x, n) && (waitsFor[n] & COPY(x)) == 0;
    changes++;
    follow(x, n);
    waitsFor[n] = waitsFor[n] | COPY(x);
    writeRecord(n, CHANGED(n, COPY(x)))
  }
}

#define MAY_ACK(x) (MAY_FOLLOW(x, n) && (waitsFor[n] & COPY(x)) != 0)

/* The write reaches some of the replicas that are waited for. A write that n has inherited is committed likewise (step 4). */
inline write(n, toFirst, toSecond) {
  d_step {
    MAY_BE_REPLACED(n) && writer == NONE && (!toFirst || MAY_ACK(FIRST)) && (!toSecond || MAY_ACK(SECOND));
    writer = n;
    isHeld = true;
    hasWrite = BIT(n);
    if
    :: toFirst -> follow(FIRST, n)
    :: else
    fi;
    if
    :: toSecond -> follow(SECOND, n)
    :: else
    fi;
    tryCommit(n)
  }
}

/* A run ends when the write can no longer be committed, or no later leader can follow. */
#define IS_ACTIVE(n) (phase[n] != replica && phase[n] != idle)
#define IS_ALIVE(b) (b <= BALLOTS && (owner[b] == NONE || (IS_ACTIVE(owner[b]) && promise[owner[b]] == b)))
#define ALIVE_BALLOTS (IS_ALIVE(0) | IS_ALIVE(1) << 1 | IS_ALIVE(2) << 2 | IS_ALIVE(3) << 3)
#define IS_OPEN \
  (commitBallot != NONE -> ALIVE_BALLOTS >> commitBallot > 1 : \
   (writer == NONE || isHeld) && IS_ALIVE(0) + IS_ALIVE(1) + IS_ALIVE(2) + IS_ALIVE(3) >= 2)

proctype node(byte n) provided (IS_OPEN) {
  do
  :: begin(n, 1, true) :: begin(n, 2, true) :: begin(n, 3, true)
  :: begin(n, 1, false) :: begin(n, 2, false) :: begin(n, 3, false)
  :: atomic {
      if
      :: ask(n, 0) :: ask(n, 1) :: ask(n, 2) :: ask(n, B) :: ask(n, C) :: ask(n, NEW_B) :: askOwnShard(n)
      fi;
      if
      :: promised(n, 0) :: promised(n, 1) :: promised(n, 2) :: promised(n, 3) :: promised(n, 4) :: promised(n, 5)
      :: phase[n] != promising -> recorded(n)
      fi
    }
  :: remove(n, 1) :: remove(n, 2) :: remove(n, 4) :: remove(n, 8)
  :: add(n, 0) :: add(n, 1) :: add(n, 2)
  :: write(n, false, false) :: write(n, false, true) :: write(n, true, false) :: write(n, true, true)
  :: d_step { /* The node loses its data, and keeps nodes.conf. */
      LOSSES > 0 && lostNode == NONE;
      lostNode = n;
      hasWrite = hasWrite & ~BIT(n);
      history[n] = 0;
      suspend(n, (phase[n] == replica -> replica : idle))
    }
  od
}

inline requestByNewB(x) {
  knowsNewB = knowsNewB | BIT(NEW_B) | BIT(x);
  keepers = (x == B -> keepers & ~BIT(B) : keepers);
  heardPromise = MAX(heardPromise, promise[x]);
  answer(NEW_B, x)
}

inline askForNewB(x) {
  d_step {
    !IN(keepers, NEW_B) && (IN(keepers | predecessor[0] | predecessor[1] | predecessor[2], x) || (x < 3 && predecessor[x % 3] != 0)) &&
    (x < 3 || !IN(answered[NEW_B], x));
    requestByNewB(x)
  }
}

inline askShardForNewB() {
  d_step {
    !IN(keepers, NEW_B) && !ALL_ANSWERED(NEW_B, 7);
    requestByNewB(0);
    requestByNewB(1);
    requestByNewB(2)
  }
}

#define PAIR (otherKeepers[NEW_B] & 7)
#define PAIR_ANSWERED (IN(PAIR, owner[BALLOT(newest)]) && BALLOT(newest) > 0 && ALL_ANSWERED(NEW_B, PAIR))

/* B is the predecessor, so its answer counts for its shard. */
inline recordedByNewB(k) {
  d_step {
    !IN(keepers, NEW_B) && k <= writtenCount;
    newest = MAX(record[NEW_B], heardRecord[NEW_B]);
    newest = MAX(newest, written[k]);
    findKeeper(NEW_B);
    if
    :: (keeper != 0 || ALL_ANSWERED(NEW_B, 7) || PAIR_ANSWERED) + IN(answered[NEW_B], B) + IN(answered[NEW_B], C) >= 2 ->
      record[NEW_B] = MAX(record[NEW_B], heardRecord[NEW_B]);
      promise[NEW_B] = MAX(promise[NEW_B], heardPromise);
      keepers = keepers | BIT(NEW_B);
      heardPromise = 0;
      clearRound(NEW_B)
    :: else
    fi;
    skip
  }
}

/* Step 3 of NEW_B in its own shard. */
proctype newKeeper() provided (IS_OPEN) {
  do
  :: atomic {
      if
      :: askForNewB(0) :: askForNewB(1) :: askForNewB(2) :: askForNewB(B) :: askForNewB(C) :: askShardForNewB()
      fi;
      if
      :: recordedByNewB(0) :: recordedByNewB(1) :: recordedByNewB(2)
      :: recordedByNewB(3) :: recordedByNewB(4) :: recordedByNewB(5)
      fi
    }
  od
}

init {
  atomic {
    if
    :: record[0] = RECORD(0, 0, 7)
    :: record[0] = RECORD(0, 0, 3) /* node 2 is out of sync */
    fi;
    d_step {
      for (i : 1 .. NODES - 1) { record[i] = record[0] }
      for (i : 1 .. 3) { owner[i] = NONE }
      phase[0] = leading;
      phase[1] = replica;
      phase[2] = replica;
      waitsFor[0] = MEMBERS(record[0]) & ~COPY(0)
    }
    run node(0);
    run node(1);
    run node(2);
    if
    :: REPLACE_KEEPER -> run newKeeper()
    :: else
    fi
  }
}
