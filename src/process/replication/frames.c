/* Messages between the copies of tables, in frames. A copy takes lost ones for lost.
 *
 * With many writes under way the cores have much to say, a little each time. A frame costs more than what
 * is in it, so this waits for others until the next drive, which is a moment later. */
#include "process/replication/tables_parts.h"

#include "replication/common/limits.h"

#include <stdlib.h>
#include <string.h>

#define BACKLOG_MAX 4096u /* frames to a process that does not take them: more are left out */
#define HEAD_BYTES  9u
#define PART_BYTES  12u /* before each of SPEECH_CORES */
#define BYTES_MAX   ((size_t)TB_WRITES_MAX * (TB_VALUE_MAX + TB_KEY_MAX + 4096) + TB_MESSAGE_MAX)

/* Frames for the bytes of a message from `at` on. false: the rest of the message is lost. */
static bool send_pieces(cairn_process *p, uint32_t to, size_t total, size_t at, const uint8_t *data, size_t bytes)
{
    size_t most = cairn_link_frame_max(p->link);
    cairn_outgoing piece = {.kind = CAIRN_KIND_TABLE, .tag = (uint32_t)total};

    for (size_t sent = 0; sent < bytes; sent += most) {
        piece.number = (uint64_t)p->self << 32 | (at + sent);
        piece.payload = data + sent;
        piece.bytes = bytes - sent < most ? bytes - sent : most;
        if (cairn_send_frame(p, to, &piece) != CAIRN_OK) {
            return false;
        }
    }
    return true;
}

/* A message that begins with the pack, and goes on with `rest`. The pack is empty afterwards. */
static void send_both(cairn_process *p, uint32_t to, cairn_pack *pack, const uint8_t *rest, size_t rest_bytes)
{
    size_t total = pack->bytes + rest_bytes;

    if (cairn_pack_ok(pack) && total <= BYTES_MAX && cairn_link_backlog(p->link, to) <= BACKLOG_MAX &&
        send_pieces(p, to, total, 0, pack->data, pack->bytes)) {
        (void)send_pieces(p, to, total, pack->bytes, rest, rest_bytes);
    }
    pack->failed = false;
    pack->bytes = 0;
}

static void send_pack(cairn_process *p, uint32_t to, cairn_pack *pack)
{
    send_both(p, to, pack, NULL, 0);
}

static void begin_pack(cairn_pack *pack, table_speech what, uint64_t number)
{
    pack->bytes = 0;
    cairn_pack_u8(pack, (uint8_t)what);
    cairn_pack_u64(pack, number);
}

void tables_send(cairn_process *p, uint32_t to, table_speech what, uint64_t number, const void *data, size_t bytes)
{
    cairn_pack *pack = &p->tables->pack;
    bool fits = HEAD_BYTES + bytes <= cairn_link_frame_max(p->link);

    if (to == p->self || to >= p->count) {
        return;
    }
    begin_pack(pack, what, number);
    if (fits) {
        cairn_pack_bytes(pack, data, bytes);
        send_pack(p, to, pack);
    } else { /* the head has a frame of its own, which saves copying the rest */
        send_both(p, to, pack, data, bytes);
    }
}

void tables_say(cairn_process *p, uint32_t to, uint64_t created, const void *data, size_t bytes)
{
    struct tables *t = p->tables;
    size_t most = cairn_link_frame_max(p->link);
    cairn_pack *said;

    if (to == p->self || to >= p->count || to >= p->peers) {
        return;
    }
    said = &t->said[to];
    if (said->bytes > 0 && said->bytes + PART_BYTES + bytes > most) {
        send_pack(p, to, said);
    }
    if (HEAD_BYTES + PART_BYTES + bytes > most) {
        tables_send(p, to, SPEECH_CORE, created, data, bytes);
        return;
    }
    if (said->bytes == 0) {
        begin_pack(said, SPEECH_CORES, 0);
    }
    cairn_pack_u64(said, created);
    cairn_pack_text(said, data, bytes);
    t->has_said = true;
}

void tables_send_said(cairn_process *p)
{
    struct tables *t = p->tables;

    for (uint32_t to = 0; t->has_said && to < p->peers; to++) {
        if (t->said[to].bytes > 0) {
            send_pack(p, to, &t->said[to]);
        }
    }
    t->has_said = false;
}

static bool grow(table_assembly *a, size_t bytes)
{
    char *data = bytes <= a->room ? a->data : realloc(a->data, bytes);

    if (data == NULL) {
        return false;
    }
    a->data = data;
    a->room = bytes > a->room ? bytes : a->room;
    return true;
}

/* The whole message, or NULL. */
static const void *assemble(table_assembly *a, const cairn_frame *frame)
{
    const cairn_envelope *e = frame->envelope;
    size_t at = (uint32_t)e->sequence;

    if (e->bytes == e->tag) {
        return frame->payload;
    }
    if (at == 0) {
        a->bytes = 0;
        a->total = e->tag;
    }
    if (at != a->bytes || e->tag != a->total || at + e->bytes > a->total || !grow(a, a->total)) {
        a->total = 0; /* a piece is missing: the message is lost */
        return NULL;
    }
    memcpy(a->data + at, frame->payload, (size_t)e->bytes);
    a->bytes += (size_t)e->bytes;
    if (a->bytes < a->total) {
        return NULL;
    }
    a->total = 0;
    return a->data;
}

bool tables_take(cairn_process *p, const cairn_frame *frame, uint32_t *from, table_speech *what, uint64_t *number,
                 const void **data, size_t *bytes)
{
    const cairn_envelope *e = frame->envelope;
    cairn_unpack in = {.bytes = e->tag};

    *from = (uint32_t)(e->sequence >> 32);
    if (*from >= p->count || frame->from >= p->peers || e->tag < HEAD_BYTES || e->tag > BYTES_MAX) {
        return false;
    }
    in.data = assemble(&p->tables->assemblies[frame->from], frame);
    if (in.data == NULL) {
        return false;
    }
    *what = (table_speech)cairn_unpack_u8(&in);
    *number = cairn_unpack_u64(&in);
    *data = in.data + in.at;
    *bytes = in.bytes - in.at;
    return true;
}
