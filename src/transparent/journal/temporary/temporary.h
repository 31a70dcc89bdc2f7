/* Temporary files: what the job has created or changed on a disk that the next host lacks, or that
 * is cleaned between jobs. Undoing needs the file itself, so each cut also copies these into the
 * journal's directory. The lowest rank of each host checks the copies together with the plan of an
 * undo, and afterwards restores what that has left open. See docs/internals/temporary-files.md.
 *
 *   proof.c       the facts that show whose a node is
 *   layer.c       the files of a container that are on no volume
 *   track.c       the paths that a rank has changed
 *   crossing.c    renames and links between temporary and other directories
 *   store/        lists and copies
 *   forecast.c    what a path will hold after an undo
 *   neighbours.c  clears the way for the snapshot's files, without harm to other jobs
 *   restore.c     checks a set of paths, and makes a host's disks match it
 *   save.c        the list of a rank at a cut
 *   catalog.c     combines the lists of all ranks into the set of this host
 *   scratch/      takes the place of the last two in a job script and its steps
 *
 * A rank copies a file at its own cut, while other ranks may still change it. But these copy it
 * too, and none continues before all have. So the last copy is the snapshot's. Of the ranks that
 * map a file, only the last one copies it (mappers.h). */
#ifndef CAIRN_JOURNAL_TEMPORARY_TEMPORARY_H
#define CAIRN_JOURNAL_TEMPORARY_TEMPORARY_H

#include "transparent/journal/intercept/caller.h"
#include "transparent/journal/journal.h"
#include "transparent/journal/store/loans.h"
#include "transparent/journal/temporary/neighbours.h"
#include "transparent/journal/temporary/scratch/scratch.h"

typedef enum jn_usage {
    JN_USAGE_REMOVES = 0,
    JN_USAGE_CHANGES = 1,
    JN_USAGE_MOVES_IN = 3, /* also all that a directory holds */
    JN_USAGE_HOLDS = 5,    /* open or mapped for writing at this cut */
    JN_USAGE_APPENDS = 8,  /* opens it with O_APPEND, which is no change yet */
    JN_USAGE_REWRITES = 16 /* treats it as the job's alone: overwrites, empties, removes or replaces it */
} jn_usage;

typedef struct jn_tracked {
    char *path;
    uint32_t usage;
    bool is_private;
} jn_tracked;

typedef struct jn_unsynced_copies jn_unsynced_copies;

typedef struct jn_catalog {
    bool is_read;
    size_t count;                  /* of the items in all lists */
    jn_scratch_items chosen;       /* what this host gets */
    jn_table paths;                /* JN_LISTED and so on, by the digest of a path */
    cairn_error conflict;          /* why the ranks cannot be placed as they are */
    char parted[CAIRN_PATH_BYTES]; /* a file of a host whose ranks are on several now, or "" */
} jn_catalog;

enum {
    JN_LISTED = 1,      /* the snapshot has this path, or one below it */
    JN_COMES_BACK = 2,  /* and can supply it */
    JN_IS_HERE = 4,     /* this host gets it, or it is no temporary file but a mapped one */
    JN_IS_GUARDED = 8,  /* it was open or mapped for writing, so the undo has looked for foreign changes */
    JN_IS_APPENDED = 16 /* the job has only appended to it */
};

typedef struct jn_layer {
    uint64_t device;     /* 0: there is none, or DIR is in it too */
    uint64_t born_ns;    /* 0: unknown */
    jn_table from_image; /* the digests of the paths at which this launch has found a node of the image */
    bool has_warned;
} jn_layer;

typedef struct jn_temporary {
    char work[CAIRN_PATH_BYTES], variable[CAIRN_PATH_BYTES]; /* the working directory and TMPDIR, or "" */
    bool is_directory_local;                                 /* the journal's */
    bool is_dry;                                             /* no fact is stored, and no log is locked */
    bool has_warned, is_incomplete;
    jn_layer layer;
    jn_tracked *items;
    size_t count, capacity;
    jn_table by_path;
    jn_table linked;            /* by device and inode: changed files that may have an untracked name */
    jn_table departed;          /* the nodes that were moved out since the cut, by device and inode */
    jn_unsynced_copies *copies; /* of the last cut, until they are synced */
    int failure;                /* of an earlier one */
    jn_loans *loans;            /* that its copies offer to the next segment */

    /* Of the last undo. */
    cairn_journal_position position;
    uint64_t generation;
    uint64_t *hosts; /* of each rank */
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
/* The same before a change, after which the node would not show its origin. */
bool jn_remember_if_from_image(cairn_journal *journal, const char *path);
/* These precede the two changes of the image that a restore does not repeat. */
void jn_warn_of_removal(cairn_journal *journal, const char *path);
void jn_warn_of_directory_mode(cairn_journal *journal, const char *path);

/* track.c */
void jn_temporary_open(cairn_journal *journal);
bool jn_is_temporary(const cairn_journal *journal, const char *path);
/* The part of that rule which applies outside a layer if DIR is local. The path need not exist. */
bool jn_has_temporary_name(const jn_temporary *temporary, const char *path);
/* `usage` combines values of jn_usage. Returns whether it is a temporary file. Accepts NULL. */
bool jn_track(cairn_journal *journal, const char *path, uint32_t usage);
/* The same for the path that the node at `present` is about to get, whose directory may not exist. */
bool jn_track_moved(cairn_journal *journal, const char *present, const char *path, uint32_t usage);
/* For a change of a file's contents with these flags. `known` is its record, or NULL. */
void jn_track_change(cairn_journal *journal, const char *path, const jn_known *known, uint32_t flags);
/* At a cut: tracks the mapped files whose copy other ranks have left to this one. */
cairn_status jn_track_shared(cairn_journal *journal, uint64_t attempt, cairn_error *error);
/* Drops the paths that have been set to NULL, or all. */
void jn_track_compact(jn_temporary *temporary, bool drops_all);
/* The job has just made the node at this tracked path. */
void jn_own(cairn_journal *journal, const char *path);
/* A segment ends, and its files are settled: stores what it proves about them. */
void jn_vouch_segment(cairn_journal *journal);
/* The same for one file, whose record ends before the segment. The context is the journal. */
void jn_vouch_forgotten(void *context, const jn_known *known);

/* crossing.c. These precede the entries of the call, and return 0 or an errno. */
int jn_track_rename(cairn_journal *journal, const jn_location *from, const jn_location *to, bool exchanges);
int jn_track_new_name(cairn_journal *journal, const jn_location *from, const jn_location *to, bool is_link);
/* For a change of a file's contents or mode, which also reaches its names on the other side. */
int jn_track_other_names(cairn_journal *journal, const char *path, const jn_state *state);

/* save.c */
cairn_status jn_temporary_save(cairn_journal *journal, uint64_t attempt, cairn_error *error);
/* Syncs and frees the copies, which may be NULL. Returns 0 or an errno. */
int jn_temporary_finish(jn_unsynced_copies *copies);
/* Reads the list of a rank, of any release, as jn_list_read does. */
cairn_status jn_temporary_read(const cairn_journal *journal, const char *directory, jn_name name, jn_scratch_items *set,
                               cairn_error *error);
/* Reads its copies too. */
cairn_status jn_temporary_verify(const char *directory, jn_name name, cairn_error *error);
/* Tracks this rank's paths of the snapshot again. */
cairn_status jn_temporary_resume(cairn_journal *journal, cairn_error *error);

/* catalog.c */
/* Precedes an undo. Rank 0 also records the hosts of the new generation. */
cairn_status jn_temporary_begin(cairn_journal *journal, cairn_journal_position position, uint64_t generation,
                                const uint64_t *hosts, cairn_error *error);
/* Does nothing if it has been read since jn_temporary_begin. */
cairn_status jn_catalog_read(cairn_journal *journal, cairn_error *error);
uint32_t jn_catalog_find(const cairn_journal *journal, const char *path);
void jn_catalog_free(jn_catalog *catalog);
/* Whether another job's file has the name of one to which this job has only appended. It may have
 * the same inode, so the undo must not look at it. */
bool jn_catalog_is_superseded(cairn_journal *journal, const char *path);
/* For the lowest rank of a host, before and after the undo. They fail as restore.h says. */
cairn_status jn_catalog_check(cairn_journal *journal, const jn_plan *plan, bool force, cairn_error *error);
cairn_status jn_catalog_restore(cairn_journal *journal, bool force, cairn_error *error);

#endif
