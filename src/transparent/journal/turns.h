/* Keeps the journal's records true when two calls race for one name. The journal looks at a name,
 * records what it holds, and then lets the kernel make the call. If another call changed the name
 * in between, the undo would restore the wrong file.
 *
 * So a call has its names' turn from the journal's look until its result is recorded, and calls
 * that conflict with it wait. The look is then still true when the kernel makes the call, and the
 * name itself shows the result afterwards. docs/internals/turns.md has the rules.
 *
 * A call usually passes through jn_ask_for_turn, jn_use_turn and jn_end_turn. The caller of all
 * these functions holds the journal's `lock`. */
#ifndef CAIRN_JOURNAL_TURNS_H
#define CAIRN_JOURNAL_TURNS_H

#include "transparent/journal/core/needs.h"
#include "transparent/journal/intercept/caller.h"
#include "transparent/journal/journal.h"

struct jn_request;

typedef struct jn_turns {
    /* These are in the order of their arrival. A thread has at most one, beside a cancelled one. */
    struct jn_turn *items;
    size_t count, capacity;
    /* Whether the locks that keep other ranks out have been found to work. */
    enum { JN_LOCKS_UNTRIED, JN_LOCKS_WORK, JN_LOCKS_FAIL } locks;
    uint64_t remote_device; /* of the last file on a network file system */
    bool is_by_path;        /* that device has no inode numbers that all hosts agree on */
} jn_turns;

typedef enum jn_scope {
    JN_SCOPE_NAMES,      /* the call acts on its names */
    JN_SCOPE_DESCRIPTOR, /* it acts on an open file, so only its record relies on the name */
    JN_SCOPE_TREE,       /* it moves a directory, and so changes paths that it does not name */
    JN_SCOPE_UNKNOWN     /* its path leads nowhere, but another call could change that */
} jn_scope;

/* What a call is about to do, according to a look. Unused locations are NULL. */
typedef struct jn_intent {
    jn_scope scope;
    const jn_location *locations[JN_NAMES_MAX];
    jn_effect effects[JN_NAMES_MAX];
} jn_intent;

/* Returns whether the look was taken in the call's turn. Otherwise the request must wait, and is to
 * be decoded again once jn_try_turn has succeeded. */
bool jn_ask_for_turn(struct jn_request *request, const jn_intent *intent);
/* The same for a change of an open file. `location` has a path if the record needs that. `reading`
 * says whether the record reads the file's old size or bytes. */
bool jn_ask_for_file(struct jn_request *request, const jn_location *location, const jn_target *file,
                     jn_reading reading);
/* Whether the thread's call waits for its turn, or has it and is not yet resumed. */
bool jn_has_asked_for_turn(const cairn_journal *journal, pid_t thread);
/* Tries to get the turn that the thread's call has asked for. Returns whether the call has it
 * now. */
bool jn_try_turn(cairn_journal *journal, pid_t thread);
/* The call has its turn, and jn_note_create has announced its first name. */
void jn_expect_creation(const struct jn_request *request, const jn_creation *creation, bool is_temporary);
/* The same for the node that a rename with RENAME_WHITEOUT leaves under the old name. */
void jn_expect_whiteout(const struct jn_request *request, const jn_creation *creation);
/* The call is about to be resumed. A call on names keeps its turn, and one on an open file ends
 * it. */
void jn_use_turn(const struct jn_request *request);
/* The thread's call has returned, or will not be made now. */
void jn_end_turn(cairn_journal *journal, pid_t thread);
/* A signal has cancelled the call that was to be resumed. It keeps its turn until
 * jn_end_cancellation, and the thread's other calls take their own. */
void jn_cancel_turn(cairn_journal *journal, pid_t thread);
void jn_end_cancellation(cairn_journal *journal, pid_t thread, bool is_restarted);
/* Ends the turns whose result can be seen, or all resumed ones if the program is stopped or
 * gone. */
void jn_finish_turns(cairn_journal *journal, bool all);
/* Looks at the resumed calls that are due for it, and ends the turns of those that are over. */
void jn_review_turns(cairn_journal *journal);
/* When that or jn_try_turn is due next, by cairn_monotonic; INFINITY if there is no turn. */
double jn_turns_due(const cairn_journal *journal);
/* The program is gone. */
void jn_forget_turns(cairn_journal *journal);
/* An undo begins, so no rank of an earlier launch keeps a turn. */
void jn_reset_turns(const cairn_journal *journal);

#endif
