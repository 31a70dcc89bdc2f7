/* The protected state of scan: it is saved, kept when it is loaded, and taken apart. resume.c goes on
 * from it.
 *
 * One blob a process, format 10 ("CSCA"): the epoch; fingerprint of plan and query; the mode;
 * generation, flags, leases, what was read of which block, bytes read, the groups, and the rows of
 * the first lease that are apart from them; of both what is on disk by its names (spill.c). Process
 * 0's blob goes on with the plan itself (to name the file that has changed), the careful files, how
 * far they are scanned, and the division.
 *
 * Format 9 of version 0.1 is laid out alike, but its fingerprint is without the rules of the plan. */
#include "past.h"

#include "foundation/base/array.h"
#include "foundation/base/checksum.h"

enum { MAGIC = 0x41435343 }; /* "CSCA" */

unsigned scan_blob_format(const scan_blob *blob)
{
    cairn_unpack unpack = {.data = blob->data, .bytes = blob->bytes};

    return cairn_magic_version(cairn_unpack_u32(&unpack), MAGIC);
}

static bool is_known(const scan_blob *blob)
{
    return scan_blob_format(blob) == SCAN_FORMAT || scan_blob_format(blob) == SCAN_FORMAT_0_1;
}

static bool fits_query(const cairn_groups *groups, const cairn_query *query)
{
    cairn_shape shape = cairn_query_shape(query);

    return memcmp(&groups->shape, &shape, sizeof shape) == 0;
}

cairn_status scan_fingerprint(const scan *s, const cairn_plan *plan, unsigned format, cairn_digest *digest)
{
    cairn_pack pack = {0};
    const cairn_query_text *text = &s->options.query;
    /* With a limit rows that come later were left out: it is part of what is read. */
    char first[24];
    const char *parts[] = {text->group_by, text->aggregates == NULL ? "count" : text->aggregates, text->where,
                           text->select, first};

    (void)snprintf(first, sizeof first, "%llu", (unsigned long long)cairn_query_first(&s->query));
    cairn_plan_pack_input(plan, &pack);
    if (format != SCAN_FORMAT_0_1) {
        cairn_plan_pack_rules(plan, &pack);
    }
    /* what is done with the groups may be asked anew */
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        const char *part = parts[i] == NULL ? "" : parts[i];
        cairn_pack_text(&pack, part, strlen(part));
    }
    bool fits = cairn_pack_ok(&pack);
    if (fits) {
        *digest = cairn_digest_of(pack.data, pack.bytes);
    }
    free(pack.data);
    return fits ? CAIRN_OK : CAIRN_E_NOMEM;
}

/* Nothing is known of a file's block before all of it was read: it is to be begun anew. */
static bool forgets_first(const scan *s)
{
    return s->leases > 0 && cairn_plan_is_apart(&s->plan, s->lease[0].block);
}

static void save_lead(const scan *s, cairn_pack *pack)
{
    cairn_pack inner = {0};

    cairn_plan_pack(&s->plan, &inner);
    cairn_pack_text(pack, inner.data, inner.bytes);
    pack->failed = pack->failed || inner.failed;
    free(inner.data);
    for (uint32_t i = 0; i < s->plan.file_count; i++) {
        cairn_pack_u8(pack, s->lead.careful[i]);
    }
    cairn_pack_u32(pack, s->lead.scan_block);
    cairn_pack_u8(pack, (uint8_t)s->lead.scan_state);
    cairn_division_pack(&s->lead.division, pack);
}

cairn_status scan_save(void *context, cairn_sink *sink)
{
    scan *s = context;
    cairn_error error = {CAIRN_OK, ""};
    cairn_pack pack = {0};
    cairn_digest digest;
    cairn_status status = s->failed ? CAIRN_E_STATE : scan_fingerprint(s, &s->plan, SCAN_FORMAT, &digest);

    if (status == CAIRN_OK) {
        status = cairn_runs_sync(&s->runs, &error);
    }
    if (status == CAIRN_OK) {
        status = cairn_runs_sync(&s->apart_runs, &error);
    }
    if (error.status != CAIRN_OK) {
        fprintf(stderr, "scan: rank %u: %s\n", s->id, error.text);
    }
    if (status != CAIRN_OK) {
        return status; /* after an error there is no state to go on from */
    }
    scan_guard(s);
    cairn_pack_u32(&pack, MAGIC);
    cairn_pack_u32(&pack, s->epoch);
    cairn_pack_u64(&pack, digest.high);
    cairn_pack_u64(&pack, digest.low);
    cairn_pack_u8(&pack, s->id == 0);
    cairn_pack_u8(&pack, s->survive.on);
    cairn_pack_u32(&pack, s->generation);
    cairn_pack_u8(&pack, s->asked);
    cairn_pack_u8(&pack, s->wrong);
    cairn_pack_u32(&pack, s->leases);
    for (uint32_t i = 0; i < s->leases; i++) {
        cairn_lease lease = s->lease[i];

        if (cairn_plan_is_apart(&s->plan, lease.block)) {
            lease = cairn_lease_begin(&s->plan, lease.block, CAIRN_START_GUESS);
        }
        cairn_pack_u8(&pack, s->as_second[i]);
        cairn_pack_u32(&pack, lease.block);
        cairn_pack_u8(&pack, (uint8_t)lease.at);
        cairn_pack_u8(&pack, (uint8_t)lease.state);
        cairn_pack_u8(&pack, lease.guessing);
        cairn_pack_u64(&pack, lease.cursor);
        cairn_pack_u64(&pack, lease.rows);
    }
    cairn_pack_u64(&pack, s->reads.count);
    for (size_t i = 0; i < s->reads.count; i++) {
        scan_pack_read(&s->reads.items[i], &pack);
    }
    cairn_pack_u64(&pack, s->bytes_before + cairn_reader_bytes(s->reader));
    cairn_groups_pack(&s->groups, &pack);
    cairn_runs_pack(&s->runs, s->spill_folder, &pack);
    cairn_pack_u8(&pack, s->begun && !forgets_first(s));
    cairn_pack_u8(&pack, s->begun_apart && !forgets_first(s));
    if (s->begun_apart && !forgets_first(s)) {
        cairn_groups_pack(&s->apart, &pack);
        cairn_runs_pack(&s->apart_runs, s->spill_folder, &pack);
    }
    if (s->id == 0) {
        save_lead(s, &pack);
    }
    status = cairn_pack_ok(&pack) ? cairn_sink_write(sink, pack.data, pack.bytes) : CAIRN_E_NOMEM;
    free(pack.data);
    return status;
}

/* Is it one more of the blobs of a restart on another number of processes, or the first of another
 * set, which replaces those that nothing came of before all went back once more? */
static bool belongs(const scan *s, uint32_t old_process, uint32_t old_count)
{
    bool fits = s->blob_count == 0 || (old_count != s->count && s->blobs[0].old_count == old_count);

    for (size_t i = 0; i < s->blob_count && fits; i++) {
        fits = s->blobs[i].old_process != old_process;
    }
    return fits;
}

/* The plan may not be known yet: keep the bytes. */
cairn_status scan_load(void *context, const void *data, size_t bytes, uint32_t old_process, uint32_t old_count)
{
    scan *s = context;

    if (!belongs(s, old_process, old_count)) {
        scan_forget_blobs(s);
    }
    if (!CAIRN_RESIZE(s->blobs, s->blob_count + 1)) {
        return CAIRN_E_NOMEM;
    }
    scan_blob *blobs = s->blobs;
    blobs[s->blob_count] = (scan_blob){malloc(bytes + 1), bytes, old_process, old_count};
    if (blobs[s->blob_count].data == NULL) {
        return CAIRN_E_NOMEM;
    }
    memcpy(blobs[s->blob_count].data, data, bytes);
    s->blob_count++;
    return CAIRN_OK;
}

void scan_forget_blobs(scan *s)
{
    for (size_t i = 0; i < s->blob_count; i++) {
        free(s->blobs[i].data);
    }
    free(s->blobs);
    s->blobs = NULL;
    s->blob_count = 0;
}

uint32_t scan_blobs_epoch(const scan *s)
{
    uint32_t latest = 0;

    for (size_t i = 0; i < s->blob_count; i++) {
        cairn_unpack unpack = {.data = s->blobs[i].data, .bytes = s->blobs[i].bytes};
        (void)cairn_unpack_u32(&unpack);
        uint32_t epoch = cairn_unpack_u32(&unpack);

        if (!unpack.bad && is_known(&s->blobs[i]) && epoch >= latest) {
            latest = epoch + 1;
        }
    }
    return latest;
}

static bool lease_fits(const scan *s, const cairn_lease *lease)
{
    if (lease->block >= s->plan.block_count || lease->at > CAIRN_LEASE_ROW || lease->state > CAIRN_CSV_CLOSED) {
        return false;
    }
    const cairn_block *block = &s->plan.blocks[lease->block];
    return lease->cursor + 1 >= block->start &&
           (s->wrong || lease->cursor < block->end || lease->cursor <= s->plan.files[block->file].bytes);
}

cairn_status scan_take_any_apart(const scan *s, const scan_blob *blob, scan_past *p)
{
    cairn_unpack unpack = {.data = blob->data, .bytes = blob->bytes};

    memset(p, 0, sizeof *p);
    p->fits = true;
    if (!is_known(blob)) {
        return CAIRN_E_VERSION;
    }
    (void)cairn_unpack_bytes(&unpack, 4 + 4 + 16); /* magic, epoch and fingerprint */
    p->has_lead = cairn_unpack_u8(&unpack) != 0;
    p->survive = cairn_unpack_u8(&unpack) != 0;
    p->generation = cairn_unpack_u32(&unpack);
    p->asked = cairn_unpack_u8(&unpack) != 0;
    p->wrong = cairn_unpack_u8(&unpack) != 0;
    p->leases = cairn_unpack_u32(&unpack);
    if (unpack.bad || p->leases > SCAN_HAND_MAX || (p->wrong && p->leases == 0)) {
        return CAIRN_E_CORRUPT;
    }
    for (uint32_t i = 0; i < p->leases; i++) {
        cairn_lease *lease = &p->lease[i];
        p->as_second[i] = cairn_unpack_u8(&unpack) != 0;
        lease->block = cairn_unpack_u32(&unpack);
        lease->at = (cairn_lease_at)cairn_unpack_u8(&unpack);
        lease->state = (cairn_csv_state)cairn_unpack_u8(&unpack);
        lease->guessing = cairn_unpack_u8(&unpack) != 0;
        lease->cursor = cairn_unpack_u64(&unpack);
        lease->rows = cairn_unpack_u64(&unpack);
        p->fits = p->fits && lease_fits(s, lease);
        if (unpack.bad) {
            return CAIRN_E_CORRUPT;
        }
    }
    uint64_t reads = cairn_unpack_u64(&unpack);
    if (reads > cairn_unpack_left(&unpack) / 21) {
        return CAIRN_E_CORRUPT;
    }
    p->reads = calloc((size_t)reads + 1, sizeof *p->reads);
    if (p->reads == NULL) {
        return CAIRN_E_NOMEM;
    }
    for (p->read_count = 0; p->read_count < reads; p->read_count++) {
        p->reads[p->read_count] = scan_unpack_read(&unpack);
    }
    p->bytes_read = cairn_unpack_u64(&unpack);
    cairn_status status = unpack.bad ? CAIRN_E_CORRUPT : cairn_groups_unpack(&p->groups, &unpack);
    p->fits = p->fits && (status != CAIRN_OK || fits_query(&p->groups, &s->query));
    if (status == CAIRN_OK) {
        status = cairn_runs_unpack(&p->runs, s->spill_folder, &unpack);
    }
    p->begun = cairn_unpack_u8(&unpack) != 0;
    p->begun_apart = cairn_unpack_u8(&unpack) != 0;
    if (status == CAIRN_OK && p->begun_apart) {
        status = p->leases == 0 ? CAIRN_E_CORRUPT : cairn_groups_unpack(&p->apart, &unpack);
        p->fits = p->fits && (status != CAIRN_OK || fits_query(&p->apart, &s->query));
        if (status == CAIRN_OK) {
            status = cairn_runs_unpack(&p->apart_runs, s->spill_folder, &unpack);
        }
    }
    status = unpack.bad ? CAIRN_E_CORRUPT : status;
    p->lead = unpack;
    return status;
}

cairn_status scan_take_apart(const scan *s, const scan_blob *blob, scan_past *p)
{
    cairn_status status = scan_take_any_apart(s, blob, p);

    return status == CAIRN_OK && !p->fits ? CAIRN_E_CORRUPT : status;
}

void scan_free_past(scan_past *p)
{
    free(p->reads);
    cairn_groups_free(&p->groups);
    cairn_groups_free(&p->apart);
    cairn_runs_free(&p->runs);
    cairn_runs_free(&p->apart_runs);
}
