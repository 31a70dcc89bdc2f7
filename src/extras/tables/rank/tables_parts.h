/* What the files of this module share. A file calls only those above it.
 *
 *   fail.c        giving up the copies of this process
 *   frames.c      messages between copies
 *   losses.c      lost writes, which the log syncs before it forgets them; the tail at the end
 *   log.c         the REDO log: its thread, images
 *   session.c     this process's session in the consensus store, leases, signs
 *   stranded.c    tables that no copy can serve
 *   views.c       who has a table next
 *   ask_answer.c  which questions are open, and what becomes of an answer
 *   ask_store.c   those that the consensus store answers
 *   ask_status.c  what a copy says of itself
 *   ask.c         where and when a question is tried
 *   merging.c     values that a command of the user merges
 *   handle.c      cairn/table.h; handle.h lists its other files
 *   tables.c      driving; what the consensus store says of tables */
#ifndef CAIRN_PROCESS_TABLES_PARTS_H
#define CAIRN_PROCESS_TABLES_PARTS_H

#include "extras/tables/rank/tables.h"
#include "extras/tables/replication/common/map.h"
#include "extras/tables/replication/common/queue.h"
#include "extras/tables/replication/redo/redo.h"
#include "extras/tables/replication/steward.h"
#include "protocols/coord/session.h"
#include "rank/channel/fragment.h"
#include "rank/coord/keys.h"
#include "rank/runtime/log_thread.h"

/* Keys of the consensus store, besides TB_RECORDS. */
#define TABLE_DISKS "cairn/table-disk/" /* and a process: its REDO log has begun */
#define TABLE_SIGNS "cairn/table-sign/" /* and a table and a process: it has a lease */
#define SIGN_BYTES  64                  /* of such a key */

#define TABLE_SHIP_US  UINT64_C(10000) /* the usual tb_options.ship */
#define TABLE_AGAIN_US UINT64_C(50000) /* and tb_options.again */

/* What a copy says in its sign. */
typedef struct table_sign {
    uint32_t generation;
    uint32_t incarnation; /* of the process, to tell it from who had its place before */
    uint64_t epoch, position;
} table_sign;

/* Keys that have siblings, of a table with a command that merges them. */
typedef struct table_merging {
    tb_map keys;
    tb_queue mine, others; /* pointers into it; mine: it is this process's turn */
    bool running;          /* the command */
    uint64_t again, pause; /* microseconds: after it has failed */
    char why[160];         /* it fails; "": it does not */
} table_merging;

/* What a copy has noted in DIR/tables/lost. */
typedef struct table_losses {
    uint64_t before; /* writes, in earlier launches */
    bool unsynced;
    bool told;           /* a write, since it last noted that it follows */
    bool leads, follows; /* this is noted */
} table_losses;

/* Why no copy can serve a table. CAIRN_E_STATE: `process` has it, and is not in this launch.
 * CAIRN_E_FULL: its disks have failed. CAIRN_E_CORRUPT: its copies are gone. CAIRN_OK: one can. */
typedef struct table_stranding {
    cairn_status status;
    uint32_t process;
} table_stranding;

typedef struct table_copy {
    struct table_copy *next;
    cairn_process *process;
    char name[TB_NAME_MAX + 1];
    uint64_t created;  /* revision of its record's creation: names this table */
    uint64_t modified; /* revision of the record below */
    tb_record record;
    bool seen;    /* in this look at the records */
    bool dropped; /* as a process has said, before the store: it answers nothing any more */

    const tb_core *core;
    tb_replica *replica; /* NULL: there is no copy here (yet) */
    uint32_t generation;
    uint64_t adopted;                          /* epoch of the view that the core has */
    uint64_t logged, sealed, written, durable; /* numbers of its records */

    /* Its sign. */
    table_sign said;
    uint64_t said_at; /* the sign's revision; 0: not in this session */
    uint64_t saying;  /* the session that it is being said for; 0: it is not */
    uint64_t say_tag;
    uint64_t say_again; /* microseconds */
    uint64_t leased;    /* until then; microseconds */

    /* Views. */
    uint64_t opened; /* when this process met the table: who was never seen since may still come */
    uint64_t met;    /* bits: members whose sign was seen since */
    bool proposing;
    uint64_t propose_tag;
    uint64_t propose_at;                 /* microseconds; 0: there is no next view */
    uint64_t compared_at;                /* revision of the store for which that was worked out */
    uint64_t look_at;                    /* when time alone may have changed it */
    uint64_t caught_up[TB_REPLICAS_MAX]; /* [id] when the core said so last; 0: never */
    table_stranding stranded;
    uint64_t stranded_at; /* tables.changes when that was worked out */

    table_merging merging;
    table_losses losses;
} table_copy;

typedef struct table_log {
    redo *redo;
    char folder[CAIRN_PATH_BYTES];
    cairn_log_thread thread;
    bool due, writing; /* due: something was appended that somebody waits for */
    bool decides;      /* see tables_log_decides */
    bool marks_later;  /* of the group that is written: after the other copies were told of it */
    uint64_t late;     /* when the first record was appended that nobody waits for; 0: there is none */
    uint64_t late_bytes;
    cairn_pack losses; /* names of tables: their losses are synced before the group that is written */
    bool imaging;
    uint64_t image_bytes; /* of the newest one */
    uint64_t image_after; /* bytes of log */
} table_log;

typedef enum ask_state { ASK_FREE, ASK_WAITS, ASK_HERE, ASK_AWAY, ASK_LOOKS, ASK_TELLS } ask_state;

typedef struct table_ask {
    cairn_process *process;
    uint64_t tag;
    ask_state state;
    uint32_t tries;
    cairn_table_answered answered; /* NULL: for process `origin` */
    void *context;
    uint32_t origin;
    uint64_t origin_tag;
    uint64_t deadline, again; /* microseconds */
    uint32_t away;            /* ASK_AWAY: who was asked */
    uint32_t untold;          /* ASK_TELLS: so many processes have yet to say that they know of the drop */
    uint64_t pause;
    uint64_t created; /* of the table whose copy was asked here, or that is dropped */
    uint64_t store_tag;
    bool writes;
    bool repeats;   /* it does no harm to ask it again */
    bool in_doubt;  /* a write that may have been done */
    tb_level level; /* of a read that asked for TB_USUAL: what was asked for instead; else 0 */
    uint32_t next_free;
    size_t bytes;  /* of the question */
    char why[200]; /* it was refused last */
    char *data;    /* the question; the next one may use its room */
    size_t room;
} table_ask;

struct tables {
    cairn_process *process;
    table_copy *copies;
    uint64_t looked;  /* revision of the store up to which its records are known */
    uint64_t changes; /* counts when tables may have come or gone */
    uint64_t next_tick;
    bool failed; /* this process has no copies any more */
    bool told_failure;
    uint64_t failures; /* bits: processes that have said the same of themselves */
    bool disk_known;   /* TABLE_DISKS has this process */
    bool disk_asking;
    uint64_t disk_tag;
    bool opened;      /* the copies that were on disk are in memory */
    uint64_t open_at; /* to be tried again; microseconds */
    table_log log;
    cairn_writer merger; /* the thread that runs commands */
    cairn_session session;
    uint64_t session_tag; /* of its pending request */
    uint64_t caught_up;   /* what was applied up to here was chosen before this process joined */
    table_ask **asks;
    uint32_t ask_count, free_ask;
    uint64_t asked, asked_at; /* the last one; microseconds */
    uint32_t open_asks;
    cairn_reassembly *assemblies; /* [peers] */
    cairn_pack *said;             /* [peers] what cores said to it, and is not sent yet */
    uint32_t said_end;            /* entries of `said` from here on are empty */
    uint64_t *ended;              /* [peers] when the kernel said so; microseconds. 0: it did not */
    cairn_pack pack;
    tb_parts parts;
    /* Of the read that is being tried at once. */
    cairn_table_answered direct;
    void *direct_context;
    bool direct_answered;
};

/* --- fail.c --- */
/* A disk failed, or memory is short: this process has no copies any more. */
void tables_fail(cairn_process *p, const char *why);

/* After each call of a core: false says that memory was short. */
bool tables_check(table_copy *c, bool went_well);

/* --- frames.c --- */
typedef enum table_speech {
    SPEECH_CORE = 1,
    SPEECH_ASK,
    SPEECH_ANSWER,
    SPEECH_CORES,
    SPEECH_DROPPED,
    SPEECH_KNOWS_DROP,
    SPEECH_FAILED
} table_speech;
/* to: a process, or CAIRN_TO_PROCESSES. number: the table, or the question's tag. */
void tables_send(cairn_process *p, uint32_t to, table_speech what, uint64_t number, const void *data, size_t bytes);
/* What a core says, with the next drive at the latest. */
void tables_say(cairn_process *p, uint32_t to, uint64_t created, const void *data, size_t bytes);
void tables_send_said(cairn_process *p); /* now */
/* false: it is not whole yet. */
bool tables_take(cairn_process *p, const cairn_frame *frame, uint32_t *from, table_speech *what, uint64_t *number,
                 const void **data, size_t *bytes);

/* --- losses.c. Where a function fails, this process has no copies any more. --- */
void tables_note_lost(table_copy *c, const tb_loss *loss);
void tables_note_opened(table_copy *c);
/* After each view, before the log is driven, and from time to time. */
void tables_note_role(table_copy *c);
void tables_note_gone(const table_copy *c); /* all whole copies are */
void tables_note_shipped(const table_copy *c);
bool tables_sync_losses(cairn_process *p);
/* The same in two parts. The second one is for the log's thread. */
bool tables_seal_losses(cairn_process *p);
cairn_status tables_sync_sealed_losses(const cairn_process *p, cairn_error *error);

/* --- log.c --- */
/* CAIRN_E_BUSY: another process has it still. */
cairn_status tables_open_log(cairn_process *p);
void tables_close_log(cairn_process *p);
void tables_log_due(cairn_process *p); /* somebody waits for what was appended */
/* It waits for this disk alone, so the log's thread goes before others. With eager tables that
 * would only make the groups smaller. */
void tables_log_decides(cairn_process *p);
/* Nobody waits for these bytes: they are written soon, with others. */
void tables_log_late(cairn_process *p, size_t bytes);
void tables_drive_log(cairn_process *p, uint64_t now);

/* --- session.c --- */
void tables_drive_session(cairn_process *p, uint64_t now);
void tables_end_session(cairn_process *p); /* no copy here is in use any more: others need not wait */
/* Its session need not run out: nobody is left who could rely on it. */
void tables_close_session_of(cairn_process *p, uint32_t process);
void tables_sign_key(char key[SIGN_BYTES], const table_copy *c, uint32_t process);
void tables_sign_prefix(char key[SIGN_BYTES], const table_copy *c);
bool tables_sign_decode(const cairn_kv *kv, table_sign *sign);
/* Says in the store what this copy is, when that has changed; and gives the core its lease. */
void tables_drive_sign(table_copy *c, uint64_t now);

/* --- stranded.c --- */
#define STRANDED_BYTES 120
bool tables_gets_stranded(table_copy *c); /* looks; true: it is, and was not so before */
void tables_why_stranded(const table_copy *c, char why[STRANDED_BYTES]);
/* That process has no copies any more; or it has ended, and who takes its place may have some. */
void tables_note_failure(cairn_process *p, uint32_t process, bool failed);

/* --- views.c --- */
void tables_drive_view(table_copy *c, uint64_t now);
/* So many processes are to have a copy, the first ones. */
uint32_t tables_wanted(const cairn_process *p, uint32_t copies);

/* --- ask_answer.c --- */
#define TABLE_ASKS_MAX 16384u                                /* open ones; a tag is that of a place in asks[] */
table_copy *tables_find(cairn_process *p, const char *name); /* not one that is dropped */
table_copy *tables_find_created(cairn_process *p, uint64_t created);
table_ask *tables_ask_find(const struct tables *t, uint64_t tag); /* NULL: it is not open any more */
table_ask *tables_ask_new(struct tables *t);                      /* NULL: too many, or no memory */
void tables_ask_free(struct tables *t, table_ask *a);
/* The answer is final: the question is free afterwards. */
void tables_give(cairn_process *p, table_ask *a, const tb_answer *answer);
void tables_refuse(cairn_process *p, table_ask *a, cairn_status status, const char *format, ...) CAIRN_PRINTF(4, 5);
/* It is tried again after a while; who asked from elsewhere tries again by itself. */
void tables_put_off(cairn_process *p, table_ask *a, const tb_answer *answer);
void tables_send_to(cairn_process *p, table_ask *a, uint32_t to);
/* A read that the copy here can answer at once, without a message: false if it cannot. */
bool tables_read_at_once(cairn_process *p, const char *table, tb_request *request, cairn_table_answered answered,
                         void *context);
void tables_core_answers(table_copy *c, uint64_t tag, const tb_answer *answer);
void tables_answered(cairn_process *p, uint64_t tag, const void *data, size_t bytes);

/* --- ask_store.c --- */
void tables_ask_create(cairn_process *p, table_ask *a, const tb_question *question);
void tables_ask_drop(cairn_process *p, table_ask *a, const tb_question *question);
void tables_hear_dropped(cairn_process *p, uint32_t from, uint64_t tag, const void *data, size_t bytes);
void tables_hear_knows_drop(cairn_process *p, uint32_t from, uint64_t tag);
void tables_end_drop(cairn_process *p, table_ask *a);                    /* ASK_TELLS: it is answered */
void tables_ask_look(cairn_process *p, table_ask *a, const char *table); /* this process does not know it */

/* --- ask_status.c --- */
void tables_answer_status(cairn_process *p, table_ask *a, const table_copy *c);
/* To a question of status that names no process: which table of that name this is. */
void tables_answer_created(cairn_process *p, table_ask *a, const table_copy *c);

/* --- ask.c --- */
/* As cairn_tables_ask. The question is that of these bytes already, and is good. */
cairn_status tables_ask_known(cairn_process *p, tb_question *question, const void *data, size_t bytes,
                              cairn_table_answered answered, void *context, uint64_t *tag);
void tables_drive_asks(cairn_process *p, uint64_t now);
void tables_asked(cairn_process *p, uint32_t from, uint64_t tag, const void *data, size_t bytes);
void tables_forget_table(cairn_process *p, const table_copy *c); /* who asked it asks again */
void tables_ask_stranded(cairn_process *p, const table_copy *c); /* the same; its core lives on */
void tables_ask_others(cairn_process *p, uint32_t process);      /* this one will not answer */
void tables_ask_again(cairn_process *p); /* a view has changed: what was put off may go well now */
void tables_end_asks(cairn_process *p);

/* --- merging.c --- */
void tables_note_siblings(table_copy *c, const char *key, size_t key_bytes);
void tables_drive_merging(table_copy *c, uint64_t now);
void tables_end_merging(table_copy *c);

#endif
