/* What a resume does with temporary files that may belong to other jobs too, as in a common
 * directory /tmp/$USER. There are three rules:
 *
 *   - Only what is proven to be the run's is removed (proof.h).
 *   - A file that the run only appends to is never replaced or shortened without that proof. It
 *     only gets the lines that it lacks.
 *   - Any other file that is in the way is *set aside*: it is moved into a new directory
 *     NAME.cairn-aside-* on the same disk, with a warning. */
#ifndef CAIRN_JOURNAL_TEMPORARY_NEIGHBOURS_H
#define CAIRN_JOURNAL_TEMPORARY_NEIGHBOURS_H

#include "transparent/journal/temporary/proof.h"
#include "transparent/journal/temporary/store/store.h"

/* One pass over the files of a host. Set the first four fields, and end it with jn_end_clearing. */
typedef struct jn_clearing {
    cairn_journal *journal;
    bool is_rolled_back; /* the run has not left this host, so its journals undo its own appends */
    bool (*is_wanted)(void *context, const jn_found *found); /* tells jn_sweep what must stay */
    void *context;

    char top[CAIRN_PATH_BYTES], aside[CAIRN_PATH_BYTES]; /* what was in `top` is now in `aside` */
    char first[CAIRN_PATH_BYTES];                        /* the first such path, for the warning */
    size_t count;                                        /* of such paths */
} jn_clearing;

/* What a resume finds at the path of a saved item. restore.c relies on this order. */
typedef enum jn_finding {
    JN_FOUND_NOTHING,
    JN_FOUND_KEPT,     /* it serves as it is, or as the journal's entries leave it */
    JN_FOUND_OWN,      /* it is proven to be the run's, and is replaced if it differs */
    JN_FOUND_DOUBTFUL, /* others may have written to it, so it is set aside if it differs */
    JN_FOUND_FOREIGN   /* two jobs need one name */
} jn_finding;

/* Whether an existing directory may serve as the one that the snapshot has with this mode. */
bool jn_is_usable_directory(uint32_t mode, const struct statx *about);
/* Compares a node that is not proven to be the run's with the wanted file whose name it has, and
 * sets *finding. `store` is the directory of the saved copy. With `acts`, a file that stays also
 * gets the lines that it lacks. */
cairn_status jn_reconcile(jn_clearing *clearing, const char *store, const jn_scratch_item *wanted,
                          const jn_found *found, bool acts, jn_finding *finding, cairn_error *error);
/* Jobs that have lost one host may restore their copies of a common file at the same time. This
 * locks the file's directory, so that one follows the other. It gives up waiting after a while.
 * Returns a descriptor to be closed, or -1. */
int jn_lock_parent(const char *path);
/* Marks a file as having got the lines of a copy of the file with this key. An extended attribute
 * tells that to the other jobs that have a copy of the same file. */
void jn_mark_copy(const char *path, uint64_t key);
/* Moves a node out of the run's directories, into a private one. Returns 0 or an errno. */
int jn_set_aside(jn_clearing *clearing, const char *path);
/* Gives the owner all permissions on a directory that the run has made. */
void jn_unlock_directory(cairn_journal *journal, const jn_found *found);
/* Takes a node away that the run has made and the snapshot lacks, unless others use it. */
void jn_take_away(jn_clearing *clearing, const jn_found *found);
/* Does so with all such nodes in a directory, and in the run's directories below it. */
void jn_sweep(jn_clearing *clearing, const char *directory);
/* Tells the user what was set aside, and forgets what the pass has loaded. */
void jn_end_clearing(jn_clearing *clearing);

#endif
