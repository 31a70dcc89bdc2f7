/* A rollback cannot take back everything that is newer than the snapshot, because other jobs may
 * use it too: lines that the job has appended to a shared file, a directory that it has made, or a
 * whole file. What it leaves in place is *ahead* of the program, and is kept in a list.
 *
 * When the program repeats such an append or mkdir, the call succeeds without being made
 * (repeats.c), and the list shrinks. A whole file is *hidden* from the program until that makes it
 * again (hidden.h). docs/internals/shared-files.md has the rules. */
#ifndef CAIRN_JOURNAL_CORE_AHEAD_H
#define CAIRN_JOURNAL_CORE_AHEAD_H

#include "transparent/journal/core/sets.h"

/* What a rollback has left at a path, beside any bytes that are ahead there. */
typedef enum jn_left {
    JN_LEFT_LINES,     /* nothing but those bytes, if any: others have appended behind them */
    JN_LEFT_CREATED,   /* a file that the job has created, by a call that would empty it now */
    JN_LEFT_HIDDEN,    /* a whole file that a known reader needs */
    JN_LEFT_LINGERING, /* a hidden file that somebody has read; it goes when the run ends */
    JN_LEFT_DIRECTORY, /* a directory that others use */
    JN_LEFT_MIXED,     /* both a directory and a created file, of two rollbacks; no rule applies */
    JN_LEFT_LINGERED   /* nothing any more, after a lingering file */
} jn_left;

/* What one rank has left at one path. */
typedef struct jn_ahead_node {
    char *path;
    uint32_t rank;
    jn_left left;
    /* A file is hidden only while it has this size and time. In a created file, what lies beyond
     * this size may have been appended by others. */
    uint64_t size;
    int64_t mtime;
    int64_t ctime; /* this and `inode` are as this rank has found them after the undo, or 0 */
    uint64_t inode;
    jn_ranges bytes;                      /* the appended bytes that are still ahead */
    uint64_t cursor;                      /* the end of the last bytes that were repeated */
    uint32_t misses;                      /* the appends in a row that have matched nothing */
    jn_range line;                        /* the repeated pieces of a line that has not ended */
    bool is_reported;                     /* any warning at the end of the run has been given */
    bool is_accepted;                     /* the user keeps the bytes beside others, so no cut stores them */
    bool may_differ;                      /* other bytes may be appended, since the run is inexact anyway */
    bool was_seen;                        /* a warning has said that the program could see it */
    uint32_t older_of_rank, older_of_any; /* the nodes that it has displaced in `newest` */
} jn_ahead_node;

/* All zeros is an empty list. */
typedef struct jn_ahead {
    jn_ahead_node *items;
    size_t count, capacity;
    size_t visible;  /* so many of the first items are known not to be hidden */
    jn_table newest; /* by the hash of a path, and a rank or JN_ANY_RANK: an index, plus 1 */
} jn_ahead;

#define JN_ANY_RANK UINT32_MAX

/* These add to the list, and return false if there is no memory. */
bool jn_ahead_add_lines(jn_ahead *ahead, const char *path, uint32_t rank, jn_range bytes);
bool jn_ahead_add_directory(jn_ahead *ahead, const char *path, uint32_t rank);
bool jn_ahead_hide(jn_ahead *ahead, const char *path, uint32_t rank, const jn_state *state);
bool jn_ahead_linger(jn_ahead *ahead, const char *path, uint32_t rank, const jn_state *state);
bool jn_ahead_add_creation(jn_ahead *ahead, const char *path, uint32_t rank, uint64_t size);
/* Adds what a JN_AHEAD entry describes. */
bool jn_ahead_load(jn_ahead *ahead, const char *path, uint32_t rank, const jn_entry *entry);
bool jn_ahead_entry_is_hidden(const jn_entry *entry);
bool jn_ahead_entry_lingers(const jn_entry *entry);
jn_ahead_node *jn_ahead_find_hidden(const jn_ahead *ahead, const char *path);
/* Whether this is the hidden file as it was left. */
bool jn_ahead_describes(const jn_ahead_node *hidden, const jn_state *state);
/* Returns NULL if nothing is ahead at this path any more, or only a hidden file. */
jn_ahead_node *jn_ahead_find(const jn_ahead *ahead, const char *path, uint32_t rank);
/* Whether anything of the node is still ahead. */
bool jn_ahead_is_due(const jn_ahead_node *node);
/* A lingering file is hidden too. */
bool jn_ahead_is_hidden(const jn_ahead_node *node);
/* The node's directory or file is no longer ahead, as when the program has made it again. Its bytes
 * stay ahead. */
void jn_ahead_catch_up(jn_ahead_node *node);
/* Whether the program has taken another course, and is not expected to repeat these bytes. */
bool jn_ahead_is_abandoned(const jn_ahead_node *node);
/* Writes the JN_AHEAD entries of the list, except for nodes with JN_ANY_RANK, which another rank
 * records. Returns whether there are any. */
bool jn_ahead_put(const jn_ahead *ahead, const jn_log *log);
void jn_ahead_free(jn_ahead *ahead);
/* Python makes its cache whenever that is missing, and no result depends on it. So no message names
 * such a path. */
bool jn_is_cache(const char *path);

/* An append that the program is about to make. */
typedef struct jn_append {
    const char *access; /* a path by which the file can be read */
    uint64_t file_size;
    const char *data;
    size_t length;
    char *buffer; /* for the search */
    size_t buffer_bytes;
} jn_append;

/* The first `length` bytes of an append are in the file, in those parts of `range` that are
 * ahead. */
typedef struct jn_repeat {
    jn_range range;
    size_t length;
    bool ends_line;
} jn_repeat;

/* The length is 0 if the append is new. It is less than that of the append if the file has only its
 * first lines, or ends within it. */
jn_repeat jn_ahead_match(jn_ahead_node *node, const jn_files *files, const jn_append *append);
/* The program has been told that these bytes are written. Returns false if there is no memory. */
bool jn_ahead_take(jn_ahead_node *node, jn_repeat repeat);

#endif
