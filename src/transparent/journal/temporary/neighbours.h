/* What a resume does with temporary files that may be another job's too. It removes only what is
 * proven to be the run's (proof.h). A file that the run appends to is never replaced or shortened
 * without that proof: it only gets the lines that it lacks. Any other file is set aside. */
#ifndef CAIRN_JOURNAL_TEMPORARY_NEIGHBOURS_H
#define CAIRN_JOURNAL_TEMPORARY_NEIGHBOURS_H

#include "transparent/journal/temporary/proof.h"
#include "transparent/journal/temporary/store/store.h"

/* One pass over the files of a host. Set the first group, and end it with jn_end_clearing. */
typedef struct jn_clearing {
    cairn_journal *journal;
    bool is_rolled_back; /* the run has not left this host, so its journals undo its own appends */
    bool (*is_wanted)(void *context, const jn_found *found);
    void *context;

    char top[CAIRN_PATH_BYTES], aside[CAIRN_PATH_BYTES]; /* what was in `top` is now in `aside` */
    char first[CAIRN_PATH_BYTES];
    size_t count;
} jn_clearing;

/* What has the path of an item. */
typedef enum jn_finding {
    JN_FOUND_NOTHING,
    JN_FOUND_KEPT,     /* it serves as it is, or as the journal's entries leave it */
    JN_FOUND_OWN,      /* it is proven to be the run's, and is replaced if it differs */
    JN_FOUND_DOUBTFUL, /* others may have written to it, so it is set aside if it differs */
    JN_FOUND_FOREIGN   /* two jobs need one name */
} jn_finding;

/* Whether a directory with this mode in the snapshot may be the one of this owner and mode. */
bool jn_is_usable_directory(uint32_t mode, const struct statx *about);
/* Decides about a node without proof that has the name of a wanted file. With `acts`, a file that
 * stays gets the lines that it lacks. */
cairn_status jn_reconcile(jn_clearing *clearing, const char *store, const jn_scratch_item *wanted,
                          const jn_found *found, bool acts, jn_finding *finding, cairn_error *error);
/* Jobs that have lost one host may restore their copies of a common file at the same time. This
 * makes them take turns in its directory. Returns a descriptor to be closed, or -1. */
int jn_take_turn(const char *path);
/* The file has got the lines of a copy of the file with this key. An extended attribute tells that
 * to the other jobs that have a copy of it. */
void jn_mark_copy(const char *path, uint64_t key);
/* Moves a node out of the run's directories, into a private one. Returns 0 or an errno. */
int jn_set_aside(jn_clearing *clearing, const char *path);
/* Lets the owner use a directory that the run has made. */
void jn_unlock_directory(cairn_journal *journal, const jn_found *found);
/* Takes a node away that the run has made and the snapshot lacks, unless others use it. */
void jn_take_away(jn_clearing *clearing, const jn_found *found);
/* The same for all such nodes in a directory, and in the run's directories below it. */
void jn_sweep(jn_clearing *clearing, const char *directory);
/* Tells the user what was set aside, and forgets what the pass has loaded. */
void jn_end_clearing(jn_clearing *clearing);

#endif
