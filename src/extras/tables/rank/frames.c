/* Messages between the copies of tables, in frames. A copy takes lost ones for lost.
 *
 * With many writes under way the cores have much to say, a little each time. A frame costs more than what
 * is in it, so this waits for others until the next drive, which is a moment later. */
#include "extras/tables/rank/tables_parts.h"

#include "extras/tables/replication/common/limits.h"

#define BACKLOG_MAX 4096u /* frames to a process that does not take them: more are left out */
#define HEAD_BYTES  9u
#define PART_BYTES  12u /* before each of SPEECH_CORES */
#define BYTES_MAX   ((size_t)TB_WRITES_MAX * (TB_VALUE_MAX + TB_KEY_MAX + 4096) + TB_MESSAGE_MAX)

/* A message that begins with the pack, and goes on with `rest`. The pack is empty afterwards. */
static void send_both(cairn_process *p, uint32_t to, cairn_pack *pack, const uint8_t *rest, size_t rest_bytes)
{
    const size_t total = pack->bytes + rest_bytes;
    const bool is_congested = to != CAIRN_TO_PROCESSES && cairn_link_backlog(p->link, to) > BACKLOG_MAX;

    if (cairn_pack_ok(pack) && total <= BYTES_MAX && !is_congested &&
        cairn_send_fragments(p, to, CAIRN_KIND_TABLE, p->self, total, 0, pack->data, pack->bytes)) {
        (void)cairn_send_fragments(p, to, CAIRN_KIND_TABLE, p->self, total, pack->bytes, rest, rest_bytes);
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

    if (to >= p->count && to != CAIRN_TO_PROCESSES) {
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
    t->said_end = to < t->said_end ? t->said_end : to + 1;
}

void tables_send_said(cairn_process *p)
{
    struct tables *t = p->tables;

    for (uint32_t to = 0; to < t->said_end; to++) {
        if (t->said[to].bytes > 0) {
            send_pack(p, to, &t->said[to]);
        }
    }
    t->said_end = 0;
}

bool tables_take(cairn_process *p, const cairn_frame *frame, uint32_t *from, table_speech *what, uint64_t *number,
                 const void **data, size_t *bytes)
{
    const cairn_envelope *e = frame->envelope;
    cairn_unpack in = {.bytes = e->tag};

    *from = cairn_fragment_origin(e);
    if (*from >= p->count || frame->from >= p->peers || e->tag < HEAD_BYTES || e->tag > BYTES_MAX) {
        return false;
    }
    in.data = cairn_reassemble(&p->tables->assemblies[frame->from], e, frame->payload);
    if (in.data == NULL) {
        return false;
    }
    *what = (table_speech)cairn_unpack_u8(&in);
    *number = cairn_unpack_u64(&in);
    *data = in.data + in.at;
    *bytes = in.bytes - in.at;
    return true;
}
