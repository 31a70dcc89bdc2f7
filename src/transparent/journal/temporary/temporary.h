/* Temporary files are those that the job has created or changed on a disk that the next host lacks,
 * or that is cleaned between jobs. An undo needs the file itself, so each cut also copies these
 * files into the journal's directory. At a resume, the lowest rank of each host checks the copies
 * together with the plan of the undo. After the undo it restores whatever still differs from them.
 * docs/internals/temporary-files.md gives an overview.
 *
 *   proof.c       records the facts that show whether a node is the run's or another job's
 *   layer.c       recognises the files of a container that are on no volume
 *   track.c       decides which paths are temporary, and notes those that a rank changes
 *   crossing.c    handles renames and links between temporary and other directories
 *   store/        writes and reads the lists of paths and the copies of their contents
 *   forecast.c    predicts what a path will hold after an undo
 *   neighbours.c  clears the way for the snapshot's files, without harm to other jobs
 *   restore.c     checks a set of paths, and makes a host's disks match it
 *   save.c        writes the list of a rank at a cut
 *   catalog.c     combines the lists of all ranks into the set that this host gets
 *   scratch/      replaces the last two in a job script and its steps
 *
 * A rank copies a file at its own cut, while other ranks may still change it. But those ranks copy
 * it too, and none changes a file again before all have been cut. So the last copy is the
 * snapshot's. Of the ranks that map a file, only the last one copies it (mappers.h). */
#ifndef CAIRN_JOURNAL_TEMPORARY_TEMPORARY_H
#define CAIRN_JOURNAL_TEMPORARY_TEMPORARY_H

#include "transparent/journal/intercept/caller.h"
#include "transparent/journal/journal.h"
#include "transparent/journal/store/loans.h"
#include "transparent/journal/temporary/neighbours.h"
#include "transparent/journal/temporary/scratch/scratch.h"

/* How a rank has used a path. The values are combined with `|`. JN_USAGE_MOVES_IN and
 * JN_USAGE_HOLDS include the bit of JN_USAGE_CHANGES, so a test for them must compare both bits. */
typedef enum jn_usage {
    JN_USAGE_REMOVES = 0,
    JN_USAGE_CHANGES = 1,
    JN_USAGE_MOVES_IN = 3, /* it renames a node to this path, with all that a directory holds */
    JN_USAGE_HOLDS = 5,    /* it has the file open or mapped for writing at this cut */
    JN_USAGE_APPENDS = 8,  /* it opens the file with O_APPEND, which is no change yet */
    JN_USAGE_REWRITES = 16 /* it overwrites, empties, removes or replaces it, as owners do */
} jn_usage;

/* A temporary path that the rank has used, and that its next cut must examine. */
typedef struct jn_tracked {
    char *path;
    uint32_t usage;
    bool is_private; /* it is on the host's own disk, and not on DIR's file system */
} jn_tracked;

typedef struct jn_unsynced_copies jn_unsynced_copies;

/* What the lists of all ranks at one snapshot mean for this host (catalog.c). */
typedef struct jn_catalog {
    bool is_read;
    size_t count;            /* of the items in all lists */
    jn_scratch_items chosen; /* what this host gets */
    jn_table paths;          /* JN_LISTED and so on, by the digest of a path */
    cairn_error conflict;    /* why the ranks cannot be placed as they are */
    cairn_pack parted;       /* the files whose writers have left ranks of this host (doubts.h) */
    jn_scratch_items moved;  /* for rank 0, if any rank has moved: the saved paths on own disks */
} jn_catalog;

/* What the catalog knows about a path. */
enum {
    JN_LISTED = 1,     /* the snapshot has this path, or one below it */
    JN_COMES_BACK = 2, /* and can supply it */
    JN_IS_HERE = 4,    /* this host gets it, or it is no temporary file but a mapped one */
    /* It was open or mapped for writing, so the undo has looked for foreign changes. */
    JN_IS_GUARDED = 8,
    JN_IS_APPENDED = 16 /* the job has only appended to it */
};

/* The writable layer of a container (layer.c). */
typedef struct jn_layer {
    uint64_t device;     /* 0: there is no layer, or DIR is in it too */
    uint64_t born_ns;    /* 0: unknown */
    jn_table from_image; /* the digests of the paths where this launch has found the image's node */
    bool has_warned;
} jn_layer;

/* A journal's state for temporary files. */
typedef struct jn_temporary {
    /* The working directory and TMPDIR, or "". */
    char work[CAIRN_PATH_BYTES], variable[CAIRN_PATH_BYTES];
    bool is_directory_local; /* the journal is on a local disk */
    bool is_dry;             /* only a check runs: no fact is stored, and no log is locked */
    bool has_warned;         /* of files that exceed the limit */
    bool is_incomplete;      /* a path was lost for lack of memory */
    jn_layer layer;

    /* The tracked paths (track.c). */
    jn_tracked *items;
    size_t count, capacity;
    jn_table by_path;  /* the index in `items` plus 1 */
    jn_table linked;   /* by device and inode: changed files that may have an untracked name */
    jn_table departed; /* by device and inode: the nodes that were moved out since the cut */

    jn_unsynced_copies *copies; /* those of the last cut, until they are synced */
    int failure;                /* the errno with which earlier copies have failed to be synced */
    jn_loans *loans;            /* the copies from which the next segment may borrow old bytes */

    /* These describe the last undo. */
    cairn_journal_position position;
    uint64_t generation;
    uint64_t *hosts; /* the present host of each rank */
    jn_catalog catalog;

    jn_facts facts;
    jn_scratch scratch;
} jn_temporary;

/* layer.c */
void jn_find_layer(cairn_journal *journal);
/* Only the directory of the path must exist. */
bool jn_is_in_layer(const cairn_journal *journal, const char *path);
/* Whether the node is as the container's image has it, so that replacing it loses nothing. */
bool jn_is_from_image(const cairn_journal *journal, const char *path);
/* Does the same before a change, and remembers the answer, since a changed node no longer shows
 * that it came from the image. */
bool jn_remember_if_from_image(cairn_journal *journal, const char *path);
/* These precede the two changes of the image that a restore does not repeat. */
void jn_warn_of_removal(cairn_journal *journal, const char *path);
void jn_warn_of_directory_mode(cairn_journal *journal, const char *path);

/* track.c */
void jn_temporary_open(cairn_journal *journal);
bool jn_is_temporary(const cairn_journal *journal, const char *path);
/* The part of jn_is_temporary's rule that looks only at the path's text. It applies if DIR is local
 * and the path is in no layer. The path need not exist. */
bool jn_has_temporary_name(const jn_temporary *temporary, const char *path);
/* Notes that the rank uses a path, if that is temporary, and returns whether it is. `usage`
 * combines values of jn_usage. The path may be NULL. */
bool jn_track(cairn_journal *journal, const char *path, uint32_t usage);
/* Does the same for the path that the node at `present` is about to get. The directory of that path
 * may not exist yet. */
bool jn_track_moved(cairn_journal *journal, const char *present, const char *path, uint32_t usage);
/* Tracks a change of a file's contents. `flags` are those of its JN_CHANGE entry, and `known` is
 * the recorder's record of the file, or NULL. */
void jn_track_change(cairn_journal *journal, const char *path, const jn_known *known, uint32_t flags);
/* At a cut: tracks the mapped files whose copy other ranks have left to this one. */
cairn_status jn_track_shared(cairn_journal *journal, uint64_t attempt, cairn_error *error);
/* Drops the paths that have been set to NULL, or all. */
void jn_track_compact(jn_temporary *temporary, bool drops_all);
/* Records that the job has just made the node at this tracked path. */
void jn_own(cairn_journal *journal, const char *path);
/* Stores the facts that a segment proves about its files (proof.h). The segment is ending, and the
 * sizes and times that its writes have left are known. */
void jn_vouch_segment(cairn_journal *journal);
/* Does the same for one file that the recorder is about to forget. The context is the journal. */
void jn_vouch_forgotten(void *context, const jn_known *known);

/* crossing.c. These precede the entries of the call, and return 0 or an errno. */
int jn_track_rename(cairn_journal *journal, const jn_location *from, const jn_location *to, bool exchanges);
int jn_track_new_name(cairn_journal *journal, const jn_location *from, const jn_location *to, bool is_link);
/* For a change of a file's contents or mode, which also reaches its names on the other side. */
int jn_track_other_names(cairn_journal *journal, const char *path, const jn_state *state);

/* save.c */
/* At a cut: copies the temporary files into DIR. CAIRN_E_AGAIN means that a later cut may
 * succeed. */
cairn_status jn_temporary_save(cairn_journal *journal, uint64_t attempt, cairn_error *error);
/* Syncs and frees the copies, which may be NULL. Returns 0 or an errno. */
int jn_temporary_finish(jn_unsynced_copies *copies);
/* Reads the list of a rank, of any release, as jn_list_read does. */
cairn_status jn_temporary_read(const cairn_journal *journal, const char *directory, jn_name name, jn_scratch_items *set,
                               cairn_error *error);
/* Reads such a list and all its copies, to find damage. */
cairn_status jn_temporary_verify(const char *directory, jn_name name, cairn_error *error);
/* After an undo: tracks again the paths that this rank had listed at the snapshot. */
cairn_status jn_temporary_resume(cairn_journal *journal, cairn_error *error);

/* catalog.c */
/* Precedes an undo. Rank 0 also records the hosts of the new generation. */
cairn_status jn_temporary_begin(cairn_journal *journal, cairn_journal_position position, uint64_t generation,
                                const uint64_t *hosts, cairn_error *error);
/* Reads the lists of the snapshot, unless that was done since jn_temporary_begin. */
cairn_status jn_catalog_read(cairn_journal *journal, cairn_error *error);
/* Returns JN_LISTED and the other bits of a path, or 0. */
uint32_t jn_catalog_find(const cairn_journal *journal, const char *path);
void jn_catalog_free(jn_catalog *catalog);
/* Whether another job's file has the name of one to which this job has only appended. It may have
 * the same inode, so the undo must not look at it. */
bool jn_catalog_is_superseded(cairn_journal *journal, const char *path);
/* For the lowest rank of a host, before and after the undo. They fail as restore.h says. */
cairn_status jn_catalog_check(cairn_journal *journal, const jn_plan *plan, bool force, cairn_error *error);
cairn_status jn_catalog_restore(cairn_journal *journal, bool force, cairn_error *error);

#endif
