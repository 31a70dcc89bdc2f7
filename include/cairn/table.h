/* Replicated key-value tables, shared by the ranks of a job.
 *
 * Unlike the store (coord.h), a table does not use consensus for each write. Its mode determines
 * when a write is acknowledged (eager: all replicas have it on disk; lazy: one has) and which
 * replicas accept writes (the primary, or any). docs/extras/consistency.md compares the modes.
 *
 * Use a handle only in the job's own thread. Calls block for at most the process's timeout, and
 * their results are valid until the next call on the handle. A write is applied once, however often
 * it is resent; after CAIRN_E_PEER it may or may not have been applied.
 *
 * If no replica can serve a table, calls fail immediately: with CAIRN_E_FULL if its disks are full
 * or have failed (a pending write may have been applied), CAIRN_E_CORRUPT if its replicas are gone,
 * and CAIRN_E_STATE if only ranks of a larger launch have its newest writes. */
#ifndef CAIRN_TABLE_H
#define CAIRN_TABLE_H

#include <cairn/api.h>
#include <cairn/process.h>

CAIRN_API_BEGIN

typedef struct cairn_table cairn_table;

typedef enum cairn_table_mode {
    CAIRN_TABLE_EAGER_PRIMARY = 1,
    CAIRN_TABLE_LAZY_PRIMARY,
    CAIRN_TABLE_EAGER_ANY,
    CAIRN_TABLE_LAZY_ANY
} cairn_table_mode;

/* How a CAIRN_TABLE_LAZY_ANY table resolves concurrent writes. */
typedef enum cairn_table_merge {
    CAIRN_TABLE_SIBLINGS = 1, /* all are kept until cairn_table_resolve */
    CAIRN_TABLE_LAST,         /* the last one by clock; the others are counted as lost */
    CAIRN_TABLE_COUNTER,      /* cairn_table_add adds an integer, given as a string */
    CAIRN_TABLE_SET           /* cairn_table_add and cairn_table_remove change members */
} cairn_table_merge;

typedef enum cairn_table_level {
    CAIRN_TABLE_STRONG = 1, /* sees every write acknowledged before the call */
    CAIRN_TABLE_SESSION,    /* sees what this handle has seen and written */
    CAIRN_TABLE_WEAK        /* returns immediately; see cairn_table_age */
} cairn_table_level;

/* Create a table. Any rank may, even all at once: it succeeds if an identical table exists, and
 * returns CAIRN_E_MISMATCH if a different one has that name. The first `copies` ranks hold a
 * replica; 0 means all. A name has 1 to 128 letters, digits, '.', '_' and '-'. */
CAIRN_MUST_CHECK cairn_status cairn_table_create(cairn_process *process, const char *name, cairn_table_mode mode,
                                                 cairn_table_merge merge, uint32_t copies);
/* Create a CAIRN_TABLE_LAZY_ANY table whose siblings are merged by a shell command of 1 to 1024
 * bytes. Ranks with a replica run it with the names of two files that hold one value each, and it
 * prints the merged value; docs/extras/replicated-tables.md has the rules. Until it succeeds,
 * readers see siblings. */
CAIRN_MUST_CHECK cairn_status cairn_table_create_merged(cairn_process *process, const char *name, const char *command,
                                                        uint32_t copies);
/* Returns when the other ranks know of the drop, or after 1 s. Handles stay open; their sessions
 * start again with a new table of that name. */
CAIRN_MUST_CHECK cairn_status cairn_table_drop(cairn_process *process, const char *name);

/* Does not check that the table exists; the first call that needs it does. */
CAIRN_MUST_CHECK cairn_status cairn_table_open(cairn_process *process, const char *name, cairn_table **out);
/* Waits for pending requests, at most until the timeout. Accepts NULL. */
void cairn_table_close(cairn_table *table);
/* A description of the last failed call; never NULL. */
const char *cairn_table_error(const cairn_table *table);

typedef struct cairn_cell {
    const char *key; /* NUL-terminated */
    const void *value;
    size_t bytes;
    /* The version of this value. A key's versions increase, but replicas that write concurrently
     * may use the same one. */
    uint64_t version;
    uint32_t replica;
} cairn_cell;

/* *out receives the value or, with CAIRN_TABLE_SIBLINGS, an array of *count values (count may be
 * NULL). CAIRN_E_NOT_FOUND: no such key. CAIRN_E_STATE: the mode does not support this level.
 * CAIRN_E_ROLLBACK: writes that this handle had seen were lost with a primary. */
cairn_status cairn_table_get(cairn_table *table, const char *key, cairn_table_level level, const cairn_cell **out,
                             size_t *count);
/* Up to `limit` keys with a prefix, in byte order, that follow `after` (NULL: from the first).
 * *more (may be NULL) is set if there are further keys. */
cairn_status cairn_table_list(cairn_table *table, const char *prefix, const char *after, uint32_t limit,
                              cairn_table_level level, const cairn_cell **out, size_t *count, bool *more);
/* The last result includes all writes acknowledged more than this many seconds ago. 0: it includes
 * all. Infinite: unknown, after a restart. */
double cairn_table_age(const cairn_table *table);

cairn_status cairn_table_put(cairn_table *table, const char *key, const void *value, size_t bytes);
cairn_status cairn_table_delete(cairn_table *table, const char *key);
/* Put if the key still has this version (0: if it does not exist); otherwise CAIRN_E_MISMATCH. */
cairn_status cairn_table_cas(cairn_table *table, const char *key, uint64_t version, uint32_t replica, const void *value,
                             size_t bytes);
/* Replace all siblings that the last cairn_table_get on this handle returned. */
cairn_status cairn_table_resolve(cairn_table *table, const char *key, const void *value, size_t bytes);
cairn_status cairn_table_add(cairn_table *table, const char *key, const void *value, size_t bytes);
cairn_status cairn_table_remove(cairn_table *table, const char *key, const void *value, size_t bytes);

/* A session token. Send it to another rank so that its CAIRN_TABLE_SESSION reads see what this
 * handle has seen. cairn_table_see replaces the token of that handle. */
typedef struct cairn_seen {
    uint64_t words[66];
} cairn_seen;
void cairn_table_seen(const cairn_table *table, cairn_seen *out);
void cairn_table_see(cairn_table *table, const cairn_seen *seen);

/* Asynchronous puts and gets. `answer` (may be NULL) is called once per request, in the job's own
 * thread, during a later begin, flush or close on the handle. cell is the result of a successful
 * get, and is valid during the callback. */
typedef void (*cairn_table_answer)(void *context, cairn_status status, const cairn_cell *cell);
cairn_status cairn_table_begin_put(cairn_table *table, const char *key, const void *value, size_t bytes,
                                   cairn_table_answer answer, void *context);
cairn_status cairn_table_begin_get(cairn_table *table, const char *key, cairn_table_level level,
                                   cairn_table_answer answer, void *context);
/* Wait until at most `left` requests are pending. */
cairn_status cairn_table_flush(cairn_table *table, size_t left);

CAIRN_API_END

#endif
