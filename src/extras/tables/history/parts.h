/* What the files of this directory share: a history whose names have numbers, and the versions of
 * its keys. */
#ifndef CAIRN_HISTORY_PARTS_H
#define CAIRN_HISTORY_PARTS_H

#include "extras/tables/history/history.h"
#include "foundation/base/checksum.h"

#define NOBODY UINT32_MAX

/* Texts with numbers from 0; a hash table of open addressing beside the list. */
typedef struct names {
    char **texts;
    uint32_t *table; /* number + 1 */
    size_t count, table_room;
    uint32_t room;
    uint64_t text_bytes;
} names;

/* Revisions and versions are counted together, in their order, once the history is ready: so any two
 * can be compared that are of one table, or of one key. */
typedef struct action {
    uint32_t client, clock, table; /* table: of its keys; only compared if it has a revision */
    uint64_t line, begin, end, revision;
    bool writes, beside;
} action;

/* Numbers of elements, as a piece of the history's `members`. */
typedef struct piece {
    uint32_t first, count;
} piece;

typedef struct access {
    uint32_t action, key;
    bool reads, found, writes, deletes;
    bool vague;    /* nobody can tell which version it has found */
    bool at_most;  /* it found no key, and that may be of an earlier deletion than `seen` */
    uint64_t seen; /* the version that was found; of absence: the newest deletion by then, or 0 */
    uint64_t made; /* the version that it wrote */
    uint32_t seen_by, made_by;
    bool has_old, has_value;
    cairn_digest old, value;
    bool has_list, appends;
    piece list, appended;
} access;

/* Version 0 of each key, that there is none, is not in the list. */
typedef struct version {
    uint32_t key;
    uint32_t writer; /* an action; NOBODY: the history has none */
    uint32_t shown;  /* the writer, or who found it */
    bool deleted, has_value;
    uint64_t revision;
    cairn_digest value;
} version;

/* As it stands in the history. */
typedef struct stamp {
    uint64_t number;
    uint32_t replica;
} stamp;

/* What is known of a key. */
typedef struct subject {
    uint32_t order;  /* keys of one order have versions that can be compared */
    uint32_t forked; /* an action that found several values at once; or NOBODY */
    bool beside;     /* its writes leave values that their clients have not read */
} subject;

struct history {
    names keys, clients, clocks, tables, elements;
    uint32_t *members; /* of all lists */
    size_t member_count;
    access *aborted; /* appends that were given up; by key, once it is ready */
    size_t aborted_count;
    bool has_lists;
    uint64_t search_bytes; /* 0: LINEAR_BYTES */
    subject *subjects;     /* by key */
    stamp *stamps;         /* that of version v is stamps[v]; the first one is 0 */
    size_t stamp_count;
    action *actions;
    access *accesses;  /* by key, once it is ready */
    version *versions; /* by key and revision */
    uint64_t *lines;   /* for an answer */
    size_t action_count, access_count, version_count;
    uint32_t member_room, aborted_room, action_room, access_room; /* indexes have 32 bits */
    size_t replaced_count;                                        /* lines that only said that something was begun */
    bool ready;
    uint64_t undated;    /* the first such line; 0: none */
    history_answer flaw; /* of the revisions: no model that trusts them is kept */
    uint64_t flaw_lines[2];
};

/* names.c */
bool names_number(names *list, const char *text, uint32_t *number); /* false: no memory */
void names_free(names *list);

/* versions.c: numbers and order all that the models look at. false: no memory. */
bool history_prepare(history *h);
/* The place behind the last version of the key that is not newer than the revision; the place of
 * its first version: there is none. */
size_t history_version(const history *h, uint32_t key, uint64_t revision);
/* Is versions[at - 1] one of this key? */
bool history_has_version(const history *h, uint32_t key, size_t at);

/* An answer: broken, for this reason, and by the operations that are then added. */
void history_break(history_answer *answer, const char *format, ...) __attribute__((format(printf, 2, 3)));
void history_blame(history *h, history_answer *answer, uint32_t action);

#define STAMP_TEXT 40
/* A version as it stands in the history: 5, or 5.2 if replica 2 wrote it. */
const char *history_stamp(const history *h, uint64_t which, char text[STAMP_TEXT]);
/* stamps.c: gives all revisions and versions their places in one order. false: no memory */
bool history_count_stamps(history *h);
/* The same, and what is known of keys; accesses are in order of their keys. */
bool history_find_subjects(history *h);

/* Did an operation find several values of one key at once? Then no order of single values fits. */
bool history_is_forked(history *h, history_answer *answer);

/* Are all operations on each key timed by one clock? Else the answer says that it cannot be told. */
bool history_one_clock(const history *h, history_answer *answer);

/* The models. They begin with an answer of HISTORY_KEPT. */
void history_linearizable(history *h, history_answer *answer);
void history_by_values(history *h, history_answer *answer); /* the same without revisions */
void history_session(history *h, history_answer *answer);
void history_prefix(history *h, history_answer *answer);
void history_serializable(history *h, history_answer *answer);
/* The same by lists alone. false: they leave it to the revisions. */
bool history_by_lists(history *h, history_answer *answer);
void history_convergent(history *h, history_answer *answer);

#endif
