/* Clients that a replica of a lazy table answers later: writers when their record is durable, and
 * readers of a session when the table has what they have seen. */
#ifndef CAIRN_REPLICATE_WAITING_H
#define CAIRN_REPLICATE_WAITING_H

#include "extras/tables/replication/common/queue.h"
#include "extras/tables/replication/common/table.h"

typedef struct tb_writer {
    uint64_t tag, number; /* answered when the own record `number` is durable */
    uint32_t status;
    bool forgotten;
    tb_token *token; /* of the request, if the answer needs it; malloced */
} tb_writer;

/* Is what a token has seen in the table? */
typedef enum tb_seen { TB_SEEN_HERE, TB_SEEN_LATER, TB_SEEN_LOST } tb_seen;

/* What the modes do in their own way. */
typedef struct tb_session {
    tb_seen (*look_up)(const tb_replica *r, const tb_token *token);
    bool (*read)(tb_replica *r, const tb_request *request); /* answers; false: no memory */
    void (*refuse_lost)(tb_replica *r, uint64_t tag);
} tb_session;

typedef struct tb_reader tb_reader;

/* Begins as zeros. */
typedef struct tb_waiting {
    tb_queue writers; /* tb_writer, by rising numbers, but for repeats */
    tb_reader *readers;
} tb_waiting;

/* A read of TB_SESSION: now, or as soon as the table has what its token has seen. These return false
 * when there is no memory. */
bool tb_read_session(tb_waiting *w, const tb_session *how, tb_replica *r, const tb_request *request);
bool tb_answer_readers(tb_waiting *w, const tb_session *how, tb_replica *r); /* the table has changed */

void tb_waiting_forget(tb_waiting *w, uint64_t tag);
void tb_waiting_free(tb_waiting *w);

#endif
