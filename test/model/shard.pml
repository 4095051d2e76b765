/* One shard of three nodes, and one write that stands for any write. See docs/internals/controller-model.md. */
#include "common.pml"

/* The safety rules. The runner leaves out each in turn. */
#define START_FIRST 1           /* a process acts only after its start entry */
#define START_DEMOTES 2         /* the start entry makes a member a candidate */
#define INCOMPLETE_STAYS 3      /* a clean restart does not make an incomplete copy complete */
#define WAIT_FOR_MEMBERS 4      /* a commit needs every member */
#define WAIT_FOR_JOINERS 5      /* and every replica that the primary has asked to add */
#define WAIT_FOR_REMOVAL 6      /* and every member that it has only asked to remove */
#define WAIT_FOR_CANDIDATES 7   /* nothing commits while there are candidates */
#define WAIT_FOR_MINIMUM 8      /* nothing commits below min-replicas-to-write */
#define SHOW_COMMITTED 9        /* a new primary shows nothing until its log is committed */
#define JOINER_HAS_COMMITS 10   /* a joiner has what the primary has committed */
#define JOINER_HAS_OLD_TERMS 11 /* and what the primary had when its term began */
#define ACK_INCARNATION 12      /* an acknowledgement counts only for its incarnation */
#define ACK_TERM 13             /* and only in its term */
#define REQUEST_TERM 14         /* a request of an earlier term is refused */
#define REQUEST_VERSION 15      /* so is one for an earlier version of the shard */
#define REQUEST_INCARNATION 16  /* so is one that names an earlier incarnation */
#define KEEP_CANDIDATES 17      /* below min-replicas-to-write, removed members become candidates */
#define ELECT_HOLDER 18         /* a new primary is a member or a candidate */
#define RECOVER_COMPLETE 19     /* a candidate leads only with a complete copy */
#define MEMBER_KEEPS_DATA 20    /* a member does not discard its data */
#define CANDIDATE_KEEPS_DATA 21 /* nor does a candidate */
#define JOINER_KEEPS_DATA 22    /* nor does a replica that has acknowledged in this term */
#define RENEW_UNDER_PRIMARY 23  /* a new incarnation for a full sync needs another node as the primary */
#define WAIT_FOR_LEAVERS 24     /* a member that has left stays a candidate, so nothing commits until it is dropped */

#define NOBODY 3
#define COUNT(set) (IN(0, set) + IN(1, set) + IN(2, set))

/* Bounds. MEMBERS is the size of the first in-sync set; 0: any. */
byte entries;  /* that may still be appended; at most 6 */
byte minimum;  /* min-replicas-to-write */

/* The agreed log. An entry is the state after a change. Sets of nodes are bit masks. */
typedef Entry {
  unsigned primary : 2;
  unsigned term : 3;
  unsigned version : 3;
  unsigned members : 3;
  unsigned candidates : 3;
  unsigned incarnations : 9 /* three bits for each node */
}
Entry history[7];
byte last;
byte applied[3];
#define agreed history[last]
#define view(node) history[applied[node]]
#define INCARNATION(state, node) ((state.incarnations >> 3 * (node)) & 7)
#define LEADS(node) (view(node).primary == node)

/* The write. */
bit written;
bit shown;        /* it was acknowledged or read */
byte holders;     /* the nodes that have it */
byte uncommitted; /* its author, while that leads the same term and has not committed it */

byte incomplete; /* nodes whose files say that they may lack writes */
byte pledged;    /* replicas that have acknowledged in their term and incarnation */
byte acked[3];   /* for a primary: the replicas that have acknowledged the write */
byte joining[3]; /* for a primary: the replicas that it has asked to add */
byte leaving[3]; /* for a primary: the members that it has asked to remove; empty under WAIT_FOR_REMOVAL */
byte stopped;    /* members that have left and stay candidates; empty under WAIT_FOR_LEAVERS */
byte lostFiles;  /* restarts with incomplete files */
byte givenUp;    /* copies that members and candidates gave up for a full sync */

/* The request to change the set that is on its way; none if it has no members. */
Entry request;

/* The acting node, and the other choices of a step. */
byte n, other, set;
hidden byte i;

inline copy(to, from) {
  to.primary = from.primary; to.term = from.term; to.version = from.version;
  to.members = from.members; to.candidates = from.candidates; to.incarnations = from.incarnations
}

inline clear(state) {
  state.primary = 0; state.term = 0; state.version = 0;
  state.members = 0; state.candidates = 0; state.incarnations = 0
}

inline append() { copy(history[last + 1], agreed); last++; entries-- }

inline stopLeading(node) {
  acked[node] = 0; joining[node] = 0; leaving[node] = 0;
  uncommitted = uncommitted & ~BIT(node)
}

#define next(node) history[applied[node] + 1]
#define RENEWED(node, whom) (INCARNATION(next(node), whom) != INCARNATION(view(node), whom))
#define RENEWED_SET(node) (RENEWED(node, 0) | RENEWED(node, 1) << 1 | RENEWED(node, 2) << 2)
#define PLACE(state, node) (IN(node, state.members) + 2 * IN(node, state.candidates))

inline apply() {
  if
  :: next(n).term != view(n).term ->
     set = acked[n];
     stopLeading(n);
     acked[n] = (RULE(ACK_TERM) -> 0 : set);
     pledged = pledged & ~BIT(n);
     shown = shown || (!RULE(SHOW_COMMITTED) && next(n).primary == n && IN(n, holders))
  :: else
  fi;
  set = RENEWED_SET(n);
  pledged = pledged & ~(set & BIT(n));
  acked[n] = acked[n] & ~(RULE(ACK_INCARNATION) -> set : 0);
  joining[n] = (next(n).version == view(n).version -> joining[n] & ~set : 0);
  leaving[n] = (next(n).version == view(n).version -> leaving[n] : 0);
  applied[n]++;
  incomplete = incomplete & (view(n).candidates | ~BIT(n));
  printf("%d applies entry %d\n", n, applied[n])
}

/* Replica r can send primary p an acknowledgement that counts. One that is ahead needs a full sync first. */
#define FOLLOWS(r, p) (r != p && LEADS(p) && view(r).primary == p && view(r).term == view(p).term && \
  INCARNATION(view(r), r) == INCARNATION(view(p), r) && IN(r, holders) <= IN(p, holders))

#define MUST_HAVE_WRITE(p) (IN(p, holders) && !IN(p, uncommitted) && RULE(JOINER_HAS_COMMITS) && \
  (RULE(JOINER_HAS_OLD_TERMS) || view(p).term == 0))

inline ask(wanted) {
  copy(request, view(n));
  request.members = wanted;
  printf("%d asks for the set %d\n", n, request.members)
}

#define SAME_INCARNATION(node) (!IN(node, request.members) || INCARNATION(request, node) == INCARNATION(agreed, node))
#define REQUEST_IS_CURRENT ( \
  (request.term == agreed.term -> request.version == agreed.version || !RULE(REQUEST_VERSION) : !RULE(REQUEST_TERM)) && \
  (SAME_INCARNATION(0) && SAME_INCARNATION(1) && SAME_INCARNATION(2) || !RULE(REQUEST_INCARNATION)))

/* `keeps`: the removed members are stopping. They stay candidates, like the earlier ones, whatever the minimum is. */
inline changeSet(keeps) {
  append();
  agreed.version++;
  agreed.candidates = (keeps || COUNT(request.members) <= minimum && RULE(KEEP_CANDIDATES) ->
    (agreed.candidates | agreed.members) & ~request.members : 0);
  stopped = (keeps && !RULE(WAIT_FOR_LEAVERS) -> stopped | agreed.members & ~request.members : stopped);
  agreed.members = request.members;
  clear(request);
  printf("entry %d: the set is %d, the candidates are %d\n", last, agreed.members, agreed.candidates)
}

#define MAY_LEAD (IN(n, agreed.candidates) -> !IN(n, incomplete) || !RULE(RECOVER_COMPLETE) : \
  IN(n, agreed.members) || !RULE(ELECT_HOLDER))

inline startTerm(newMembers) {
  append();
  agreed.term++; agreed.version++;
  agreed.primary = n;
  agreed.candidates = (agreed.candidates | agreed.members) & ~(newMembers);
  agreed.members = newMembers;
  printf("entry %d: %d leads the set %d\n", last, n, agreed.members)
}

/* A new incarnation of n, which stays a candidate or does not. */
inline renew(staysCandidate) {
  append();
  agreed.incarnations = agreed.incarnations + (1 << 3 * n);
  agreed.version = agreed.version + (PLACE(agreed, n) != 0);
  agreed.candidates = (staysCandidate -> agreed.candidates | agreed.members & BIT(n) : agreed.candidates & ~BIT(n));
  agreed.members = agreed.members & ~BIT(n);
  agreed.term = agreed.term + (agreed.primary == n);
  agreed.primary = (agreed.primary == n -> NOBODY : agreed.primary)
}

inline restart(losesFiles) {
  stopLeading(n);
  pledged = pledged & ~BIT(n);
  if
  :: losesFiles -> lostFiles++; holders = holders & ~BIT(n); incomplete = incomplete | BIT(n)
  :: else -> incomplete = incomplete & ~(RULE(INCOMPLETE_STAYS) -> 0 : BIT(n))
  fi;
  if
  :: RULE(START_FIRST) ->
     set = agreed.members;
     renew(true);
     agreed.members = (RULE(START_DEMOTES) -> agreed.members : set);
     applied[n] = last;
     incomplete = incomplete & (agreed.candidates | ~BIT(n))
  :: else -> entries--
  fi;
  printf("entry %d: %d restarts; loses its files: %d\n", last, n, losesFiles)
}

#define MAY_DISCARD (view(n).primary != NOBODY && !LEADS(n) && \
  !(IN(n, view(n).members) && RULE(MEMBER_KEEPS_DATA)) && \
  !(IN(n, view(n).candidates) && RULE(CANDIDATE_KEEPS_DATA)) && \
  !(IN(n, pledged) && !IN(n, view(n).members) && RULE(JOINER_KEEPS_DATA)))

#define REQUIRED(p) (((RULE(WAIT_FOR_MEMBERS) -> view(p).members & ~leaving[p] : 0) | \
  (RULE(WAIT_FOR_JOINERS) -> joining[p] : 0)) & ~BIT(p))
#define COMMITS(p) (LEADS(p) && IN(p, holders) && (REQUIRED(p) & ~acked[p]) == 0 && \
  ((view(p).candidates & ~stopped) == 0 || !RULE(WAIT_FOR_CANDIDATES)) && \
  (COUNT(view(p).members) > minimum || !RULE(WAIT_FOR_MINIMUM)))

/* Commits as early as possible, and forgets what can no longer matter. */
inline settle() {
  for (i : 0 .. 2) {
    if
    :: COMMITS(i) -> shown = true; uncommitted = uncommitted & ~BIT(i)
    :: else
    fi;
    /* A replica applies at once the entries that do not concern it. */
    do
    :: applied[i] < last && !LEADS(i) && next(i).term == view(i).term && !RENEWED(i, i) &&
       PLACE(next(i), i) == PLACE(view(i), i) -> applied[i]++
    :: else -> break
    od
  }
  i = 0;
  do
  :: i < applied[0] && i < applied[1] && i < applied[2] -> clear(history[i]); i++
  :: else -> break
  od;
  n = 0; other = 0; set = 0
}

/* The nodes that may be made the primary at any time. */
#define ELECTABLE (agreed.members | agreed.candidates & ~incomplete)

inline check() {
  PROPERTY(!shown || (ELECTABLE & ~holders) == 0, "a node that may lead lacks a shown write");
  PROPERTY(!shown || ELECTABLE != 0 || lostFiles > 0 && lostFiles + givenUp > minimum, "no complete copy may lead")
}

/*
 * Runs that need not go on. A request that is refused, lost or never decided only makes the primary wait for more, so
 * the run without that request covers this one.
 */
#define REDUNDANT (request.members != 0 && (entries == 0 || !REQUEST_IS_CURRENT) || written && holders == 0)

inline forget() {
  for (i : 0 .. 6) { clear(history[i]) }
  for (i : 0 .. 2) { applied[i] = 0; stopLeading(i) }
  clear(request); stopped = 0;
  entries = 0; last = 0; written = 0; shown = 0; holders = 0; incomplete = 0; pledged = 0; lostFiles = 0; givenUp = 0
}

active proctype shard() {
  atomic {
    PARAMETER(without, "WITHOUT");
    PARAMETER(entries, "ENTRIES");
    PARAMETER(minimum, "MINIMUM");
    PARAMETER(set, "MEMBERS");
    if
    :: set == 0 -> if :: set = 1 :: set = 2 :: set = 3 fi
    :: else
    fi;
    agreed.members = BIT(set) - 1;
    set = 0;
    printf("0 leads the set %d\n", agreed.members)
  }
  do
  :: atomic {
    if :: n = 0 :: n = 1 :: n = 2 fi;
    if
    /* Node n. */
    :: d_step { applied[n] < last -> apply() }
    :: d_step { LEADS(n) && !written ->
         written = true; holders = BIT(n); uncommitted = BIT(n);
         printf("%d writes\n", n) }
    :: d_step { view(n).primary != NOBODY && FOLLOWS(n, view(n).primary) &&
         IN(view(n).primary, holders) && !IN(n, acked[view(n).primary] & holders) ->
         holders = holders | BIT(n); pledged = pledged | BIT(n);
         acked[view(n).primary] = acked[view(n).primary] | BIT(n);
         printf("%d acknowledges the write to %d\n", n, view(n).primary) }
    :: d_step { IN(n, holders) && MAY_DISCARD ->
         holders = holders & ~BIT(n);
         printf("%d discards its data\n", n) }
    :: LEADS(n) && entries > 0 && request.members == 0 ->
       if :: other = (n + 1) % 3 :: other = (n + 2) % 3 fi;
       if
       :: d_step { IN(other, view(n).members) ->
            ask(view(n).members & ~BIT(other));
            leaving[n] = (RULE(WAIT_FOR_REMOVAL) -> 0 : BIT(other)) }
       :: d_step { !IN(other, view(n).members) && IN(other, acked[n]) ->
            joining[n] = joining[n] | BIT(other);
            ask(view(n).members | BIT(other)) }
       :: d_step { !IN(other, view(n).members | acked[n]) && FOLLOWS(other, n) && !MUST_HAVE_WRITE(n) ->
            pledged = pledged | BIT(other); joining[n] = joining[n] | BIT(other);
            ask(view(n).members | BIT(other)) }
       :: d_step { !IN(other, view(n).members) -> ask(view(n).members) }
       fi
    :: entries > 0 ->
       if :: other = false :: other = true fi;
       d_step { restart(other) }

    /* The leader of the log. */
    :: d_step { request.members != 0 && request.primary == n -> changeSet(false) }
    :: d_step { request.members != 0 && request.primary == n && (agreed.members & ~request.members) != 0 -> changeSet(true) }
    :: entries > 0 && agreed.primary != n && MAY_LEAD ->
       /* An election, a recovery or a planned switch. The members that do not stay become candidates. */
       if
       :: set = agreed.members
       :: IN((n + 1) % 3, agreed.members) -> set = agreed.members & ~BIT((n + 1) % 3)
       :: IN((n + 2) % 3, agreed.members) -> set = agreed.members & ~BIT((n + 2) % 3)
       :: (agreed.members | BIT(n)) == 7 -> set = 0
       fi;
       d_step { startTerm(set | BIT(n)) }
    :: d_step { entries > 0 && (agreed.primary != NOBODY && agreed.primary != n || !RULE(RENEW_UNDER_PRIMARY)) ->
         givenUp = givenUp + IN(n, ELECTABLE);
         renew(false);
         printf("entry %d: %d gets an incarnation for a full sync\n", last, n) }
    :: else
    fi;
    d_step { settle(); check() };
    if
    :: REDUNDANT -> d_step { forget() }; break
    :: else
    fi
  }
  od
}
