/* cairn kv: what its files share. A session for one command, questions that are asked until they are answered, and how
 * keys and values are shown. */
#ifndef CAIRN_CLI_KV_H
#define CAIRN_CLI_KV_H

#include "cli/common.h"
#include "client/socket_client.h"
#include "history/record/record.h"
#include "replication/common/bytes.h"

#define KV_LOST_STATUS CAIRN_EXIT_AGAIN

typedef struct kv_options {
    char *dir;
    double timeout; /* seconds; may be infinite */
    bool timeout_given;
    double ttl;
    bool json, prefix, revision, absent, modified_given;
    uint64_t modified, from, count, limit;
    char **words; /* of the command, without its name */
    int word_count;
    char **child;               /* behind "--"; NULL: nothing there. NULL-terminated */
    const char *record, *model; /* NULL: none */
    uint64_t memory;            /* MiB for the search of `check`; 0: the default */
    /* Tables. */
    const char *table, *session, *context; /* NULL: none */
    uint64_t modified_replica, copies;
    tb_level level;
    tb_merge merge;      /* 0: not said, or a command */
    const char *merging; /* the command; NULL: none */
    bool eager, lazy, primary, any, level_given;
    /* Transactions. */
    const char *commit; /* "2pc", "paxos", or NULL */
    bool explain;
} kv_options;

typedef struct kv {
    const kv_options *options;
    cairn_client *client;
    double until; /* of the whole command */
    uint64_t session, sequence;
    double ttl;
    double renewed;  /* when the newest keepalive that was answered was asked, or the session's opening */
    double alive_at; /* the next one */
    double alive_asked;
    bool alive_open, lost; /* lost: the service says that the session has ended */
    int record;            /* an open file, or -1 */
    uint64_t record_begin;
    record_client record_client;
    record_table recorded;
    tb_values table_values;
} kv;

/* --- client/session.c. Functions that return int: -1 to go on, else the exit code, and the fault was said. --- */
int kv_begin(kv *k, const kv_options *options);
/* Ends the session if there is one (waits a little for that) and the connection. */
void kv_end(kv *k);
/* A session: so that a command is done once, however often it is asked. */
int kv_open_session(kv *k, double ttl);
/* Ask and wait for the answer, whatever its status; commands get the session and a sequence. what: for the fault. */
int kv_call(kv *k, cairn_question *request, cairn_response *response, const char *what);
/* The same in two parts. kv_wait keeps the session alive meanwhile. Its status is that of cairn_client_wait;
 * CAIRN_E_STATE: the session has ended. */
int kv_ask(kv *k, cairn_question *request, bool patient);
cairn_status kv_wait(kv *k, double until, struct pollfd *others, size_t count, cairn_response *response);
/* Say why there is no answer, and the exit code. */
int kv_no_answer(kv *k, cairn_status status, const char *what);
/* Say an answer that is an error, and the exit code. */
int kv_refused(const cairn_response *response, const char *what);

/* --- print.c --- */
void kv_print_bytes(const void *data, size_t bytes);
/* Sets object[name] to a text, or to base64 and object[name_encoding] to "base64". */
void kv_json_bytes(json_t *object, const char *name, const void *data, size_t bytes);
json_t *kv_json(const cairn_kv *entry);
void kv_json_number(json_t *object, const char *name, uint64_t value);
/* One line. Frees. Returns the exit code: `code`, or why it could not be printed. */
int kv_print_json(json_t *object, int code);
/* Standard output is written, or the exit code of that. */
int kv_flush(int code);

/* --- record.c: --record; without it they do nothing. -1 to go on, else the exit code --- */
int kv_record_open(kv *k);
void kv_record_close(kv *k);
/* Before a transaction, or before a key is read (NULL). */
int kv_record_begin(kv *k, const cairn_txn *txn);
/* What was answered to that; key: of a read. */
int kv_record_end(kv *k, const char *key, const cairn_txn *txn, const cairn_response *response);
json_t *kv_record_line(const kv *k);             /* with who asks */
int kv_record_append(const kv *k, json_t *line); /* and frees it */

/* --- the commands; return the exit code --- */
int kv_get(kv *k);
int kv_list(kv *k);
int kv_put(kv *k);
int kv_cas(kv *k);
int kv_delete(kv *k);
int kv_watch(kv *k);
int kv_lock(kv *k);
int kv_semaphore(kv *k);
int kv_notify(kv *k);
int kv_elect(kv *k);
int kv_leader(kv *k);
int kv_barrier(kv *k);
int kv_status(kv *k);
int kv_check(kv *k); /* without a job: looks at the options only */
int kv_table(kv *k);
int kv_add(kv *k);
int kv_remove(kv *k);
int kv_txn(kv *k);
int kv_transactions(kv *k);
int kv_lost(kv *k); /* without a job, too */

#endif
