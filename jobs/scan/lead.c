/* Process 0: who reads what (extras/scan/schedule/division.h), and how the answer is put
 * together. */
#include "protocol.h"

#include "foundation/base/array.h"
#include "foundation/os/time.h"

static cairn_status send_all(scan *s, uint32_t tag, uint32_t a, uint32_t b)
{
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; i < s->count && status == CAIRN_OK; i++) {
        status = scan_send_numbers(s, i, tag, a, b, 0);
    }
    return status;
}

/* ---------------------------------------------------------------- the division */

static cairn_status send_grants(scan *s, const cairn_division_output *out)
{
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; i < out->count && status == CAIRN_OK; i++) {
        const cairn_share *share = &s->lead.division.share[out->block[i]];
        cairn_pack pack = {0};
        cairn_pack_u32(&pack, s->generation);
        cairn_pack_u32(&pack, out->block[i]);
        cairn_pack_u8(&pack, share->start);
        cairn_pack_u64(&pack, share->cursor);
        cairn_pack_u64(&pack, share->before);
        cairn_pack_u8(&pack, out->as_second[i]);
        status = scan_send(s, out->process[i], TAG_GRANT, &pack);
    }
    return status;
}

void scan_drop_hedged(scan *s)
{
    for (size_t i = 0; i < s->lead.hedged_count; i++) {
        cairn_groups_free(&s->lead.hedged[i].groups);
        scan_drop_runs(s, &s->lead.hedged[i].runs);
    }
    s->lead.hedged_count = 0;
}

/* The owner was ready after all. */
static void drop_hedged(scan *s, uint32_t block)
{
    scan_lead *lead = &s->lead;

    for (size_t i = 0; i < lead->hedged_count; i++) {
        if (lead->hedged[i].block == block) {
            cairn_groups_free(&lead->hedged[i].groups);
            scan_drop_runs(s, &lead->hedged[i].runs);
            lead->hedged[i] = lead->hedged[--lead->hedged_count];
            return;
        }
    }
}

static cairn_status keep_hedged(scan_lead *lead, uint32_t block, uint32_t by, scan_hedged *read)
{
    if (!CAIRN_RESIZE(lead->hedged, lead->hedged_count + 1)) {
        return CAIRN_E_NOMEM;
    }
    lead->hedged[lead->hedged_count++] = (scan_hedged){block, by, read->groups, read->runs};
    *read = (scan_hedged){.block = block};
    return CAIRN_OK;
}

/* read: what a second has read. */
static cairn_status step(scan *s, const cairn_division_event *event, scan_hedged *read)
{
    cairn_division_output out;
    cairn_status status = cairn_division_step(&s->lead.division, event, &out);

    if (status == CAIRN_OK && out.verdict == CAIRN_DIVISION_KEEP) {
        status = keep_hedged(&s->lead, event->block, event->process, read);
    } else if (status == CAIRN_OK && out.verdict == CAIRN_DIVISION_DROP) {
        drop_hedged(s, event->block);
    }
    s->lead.in_vain += out.verdict == CAIRN_DIVISION_DROP || out.verdict == CAIRN_DIVISION_WASTE;
    return status == CAIRN_OK ? send_grants(s, &out) : status;
}

cairn_status scan_lead_begin(scan *s)
{
    scan_lead *lead = &s->lead;

    if (lead->share == NULL) {
        lead->share = calloc(s->plan.block_count + (size_t)1, sizeof *lead->share);
        lead->held = calloc(s->count, sizeof *lead->held);
        lead->asks = calloc(s->count, sizeof *lead->asks);
        lead->patience = calloc(s->count, sizeof *lead->patience);
        lead->waits_from = calloc(s->count, sizeof *lead->waits_from);
        lead->careful = calloc(s->plan.file_count + (size_t)1, sizeof *lead->careful);
        if (lead->share == NULL || lead->held == NULL || lead->asks == NULL || lead->patience == NULL ||
            lead->waits_from == NULL || lead->careful == NULL) {
            return CAIRN_E_NOMEM;
        }
        for (uint32_t i = 0; i < s->plan.file_count; i++) {
            lead->careful[i] = s->plan.files[i].careful;
        }
    }
    scan_drop_hedged(s);
    lead->stolen += lead->division.stolen;
    cairn_division_init(&lead->division, s->plan.block_count, s->count, lead->share, lead->held, lead->asks,
                        lead->patience);
    for (uint32_t i = 0; i < s->count; i++) {
        lead->waits_from[i] = 0;
    }
    if (lead->near != NULL) {
        cairn_division_prefer(&lead->division, s->plan.file_count, lead->near, lead->file_of, lead->near_from,
                              s->options.near_wait > 0);
    }
    lead->scan_block = 0;
    lead->scan_state = CAIRN_CSV_ROW;
    lead->bytes_done = 0;
    lead->collecting = false;
    return CAIRN_OK;
}

cairn_status scan_lead_ready(scan *s)
{
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; i < s->plan.block_count && status == CAIRN_OK; i++) {
        cairn_division_event event = {.kind = CAIRN_DIVISION_READY, .block = i, .start = CAIRN_START_GUESS};
        if (!s->lead.careful[s->plan.blocks[i].file] && s->lead.share[i].is == CAIRN_BLOCK_WAITING) {
            status = step(s, &event, NULL);
        }
    }
    return status;
}

/* Find the state at the start of the next block of a careful file. false: there is none to look
 * at. */
static cairn_status scan_one(scan *s, bool *did, cairn_error *error)
{
    scan_lead *lead = &s->lead;
    cairn_status status = CAIRN_OK;

    while (lead->scan_block < s->plan.block_count && !lead->careful[s->plan.blocks[lead->scan_block].file]) {
        lead->scan_block++;
    }
    *did = lead->scan_block < s->plan.block_count;
    if (!*did) {
        return CAIRN_OK;
    }
    uint32_t block = lead->scan_block;
    const cairn_plan_file *file = &s->plan.files[s->plan.blocks[block].file];
    if (block == file->first_block) {
        lead->scan_state = CAIRN_CSV_ROW;
    }
    cairn_division_event event = {.kind = CAIRN_DIVISION_READY, .block = block, .start = (uint8_t)lead->scan_state};
    if (block + 1 < file->first_block + file->block_count) {
        status = cairn_reader_scan(s->reader, block, &lead->scan_state, error);
    }
    lead->scan_block++;
    if (status == CAIRN_OK && lead->share[block].is == CAIRN_BLOCK_WAITING) {
        status = step(s, &event, NULL);
    }
    return status;
}

static cairn_status new_generation(scan *s, uint32_t file)
{
    cairn_status status;

    s->lead.careful[file] = true;
    s->generation++;
    status = scan_forget(s, s->generation);
    if (status == CAIRN_OK) {
        status = scan_lead_begin(s);
    }
    if (status == CAIRN_OK) {
        status = scan_lead_ready(s);
    }
    for (uint32_t i = 1; i < s->count && status == CAIRN_OK; i++) {
        status = scan_send_numbers(s, i, TAG_RESET, s->generation, 0, 0);
    }
    return status;
}

/* ASK, DONE and WRONG. */
static cairn_status take_numbers(scan *s, const cairn_message *message, cairn_unpack *unpack)
{
    uint32_t a = cairn_unpack_u32(unpack), b = cairn_unpack_u32(unpack);
    uint64_t c = cairn_unpack_u64(unpack);
    cairn_division_event event = {.kind = CAIRN_DIVISION_ASK, .process = message->from};
    cairn_status status = CAIRN_OK;

    if (unpack->bad || a != s->generation) {
        return unpack->bad ? CAIRN_E_CORRUPT : CAIRN_OK; /* of an older one */
    }
    if (message->tag == TAG_WRONG) {
        return b < s->plan.file_count ? new_generation(s, b) : CAIRN_E_CORRUPT;
    }
    if (message->tag == TAG_DONE) {
        event.kind = CAIRN_DIVISION_DONE;
        event.block = b;
        event.rows = c;
        uint32_t before = s->lead.division.done;

        status = step(s, &event, NULL);
        if (status == CAIRN_OK && s->lead.division.done > before) {
            s->lead.bytes_done += cairn_plan_block_bytes(&s->plan, b);
            cairn_progress(s->process, s->lead.bytes_done, s->plan.bytes);
        }
        return status;
    }
    for (uint32_t i = 0; i < b && i < SCAN_HAND_MAX && status == CAIRN_OK; i++) {
        status = step(s, &event, NULL);
    }
    return status;
}

static cairn_status take_hedged(scan *s, uint32_t from, cairn_unpack *unpack)
{
    cairn_division_event event = {.kind = CAIRN_DIVISION_HEDGED, .process = from};
    uint32_t generation = cairn_unpack_u32(unpack);
    uint32_t before = s->lead.division.done;
    scan_hedged read = {.by = from};

    event.block = cairn_unpack_u32(unpack);
    event.rows = cairn_unpack_u64(unpack);
    if (unpack->bad || generation != s->generation) {
        return unpack->bad ? CAIRN_E_CORRUPT : CAIRN_OK;
    }
    cairn_status status = cairn_groups_unpack(&read.groups, unpack);
    if (status == CAIRN_OK) {
        status = cairn_runs_unpack(&read.runs, s->spill_folder, unpack);
    }
    if (status == CAIRN_OK) {
        status = step(s, &event, &read);
    }
    if (status == CAIRN_OK && s->lead.division.done > before) {
        s->lead.bytes_done += cairn_plan_block_bytes(&s->plan, event.block);
        cairn_progress(s->process, s->lead.bytes_done, s->plan.bytes);
    }
    s->lead.read_again++;
    cairn_groups_free(&read.groups);
    scan_drop_runs(s, &read.runs);
    return status;
}

/* ---------------------------------------------------------------- the end */

static cairn_status conclude(scan *s)
{
    if (s->recovers) {
        scan_say_answer(s);
    }
    return send_all(s, TAG_STOP, s->epoch, (uint32_t)s->exit_code);
}

/* All whose rows are not yet in the order of the answer. */
static cairn_status ask_to_merge(scan *s)
{
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; i < s->count && status == CAIRN_OK; i++) {
        cairn_pack pack = {0};
        status = scan_merge_ask(s, i, &pack) ? scan_send(s, i, TAG_MERGE, &pack) : CAIRN_OK;
    }
    return status == CAIRN_OK && s->lead.merging == 0 ? conclude(s) : status;
}

static cairn_status take_part(scan *s, uint32_t from, cairn_unpack *unpack)
{
    scan_lead *lead = &s->lead;
    cairn_groups part = {0};
    uint32_t epoch = cairn_unpack_u32(unpack);
    uint64_t rows = 0;

    if (unpack->bad || epoch != s->epoch) {
        return unpack->bad ? CAIRN_E_CORRUPT : CAIRN_OK;
    }
    if (!scan_take_tally(s, from, unpack)) {
        return CAIRN_E_CORRUPT;
    }
    cairn_error error = {CAIRN_OK, ""};
    cairn_status status = cairn_groups_unpack(&part, unpack);
    if (status == CAIRN_OK) {
        status = cairn_groups_merge(&lead->total, &part);
    }
    cairn_groups_free(&part);
    if (status == CAIRN_OK) {
        status = cairn_runs_unpack(&lead->runs, s->spill_folder, unpack);
    }
    if (status == CAIRN_OK && scan_spill_total(s, &error) != CAIRN_OK) {
        return scan_tell_error(s, error.status, &error);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    lead->bytes_read += s->tally[from].bytes;
    lead->collected++;
    if (lead->collected < s->count) {
        return CAIRN_OK;
    }
    for (size_t i = 0; i < lead->hedged_count && status == CAIRN_OK; i++) {
        s->tally[lead->hedged[i].by].blocks++;
        status = cairn_groups_merge(&lead->total, &lead->hedged[i].groups);
        status = status == CAIRN_OK ? cairn_runs_move(&lead->runs, &lead->hedged[i].runs) : status;
    }
    if (status != CAIRN_OK) {
        return status;
    }
    for (uint32_t i = 0; i < s->plan.block_count; i++) {
        rows += lead->share[i].rows;
    }
    if (rows != lead->total.rows) { /* a row read twice, or not at all: never print that */
        fprintf(stderr, "scan: internal error: %llu rows were aggregated, but the blocks have %llu\n",
                (unsigned long long)lead->total.rows, (unsigned long long)rows);
        return CAIRN_E_BUG;
    }
    if (lead->runs.count == 0 || s->count == 1) {
        return conclude(s);
    }
    return scan_merge_begin(s, &error) == CAIRN_OK ? ask_to_merge(s) : scan_tell_error(s, error.status, &error);
}

static cairn_status take_merged(scan *s, uint32_t from, cairn_unpack *unpack)
{
    if (cairn_unpack_u32(unpack) != s->epoch || s->lead.sorted == NULL) {
        return unpack->bad ? CAIRN_E_CORRUPT : CAIRN_OK;
    }
    cairn_status status = scan_merge_take_sorted(s, from, unpack);
    return status == CAIRN_OK && s->lead.merging == 0 ? ask_to_merge(s) : status;
}

static cairn_status take_error(scan *s, uint32_t from, cairn_unpack *unpack)
{
    uint32_t epoch = cairn_unpack_u32(unpack), code = cairn_unpack_u32(unpack);
    size_t bytes;
    const uint8_t *text = cairn_unpack_text(unpack, &bytes);

    if (unpack->bad || epoch != s->epoch || s->exit_code != 0) {
        return unpack->bad ? CAIRN_E_CORRUPT : CAIRN_OK;
    }
    s->exit_code = (int)code;
    fprintf(stderr, "scan: %.*s (seen by rank %u)\n", (int)bytes, (const char *)text, from);
    (void)fflush(stderr);
    s->said = true;
    return send_all(s, TAG_STOP, s->epoch, code);
}

static cairn_status begin_to_collect(scan *s)
{
    s->lead.collecting = true;
    s->lead.collected = 0;
    s->lead.bytes_read = 0;
    cairn_groups_free(&s->lead.total);
    cairn_runs_free(&s->lead.runs);
    cairn_status status = cairn_groups_init(&s->lead.total, cairn_query_shape(&s->query));
    return status == CAIRN_OK ? send_all(s, TAG_COLLECT, s->epoch, 0) : status;
}

/* ---------------------------------------------------------------- events */

cairn_status scan_lead_take(scan *s, const cairn_message *message, cairn_unpack *unpack)
{
    switch (message->tag) {
    case TAG_HEDGED:
        return take_hedged(s, message->from, unpack);
    case TAG_PART:
        return take_part(s, message->from, unpack);
    case TAG_MERGED:
        return take_merged(s, message->from, unpack);
    case TAG_ERROR:
        return take_error(s, message->from, unpack);
    default:
        return take_numbers(s, message, unpack);
    }
}

/* Who has waited long enough for what is near to it steals; others go on waiting. */
static cairn_status end_waits(scan *s, bool *waiting)
{
    scan_lead *lead = &s->lead;
    cairn_status status = CAIRN_OK;
    double now = cairn_monotonic();

    for (uint32_t i = 0; i < s->count && status == CAIRN_OK; i++) {
        cairn_division_event event = {.kind = CAIRN_DIVISION_LATE, .process = i};
        if (lead->patience[i] != CAIRN_WAITS) {
            lead->waits_from[i] = 0;
        } else if (lead->waits_from[i] == 0 && s->options.near_wait > 0 && lead->division.open > 0) {
            lead->waits_from[i] = now;
        } else if (lead->division.open == 0 || now - lead->waits_from[i] >= s->options.near_wait) {
            lead->waits_from[i] = 0;
            /* one step grants two at most */
            while (status == CAIRN_OK && lead->patience[i] == CAIRN_WAITS) {
                status = step(s, &event, NULL);
            }
        }
        *waiting = *waiting || lead->patience[i] == CAIRN_WAITS;
    }
    return status;
}

cairn_status scan_lead_idle(scan *s, bool *more)
{
    bool waiting = false;
    cairn_error error = {CAIRN_OK, ""};
    cairn_status status = scan_one(s, more, &error);

    scan_print_progress(s);
    if (status != CAIRN_OK && error.text[0] != '\0') {
        return scan_tell_error(s, status, &error);
    }
    if (status == CAIRN_OK) {
        status = end_waits(s, &waiting);
    }
    if (waiting && !*more && s->leases == 0) { /* no message tells when it is time */
        cairn_sleep(0.001);
    }
    *more = *more || waiting;
    if (status == CAIRN_OK && s->lead.division.done == s->lead.division.blocks && !s->lead.collecting) {
        status = begin_to_collect(s);
    }
    return status;
}
