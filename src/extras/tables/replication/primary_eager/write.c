/* A write of primary_eager, from the request to the answer: the primary numbers and logs it, sends it
 * to all at once, counts who has it on disk, and commits it. Backups commit what they are told. */
#include "extras/tables/replication/common/limits.h"
#include "extras/tables/replication/primary_eager/primary_eager.h"

enum { GATHER = 32 }; /* records that wait for an earlier one, at most */

/* --- messages --- */

void pe_begin(tb_replica *r, uint8_t kind)
{
    r->out.bytes = 0;
    cairn_pack_u8(&r->out, kind);
    cairn_pack_u64(&r->out, r->view.epoch);
    cairn_pack_u32(&r->out, r->role == PE_PRIMARY ? r->own.start : r->reign);
}

bool pe_finish(tb_replica *r, uint32_t to)
{
    if (!cairn_pack_ok(&r->out)) {
        return false;
    }
    r->stats.messages++;
    r->stats.message_bytes += r->out.bytes;
    r->host.send(r->host.context, to, r->out.data, r->out.bytes);
    return true;
}

/* What is committed, and which message of this peer was heard before that: with a lease only, or
 * somebody else may have committed more. */
void pe_write_news(tb_replica *r, pe_peer *peer, uint64_t now)
{
    cairn_pack_u64(&r->out, r->table.number);
    cairn_pack_u64(&r->out, r->list.last);
    cairn_pack_u32(&r->out, peer->start);
    cairn_pack_u64(&r->out, pe_leads(r, now) ? peer->stamp : 0);
    peer->told = r->table.number;
}

/* The records from peer->next on, as many as a message holds. Without any it tells what is committed,
 * and asks, if that is not known, whether the peer has what is before. */
bool pe_send_records(tb_replica *r, pe_peer *peer, uint64_t now)
{
    pe_reign before;
    bool any = false;

    if (!pe_in_view(r)) {
        return true;
    }
    if (peer->copy.bytes > 0 || peer->next < r->list.first) {
        return pe_send_copy(r, peer, now);
    }
    before = pe_reign_at(&r->list, peer->next - 1);
    pe_begin(r, PE_RECORDS);
    pe_write_news(r, peer, now);
    cairn_pack_u64(&r->out, peer->next - 1);
    cairn_pack_u64(&r->out, before.epoch);
    cairn_pack_u32(&r->out, before.start);
    cairn_pack_u8(&r->out, peer->match < r->list.last);
    for (; peer->next <= r->list.last; peer->next++) {
        const pe_record *record = pe_at(&r->list, peer->next);

        if (any && r->out.bytes + record->bytes + sizeof(uint32_t) > TB_MESSAGE_MAX) {
            break;
        }
        cairn_pack_text(&r->out, record->data, record->bytes);
        any = true;
    }
    peer->sent_at = now;
    return pe_finish(r, peer->id);
}

/* --- committing --- */

static void answer_write(tb_replica *r, pe_record *record, const tb_result *result)
{
    const tb_value made = {.key = "", .value = "", .version = {.number = result->number}};
    bool locked = result->status == CAIRN_E_AGAIN;
    tb_answer answer;

    tb_answer_begin(&answer);
    answer.status = (cairn_status)result->status;
    answer.text = locked ? "a transaction has locked the key" : "";
    answer.values = &made;
    answer.value_count = result->status == CAIRN_OK;
    record->open = false;
    pe_see(&answer.token, r, NULL, record->seen > result->number ? record->seen : result->number);
    r->stats.writes++;
    r->host.answer(r->host.context, record->tag, &answer);
}

static void trim(tb_replica *r)
{
    uint64_t keep = (r->stable < r->table.number ? r->stable : r->table.number) + 1;

    for (uint32_t i = 0; i < r->peer_count; i++) {
        const pe_peer *peer = &r->peers[i];
        uint64_t has = peer->copy.bytes > 0 ? peer->copy_number : peer->match;

        if (peer->silent < PE_SILENT_MOST && has + 1 < keep) {
            keep = has + 1;
        }
    }
    while (r->list.first < keep &&
           (r->table.number - r->list.first >= TB_KEEP_RECORDS || r->list.bytes > TB_KEEP_BYTES)) {
        pe_trim(&r->list, r->list.first + 1);
    }
}

bool pe_commit(tb_replica *r, uint64_t number, uint64_t now)
{
    bool any = false;

    while (r->table.number < number && r->table.number < r->list.last) {
        pe_record *record = pe_at(&r->list, r->table.number + 1);
        tb_result result;
        pe_head head;

        (void)pe_read_head(record->data, record->bytes, &head);
        if (!tb_ordered_apply(&r->table, head.body, head.bytes, &result)) {
            return false;
        }
        if (record->open) {
            answer_write(r, record, &result);
        }
        any = true;
    }
    if (any) {
        trim(r);
    }
    return !any || r->reads == NULL || pe_look_at_reads(r, now);
}

void pe_advance_stable(tb_replica *r)
{
    if (r->stable + 1 < r->list.first && r->durable >= r->copied) {
        r->stable = r->list.first - 1;
    }
    while (r->stable < r->list.last && r->stable + 1 >= r->list.first &&
           pe_at(&r->list, r->stable + 1)->logged <= r->durable) {
        r->stable++;
    }
}

static void count_on(tb_replica *r, pe_peer *peer)
{
    for (uint32_t i = 0; i < r->view.count; i++) {
        if (r->view.members[i].id == peer->id) {
            peer->needed = true;
            peer->counted = pe_log_counted(r, i);
            r->stats.records++;
        }
    }
}

/* E5: who joins and has all that is committed. A primary that was restarted does not know at first what is. */
static void count_on_joined(tb_replica *r)
{
    for (uint32_t i = 0; i < r->peer_count && pe_settled(r); i++) {
        pe_peer *peer = &r->peers[i];
        bool heard = peer->start > 0;

        if (!peer->needed && heard && peer->match >= r->table.number) {
            count_on(r, peer);
        }
    }
}

bool pe_count(tb_replica *r, uint64_t now)
{
    uint64_t all = r->stable;

    for (uint32_t i = 0; i < r->peer_count; i++) {
        if (r->peers[i].needed && r->peers[i].match < all) {
            all = r->peers[i].match;
        }
    }
    if (pe_in_view(r) && all > r->table.number && !pe_commit(r, all, now)) {
        return false;
    }
    count_on_joined(r);
    return true;
}

/* --- the primary --- */

static uint64_t seen_by(const tb_request *request)
{
    return request->token == NULL || request->token->count == 0 ? 0 : request->token->seen[0];
}

static bool write_record(tb_replica *r, const tb_request *request)
{
    pe_record record = {.reign = r->own, .tag = request->tag, .seen = seen_by(request), .open = true};
    cairn_pack pack = {0};

    cairn_pack_u8(&pack, PE_WRITE);
    cairn_pack_u64(&pack, r->own.epoch);
    cairn_pack_u32(&pack, r->own.start);
    cairn_pack_u64(&pack, r->list.last + 1);
    cairn_pack_u64(&pack, r->table.number);
    tb_ordered_pack(&pack, request);
    if (!cairn_pack_ok(&pack)) {
        free(pack.data);
        return false;
    }
    r->stats.records++;
    record.logged = r->host.log(r->host.context, pack.data, pack.bytes);
    record.data = pack.data;
    record.bytes = pack.bytes;
    return pe_append(&r->list, &record);
}

/* While a record is on its way the next ones gather: they go out when it is heard of, or when they are
 * many. So there are fewer messages, and the peer writes more at once. */
static bool goes_now(const tb_replica *r, const pe_peer *peer)
{
    uint64_t waiting = r->list.last + 1 - peer->next;

    return waiting == GATHER || (waiting == 1 && peer->match + 1 == peer->next);
}

bool pe_ask_write(tb_replica *r, const tb_request *request, uint64_t now)
{
    const char *refusal = tb_ordered_refuses(request);
    const tb_result *before = tb_ordered_result(&r->table, request->client, request->sequence);

    if (refusal != NULL) {
        pe_refuse(r, request, CAIRN_E_STATE, refusal);
        return true;
    }
    if (r->role != PE_PRIMARY || now >= r->lease) {
        pe_refuse(r, request, CAIRN_E_AGAIN,
                  r->role != PE_PRIMARY ? "the primary writes" : "this replica has no lease of the table");
        return true;
    }
    if (before != NULL) {
        pe_record done = {.tag = request->tag, .seen = seen_by(request)};

        answer_write(r, &done, before);
        return true;
    }
    if (!write_record(r, request)) {
        return false;
    }
    for (uint32_t i = 0; i < r->peer_count; i++) {
        if (goes_now(r, &r->peers[i]) && !pe_send_records(r, &r->peers[i], now)) {
            return false;
        }
    }
    return true;
}

bool pe_hear_have(tb_replica *r, pe_peer *peer, uint32_t reign, cairn_unpack *in, uint64_t now)
{
    uint32_t start = cairn_unpack_u32(in);
    uint64_t stamp = cairn_unpack_u64(in), have = cairn_unpack_u64(in), want = cairn_unpack_u64(in);
    bool asks = cairn_unpack_u8(in) != 0;

    if (in->bad) {
        return true;
    }
    if (start > peer->start || (start == peer->start && stamp > peer->stamp)) {
        peer->start = start;
        peer->stamp = stamp;
    }
    peer->silent = 0;
    if (reign == r->own.start) {
        peer->match = have > peer->match ? have : peer->match;
        if (want > 0) {
            peer->next = want > peer->match ? want : peer->match + 1;
        }
        count_on_joined(r); /* before more is committed, or it would never catch up */
        if (!pe_count(r, now)) {
            return false;
        }
    }
    return (!asks && peer->next > r->list.last) || pe_send_records(r, peer, now);
}
