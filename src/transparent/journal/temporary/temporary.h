/* Temporary files: what the job has created or changed on a disk that the next host lacks, or that
 * is cleaned between jobs. Undoing needs the file itself, so each cut also copies these into the
 * journal's directory. After the undo, the lowest rank of each host supplies what is missing there.
 *
 *   proof.c       which nodes the run has made, and which bytes it has written
 *   neighbours.c  clears the way for the snapshot's files, without harm to other jobs
 *   track.c       the paths of one rank
 *   save.c        writes them at a cut
 *   catalog.c     reads what all ranks have written, and decides what this host gets
 *   supply.c      creates it
 *   scratch/      takes the place of the last three in a job script and its steps
 *
 * A rank copies a file at its own cut, while other ranks may still change it. But these copy it
 * too, and none continues before all have. So the last copy is the snapshot's. */
#ifndef CAIRN_JOURNAL_TEMPORARY_TEMPORARY_H
#define CAIRN_JOURNAL_TEMPORARY_TEMPORARY_H

#include "transparent/journal/journal.h"
#include "transparent/journal/store/segment.h"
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

/* A JN_TEMPORARY entry of some rank. */
typedef struct jn_copied {
    jn_entry entry;
    char *path; /* the target of a symbolic link follows its NUL */
    uint32_t rank, index;
    uint64_t origin; /* the host on whose own disk it was; 0: it is on DIR's file system */
    bool is_chosen;  /* this host gets it */
    bool is_needed;  /* a rank that has used it is here; the others only shared its host */
    bool must_fill, must_finish;
} jn_copied;

typedef struct jn_catalog {
    bool is_read;
    jn_copied *items; /* by path */
    size_t count, capacity;
    jn_table paths;       /* JN_LISTED and so on, by the digest of a path */
    cairn_error conflict; /* why the ranks cannot be placed as they are */
    const char *parted;   /* a file that ranks no longer share, or NULL */
} jn_catalog;

enum {
    JN_LISTED = 1,      /* the snapshot has this path, or one below it */
    JN_COMES_BACK = 2,  /* and can supply it */
    JN_IS_HERE = 4,     /* this host gets it, or it is no temporary file but a mapped one */
    JN_IS_GUARDED = 8,  /* it was open or mapped for writing, so the undo has looked for foreign changes */
    JN_IS_APPENDED = 16 /* the job has only appended to it */
};

typedef struct jn_temporary {
    char work[CAIRN_PATH_BYTES], variable[CAIRN_PATH_BYTES]; /* the working directory and TMPDIR, or "" */
    bool is_directory_local;                                 /* the journal's */
    bool has_warned, is_incomplete;
    jn_tracked *items;
    size_t count, capacity;
    jn_table by_path;
    jn_writer *writer; /* of the last cut, until it is synced */
    int failure;       /* of an earlier one */

    /* Of the last undo. */
    cairn_journal_position position;
    uint64_t generation;
    uint64_t *hosts; /* of each rank */
    jn_catalog catalog;

    jn_facts facts;
    jn_scratch scratch;
} jn_temporary;

/* track.c */
void jn_temporary_open(cairn_journal *journal);
bool jn_is_temporary(const cairn_journal *journal, const char *path);
/* `usage` combines values of jn_usage. Returns whether it is a temporary file. Accepts NULL. */
bool jn_track(cairn_journal *journal, const char *path, uint32_t usage);
/* For a change of a file's contents with these flags. `known` is its record, or NULL. */
void jn_track_change(cairn_journal *journal, const char *path, const jn_known *known, uint32_t flags);
/* Drops the paths that have been set to NULL, or all. */
void jn_track_compact(jn_temporary *temporary, bool drops_all);
/* The job has just made the node at this tracked path. */
void jn_own(cairn_journal *journal, const char *path);
/* A segment ends, and its files are settled: stores what it proves about them. */
void jn_vouch_segment(cairn_journal *journal);

/* save.c */
cairn_status jn_temporary_save(cairn_journal *journal, uint64_t attempt, cairn_error *error);
/* Syncs and frees a writer, which may be NULL. Returns 0 or an errno. */
int jn_temporary_finish(jn_writer *writer);

/* catalog.c */
/* Precedes an undo. Rank 0 also records the hosts of the new generation. */
cairn_status jn_temporary_begin(cairn_journal *journal, cairn_journal_position position, uint64_t generation,
                                const uint64_t *hosts, cairn_error *error);
/* Whether this host has missed an undo since the snapshot. */
bool jn_was_away(const cairn_journal *journal);
/* Does nothing if it has been read since jn_temporary_begin. */
cairn_status jn_catalog_read(cairn_journal *journal, cairn_error *error);
uint32_t jn_catalog_find(const cairn_journal *journal, const char *path);
void jn_catalog_free(jn_catalog *catalog);
/* Tracks this rank's paths of the snapshot again. */
cairn_status jn_temporary_resume(cairn_journal *journal, cairn_error *error);
cairn_status jn_temporary_read(const char *directory, jn_name name, jn_each each, void *context, cairn_error *error);
/* Whether another job's file has the name of one to which this job has only appended. It may have
 * the same inode, so the undo must not look at it. */
bool jn_catalog_is_superseded(cairn_journal *journal, const char *path);

/* supply.c. CAIRN_E_BUSY: it is not possible with the ranks on these hosts. */
cairn_status jn_temporary_supply(cairn_journal *journal, bool force, cairn_error *error);

#endif
