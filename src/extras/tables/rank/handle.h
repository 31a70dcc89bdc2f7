/* What the files of a job's handle on a table (cairn/table.h) share.
 *
 *   handle.c        a question and its answer
 *   handle_seen.c   what a session has seen
 *   handle_read.c   reading
 *   handle_write.c  one write at a time
 *   handle_many.c   many at once
 *   handle_record.c CAIRN_RECORD
 *   handle_open.c   opening, closing, creating */
#ifndef CAIRN_PROCESS_TABLES_HANDLE_H
#define CAIRN_PROCESS_TABLES_HANDLE_H

#include "extras/tables/rank/coord_record.h"
#include "extras/tables/rank/tables_parts.h"

#include <cairn/table.h>

/* A question, and later its answer. */
typedef struct pending {
    struct pending *next;
    cairn_table *table;
    uint64_t tag;
    bool answered, counted, read;
    bool done;         /* a write that went well: there is no more to its answer */
    cairn_pack answer; /* tb_answer_encode */
    cairn_table_answer told;
    void *context;
    record_note *note; /* NULL: it is not recorded */
} pending;

struct cairn_table {
    cairn_process *process;
    char name[TB_NAME_MAX + 1];
    size_t name_bytes; /* with its NUL */
    uint64_t client, sequence;
    tb_token seen;
    uint32_t seen_of; /* low bits of the revision that created the table of `seen`; 0: not known */
    uint64_t changes; /* tables.changes, when that table was last found to be there */
    tb_answer last;   /* points into `answer` and `values` */
    cairn_pack question;
    pending *answer;
    tb_values values;
    cairn_cell *cells;
    size_t cell_capacity;
    cairn_pack texts; /* of the cells: values and keys */
    cairn_pack context;
    cairn_status direct_status;
    uint32_t strong_pause;
    double age;
    pending *told_first, **told_end; /* answered, to be told */
    pending *free;
    size_t open; /* counted, until they are told */
    bool telling;
    recorder *recorder; /* NULL: nothing is recorded */
    cairn_error error;
};

/* Each call of the job is between these two. */
cairn_status handle_enter(cairn_table *t);
cairn_status handle_leave(cairn_table *t, cairn_status status); /* returns status */
/* The handle's error is this one; returns status. */
cairn_status handle_fail(cairn_table *t, cairn_status status, const char *format, ...) CAIRN_PRINTF(3, 4);
cairn_status handle_check_key(cairn_table *t, const char *key, bool prefix);

pending *handle_new_pending(cairn_table *t); /* NULL: no memory */
void handle_free_pending(pending *q);        /* NULL-safe */
cairn_status handle_ask(cairn_table *t, pending *q, tb_question *question);
/* Ask, and wait. t->last is the answer. */
cairn_status handle_call(cairn_table *t, tb_question *question, const char *what);
/* What the handle has seen, with what an answer says. After a loss it begins anew. */
void handle_see(cairn_table *t, const tb_answer *answer);

/* Before a request: what was seen of a table that has been dropped since is forgotten. */
void handle_forget_dropped(cairn_table *t);
void handle_join(cairn_table *t, const tb_token *token); /* of an answer */

/* Only with a recorder: before a request is sent. It gets a note if a history can have it. */
cairn_status handle_record_asked(cairn_table *t, pending *q, tb_request *request);
/* Only with a note: when the job is told the answer. */
void handle_record_answered(cairn_table *t, const pending *q, const tb_answer *answer);

#endif
