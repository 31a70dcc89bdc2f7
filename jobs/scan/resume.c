/* scan goes on from its protected state (state.c).
 *
 * On the same number of processes the blob is the state, and the messages in flight fit it. On
 * another number, and in survive mode (survive.c), each process merges the blobs that it is given,
 * and process 0 learns what was read of each block: the done entry, or the largest cursor in an
 * entry or lease. Everything else is open. The blobs hold each row's contribution in exactly one
 * place, so nothing counts twice:
 *   - a block that was handed on at a cursor left its earlier rows with the process that read them;
 *   - blobs of an older generation than process 0's are thrown away, as the RESET on its way to
 *     them said;
 *   - a WRONG that was on its way is said again.
 *
 * After a recovery in place this process may have read on beyond the snapshot, or be about to go on
 * from an earlier one: all of that is forgotten first, and the plan and the open files stay. */
#include "past.h"

/* A snapshot of commit 8245fe9 has only the numbers of a column without a value in the samples, and
 * not the texts that its min and max may be. Such a run goes on as it began: with numbers only. */
bool scan_keep_to_numbers(scan *s)
{
    const cairn_query *query = &s->query;
    bool changed = false;
    scan_past p;

    if (s->blob_count == 0 || memchr(query->unsettled, true, query->value_count) == NULL) {
        return false;
    }
    if (scan_take_any_apart(s, &s->blobs[0], &p) == CAIRN_OK && p.groups.shape.value_count == query->value_count) {
        for (uint32_t i = 0; i < query->value_count; i++) {
            if (query->unsettled[i] && (p.groups.shape.needs[i] & CAIRN_NEEDS_TEXT_RANGE) == 0) {
                s->plan.holds[query->value_column[i]] = CAIRN_HOLDS_BOTH;
                changed = true;
            }
        }
    }
    scan_free_past(&p);
    return changed;
}

/* Process 0's part. division: made for as many processes as took the snapshot. */
static cairn_status resume_lead(scan *s, scan_past *p, cairn_division *division)
{
    size_t bytes;

    if (cairn_unpack_text(&p->lead, &bytes) == NULL) {
        return CAIRN_E_CORRUPT;
    }
    for (uint32_t i = 0; i < s->plan.file_count; i++) {
        s->lead.careful[i] = cairn_unpack_u8(&p->lead) != 0;
    }
    s->lead.scan_block = cairn_unpack_u32(&p->lead);
    uint8_t state = cairn_unpack_u8(&p->lead);
    if (p->lead.bad || state > CAIRN_CSV_CLOSED || s->lead.scan_block > s->plan.block_count) {
        return CAIRN_E_CORRUPT;
    }
    s->lead.scan_state = (cairn_csv_state)state;
    return cairn_division_unpack(division, &p->lead);
}

static void count_bytes_done(scan *s)
{
    s->lead.bytes_done = 0;
    for (uint32_t i = 0; i < s->plan.block_count; i++) {
        if (s->lead.share[i].is == CAIRN_BLOCK_DONE) {
            s->lead.bytes_done += cairn_plan_block_bytes(&s->plan, i);
        }
    }
}

/* What was read for this process before, here or by others. What this one has read itself is
 * counted by its reader, and some of that may be in the snapshot. */
static void count_bytes_before(scan *s, uint64_t in_snapshot)
{
    uint64_t here = cairn_reader_bytes(s->reader), known = s->bytes_before + here;

    s->bytes_before = (in_snapshot > known ? in_snapshot : known) - here;
}

/* The same number of processes: the blob is the state. */
static cairn_status resume_same(scan *s, scan_past *p)
{
    scan_read *reads = s->reads.items;
    cairn_groups groups = s->groups;

    s->generation = p->generation;
    s->asked = p->asked;
    s->wrong = p->wrong;
    s->leases = p->leases;
    memcpy(s->lease, p->lease, sizeof s->lease);
    count_bytes_before(s, p->bytes_read);
    s->reads.items = p->reads;
    s->reads.count = s->reads.room = p->read_count;
    p->reads = reads;
    s->groups = p->groups;
    p->groups = groups;
    s->runs = p->runs; /* it was forgotten */
    p->runs = (cairn_runs){0};
    s->begun = p->begun;
    s->begun_apart = p->begun_apart;
    memcpy(s->as_second, p->as_second, sizeof s->as_second);
    if (p->begun_apart) {
        cairn_groups apart = s->apart;
        s->apart = p->apart;
        p->apart = apart;
        s->apart_runs = p->apart_runs;
        p->apart_runs = (cairn_runs){0};
    }
    if (s->id != 0) {
        return CAIRN_OK;
    }
    cairn_status status = p->has_lead ? resume_lead(s, p, &s->lead.division) : CAIRN_E_CORRUPT;
    count_bytes_done(s);
    return status;
}

/* Another number: merge one of the old processes. */
static cairn_status merge_past(scan *s, scan_past *p, uint32_t *wrong_file)
{
    cairn_status status = CAIRN_OK;

    if (p->generation < s->generation) {
        return CAIRN_OK;
    }
    if (p->generation > s->generation) {
        *wrong_file = SCAN_NO_FILE;
        status = scan_forget(s, p->generation);
    }
    if (p->wrong) {
        *wrong_file = s->plan.blocks[p->lease[0].block].file;
    }
    for (size_t i = 0; i < p->read_count && status == CAIRN_OK; i++) {
        status = scan_note_read(s, p->reads[i]);
    }
    for (uint32_t i = 0; i < p->leases && status == CAIRN_OK; i++) {
        if (p->lease[i].at == CAIRN_LEASE_ROW && !p->as_second[i]) {
            status = scan_note_read(s, (scan_read){p->lease[i].block, false, p->lease[i].cursor, p->lease[i].rows});
        }
    }
    if (status == CAIRN_OK && p->begun_apart && !p->as_second[0]) {
        status = cairn_groups_merge(&s->groups, &p->apart);
        status = status == CAIRN_OK ? cairn_runs_move(&s->runs, &p->apart_runs) : status;
    }
    status = status == CAIRN_OK ? cairn_runs_move(&s->runs, &p->runs) : status;
    return status == CAIRN_OK ? cairn_groups_merge(&s->groups, &p->groups) : status;
}

/* Process 0: what all have read, into best[blocks]. A block that two have finished is a
 * contradiction. */
static cairn_status gather_reads(scan *s, cairn_unpack *unpack, scan_read *best, uint32_t *wrong_file)
{
    uint32_t generation = cairn_unpack_u32(unpack), wrong = cairn_unpack_u32(unpack);
    uint64_t count = cairn_unpack_u64(unpack);

    for (uint64_t i = 0; i < count && !unpack->bad; i++) {
        scan_read read = scan_unpack_read(unpack);
        if (generation != s->generation) {
            continue;
        }
        if (read.block >= s->plan.block_count || (read.done && best[read.block].done)) {
            return CAIRN_E_CORRUPT;
        }
        if (read.done || (!best[read.block].done && read.cursor > best[read.block].cursor)) {
            best[read.block] = read;
        }
    }
    if (generation == s->generation && wrong < s->plan.file_count) {
        *wrong_file = wrong;
    }
    return unpack->bad ? CAIRN_E_CORRUPT : CAIRN_OK;
}

/* Process 0: the new division, from what was read and the old one's knowledge of careful files. */
static cairn_status divide_anew(scan *s, const scan_read *best, const cairn_share *old)
{
    uint32_t scan_block = s->lead.scan_block;
    cairn_csv_state scan_state = s->lead.scan_state;
    cairn_status status = scan_lead_begin(s);

    s->lead.scan_block = scan_block;
    s->lead.scan_state = scan_state;
    for (uint32_t i = 0; i < s->plan.block_count && status == CAIRN_OK; i++) {
        cairn_division_event event = {.kind = CAIRN_DIVISION_READY, .block = i, .start = old[i].start};
        cairn_division_output out;
        if (best[i].done || best[i].cursor > 0) {
            status = cairn_division_resume(&s->lead.division, i, best[i].done, best[i].cursor, best[i].rows);
        }
        if (status == CAIRN_OK && !best[i].done && old[i].is != CAIRN_BLOCK_WAITING) {
            status = cairn_division_step(&s->lead.division, &event, &out);
        }
    }
    count_bytes_done(s);
    return status;
}

static cairn_status exchange_at_lead(scan *s, void *all, const uint64_t *sizes, const cairn_share *old)
{
    scan_read *best = calloc(s->plan.block_count + (size_t)1, sizeof *best);
    uint32_t wrong_file = SCAN_NO_FILE;
    cairn_status status = best == NULL ? CAIRN_E_NOMEM : CAIRN_OK;
    const uint8_t *at = all;

    for (uint32_t i = 0; i < s->count && status == CAIRN_OK; i++) {
        cairn_unpack unpack = {.data = at, .bytes = (size_t)sizes[i]};
        status = gather_reads(s, &unpack, best, &wrong_file);
        at += sizes[i];
    }
    if (status == CAIRN_OK && wrong_file != SCAN_NO_FILE) {
        s->lead.careful[wrong_file] = true;
        status = scan_forget(s, s->generation + 1);
        if (status == CAIRN_OK) {
            status = scan_lead_begin(s);
        }
        if (status == CAIRN_OK) {
            status = scan_lead_ready(s);
        }
    } else if (status == CAIRN_OK) {
        status = divide_anew(s, best, old);
    }
    free(best);
    return status;
}

/* Collective: all tell process 0 what they have read; it tells them the generation that counts. */
static cairn_status exchange(scan *s, uint32_t wrong_file, const cairn_share *old)
{
    cairn_pack pack = {0};
    void *all = NULL;
    uint64_t *sizes = calloc(s->count, sizeof *sizes);
    uint64_t generation;
    cairn_status status = CAIRN_OK;

    cairn_pack_u32(&pack, s->generation);
    cairn_pack_u32(&pack, wrong_file);
    cairn_pack_u64(&pack, s->reads.count);
    for (size_t i = 0; i < s->reads.count; i++) {
        scan_pack_read(&s->reads.items[i], &pack);
    }
    if (sizes == NULL || !cairn_pack_ok(&pack)) {
        status = CAIRN_E_NOMEM;
        goto out;
    }
    status = cairn_gather(s->process, 0, pack.data, pack.bytes, &all, sizes);
    if (status == CAIRN_OK && s->id == 0) {
        status = exchange_at_lead(s, all, sizes, old);
    }
    generation = s->generation;
    if (status == CAIRN_OK) {
        status = cairn_broadcast(s->process, 0, &generation, sizeof generation);
    }
    if (status == CAIRN_OK && generation != s->generation) {
        status = scan_forget(s, (uint32_t)generation);
    }
    s->asked = false;
out:
    free(pack.data);
    free(all);
    free(sizes);
    return status;
}

/* Another number of processes, or perhaps on other hosts. */
static cairn_status resume_redivided(scan *s, uint32_t old_count)
{
    cairn_share *share = calloc(s->plan.block_count + (size_t)1, sizeof *share);
    uint32_t *counts = calloc((size_t)old_count * 2, sizeof *counts);
    uint8_t *patience = calloc(old_count, sizeof *patience);
    cairn_division old;
    uint32_t wrong_file = SCAN_NO_FILE;
    uint64_t bytes_read = 0;
    cairn_status status = share == NULL || counts == NULL || patience == NULL ? CAIRN_E_NOMEM : CAIRN_OK;

    for (size_t i = 0; i < s->blob_count && status == CAIRN_OK; i++) {
        scan_past p;
        status = scan_take_apart(s, &s->blobs[i], &p);
        if (status == CAIRN_OK && p.has_lead) {
            cairn_division_init(&old, s->plan.block_count, old_count, share, counts, counts + old_count, patience);
            status = s->id == 0 ? resume_lead(s, &p, &old) : CAIRN_E_CORRUPT;
        }
        if (status == CAIRN_OK) {
            status = merge_past(s, &p, &wrong_file);
        }
        bytes_read += p.bytes_read;
        scan_free_past(&p);
    }
    count_bytes_before(s, bytes_read);
    if (status == CAIRN_OK) {
        status = exchange(s, wrong_file, share);
    }
    free(share);
    free(patience);
    free(counts);
    return status;
}

/* Then it is not process 0 that knows who reads what, and what is in flight does not matter. */
static bool was_survive(const scan *s)
{
    scan_past p;
    bool survive = s->blob_count == 1 && scan_take_apart(s, &s->blobs[0], &p) == CAIRN_OK && p.survive;

    if (s->blob_count == 1) {
        scan_free_past(&p);
    }
    return survive;
}

cairn_status scan_resume(scan *s, const cairn_restored *restored, cairn_error *error)
{
    uint32_t generation;
    scan_past p;
    bool same, anew;
    cairn_status status = scan_check_blobs(s, &anew, &generation, error);

    if (status != CAIRN_OK) {
        return status;
    }
    same = restored->old_count == s->count && !s->survive.on && !was_survive(s) && !s->scattered;
    s->failed = false;
    status = scan_forget(s, anew ? generation : 0);
    if (status != CAIRN_OK) {
        return status;
    }
    if (anew) {
        status = s->id == 0 ? scan_lead_ready(s) : CAIRN_OK;
    } else if (!same) {
        status = resume_redivided(s, restored->old_count);
        /* What is in the channels may be there still, and is of the old division. */
        s->generation += s->scattered ? SCAN_DIVIDED : 0;
    } else if (s->blob_count != 1) {
        status = CAIRN_E_CORRUPT;
    } else {
        status = scan_take_apart(s, &s->blobs[0], &p);
        if (status == CAIRN_OK) {
            status = resume_same(s, &p);
        }
        scan_free_past(&p);
    }
    scan_forget_blobs(s);
    if (status != CAIRN_OK) {
        return cairn_fail(error, status, "the state in the snapshot");
    }
    status = cairn_runs_check(&s->runs, error);
    return status == CAIRN_OK ? cairn_runs_check(&s->apart_runs, error) : status;
}
