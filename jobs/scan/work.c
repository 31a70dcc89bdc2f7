/* What every process does: it reads the blocks that it is granted, one chunk at a time, and sends
 * what it has at the end. */
#include "protocol.h"

#include "foundation/os/time.h"

static cairn_status take_grant(scan *s, cairn_unpack *unpack)
{
    uint32_t generation = cairn_unpack_u32(unpack), block = cairn_unpack_u32(unpack), start = cairn_unpack_u8(unpack);
    uint64_t cursor = cairn_unpack_u64(unpack), rows = cairn_unpack_u64(unpack);
    bool as_second = cairn_unpack_u8(unpack) != 0;

    if (unpack->bad) {
        return CAIRN_E_CORRUPT;
    }
    if (generation != s->generation) {
        return CAIRN_OK;
    }
    if (block >= s->plan.block_count || s->leases == SCAN_HAND_MAX) {
        return CAIRN_E_CORRUPT;
    }
    cairn_lease lease = cairn_lease_begin(&s->plan, block, start);
    if (cursor != 0) {
        lease.at = CAIRN_LEASE_ROW;
        lease.cursor = cursor;
        lease.rows = rows;
    }
    s->as_second[s->leases] = as_second;
    s->lease[s->leases++] = lease;
    return CAIRN_OK;
}

static cairn_status send_part(scan *s)
{
    cairn_pack pack = {0};
    cairn_error error = {CAIRN_OK, ""};

    s->collect = false;
    s->part_sent = true;
    if (scan_spill_to_send(s, &s->groups, &s->runs, &error) != CAIRN_OK) {
        return scan_tell_error(s, error.status, &error);
    }
    cairn_pack_u32(&pack, s->epoch);
    scan_pack_tally(s, &pack);
    cairn_groups_pack(&s->groups, &pack);
    cairn_runs_pack(&s->runs, s->spill_folder, &pack);
    return scan_send(s, 0, TAG_PART, &pack);
}

/* What was read as the second of a block. */
static cairn_status send_hedged(scan *s, const cairn_lease *lease)
{
    cairn_pack pack = {0};
    cairn_error error = {CAIRN_OK, ""};

    if (scan_spill_to_send(s, &s->apart, &s->apart_runs, &error) != CAIRN_OK) {
        return scan_tell_error(s, error.status, &error);
    }
    cairn_pack_u32(&pack, s->generation);
    cairn_pack_u32(&pack, lease->block);
    cairn_pack_u64(&pack, lease->rows);
    cairn_groups_pack(&s->apart, &pack);
    cairn_runs_pack(&s->apart_runs, s->spill_folder, &pack);
    cairn_status status = scan_send(s, 0, TAG_HEDGED, &pack);
    cairn_runs_free(&s->apart_runs); /* the files are process 0's now */
    return status == CAIRN_OK ? cairn_groups_clear(&s->apart) : status;
}

/* The first lease is read to its end. */
static cairn_status lease_done(scan *s)
{
    cairn_lease lease = s->lease[0];
    bool as_second = s->as_second[0];
    cairn_status status = CAIRN_OK;

    s->leases--;
    memmove(s->lease, s->lease + 1, s->leases * sizeof s->lease[0]);
    memmove(s->as_second, s->as_second + 1, s->leases * sizeof s->as_second[0]);
    s->begun = s->begun_apart = false;
    if (as_second) {
        status = send_hedged(s, &lease);
    } else {
        status = scan_note_read(s, (scan_read){lease.block, true, 0, lease.rows});
        status =
            status == CAIRN_OK ? scan_send_numbers(s, 0, TAG_DONE, s->generation, lease.block, lease.rows) : status;
    }
    return status == CAIRN_OK && s->collect ? send_part(s) : status;
}

/* Blocks that are being read apart, or not yet, are left out: somebody else has read them. */
static cairn_status collect(scan *s)
{
    s->collect = s->leases > 0 && s->begun && !s->begun_apart;
    return s->collect ? CAIRN_OK : send_part(s);
}

bool scan_may_read(scan *s)
{
    double ahead = s->debt_from - cairn_monotonic();

    if (s->options.read_rate == 0 || ahead <= 0) {
        return true;
    }
    cairn_sleep(ahead < 0.01 ? ahead : 0.01);
    return s->debt_from <= cairn_monotonic();
}

static size_t chunk_bytes(const scan *s)
{
    uint64_t slow = s->options.read_rate / 20;

    if (s->options.read_rate == 0 || slow >= SCAN_CHUNK) {
        return SCAN_CHUNK;
    }
    return slow < 1024 ? 1024 : (size_t)slow;
}

/* Of rows that are selected up to a limit no more are kept than a few times that. */
static cairn_status merge_apart(scan *s)
{
    uint64_t first = cairn_query_first(&s->query);
    cairn_status status = cairn_groups_merge(&s->groups, &s->apart);

    status = status == CAIRN_OK ? cairn_runs_move(&s->runs, &s->apart_runs) : status;
    return status == CAIRN_OK && first > 0 && s->groups.count > 4 * first + 1024
               ? cairn_groups_keep_first(&s->groups, first)
               : status;
}

uint32_t scan_hand(const scan *s)
{
    return s->options.in_flight + 1 > SCAN_LEASES ? s->options.in_flight + 1 : SCAN_LEASES;
}

/* What comes behind the first lease: others that are in hand, or of the same partition. */
static void look_ahead(scan *s)
{
    const scan_survive *v = &s->survive;
    uint32_t blocks[SCAN_HAND_MAX], count = 0;

    for (uint32_t i = 0; i < s->leases; i++) {
        blocks[count++] = s->lease[i].block;
    }
    if (v->on && v->partition != CAIRN_NOBODY) {
        const cairn_partition *partition = &v->ledger.partitions[v->partition];
        for (uint32_t i = v->at; i < partition->count && count < scan_hand(s); i++) {
            blocks[count++] = v->ledger.order[partition->first + i];
        }
    }
    cairn_reader_look_ahead(s->reader, blocks, count);
}

cairn_status scan_read_chunk(scan *s, cairn_outcome *outcome, cairn_error *error)
{
    uint64_t before = cairn_reader_bytes(s->reader);

    if (!s->begun) {
        s->begun = true;
        s->begun_apart =
            cairn_plan_is_apart(&s->plan, s->lease[0].block) || s->as_second[0] ||
            (!s->survive.on && s->runs.count == 0 && (s->groups.count <= SCAN_APART_GROUPS || s->query.selects));
        s->apart.most = cairn_query_first(&s->query);
        if (s->options.in_flight > 0) {
            look_ahead(s);
        }
    }
    bool apart = s->begun_apart, as_second = s->as_second[0];
    double began = cairn_monotonic();
    cairn_status status =
        cairn_reader_step(s->reader, &s->lease[0], apart ? &s->apart : &s->groups, chunk_bytes(s), outcome, error);

    if (status == CAIRN_OK && apart && *outcome != CAIRN_READ_MORE && !(as_second && *outcome == CAIRN_READ_DONE)) {
        status = *outcome == CAIRN_READ_DONE ? merge_apart(s) : CAIRN_OK;
        status = status == CAIRN_OK ? cairn_groups_clear(&s->apart) : status;
        if (status != CAIRN_OK) {
            return cairn_fail(error, status, "the table of groups");
        }
        scan_drop_runs(s, &s->apart_runs);
        *outcome = *outcome == CAIRN_READ_AGAIN ? CAIRN_READ_MORE : *outcome;
    }
    s->own.busy += cairn_monotonic() - began;
    if (status == CAIRN_OK) {
        status = scan_spill_if_full(s, error);
    }
    if (status == CAIRN_OK && s->options.read_rate > 0) {
        double now = cairn_monotonic();
        double cost = (double)(cairn_reader_bytes(s->reader) - before) / (double)s->options.read_rate;
        s->debt_from = (s->debt_from > now ? s->debt_from : now) + cost;
    }
    return status;
}

static cairn_status read_chunk(scan *s)
{
    cairn_outcome outcome = CAIRN_READ_MORE;
    cairn_error error = {CAIRN_OK, ""};
    cairn_status status = scan_read_chunk(s, &outcome, &error);

    if (status != CAIRN_OK) {
        return scan_tell_error(s, status, &error);
    }
    if (outcome == CAIRN_READ_WRONG) {
        s->wrong = true;
        return scan_send_numbers(s, 0, TAG_WRONG, s->generation, s->plan.blocks[s->lease[0].block].file, 0);
    }
    return outcome == CAIRN_READ_DONE ? lease_done(s) : CAIRN_OK;
}

static cairn_status merge_on(scan *s)
{
    cairn_pack pack = {0};
    bool done = false;
    cairn_status status = scan_merge_step(s, &done, &pack);

    if (status != CAIRN_OK) {
        return scan_tell_error(s, status, &s->merge.error);
    }
    return done ? scan_send(s, 0, TAG_MERGED, &pack) : CAIRN_OK;
}

static cairn_next on_idle(cairn_process *process, void *context, cairn_status *status)
{
    scan *s = context;
    bool more = false;

    (void)process;
    *status = CAIRN_OK;
    if (s->failed) {
        return CAIRN_WAIT;
    }
    if (!s->asked) {
        s->asked = true;
        *status = scan_send_numbers(s, 0, TAG_ASK, s->generation, scan_hand(s), 0);
    }
    if (*status == CAIRN_OK && s->id == 0) {
        *status = scan_lead_idle(s, &more);
    }
    if (*status == CAIRN_OK && s->leases > 0 && !s->wrong && !s->failed && !s->part_sent) {
        more = true;
        if (scan_may_read(s)) {
            *status = read_chunk(s);
        }
    }
    if (*status == CAIRN_OK && s->merge.sorter != NULL && !s->failed) {
        more = true;
        *status = merge_on(s);
    }
    if (*status != CAIRN_OK) {
        return CAIRN_FAIL;
    }
    return more ? CAIRN_CONTINUE : CAIRN_WAIT;
}

/* RESET, COLLECT and STOP. */
static cairn_next take_word(scan *s, uint32_t tag, cairn_unpack *unpack, cairn_status *status)
{
    uint32_t a = cairn_unpack_u32(unpack), b = cairn_unpack_u32(unpack);

    if (unpack->bad) {
        *status = CAIRN_E_CORRUPT;
    } else if (tag == TAG_RESET) {
        *status = a > s->generation ? scan_forget(s, a) : CAIRN_OK;
    } else if (a == s->epoch && tag == TAG_COLLECT) {
        *status = collect(s);
    } else if (a == s->epoch) {
        s->exit_code = (int)b;
        s->said = s->said || s->recovers;
        return CAIRN_STOP;
    }
    return CAIRN_CONTINUE;
}

static cairn_next on_message(cairn_process *process, const cairn_message *message, const void *payload, void *context,
                             cairn_status *status)
{
    scan *s = context;
    cairn_unpack unpack = {.data = payload, .bytes = (size_t)message->bytes};
    cairn_next next = CAIRN_CONTINUE;

    (void)process;
    *status = CAIRN_OK;
    if (message->tag > TAG_MERGED) {
        return CAIRN_CONTINUE; /* of survive mode, before a restart without it */
    }
    switch (message->tag) {
    case TAG_GRANT:
        *status = take_grant(s, &unpack);
        break;
    case TAG_MERGE:
        *status = cairn_unpack_u32(&unpack) == s->epoch ? scan_merge_take(s, &unpack) : CAIRN_OK;
        break;
    case TAG_RESET:
    case TAG_COLLECT:
    case TAG_STOP:
        next = take_word(s, message->tag, &unpack, status);
        break;
    default:
        *status = s->id == 0 ? scan_lead_take(s, message, &unpack) : CAIRN_E_CORRUPT;
    }
    return *status == CAIRN_OK ? next : CAIRN_FAIL;
}

const cairn_handlers scan_handlers = {on_message, on_idle};
