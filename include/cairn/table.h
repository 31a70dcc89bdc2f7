/* Tables: keys and values that the processes of a job share, replicated in one of four modes.
 *
 * The store of cairn/coord.h writes everything through consensus. A table has copies in the
 * processes, and its mode says when a write is answered (eager: all copies have it on disk; lazy:
 * one has it) and who takes it (one primary copy, or any). docs/consistency.md says what each
 * costs, survives and loses.
 *
 * A handle belongs to the job's own thread. Its calls drive the process and wait for at most the
 * process's deadline. What a call returns belongs to the handle until its next call. A write is done
 * once, however often it has to be sent; CAIRN_E_PEER says that it may be done or not.
 *
 * A table that no copy can serve refuses at once: CAIRN_E_FULL if its disks are full or have failed
 * (a write that was under way may be done), CAIRN_E_CORRUPT if its copies are gone, and
 * CAIRN_E_STATE if only processes of a larger launch have its newest writes. */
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

/* CAIRN_TABLE_LAZY_ANY: what becomes of values that were written at the same time. */
typedef enum cairn_table_merge {
    CAIRN_TABLE_SIBLINGS = 1, /* all are kept until cairn_table_resolve */
    CAIRN_TABLE_LAST,         /* the last one by clock; the others are counted as lost */
    CAIRN_TABLE_COUNTER,      /* cairn_table_add adds a whole number, as text */
    CAIRN_TABLE_SET           /* cairn_table_add and cairn_table_remove change members */
} cairn_table_merge;

typedef enum cairn_table_level {
    CAIRN_TABLE_STRONG = 1, /* sees every write that was answered before the call */
    CAIRN_TABLE_SESSION,    /* sees what this handle has seen and written */
    CAIRN_TABLE_WEAK        /* at once; cairn_table_age says how old it may be */
} cairn_table_level;

/* Any process may create a table, and all may do so at once: one that is there and is the same is no
 * error. copies: the first so many processes have one; 0: all. CAIRN_E_MISMATCH: there is another one of that
 * name. A name has 1 to 128 letters, digits, '.', '_' and '-'. */
CAIRN_MUST_CHECK cairn_status cairn_table_create(cairn_process *process, const char *name, cairn_table_mode mode,
                                                 cairn_table_merge merge, uint32_t copies);
/* A table of CAIRN_TABLE_LAZY_ANY whose siblings are merged by a command of a shell, in the processes that
 * have a copy: it gets the names of two files, each with a value, and prints the value that takes the
 * place of both. docs/replicated-tables.md has the rules for such a command. Until it has run, or while
 * it fails, a reader gets siblings. It has 1 to 1024 bytes. */
CAIRN_MUST_CHECK cairn_status cairn_table_create_merged(cairn_process *process, const char *name, const char *command,
                                                        uint32_t copies);
/* Returns when the other processes know of it, or after 1 s. Handles stay open: with a new table of
 * that name their sessions begin anew. */
CAIRN_MUST_CHECK cairn_status cairn_table_drop(cairn_process *process, const char *name);

/* Does not look whether there is such a table: the first call that needs it does. */
CAIRN_MUST_CHECK cairn_status cairn_table_open(cairn_process *process, const char *name, cairn_table **out);
/* What was begun is answered first, or the deadline has passed. NULL-safe. */
void cairn_table_close(cairn_table *table);
/* What the last failed call was about; never NULL. */
const char *cairn_table_error(const cairn_table *table);

typedef struct cairn_cell {
    const char *key; /* with a NUL behind it */
    const void *value;
    size_t bytes;
    /* The change that gave the key this value. Numbers of a key rise; replicas that write at the
     * same time may take the same one. */
    uint64_t version;
    uint32_t replica;
} cairn_cell;

/* *out: the value. With CAIRN_TABLE_SIBLINGS *count (may be NULL) says how many there are, in an
 * array that begins there. CAIRN_E_NOT_FOUND: no such key. CAIRN_E_STATE: the mode cannot keep this
 * level, and the error says why. CAIRN_E_ROLLBACK: what this handle has seen was lost with a primary. */
cairn_status cairn_table_get(cairn_table *table, const char *key, cairn_table_level level, const cairn_cell **out,
                             size_t *count);
/* Keys that begin with prefix, in order of their bytes, behind `after` (NULL: from the first on); at
 * most `limit`. *more (may be NULL): there are further ones. */
cairn_status cairn_table_list(cairn_table *table, const char *prefix, const char *after, uint32_t limit,
                              cairn_table_level level, const cairn_cell **out, size_t *count, bool *more);
/* Seconds: what was answered longer ago than this was in the last answer. 0: everything was.
 * Infinite: not known, after a restart. */
double cairn_table_age(const cairn_table *table);

cairn_status cairn_table_put(cairn_table *table, const char *key, const void *value, size_t bytes);
cairn_status cairn_table_delete(cairn_table *table, const char *key);
/* Put if the key has this version still (0: if there is none); else CAIRN_E_MISMATCH. */
cairn_status cairn_table_cas(cairn_table *table, const char *key, uint64_t version, uint32_t replica, const void *value,
                             size_t bytes);
/* Put one value in the place of all that the last cairn_table_get of this handle has shown. */
cairn_status cairn_table_resolve(cairn_table *table, const char *key, const void *value, size_t bytes);
cairn_status cairn_table_add(cairn_table *table, const char *key, const void *value, size_t bytes);
cairn_status cairn_table_remove(cairn_table *table, const char *key, const void *value, size_t bytes);

/* What a handle has seen, to be sent to another process: reads there with CAIRN_TABLE_SESSION see
 * that, too. It takes the place of what that handle had seen. */
typedef struct cairn_seen {
    uint64_t words[66];
} cairn_seen;
void cairn_table_seen(const cairn_table *table, cairn_seen *out);
void cairn_table_see(cairn_table *table, const cairn_seen *seen);

/* Many at once: begin puts and reads without waiting; each is answered once. `answer` (may be NULL) is
 * called by the job's own thread, within a later call of the handle that begins, flushes or closes.
 * cell: of a read that found something, during the call. */
typedef void (*cairn_table_answer)(void *context, cairn_status status, const cairn_cell *cell);
cairn_status cairn_table_begin_put(cairn_table *table, const char *key, const void *value, size_t bytes,
                                   cairn_table_answer answer, void *context);
cairn_status cairn_table_begin_get(cairn_table *table, const char *key, cairn_table_level level,
                                   cairn_table_answer answer, void *context);
/* Drive until at most `left` are unanswered. */
cairn_status cairn_table_flush(cairn_table *table, size_t left);

CAIRN_API_END

#endif
