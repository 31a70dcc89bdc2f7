/* What the files of inputs/ share. docs/internals/inputs.md explains the whole.
 * A file calls only those above it.
 *
 *   names.c      tables from a name to a number
 *   owners.c     which files are the user's
 *   foreign.c    the outputs of a stopped run beside this one
 *   writes.c     the names that the program changes
 *   rows.c       the row of a read
 *   queue.c      the paths that wait for the thread
 *   repeated.c   pending reads, and their copies
 *   counted.c    the opens that the journal stops
 *   renames.c    the files that the program renames
 *   relisting.c  how a directory differs from its first listing
 *   listings.c   the listings that the journal stops
 *   uncounted.c  the other opens
 *   links.c      symbolic links that were resolved
 *   ends.c       the ends of open inputs that were met
 *   thread.c     the thread that calls those last three
 *   versions.c   what a restore asks about open and mapped inputs
 *   inputs.c     cuts and rollbacks */
#ifndef CAIRN_COMPANION_INPUTS_PARTS_H
#define CAIRN_COMPANION_INPUTS_PARTS_H

#include "foundation/rundir/input_files/pending.h"
#include "transparent/companion/inputs/inputs.h"
#include "transparent/image/reads.h"
#include "transparent/journal/core/sets.h"

#include <pthread.h>
#include <unistd.h>

#define COUNTED_MAX 512 /* reads of all files between two cuts, and as many listings and renames */

/* Why a path is queued. */
typedef enum report {
    REPORT_SEEN = 1,      /* the journal may have counted the open */
    REPORT_UNCOUNTED = 2, /* it has not */
    REPORT_LARGE = 4,     /* it has, and the digest is still to be taken */
    REPORT_FOLLOWED = 8,  /* the path was only resolved */
    REPORT_AT_END = 16,   /* a read has met the file's end */
    REPORT_TAILED = 32    /* a process keeps coming back to that end */
} report;

typedef struct opened_file {
    char *path;
    uint64_t time;    /* with REPORT_AT_END, the size of the file */
    uint64_t attempt; /* of the last cut before the open */
    report why;
} opened_file;

/* The values of `written`. */
enum { WRITTEN_ANEW = 1, WRITTEN_OVER };

struct cairn_inputs {
    const char *tools;
    bool notes_packages;
    uint32_t rank;
    cairn_note_origin reader; /* its attempt is guarded by `lock` */
    bool is_repeated, is_forced, may_give;
    dev_t dir_device;
    cairn_journal *journal;   /* of the tree that is followed */
    cairn_input_list earlier; /* read during a restore, if it needs them */
    bool has_earlier;
    cairn_input_list foreign; /* RUNDIR_FOREIGN_NOTES, sorted by name */
    bool guards_foreign;      /* the program may not overwrite those files */
    atomic_bool has_conflict; /* it has tried to */

    cairn_error misread; /* what repeated work has read; it is set before the next */
    atomic_bool has_misread;

    pthread_t thread;
    atomic_bool is_ending;

    pthread_mutex_t examining; /* for this paragraph; it is taken before `lock` */
    cairn_reads *reads;        /* NULL: no tree is followed */
    jn_table packages;         /* the rows of packages that this host had when the rank came to its first */
    bool has_packages;
    uint64_t packages_noted; /* the attempt of its last PACKAGES row, plus 1 */
    jn_table followed;       /* the paths that were searched for links after the cut of this attempt */
    uint64_t followed_attempt;
    atomic_uint waiters; /* for `examining`, which the thread leaves to them */

    pthread_mutex_t lock; /* for the rest; the journal waits for it, and so the program */
    cairn_input_notes notes;
    jn_table written, decks;     /* names */
    jn_table fresh, fresh_trees; /* the names that were written since the last cut, and moved directories */
    jn_table noted;              /* by name, a bit for each kind of row that it gets only once */
    jn_table seen;               /* the reports of each path that were queued since the last cut */
    jn_table counted;            /* names that have had such a read since the rollback */
    jn_table staged;             /* the sizes and base names of the new temporary files among them */
    jn_table counts;             /* by name, since the last cut */
    uint32_t count_of_all, count_of_listings, count_of_renames;
    jn_table open, found_open; /* the names of the open inputs at the last capture, and at the one under way */
    jn_table listed;           /* by name, the directory's time at its last listing */
    jn_table relists;          /* by name, since the rollback */
    jn_table changed_by;       /* for relisting.c; only the journal's thread uses it */
    double sync_due;           /* 0: no counted read waits for that */
    cairn_pending pending;     /* only `is_made` changes while a program runs */
    jn_table measured;         /* by name, the index in `facts` plus 1 */
    cairn_file_facts *facts;
    size_t fact_count, fact_capacity;
    uint32_t bell; /* its count when the slots were last emptied */
    opened_file *queue;
    size_t first, count, capacity;
    bool dozes; /* the thread waits for the bell; `reads` is not NULL then */
};

/* --- names.c. An absent name has the value 0. --- */
uint32_t names_get(const jn_table *table, const char *name);
void names_set(jn_table *table, const char *name, uint32_t value);
/* Whether the table has the name, or a directory above it. */
bool names_cover(const jn_table *table, const char *name);
void names_clear(jn_table *table);

/* --- owners.c --- */
/* cairn_input_locate for the user's files. */
bool inputs_locate(const cairn_inputs *inputs, const char *path, char paths[2][CAIRN_PATH_BYTES],
                   cairn_input_note *note);
/* The path is real, and that of a directory ends with a slash. Installed packages do not count. */
bool inputs_is_of_user(const cairn_inputs *inputs, const char *path);
/* Whether the file may end with the batch job. A temporary directory that holds the working directory is
 * no such place. */
bool inputs_is_temporary(const cairn_inputs *inputs, const char *path);
/* Notes whether a file outside the working directory is temporary, or one that other hosts lack. */
void inputs_set_place(const cairn_inputs *inputs, const char *path, cairn_input_note *note);

/* --- foreign.c --- */
void inputs_read_foreign(cairn_inputs *inputs);
/* Returns the row of a stopped run that has written this file, or NULL. */
const cairn_input_note *inputs_find_foreign(const cairn_inputs *inputs, const char *path);

/* --- writes.c. The caller holds `lock`. --- */
bool inputs_is_written(const cairn_inputs *inputs, const char *name);
/* Whether a rollback to the last cut takes back what the rank has done to the file. */
bool inputs_is_fresh(const cairn_inputs *inputs, const char *name);
/* Writes a row without facts, unless the rank has done so. Returns whether it is the first. */
bool inputs_note_once(cairn_inputs *inputs, cairn_input_kind kind, const char *name);

/* --- rows.c --- */
/* Sets the row's facts. Returns false if the file cannot be read. */
bool inputs_describe(cairn_inputs *inputs, const char *path, cairn_input_note *note);
/* Keeps a copy, if that fits. */
void inputs_keep(cairn_inputs *inputs, const char *path, const cairn_input_note *note);
/* Whether the pending read is another rank's. */
bool inputs_is_borrowed(const cairn_inputs *inputs, const cairn_pending_read *read);
/* The caller of these three holds `lock`. The first counts the read if the limits allow that.
 * `repeated` may be NULL. */
bool inputs_may_count(cairn_inputs *inputs, const char *name);
void inputs_add_counted(cairn_inputs *inputs, cairn_input_note note, cairn_pending_read *repeated);
void inputs_add_read(cairn_inputs *inputs, cairn_input_note note);
/* Of a read that is not counted, and was made after the cut of this attempt. */
cairn_note_origin inputs_origin_of(const cairn_inputs *inputs, uint64_t attempt);
/* Writes the row of a use without an open, which has a name of its own, and repeats all that are pending
 * under that name. `path` tells its place. */
void inputs_add_unopened(cairn_inputs *inputs, const char *path, cairn_input_note note);

/* --- queue.c --- */
void inputs_leave_to_thread(cairn_inputs *inputs, const char *path, report why);
/* Wakes the thread. */
void inputs_ring(cairn_reads *reads);
/* Wakes it if it dozes. The caller holds `lock`. */
void inputs_rouse(cairn_inputs *inputs);
/* Empties the agents' slots into the queue. The caller holds `lock`, and keeps `reads` from changing. */
void inputs_collect(cairn_inputs *inputs);

/* --- repeated.c --- */
/* The read that an open of this file would repeat, or NULL. The caller holds `lock`. */
cairn_pending_read *inputs_find_pending(const cairn_inputs *inputs, const char *name, const char *target);
bool inputs_is_unchanged(const cairn_inputs *inputs, const cairn_pending_read *read);
/* The file of a pending read differs. Returns true if that does no harm, and otherwise fails the next
 * cairn_inputs_check. */
bool inputs_confirm(cairn_inputs *inputs, const cairn_pending_read *read);
/* An open is going to fail. Returns whether it may. */
bool inputs_miss(cairn_inputs *inputs, const char *path);
/* The program gets the old bytes of this read. */
void inputs_repeat_with_copy(cairn_inputs *inputs, cairn_pending_read *read);

/* --- renames.c --- */
/* Compares the files that the repeated work is going to rename. They must have rolled back. */
void inputs_review_renames(cairn_inputs *inputs);

/* --- relisting.c --- */
typedef struct cairn_relisting {
    const cairn_input_notes *notes;
    uint64_t step;
    const char *directory;         /* its real path */
    const cairn_input_note *first; /* the listing that is repeated */
    const cairn_strings *present;  /* its entries now, without those of the rank and of Cairn */
    jn_table *changed_by;          /* a cache, which is valid until the next rollback */
} cairn_relisting;

/* Returns false if the first listing has no copy. */
bool cairn_relisting_edit(const cairn_relisting *relisting, cairn_listing_edit *edit);

/* --- uncounted.c, links.c, ends.c. The caller holds `examining`. --- */
void inputs_examine(cairn_inputs *inputs, opened_file file);
void inputs_examine_links(cairn_inputs *inputs, opened_file file);
void inputs_examine_end(cairn_inputs *inputs, opened_file file);
/* Whether the file was modified after the program had used it. */
bool inputs_is_overtaken(const opened_file *file, const cairn_file_facts *facts);

#endif
