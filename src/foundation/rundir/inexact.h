/* The one verdict on a run whose result can differ from that of an undisturbed run.
 *
 * Cairn repairs what a failure or a stop has disturbed, or refuses before any harm. Where the harm
 * has happened already, whoever notices it records a *finding* in RUNDIR_INEXACT of the outermost
 * DIR: the supervisor, a step, a companion or a rank. Findings outlast resumes. A run that has one
 * reports it whenever it ends, keeps its snapshots, and exits with CAIRN_EXIT_INEXACT in place of 0.
 *
 * Record only what a failure or a stop has caused, and nothing that the user has allowed with an
 * option such as --force. */
#ifndef CAIRN_RUNDIR_INEXACT_H
#define CAIRN_RUNDIR_INEXACT_H

#include <cairn/status.h>
#include <stdbool.h>
#include <stddef.h>

/* Each message about a finding begins with this. */
#define CAIRN_INEXACT_LABEL "NOT EXACT: "

typedef struct cairn_inexact {
    const char *dir;   /* of the run or of one of its steps; NULL: the finding is only a warning */
    const char *file;  /* the one that is affected, or NULL */
    const char *exact; /* where its exact contents are, or NULL */
    /* A rollback is about to undo `file`, and all is well if the job writes the same bytes again.
     * The finding is then *pending*, and counts only if it is still there when the run is done. */
    bool is_cured_by_repeat;
    /* Shows a finding that DIR cannot take, so that the supervisor learns of it by its label. NULL:
     * it goes to standard error. */
    void (*warn)(void *context, const char *text);
    void *context;
} cairn_inexact;

/* Records a finding durably. The text is a clause that names the file. Any thread may call this,
 * and a finding that is recorded twice counts once. */
void cairn_inexact_record(const cairn_inexact *finding, const char *format, ...) CAIRN_PRINTF(2, 3);

/* Call it when the program of a run or a step has ended for good. It drops those of its pending
 * findings whose files begin with their earlier bytes again. A script reviews its steps' too. */
void cairn_inexact_review(const char *dir);
/* For a new run in DIR. */
void cairn_inexact_clear(const char *dir);

typedef struct cairn_inexact_entry {
    const char *file, *exact; /* "": there is none */
    const char *text;         /* it names both */
} cairn_inexact_entry;

/* Returns the number of findings in the outermost DIR, and shows each to `visit` unless that is
 * NULL. One that cannot be read counts too. Pending ones count only if the run `is_done`. */
size_t cairn_inexact_list(const char *dir, bool is_done, void (*visit)(void *context, const cairn_inexact_entry *entry),
                          void *context);
/* Whether a run that is done has any. */
bool cairn_inexact_exists(const char *dir);

#endif
