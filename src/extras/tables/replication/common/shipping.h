/* How replicas of the lazy tables tell each other what they have: records in batches, a copy of the
 * table for who lacks more than is kept, and from when on a table is old. */
#ifndef CAIRN_REPLICATE_SHIPPING_H
#define CAIRN_REPLICATE_SHIPPING_H

#include "extras/tables/replication/common/pieces.h"
#include "extras/tables/replication/common/table.h"

/* Sends the message. Its memory stays for the next one. false: no memory. */
bool tb_send(const tb_host *host, tb_stats *stats, uint32_t to, const cairn_pack *message);
/* The same, and frees it. */
bool tb_ship(const tb_host *host, tb_stats *stats, uint32_t to, cairn_pack *message);

/* Logs what another replica has on disk already. Nobody waits for it, unless this one is joining. */
uint64_t tb_log_shipped(const tb_host *host, bool joining, const void *record, size_t bytes);

/* One more record for a batch. false: it is for the next one. The first one always fits. */
bool tb_batch_add(cairn_pack *batch, const void *record, size_t bytes);

/* The next piece of a copy, behind the head of its message. */
bool tb_copy_ship(const tb_host *host, tb_stats *stats, uint32_t to, const tb_copy_out *copy, cairn_pack *message);
/* A copy that has come, piece by piece into the REDO log. It counts there when the last piece is
 * durable: returns the number of that record, or 0: no memory. */
uint64_t tb_copy_log(const tb_host *host, tb_stats *stats, uint8_t kind, const tb_copy_in *copy);

/* --- how old a table is --- */

/* The newest time that another replica has told, by its own clock. That begins anew with each life. It
 * is sent back, so that the other one knows what was heard. */
typedef struct tb_echo {
    uint64_t life, time;
} tb_echo;

void tb_echo_hear(tb_echo *echo, uint64_t life, uint64_t time);

/* What a replica concludes from its own times that come back. */
typedef struct tb_fresh {
    uint64_t since;        /* all that was answered before this time is in the table; 0: not known */
    uint64_t next, number; /* the same, as soon as the table has record `number`; 0: nothing */
} tb_fresh;

/* Who sends it back had answered up to `number` by then. */
void tb_fresh_hear(tb_fresh *fresh, uint64_t time, uint64_t number);
void tb_fresh_has(tb_fresh *fresh, uint64_t number); /* the table has these */

#endif
