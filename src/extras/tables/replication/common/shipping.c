/* What any_lazy/ship.c, primary_lazy/ship.c and primary_lazy/follow.c do alike. */
#include "extras/tables/replication/common/shipping.h"
#include "extras/tables/replication/common/limits.h"

enum { HEAD = 64 }; /* more than the head of a batch, and than what is around a record */

bool tb_send(const tb_host *host, tb_stats *stats, uint32_t to, const cairn_pack *message)
{
    if (!cairn_pack_ok(message)) {
        return false;
    }
    stats->messages++;
    stats->message_bytes += message->bytes;
    host->send(host->context, to, message->data, message->bytes);
    return true;
}

bool tb_ship(const tb_host *host, tb_stats *stats, uint32_t to, cairn_pack *message)
{
    bool good = tb_send(host, stats, to, message);

    free(message->data);
    return good;
}

uint64_t tb_log_shipped(const tb_host *host, bool joining, const void *record, size_t bytes)
{
    return joining || host->log_late == NULL ? host->log(host->context, record, bytes)
                                             : host->log_late(host->context, record, bytes);
}

bool tb_batch_add(cairn_pack *batch, const void *record, size_t bytes)
{
    if (batch->bytes > HEAD && batch->bytes + bytes + HEAD > TB_MESSAGE_MAX) {
        return false;
    }
    cairn_pack_text(batch, record, bytes);
    return true;
}

/* --- copies --- */

static void pack_piece(uint64_t number, const uint8_t *data, size_t total, size_t at, cairn_pack *pack)
{
    cairn_pack_u64(pack, number);
    cairn_pack_u64(pack, total);
    cairn_pack_u64(pack, at);
    cairn_pack_text(pack, data + at, total - at < TB_PIECE ? total - at : TB_PIECE);
}

bool tb_copy_ship(const tb_host *host, tb_stats *stats, uint32_t to, const tb_copy_out *copy, cairn_pack *message)
{
    pack_piece(copy->number, copy->data.data, copy->data.bytes, copy->at, message);
    return tb_ship(host, stats, to, message);
}

uint64_t tb_copy_log(const tb_host *host, tb_stats *stats, uint8_t kind, const tb_copy_in *copy)
{
    uint64_t record = 0;
    bool good = true;

    for (size_t at = 0; good && at < copy->bytes; at += TB_PIECE) {
        cairn_pack pack = {0};

        cairn_pack_u8(&pack, kind);
        pack_piece(copy->number, copy->data, copy->bytes, at, &pack);
        good = cairn_pack_ok(&pack);
        if (good) {
            stats->records++;
            record = host->log(host->context, pack.data, pack.bytes);
        }
        free(pack.data);
    }
    return good ? record : 0;
}

/* --- how old a table is --- */

void tb_echo_hear(tb_echo *echo, uint64_t life, uint64_t time)
{
    echo->time = life != echo->life || time > echo->time ? time : echo->time;
    echo->life = life;
}

void tb_fresh_hear(tb_fresh *fresh, uint64_t time, uint64_t number)
{
    if (fresh->next == 0 && time > fresh->since) {
        fresh->next = time;
        fresh->number = number;
    }
}

void tb_fresh_has(tb_fresh *fresh, uint64_t number)
{
    if (fresh->next != 0 && number >= fresh->number) {
        fresh->since = fresh->next;
        fresh->next = 0;
    }
}
