/* Whether scan may resume from the state in a snapshot: see scan_check_blobs. */
#include "past.h"

#include "foundation/base/checksum.h"

/* Of all ranks the largest counts. */
typedef enum verdict { FITS, READ_OTHERWISE, OTHER_INPUT, NEWER } verdict;

/* The text was no number for version 0.1, and is one now, or a missing value. */
static bool is_read_now(const cairn_note *note)
{
    const cairn_field text = {note->text, strlen(note->text)};

    return note->count > 0 &&
           (cairn_is_absent(text) || cairn_number_parse(text.text, text.bytes).kind != CAIRN_NUMBER_NONE);
}

static bool left_values_out(const cairn_groups *groups)
{
    bool left_out = false;

    for (uint32_t i = 0; i < groups->shape.value_count; i++) {
        left_out = left_out || is_read_now(&groups->bad[i]);
    }
    for (uint32_t i = 0; i < groups->shape.where_count; i++) {
        left_out = left_out || is_read_now(&groups->bad_where[i]);
    }
    return left_out;
}

static bool has_newer_run(const cairn_runs *runs, cairn_error *error)
{
    uint32_t i = 0;

    while (i < runs->count && cairn_run_check_version(runs->run[i].path, error) == CAIRN_OK) {
        i++;
    }
    return i < runs->count;
}

/* What is damaged is found when the blob is taken apart for good. */
static verdict judge_blob(const scan *s, const scan_blob *blob, uint32_t *generation, cairn_error *error)
{
    const unsigned format = scan_blob_format(blob);
    verdict found = FITS;
    scan_past p;

    if (format > SCAN_FORMAT) {
        (void)cairn_fail(error, CAIRN_E_VERSION,
                         "the state in the snapshot: written by a newer Cairn (format %u; this one reads up to %d)",
                         format, SCAN_FORMAT);
        return NEWER;
    }
    if (scan_take_any_apart(s, blob, &p) == CAIRN_OK) {
        *generation = p.generation > *generation ? p.generation : *generation;
        if (has_newer_run(&p.runs, error) || has_newer_run(&p.apart_runs, error)) {
            found = NEWER;
        } else if (format == SCAN_FORMAT_0_1 && (left_values_out(&p.groups) || left_values_out(&p.apart))) {
            found = READ_OTHERWISE;
        }
    }
    scan_free_past(&p);
    return found;
}

/* Whether version 0.1, with the plan `then` of the same files, gave this query the same values. */
static bool was_read_alike(const scan *s, const cairn_plan *then)
{
    const cairn_plan *now = &s->plan;
    const cairn_query *query = &s->query;
    cairn_error ignored = {CAIRN_OK, ""};
    bool alike = cairn_plan_compare(then, now, &ignored) == CAIRN_OK && then->columns.count == now->columns.count &&
                 strcmp(then->inside, now->inside) == 0 && !now->trims &&
                 (query->where == NULL || !cairn_expr_converts(query->where));

    for (uint32_t i = 0; i < now->file_count && alike; i++) { /* floats, scales and valid ranges */
        alike = now->files[i].compression != CAIRN_HDF5 || now->files[i].is_shard;
    }
    for (uint32_t i = 0; i < now->columns.count && alike; i++) {
        cairn_holds holds = cairn_holds_basic(now->holds[i]);

        /* Commit 8245fe9 stored an unknown kind as BOTH. */
        alike = !cairn_query_names(query, i) || holds == then->holds[i] ||
                (holds == CAIRN_HOLDS_UNKNOWN && then->holds[i] == CAIRN_HOLDS_BOTH) ||
                (holds == CAIRN_HOLDS_BOTH && then->holds[i] == CAIRN_HOLDS_UNKNOWN);
    }
    for (uint32_t i = 0; i < query->value_count && alike; i++) {
        alike = (query->needs[i] & CAIRN_NEEDS_TEXT_RANGE) == 0 || !cairn_query_has_time_keys(query, i);
    }
    return alike;
}

static bool has_fingerprint(const scan *s, const scan_blob *blob, const cairn_plan *plan)
{
    cairn_unpack unpack = {.data = blob->data, .bytes = blob->bytes};
    cairn_digest stored;
    cairn_digest made;

    (void)cairn_unpack_bytes(&unpack, 4 + 4); /* magic and epoch */
    stored.high = cairn_unpack_u64(&unpack);
    stored.low = cairn_unpack_u64(&unpack);
    return scan_fingerprint(s, plan, scan_blob_format(blob), &made) == CAIRN_OK && cairn_digest_equal(stored, made);
}

/* The plan in the blob of rank 0; *then is to be freed in any case. */
static bool find_plan(const scan *s, const scan_blob *blob, cairn_plan *then)
{
    cairn_unpack inner = {0};
    scan_past p;

    if (scan_take_any_apart(s, blob, &p) == CAIRN_OK) {
        inner.data = cairn_unpack_text(&p.lead, &inner.bytes);
    }
    bool found = inner.data != NULL && cairn_plan_unpack(then, &inner) == CAIRN_OK;

    scan_free_past(&p);
    return found;
}

/* Earlier releases read blank rows, and kept the spaces around names. Returns whether the
 * snapshot's plan differs from the present one in nothing else. */
static bool fits_by_earlier_rules(const scan *s, const scan_blob *blob, const cairn_plan *then)
{
    cairn_plan earlier = s->plan;
    bool fits = then->columns.count == earlier.columns.count;

    for (uint32_t i = 0; i < then->columns.count && fits; i++) {
        fits = cairn_same_when_trimmed(then->columns.name[i], earlier.columns.name[i]);
    }
    earlier.columns = then->columns;
    earlier.edits.skips_blank_rows = false;
    return fits && has_fingerprint(s, blob, &earlier);
}

/* Rank 0: whether its first blob is of the files and the query of now. *reads_blank_rows is set if
 * the snapshot was made so. */
static verdict judge_input(const scan *s, const scan_blob *blob, bool *reads_blank_rows, cairn_error *error)
{
    const bool is_old = scan_blob_format(blob) == SCAN_FORMAT_0_1;
    cairn_plan then = {0};
    verdict found = OTHER_INPUT;

    if (!is_old && has_fingerprint(s, blob, &s->plan)) {
        return FITS;
    }
    if (!find_plan(s, blob, &then)) {
        (void)cairn_fail(error, CAIRN_E_MISMATCH, "the input has changed since the snapshot was taken");
    } else if (is_old && has_fingerprint(s, blob, &then) &&
               cairn_plan_compare_files(&then, &s->plan, error) == CAIRN_OK) {
        found = was_read_alike(s, &then) ? FITS : READ_OTHERWISE;
        *reads_blank_rows = true;
    } else if (!is_old && fits_by_earlier_rules(s, blob, &then)) {
        found = FITS;
        *reads_blank_rows = true;
    } else if (cairn_plan_compare(&then, &s->plan, error) == CAIRN_OK) {
        (void)cairn_fail(error, CAIRN_E_MISMATCH, "the arguments differ from those that the snapshot was taken with");
    }
    cairn_plan_free(&then);
    return found;
}

cairn_status scan_check_blobs(scan *s, bool *anew, uint32_t *generation, cairn_error *error)
{
    bool reads_blank_rows = !s->plan.edits.skips_blank_rows;
    verdict own = FITS;

    *error = (cairn_error){CAIRN_OK, ""}; /* of looking for a catalogue, say */
    *generation = 0;
    if (s->id == 0 && s->blob_count == 0) {
        return cairn_fail(error, CAIRN_E_BUG, "the snapshot has no state of rank 0");
    }
    for (size_t i = 0; i < s->blob_count && own != NEWER; i++) {
        verdict found = judge_blob(s, &s->blobs[i], generation, error);

        own = found > own ? found : own;
    }
    if (s->id == 0 && own != NEWER) {
        verdict found = judge_input(s, &s->blobs[0], &reads_blank_rows, error);

        own = found > own ? found : own;
    }
    uint64_t all[3] = {own, *generation, s->id == 0 && reads_blank_rows};
    cairn_status status = cairn_allreduce(s->process, all, all, 3, CAIRN_U64, CAIRN_MAX);

    if (status != CAIRN_OK) {
        return status;
    }
    if (all[0] == NEWER && own != NEWER) {
        *error = (cairn_error){CAIRN_OK, ""};
        (void)cairn_fail(error, CAIRN_E_VERSION, "%s: a run there was written by a newer Cairn", s->spill_folder);
    }
    *anew = all[0] == READ_OTHERWISE;
    *generation = (uint32_t)all[1] + SCAN_DIVIDED;                         /* messages in flight are of an older one */
    if (all[0] == FITS && all[2] != 0 && s->plan.edits.skips_blank_rows) { /* one rule for all rows */
        s->plan.edits.skips_blank_rows = false;
        if (s->id == 0) {
            fputs("scan: note: the run was begun by an earlier release, and still counts rows that have only "
                  "delimiters or spaces; --start-over skips them\n",
                  stderr);
        }
    }
    if (*anew && s->id == 0) {
        fputs("scan: warning: the snapshot is of version 0.1, which parsed some of these values differently (times, "
              "NA, inf or floats): all rows are read again\n",
              stderr);
    }
    return all[0] == NEWER ? CAIRN_E_VERSION : all[0] == OTHER_INPUT ? CAIRN_E_MISMATCH : CAIRN_OK;
}
