/* scan: groups that went to disk are merged and sorted by all processes, each a range of their
 * hashes (extras/scan/answer/answer.h).
 *
 * Process 0 has all groups in runs then, and only hands out their names. A reader that merges
 * changes nothing of its state, and nobody's state names what it writes: so when all go back to a
 * snapshot, or begin anew, that is forgotten, and the files go with the job. In survive mode nobody
 * is asked: the collector does it alone. */
#include "scan.h"

/* ---------------------------------------------------------------- process 0 */

cairn_status scan_merge_begin(scan *s, cairn_error *error)
{
    scan_lead *lead = &s->lead;

    lead->merging = 0;
    lead->agreed = false;
    cairn_groups_settle(&lead->total, &s->query);
    lead->sorted = calloc(s->count, sizeof *lead->sorted);
    return lead->sorted == NULL ? cairn_fail(error, CAIRN_E_NOMEM, "the order of the groups")
                                : cairn_spill_groups(&s->spill, &lead->total, &lead->runs, error);
}

bool scan_merge_ask(scan *s, uint32_t who, cairn_pack *pack)
{
    scan_lead *lead = &s->lead;

    if (lead->agreed && cairn_sorted_fits(&lead->sorted[who], lead->numeric)) {
        return false;
    }
    scan_drop_runs(s, &lead->sorted[who].runs);
    lead->merging++;
    cairn_pack_u32(pack, s->epoch);
    cairn_pack_u8(pack, lead->agreed);
    cairn_pack_bytes(pack, lead->numeric, sizeof lead->numeric);
    cairn_pack_bytes(pack, s->query.proved_numbers, sizeof s->query.proved_numbers);
    cairn_runs_pack(&lead->runs, s->spill_folder, pack);
    return true;
}

cairn_status scan_merge_take_sorted(scan *s, uint32_t from, cairn_unpack *unpack)
{
    scan_lead *lead = &s->lead;

    s->tally[from].spilled = cairn_unpack_u64(unpack);
    s->tally[from].runs = cairn_unpack_u64(unpack);
    cairn_status status = cairn_sorted_unpack(&lead->sorted[from], s->spill_folder, unpack);
    lead->merging--;
    if (status == CAIRN_OK && lead->merging == 0) {
        lead->agreed = true;
        cairn_sorted_agree(lead->sorted, s->count, lead->numeric);
    }
    return status;
}

/* ---------------------------------------------------------------- every process */

cairn_status scan_merge_take(scan *s, cairn_unpack *unpack)
{
    bool agreed = cairn_unpack_u8(unpack) != 0, numeric[CAIRN_GROUP_COLUMNS_MAX];
    cairn_runs runs = {0};

    for (uint32_t i = 0; i < CAIRN_GROUP_COLUMNS_MAX; i++) {
        numeric[i] = cairn_unpack_u8(unpack) != 0;
    }
    for (uint32_t i = 0; i < CAIRN_VALUE_COLUMNS_MAX; i++) {
        s->query.proved_numbers[i] = cairn_unpack_u8(unpack) != 0;
    }
    cairn_status status = cairn_runs_unpack(&runs, s->spill_folder, unpack);
    if (status != CAIRN_OK) {
        cairn_runs_free(&runs);
        return status;
    }
    cairn_sorter_free(s->merge.sorter);
    s->merge.sorter = NULL;
    cairn_runs_free(&s->merge.sorted.runs); /* process 0 has removed them */
    s->merge.error = (cairn_error){CAIRN_OK, ""};
    scan_spill_name(s, "-merged");
    return cairn_sorter_begin(&s->merge.sorter, &runs, s->id, s->count, agreed ? numeric : NULL, s->groups.shape,
                              &s->spill, &s->query, &s->merge.error);
}

cairn_status scan_merge_step(scan *s, bool *done, cairn_pack *pack)
{
    cairn_status status = cairn_sorter_step(s->merge.sorter, done, &s->merge.sorted);

    if (status == CAIRN_OK && *done) {
        cairn_sorter_free(s->merge.sorter);
        s->merge.sorter = NULL;
        cairn_pack_u32(pack, s->epoch);
        cairn_pack_u64(pack, s->spill.bytes);
        cairn_pack_u64(pack, s->spill.runs);
        cairn_sorted_pack(&s->merge.sorted, s->spill_folder, pack);
    }
    return status;
}

void scan_merge_drop(scan *s, bool files)
{
    cairn_sorter_free(s->merge.sorter);
    s->merge.sorter = NULL;
    if (files && s->spill.folder == NULL) {
        cairn_runs_remove_files(&s->merge.sorted.runs);
    }
    cairn_runs_free(&s->merge.sorted.runs);
    for (uint32_t i = 0; i < s->count && s->lead.sorted != NULL; i++) {
        scan_drop_runs(s, &s->lead.sorted[i].runs);
    }
    free(s->lead.sorted);
    s->lead.sorted = NULL;
}
