/* An undo cannot reach the own disks of a host that takes no part, so the run's files stay there.
 * They do no harm unless the run returns to that host. So rank 0 stores their paths, and a host's
 * leader reviews them after each undo. It takes away the nodes that the run has made and the
 * snapshot lacks.
 *
 * The lists are in the run's journal, and have paths with their NULs:
 *
 *   left-1-HOST  The names that the job has added on that host after a snapshot. The proof of their
 *                nodes may have been lost with the host, so one that is not proven to be the run's
 *                makes the run inexact. The list is removed at the host's return.
 *   left-1-0     The temporary files of the snapshots with which ranks have moved. Any earlier host
 *                may have them still, so this list stays.
 *
 * A job script's hosts are swept when they are rebuilt (temporary/scratch/rebuild.c). So it lists
 * only the files of revoked steps, which run again without a rebuild. */
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/path.h"
#include "transparent/journal/finding.h"
#include "transparent/journal/undo/undo.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

#define ANY_HOST 0

static const char *path_of_list(char path[static CAIRN_PATH_BYTES], const cairn_journal *journal, uint64_t host)
{
    (void)cairn_path_format(path, NULL, "%s/left-1-%" PRIx64, journal->disk.run_journal, host);
    return path;
}

/* Adds the paths of a list to `set`. There need not be a list. */
static cairn_status read_list(const jn_undo *u, uint64_t host, jn_scratch_items *set)
{
    char path[CAIRN_PATH_BYTES];
    char *data = NULL;
    size_t bytes = 0;
    cairn_error cause;
    const cairn_status status = cairn_file_read(path_of_list(path, u->journal, host), SIZE_MAX, &data, &bytes, &cause);
    bool ok = true;

    if (status != CAIRN_OK) {
        return status == CAIRN_E_NOT_FOUND ? CAIRN_OK : cairn_fail(u->error, status, "%s", cause.text);
    }
    for (const char *at = data; ok && at < data + bytes; at += strlen(at) + 1) {
        ok = jn_items_put(set, &(jn_scratch_item){0}, at, "");
    }
    free(data);
    return ok ? CAIRN_OK : jn_scratch_no_memory(u->error);
}

/* ---------------------------------------------------------------- the host takes no part */

static cairn_status add_to_list(const jn_undo *u, uint64_t host, jn_scratch_items *set)
{
    char path[CAIRN_PATH_BYTES];
    cairn_pack list = {0};

    if (set->count == 0) {
        return CAIRN_OK;
    }
    cairn_status status = read_list(u, host, set);

    if (status != CAIRN_OK) {
        return status;
    }
    for (size_t i = 0; i < set->count; i++) {
        cairn_pack_bytes(&list, set->items[i].path, strlen(set->items[i].path) + 1);
    }
    status = cairn_pack_ok(&list)
                 ? cairn_replace_file(path_of_list(path, u->journal, host), list.data, list.bytes, u->error)
                 : jn_scratch_no_memory(u->error);
    free(list.data);
    return status;
}

/* Returns the absent host on which the job has added this name, or 0. */
static uint64_t absent_host_of(const jn_plan *plan, const jn_slot *slot)
{
    const jn_node *directory = &plan->nodes[slot->parent];
    const bool is_left = slot->is_changed && slot->target == 0 && jn_reach_of(plan, directory) == JN_NOWHERE;

    return is_left ? plan->items[directory->root_item].entry.digest : 0;
}

static cairn_status list_new_names(const jn_undo *u, uint64_t host)
{
    jn_scratch_items set = {0};
    bool ok = true;

    for (uint32_t at = 1; ok && at <= u->plan.slot_count; at++) {
        if (absent_host_of(&u->plan, &u->plan.slots[at]) == host) {
            char *path = jn_slot_path(&u->plan, at);

            ok = path != NULL && jn_items_put(&set, &(jn_scratch_item){0}, path, "");
            free(path);
        }
    }
    const cairn_status status = ok ? add_to_list(u, host, &set) : jn_scratch_no_memory(u->error);

    jn_items_free(&set);
    return status;
}

cairn_status jn_list_left_files(const jn_undo *u)
{
    jn_temporary *temporary = &u->journal->temporary;
    jn_table listed = {0}; /* by host */

    if (u->rank != 0 || (temporary->scratch.is_on && u->sources.last_rank == 0)) {
        return CAIRN_OK;
    }
    cairn_status status = add_to_list(u, ANY_HOST, &temporary->catalog.moved);

    for (uint32_t at = 1; status == CAIRN_OK && at <= u->plan.slot_count; at++) {
        const uint64_t host = absent_host_of(&u->plan, &u->plan.slots[at]);

        if (host != 0 && jn_table_get(&listed, host, 0) == 0) {
            (void)jn_table_set(&listed, host, 0, 1); /* without memory the host is listed again */
            status = list_new_names(u, host);
        }
    }
    free(listed.cells);
    return status;
}

/* ---------------------------------------------------------------- the run returns */

static bool is_in_snapshot(void *context, const jn_found *found)
{
    cairn_journal *journal = context;

    if (!journal->temporary.scratch.is_on) {
        return jn_catalog_find(journal, found->path) != 0;
    }
    const jn_scratch_item *item = jn_scratch_find(journal, found->path);

    return item != NULL && item->mode != 0;
}

/* Returns false if the user has a node there that the snapshot lacks, and that is not proven to be
 * the run's. */
static bool clear_path(jn_clearing *clearing, const char *path)
{
    jn_found found;

    if (jn_find_node(clearing->journal, path, &found) != 0 || is_in_snapshot(clearing->journal, &found)) {
        return true;
    }
    if (!jn_is_made(clearing->journal, &found)) {
        return found.about.stx_uid != geteuid();
    }
    if (S_ISDIR(found.about.stx_mode)) {
        jn_unlock_directory(clearing->journal, &found);
        jn_sweep(clearing, path);
    }
    jn_take_away(clearing, &found);
    return true;
}

static cairn_status review_list(const jn_undo *u, uint64_t host)
{
    cairn_journal *journal = u->journal;
    jn_clearing clearing = {.journal = journal, .is_wanted = is_in_snapshot, .context = journal};
    jn_scratch_items set = {0};
    const char *unproven = NULL;
    char name[CAIRN_HOST_NAME_BYTES];
    cairn_status status = read_list(u, host, &set);

    if (status == CAIRN_OK && set.count > 0) {
        status = jn_catalog_read(journal, u->error);
    }
    for (size_t i = 0; status == CAIRN_OK && i < set.count; i++) {
        if (!clear_path(&clearing, set.items[i].path) && unproven == NULL) {
            unproven = set.items[i].path;
        }
    }
    if (unproven != NULL && host != ANY_HOST) {
        const cairn_inexact finding = jn_finding_of(&journal->options, unproven);

        cairn_inexact_record(&finding, "%.300s on %.40s may be left from work that was rolled back without that host",
                             unproven, cairn_host_name(name));
    }
    jn_end_clearing(&clearing);
    jn_scratch_forget(&journal->temporary.scratch);
    jn_items_free(&set);
    return status;
}

/* In a copy of the run, the listed nodes are the original's. With `force` the snapshot's own lists
 * may be unreadable. */
cairn_status jn_clear_left_files(jn_undo *u)
{
    const cairn_journal *journal = u->journal;
    char path[CAIRN_PATH_BYTES];

    cairn_fs_refresh(AT_FDCWD, journal->disk.run_journal);
    if (journal->is_copy) {
        (void)unlink(path_of_list(path, journal, ANY_HOST));
    } else if (!u->force &&
               (review_list(u, ANY_HOST) != CAIRN_OK || review_list(u, journal->disk.files.host) != CAIRN_OK)) {
        return u->error->status;
    }
    (void)unlink(path_of_list(path, journal, journal->disk.files.host));
    return CAIRN_OK;
}
