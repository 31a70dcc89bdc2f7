/* What clients of the replicated store, or of its tables, did, and whether that keeps a model of
 * consistency.
 *
 * An operation reads keys, writes keys, or both at one moment. The store numbers its changes by
 * revisions, and a key's versions are known by the revision of the change. So the order of versions
 * is known, and values are compared only to find a version that had two.
 *
 * A table that every copy writes to has no revisions. There each write says which version of its key
 * it made, by a number and the replica that wrote it. Such versions are in order for one key only.
 *
 * What others did without a record counts as done if somebody found it: a version that no operation
 * of the history wrote may have been written at any moment. Deletions must all be there, since
 * nobody can tell who made a key absent.
 *
 * A history in which a revision is missing can only be linearizable or not, by its values. Then all
 * writes must be there.
 *
 * A key that is only appended to is a list. The lists that were found tell the order of its
 * versions, so serializability needs no revisions there.
 *
 * history_new, then history_add_line or history_add for each operation, then history_check. */
#ifndef CAIRN_HISTORY_HISTORY_H
#define CAIRN_HISTORY_HISTORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define HISTORY_UNKNOWN UINT64_MAX /* an end: the outcome is not known */
#define HISTORY_UNDATED UINT64_MAX /* a revision that is not known */
#define HISTORY_WHY     512

/* Limits of one line. */
#define HISTORY_LINE_MAX   ((size_t)16 << 20)
#define HISTORY_VALUES_MAX 500000 /* of JSON; each takes up to 250 bytes once it is parsed */
#define HISTORY_WRITES_MAX 4096

typedef enum history_model {
    HISTORY_LINEARIZABLE, /* by key */
    HISTORY_SESSION,
    HISTORY_PREFIX,
    HISTORY_SERIALIZABLE,
    HISTORY_CONVERGENT
} history_model;

typedef enum history_verdict {
    HISTORY_KEPT,
    HISTORY_BROKEN,
    HISTORY_UNDECIDED, /* this history cannot tell, or not in reasonable time */
    HISTORY_NO_MEMORY
} history_verdict;

typedef struct history_value {
    const char *text; /* NULL: not known */
    size_t bytes;
} history_value;

typedef struct history_list {
    const char *const *elements; /* NULL: it is not known as a list */
    size_t count;
} history_list;

/* What an operation did to one key. One that found several values, written at the same time, has an
 * access for each. */
typedef struct history_access {
    const char *key;             /* no other table has one of this name */
    const char *table;           /* NULL: the store */
    bool reads, found;           /* found: there was such a key, of version `seen` */
    bool writes, deletes;        /* deletes: it wrote that there is none */
    uint64_t seen;               /* a revision or a version's number, or HISTORY_UNDATED */
    uint64_t made;               /* the same of what it wrote, if the operation has no revision; or 0 */
    uint32_t seen_by, made_by;   /* the replicas that tell versions of one number apart */
    history_value old, value;    /* what it found and wrote */
    history_list list, appended; /* the same of a list */
    bool aborted;                /* it neither reads nor writes: `appended` was given up */
} history_access;

typedef struct history_op {
    const char *client;
    const char *clock; /* times are compared with those of the same clock only */
    uint64_t line;     /* by which the operation is named */
    uint64_t begin, end;
    uint64_t revision; /* that it made, or at which it read; or HISTORY_UNDATED */
    bool beside;       /* a write leaves values that its client has not read, and both are there */
    const history_access *accesses;
    size_t count;
} history_op;

typedef struct history_answer {
    history_verdict verdict;
    char why[HISTORY_WHY]; /* unless it is kept */
    const uint64_t *lines; /* of the operations that break it, rising; until the next check */
    size_t count;
} history_answer;

typedef struct history history;

history *history_new(void); /* NULL: no memory */
void history_free(history *h);

/* Copies. An operation of unknown outcome is replaced by a later one of the same client and begin.
 * false: no memory. */
bool history_add(history *h, const history_op *op);
/* A line of JSON (docs/extras/histories.md); an empty one says nothing. false: why says
 * what is wrong with it. */
bool history_add_line(history *h, const char *text, size_t bytes, uint64_t line, char why[HISTORY_WHY]);
size_t history_operations(const history *h); /* after a check: without those that were replaced */
/* An estimate of the memory that the operations added so far need, their check included. */
uint64_t history_bytes(const history *h);
/* The memory that a search for an order may take. Beyond it the verdict is HISTORY_UNDECIDED. */
void history_limit_search(history *h, uint64_t bytes);

/* No operation may be added after the first check. */
void history_check(history *h, history_model model, history_answer *answer);

#endif
