/* One node's file, saved in the background, and the promises that the node makes meanwhile. See docs/internals/controller-model.md. */
#include "common.pml"

/* The safety rules. The runner leaves out each in turn. */
#define VOTE_AFTER_SAVE 1     /* a vote leaves once it is saved */
#define ENTRY_AFTER_SAVE 2    /* an entry is acknowledged, or counted by its leader, once it is saved */
#define COPY_AFTER_SAVE 3     /* a replica acknowledges once the record of its term and incarnation is saved */
#define CONFIRM_OWN 4         /* a save confirms only what it was given */
#define REPLACED_IS_UNSAVED 5 /* an entry that replaces another is not in the save that had that one */
#define DISCARD_AFTER_SAVE 6  /* a full sync replaces the data once the copy is saved as partial */
#define CANCEL_OVERTAKEN 7    /* a blocking save cancels the one that is under way */

typedef Record {
  byte vote;  /* the Raft term of the last vote */
  byte entry; /* the term of the log's one entry; 0: none */
  byte copy   /* the term and incarnation in which the copy is complete; 0: it is partial */
}
/* `saved` is what the node takes to be on disk. */
Record memory, saving, disk, saved;
bit isSaving, isWritten;
bit savingEntry, savedEntry; /* the log tracks indexes, not contents */
bit hasData;
byte changes; /* that may still happen */
byte clock;   /* gives each term and incarnation a new number */

inline assign(to, from) { to.vote = from.vote; to.entry = from.entry; to.copy = from.copy }
inline change() { changes--; clock++ }

active proctype node() {
  atomic { PARAMETER(without, "WITHOUT"); PARAMETER(changes, "CHANGES") }
  do
  :: d_step { changes > 0 -> change(); memory.vote = clock; printf("votes in term %d\n", clock) }
  :: d_step { changes > 0 -> change(); memory.entry = clock;
       savedEntry = false; savingEntry = savingEntry && !RULE(REPLACED_IS_UNSAVED);
       printf("takes an entry of term %d\n", clock) }
  :: d_step { changes > 0 -> change(); memory.copy = clock; hasData = true; printf("synchronizes as copy %d\n", clock) }
  :: d_step { changes > 0 && hasData -> change(); memory.copy = 0;
       if
       :: RULE(DISCARD_AFTER_SAVE) ->
          isSaving = isSaving && !RULE(CANCEL_OVERTAKEN);
          assign(disk, memory); assign(saved, memory); savedEntry = memory.entry != 0
       :: else
       fi;
       hasData = false; printf("discards its data\n") }

  :: d_step { !isSaving -> isSaving = true; isWritten = false; assign(saving, memory); savingEntry = memory.entry != 0;
       printf("begins a save\n") }
  :: d_step { isSaving && !isWritten -> isWritten = true; assign(disk, saving); printf("the save reaches the disk\n") }
  :: d_step { isSaving -> isSaving = false; printf("the save fails\n") }
  :: d_step { isSaving && isWritten -> isSaving = false;
       if
       :: RULE(CONFIRM_OWN) -> assign(saved, saving); savedEntry = savingEntry
       :: else -> assign(saved, memory); savedEntry = memory.entry != 0
       fi;
       printf("confirms the save\n") }
  :: d_step { changes > 0 -> change(); isSaving = false; assign(memory, disk); assign(saved, disk); savedEntry = disk.entry != 0;
       printf("loses power\n") }

  :: d_step { memory.vote != 0 && (saved.vote == memory.vote || !RULE(VOTE_AFTER_SAVE)) ->
       PROPERTY(disk.vote == memory.vote, "a restart would forget a vote that was sent") }
  :: d_step { memory.entry != 0 && (savedEntry || !RULE(ENTRY_AFTER_SAVE)) ->
       PROPERTY(disk.entry == memory.entry, "a restart would lose an acknowledged entry") }
  :: d_step { memory.copy != 0 && (saved.copy == memory.copy || !RULE(COPY_AFTER_SAVE)) ->
       PROPERTY(disk.copy == memory.copy, "a restart would not find the copy that acknowledges") }
  :: d_step { disk.copy != 0 -> PROPERTY(hasData, "the file calls discarded data complete") }
  od
}
