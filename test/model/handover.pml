/* One slot that moves between two shards of two nodes each. See docs/internals/controller-model.md. */
#include "common.pml"

/* The safety rules. The runner leaves out each in turn. */
#define SOURCE_PAUSES 1         /* the source pauses writes before it sends the rest */
#define TARGET_COMMITS 2        /* the target confirms only what it has committed */
#define CONFIRMATION_MOVE 3     /* a confirmation counts only for its move */
#define COMPLETION_MOVE 4       /* so does a request to complete */
#define SOURCE_TERM_CLOSES 5    /* a new term of the source closes the move */
#define TARGET_TERM_CLOSES 6    /* so does one of the target */
#define RESUME_AFTER_ENTRY 7    /* the source resumes only after applying the entry that closed the move */
#define DROP_AFTER_ENTRY 8      /* the target drops its import only after that */
#define SERVE_AFTER_ENTRY 9     /* the target serves only after applying the entry that completed the move */
#define DELETE_AFTER_ENTRY 10   /* the source deletes its keys only after that */
#define ONLY_PRIMARY_DELETES 11 /* a replica deletes keys only when its primary does */
#define DELETE_BEFORE_IMPORT 12 /* a deletion ends before the slot is imported again */
#define MOVE_OPENS_ONCE 13      /* the ID of a closed move is never opened again */

/* Nodes 0 and 1 are shard 0, and nodes 2 and 3 are shard 1. Both nodes of a shard are members. */
#define SHARD(node) ((node) / 2)
#define PEER(node) ((node) ^ 1)

/* Bounds: how many more may happen; at most 2 and 3. */
byte moves, failovers;

/* The agreed log. An entry is the state after a change. */
typedef Entry {
  unsigned owner : 1;
  unsigned move : 2;      /* the ID of the open move, away from the owner; 0: none */
  unsigned primaries : 2; /* a bit for each shard: which of its nodes leads */
  unsigned terms : 4      /* two bits for each shard */
}
Entry history[8];
byte last;
byte applied[4];
#define agreed history[last]
#define view(node) history[applied[node]]
#define next(node) history[applied[node] + 1]
#define PRIMARY(state, shard) (2 * (shard) + IN(shard, state.primaries))
#define TERM(state, node) ((state.terms >> 2 * SHARD(node)) & 3)
#define LEADS(node) (PRIMARY(view(node), SHARD(node)) == node)
#define OWNS(node) (view(node).owner == SHARD(node))
#define EXPORTS(node) (LEADS(node) && OWNS(node) && view(node).move != 0)
#define IMPORTS(node) (LEADS(node) && !OWNS(node) && view(node).move != 0)

/* The slot's keys: none, those from before the one write that the model follows, or those after it. */
#define NONE 0
#define OLD 1
#define NEW 2
byte keys[4];
byte shown = OLD; /* the newest keys that were acknowledged or read */
bit written;

/* Sets of primaries. */
byte paused, imported, deleting;

/* The messages on their way, as the ID of their move; 0: none. */
byte confirmation, completion;

byte n;
hidden byte i;

inline append() {
  history[last + 1].owner = agreed.owner; history[last + 1].move = agreed.move;
  history[last + 1].primaries = agreed.primaries; history[last + 1].terms = agreed.terms;
  last++
}

inline forgetMove(node) { paused = paused & ~BIT(node); imported = imported & ~BIT(node) }

inline apply() {
  if
  :: next(n).move != view(n).move || TERM(next(n), n) != TERM(view(n), n) -> forgetMove(n)
  :: else
  fi;
  deleting = (TERM(next(n), n) == TERM(view(n), n) -> deleting : deleting & ~BIT(n));
  applied[n]++;
  deleting = deleting | (LEADS(n) && !OWNS(n) && view(n).move == 0 && keys[n] != NONE) << n;
  printf("%d applies entry %d\n", n, applied[n])
}

/* A new term that n leads. If it led the last one too, it has restarted. */
inline startTerm() {
  failovers--;
  append();
  agreed.terms = agreed.terms + (1 << 2 * SHARD(n));
  agreed.move = ((agreed.owner == SHARD(n) -> RULE(SOURCE_TERM_CLOSES) : RULE(TARGET_TERM_CLOSES)) -> 0 : agreed.move);
  if
  :: PRIMARY(agreed, SHARD(n)) == n -> applied[n] = last - 1; apply()
  :: else -> agreed.primaries = agreed.primaries ^ BIT(SHARD(n))
  fi;
  printf("entry %d: %d leads a new term\n", last, n)
}

#define SERVES(node) (LEADS(node) && (OWNS(node) || IN(node, imported) && !RULE(SERVE_AFTER_ENTRY)))
#define ACCEPTS(node) (SERVES(node) && !IN(node, paused))
/* A primary whose replica has applied a later term cannot commit. */
#define CAN_COMMIT(node) (ACCEPTS(node) && TERM(view(PEER(node)), node) <= TERM(view(node), node))
#define IN_SAME_TERM(node) (TERM(view(PEER(node)), node) == TERM(view(node), node))
#define TARGET PRIMARY(view(n), 1 - SHARD(n))

/* Commits as early as possible, and forgets what can no longer matter. */
inline settle() {
  for (i : 0 .. 3) {
    shown = (SERVES(i) && IN_SAME_TERM(i) && keys[i] == NEW && keys[PEER(i)] == NEW -> NEW : shown);
    /* A replica applies at once the entries that do not concern it. */
    do
    :: applied[i] < last && !LEADS(i) && TERM(next(i), i) == TERM(view(i), i) && RULE(ONLY_PRIMARY_DELETES) -> applied[i]++
    :: else -> break
    od
  }
  i = 0;
  do
  :: i < applied[0] && i < applied[1] && i < applied[2] && i < applied[3] ->
     history[i].owner = 0; history[i].move = 0; history[i].primaries = 0; history[i].terms = 0; i++
  :: else -> break
  od;
  completion = (completion == agreed.move || !RULE(COMPLETION_MOVE) || !RULE(MOVE_OPENS_ONCE) -> completion : 0);
  n = 0
}

inline check() {
  PROPERTY(keys[2 * agreed.owner] >= shown && keys[2 * agreed.owner + 1] >= shown, "a member of the owner lacks a shown write");
  PROPERTY(!((CAN_COMMIT(0) || CAN_COMMIT(1)) && (CAN_COMMIT(2) || CAN_COMMIT(3))), "two shards accept writes")
}

active proctype handover() {
  atomic {
    PARAMETER(without, "WITHOUT");
    PARAMETER(moves, "MOVES");
    PARAMETER(failovers, "FAILOVERS");
    keys[0] = OLD; keys[1] = OLD
  }
  do
  :: atomic {
    if :: n = 0 :: n = 1 :: n = 2 :: n = 3 fi;
    if
    /* Any node. */
    :: d_step { applied[n] < last -> apply() }
    :: d_step { ACCEPTS(n) && !written ->
         written = true; keys[n] = NEW;
         printf("%d writes\n", n) }
    :: d_step { LEADS(n) && IN_SAME_TERM(n) && keys[PEER(n)] != keys[n] ->
         keys[PEER(n)] = keys[n];
         printf("%d replicates\n", n) }
    :: d_step { IN(n, deleting) ->
         deleting = deleting & ~BIT(n); keys[n] = NONE;
         printf("%d deletes the keys\n", n) }

    /* The source. */
    :: d_step { EXPORTS(n) && IMPORTS(TARGET) && view(TARGET).move == view(n).move && !IN(TARGET, imported) &&
         !(IN(TARGET, deleting) && RULE(DELETE_BEFORE_IMPORT)) ->
         paused = paused | RULE(SOURCE_PAUSES) << n;
         imported = imported | BIT(TARGET); keys[TARGET] = keys[n];
         printf("%d sends the keys to %d\n", n, TARGET) }
    :: d_step { EXPORTS(n) && confirmation != 0 && (confirmation == view(n).move || !RULE(CONFIRMATION_MOVE)) ->
         completion = view(n).move; confirmation = 0;
         printf("%d asks to complete move %d\n", n, completion) }

    /* The target. */
    :: d_step { IN(n, imported) && (IN_SAME_TERM(n) && keys[PEER(n)] == keys[n] || !RULE(TARGET_COMMITS)) ->
         confirmation = view(n).move;
         printf("%d confirms move %d\n", n, confirmation) }

    /* Steps that a rule forbids. */
    :: d_step { !RULE(RESUME_AFTER_ENTRY) && IN(n, paused) -> forgetMove(n); printf("%d resumes\n", n) }
    :: d_step { !RULE(DROP_AFTER_ENTRY) && IN(n, imported) ||
         !RULE(DELETE_AFTER_ENTRY) && IN(n, paused) && completion != 0 ||
         !RULE(ONLY_PRIMARY_DELETES) && !LEADS(n) && !OWNS(n) && view(n).move == 0 ->
         keys[n] = NONE;
         printf("%d deletes the keys\n", n) }

    /* The leader of the log. A request to open or close may arrive at any time. */
    :: d_step { n == 0 && agreed.move == 0 && moves > 0 ->
         append(); agreed.move = (RULE(MOVE_OPENS_ONCE) -> moves : 1); moves--;
         printf("entry %d opens move %d\n", last, agreed.move) }
    :: d_step { n == 0 && agreed.move != 0 ->
         append(); agreed.move = 0;
         printf("entry %d closes the move\n", last) }
    :: d_step { n == 0 && agreed.move != 0 && completion != 0 ->
         append(); agreed.move = 0; agreed.owner = 1 - agreed.owner; completion = 0;
         printf("entry %d gives the slot to shard %d\n", last, agreed.owner) }
    :: d_step { failovers > 0 -> startTerm() }
    :: d_step { failovers > 0 && n == PRIMARY(agreed, 1 - agreed.owner) ->
         /* The shard that does not own the slot may even lose every copy. */
         keys[n] = NONE; keys[PEER(n)] = NONE;
         printf("shard %d loses its files\n", SHARD(n));
         startTerm() }
    :: else
    fi;
    d_step { settle(); check() }
  }
  od
}
