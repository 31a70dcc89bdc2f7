/* A *rebuild* gives a host the temporary files of its logical host (scratch.h). Between two
 * sessions of a script, the hosts may have changed, and their disks may have been cleaned. So the
 * first part that reaches a host in a new session sums the lists of its log that count, and has
 * restore.c make the disks match them. It also creates the site's directories (host.c), and takes
 * away the run's nodes that no list has.
 *
 * As in restore.h, a check comes before the journals roll back, and the restoration after that. The
 * file `rebuilt` then records the session, so that later parts skip the rebuild.
 *
 * That file also names the lists that have counted. A rebuild must assume a snapshot for each
 * unfinished step. If the step later goes back to an older one, as when the newest is damaged, the
 * functions at the end of this file correct the paths on which the two differ. */
#include "foundation/base/fail.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "transparent/journal/state.h"

#include <inttypes.h>
#include <unistd.h>

typedef enum jn_pass { JN_PASS_CHECK, JN_PASS_RESTORE } jn_pass;

/* The start of the file `rebuilt`. The jn_list_name of each list that has counted follows. */
typedef struct rebuilt_head {
    uint64_t session, boot, host;
} rebuilt_head;

/* Returns zeros if the host was never rebuilt. Unless `lists` is NULL, *lists gets the whole file,
 * and is to be freed. */
static rebuilt_head read_rebuilt(const jn_scratch *scratch, uint64_t logical_host, char **lists, size_t *bytes)
{
    char path[CAIRN_PATH_BYTES];
    rebuilt_head head = {0};
    char *data = NULL;
    size_t size = 0;

    cairn_path_join(path, jn_logical_host_path(path, scratch, logical_host), "rebuilt");
    if (cairn_file_read(path, SIZE_MAX, &data, &size, NULL) == CAIRN_OK && size >= sizeof head) {
        memcpy(&head, data, sizeof head);
    }
    if (lists != NULL) {
        *lists = data;
        *bytes = size;
    } else {
        free(data);
    }
    return head;
}

uint64_t jn_scratch_last_host(const jn_scratch *scratch)
{
    return read_rebuilt(scratch, scratch->logical_host, NULL, NULL).host;
}

/* A rebuild is due in each new session, and after a reboot. */
bool jn_scratch_awaits_rebuild(const cairn_journal *journal)
{
    const jn_scratch *scratch = &journal->temporary.scratch;
    const rebuilt_head head = read_rebuilt(scratch, scratch->logical_host, NULL, NULL);

    if (journal->temporary.is_dry) { /* `cairn verify` may run on a host that the job never gets */
        return head.host == journal->disk.files.host;
    }
    return head.session != scratch->session || head.boot != cairn_place_host();
}

bool jn_scratch_has_files(const cairn_journal *journal)
{
    const jn_scratch *scratch = &journal->temporary.scratch;
    jn_scratch_items parents = {0};

    if (scratch->site_directories.count > 0 || jn_log_exists(scratch, scratch->logical_host)) {
        return true;
    }
    (void)jn_scratch_read_made(journal, NULL, &parents, NULL); /* the rebuild reports a failure */
    const bool has_made = parents.count > 0;

    jn_items_free(&parents);
    return has_made;
}

bool jn_scratch_is_rebuilt(const jn_scratch *scratch, uint64_t logical_host)
{
    return read_rebuilt(scratch, logical_host, NULL, NULL).session == scratch->session;
}

/* Whether this is the announcement (record.c) of a step that has ended without a last list. What
 * such a step has left is saved, and the announcement removed, only when another part runs on its
 * host. */
static bool is_of_killed_step(const jn_scratch *scratch, const char *name, uint64_t *part)
{
    return jn_is_announcement(name, part) && jn_has_result(scratch, *part) && !jn_is_revoked(scratch, *part);
}

/* A failure matters only on the script's host, since another may never have had these
 * directories. */
static cairn_status provide_site_directories(const jn_restoration *r, jn_pass pass)
{
    const jn_scratch *scratch = &r->journal->temporary.scratch;
    char host[CAIRN_HOST_NAME_BYTES];
    char path[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_OK;

    for (size_t i = 0; status == CAIRN_OK && i < scratch->site_directories.count; i++) {
        const char *directory = scratch->site_directories.items[i];

        if (access(directory, F_OK) == 0 || (pass == JN_PASS_CHECK && r->force)) {
            continue;
        }
        cairn_path_join(path, directory, "");
        const int failure = pass == JN_PASS_CHECK ? jn_check_parents(path) : jn_make_parents(path);

        if (failure != 0 && scratch->logical_host == JN_SCRIPT_HOST) {
            status = jn_scratch_object(r->journal, r->force, r->error,
                                       "the job remembers the directory %.200s of its first job, which cannot be "
                                       "created on %.40s: %s. Have it created",
                                       directory, cairn_host_name(host), strerror(failure));
        }
    }
    return status;
}

/* jn_scratch_object refuses, or with --force only warns. Part 0 is the script, which also refuses
 * if a step has left a file on a logical host that this allocation lacks (`homeless`). */
static cairn_status check(const jn_restoration *r, const jn_plan *plan)
{
    const jn_scratch *scratch = &r->journal->temporary.scratch;
    char path[CAIRN_PATH_BYTES];
    char first[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_OK;
    uint64_t part = 0;

    CAIRN_DIR_EACH(entry, r->store) {
        if (status == CAIRN_OK && is_of_killed_step(scratch, entry.name, &part)) {
            (void)cairn_file_read_start(cairn_path_join(path, r->store, entry.name), first, sizeof first);
            status = jn_scratch_object(r->journal, r->force, r->error,
                                       "step %" PRIu64 " was killed before its last changes to temporary files such as "
                                       "%.200s could be saved. Start the run over",
                                       part, first);
        }
    }
    if (status == CAIRN_OK && scratch->part == 0 && scratch->homeless[0] != '\0') {
        status = jn_scratch_object(r->journal, r->force, r->error,
                                   "a step has left %.200s on the own disk of a host for which this allocation has no "
                                   "successor. Resume with as many hosts as before",
                                   scratch->homeless);
    }
    if (status == CAIRN_OK) {
        status = provide_site_directories(r, JN_PASS_CHECK);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    return jn_check_restoration(*r, plan);
}

static cairn_status restore(const jn_restoration *r, const jn_scratch_log *log)
{
    const jn_scratch *scratch = &r->journal->temporary.scratch;
    const rebuilt_head head = {scratch->session, cairn_place_host(), r->journal->disk.files.host};
    char path[CAIRN_PATH_BYTES];
    cairn_pack pack = {0};
    uint64_t part = 0;

    CAIRN_DEBUG(DEBUG_JOURNAL, "this host gets the %zu temporary paths of %s, which were %s", r->set->count,
                log->directory, r->was_here ? "here before" : "not here before");
    /* With --force, the check has warned of the killed steps, and their changes are given up. */
    CAIRN_DIR_EACH(entry, log->directory) {
        if (r->force && is_of_killed_step(scratch, entry.name, &part)) {
            (void)unlinkat(entry.fd, entry.name, 0);
        }
    }
    cairn_pack_bytes(&pack, &head, sizeof head);
    for (size_t i = 0; i < log->count; i++) {
        if (jn_list_counts(log, log->lists[i])) {
            cairn_pack_bytes(&pack, &log->lists[i], sizeof log->lists[i]);
        }
    }
    cairn_status status =
        cairn_pack_ok(&pack) ? provide_site_directories(r, JN_PASS_RESTORE) : jn_scratch_no_memory(r->error);

    if (status == CAIRN_OK) {
        status = jn_restore(*r);
    }
    if (status == CAIRN_OK) {
        status = cairn_lock_replace_file(log->lock, cairn_path_join(path, log->directory, "rebuilt"), pack.data,
                                         pack.bytes, r->error);
    }
    free(pack.data);
    return status;
}

/* Makes one pass. `parents` are the directories in which the run has made nodes on this real
 * host. */
static cairn_status rebuild(jn_restoration r, jn_pass pass, const jn_plan *plan)
{
    cairn_journal *journal = r.journal;
    jn_scratch *scratch = &journal->temporary.scratch;
    jn_scratch_items parents = {0};
    jn_scratch_items set = {0};
    jn_scratch_log log = {0};
    cairn_status status = jn_scratch_read_made(journal, NULL, &parents, r.error);

    r.set = &set;
    r.store = log.directory;
    r.parents = &parents;
    r.was_here = jn_scratch_last_host(scratch) == journal->disk.files.host;
    /* The files of other logical hosts can be here only if this host has been one of those. */
    if (scratch->part == 0 || (parents.count > 0 && !r.was_here)) {
        jn_scratch_load_paths(journal);
    }
    if (status == CAIRN_OK) {
        status = jn_log_open(&log, journal, scratch->logical_host, r.error);
    }
    if (status == CAIRN_OK) {
        status = jn_log_read(&log, false, &set, r.error);
    }
    if (status == CAIRN_OK && !jn_scratch_add_keys(scratch, &set)) {
        status = jn_scratch_no_memory(r.error);
    }
    if (status == CAIRN_OK) {
        status = pass == JN_PASS_CHECK ? check(&r, plan) : restore(&r, &log);
    }
    jn_log_close(&log);
    jn_items_free(&parents);
    jn_items_free(&set);
    return status;
}

cairn_status jn_scratch_check_rebuild(cairn_journal *journal, const jn_plan *plan, const jn_forecast *steps, bool force,
                                      cairn_error *error)
{
    const jn_restoration r = {.journal = journal, .steps = steps, .force = force, .error = error};

    return rebuild(r, JN_PASS_CHECK, plan);
}

cairn_status jn_scratch_rebuild(cairn_journal *journal, bool force, cairn_error *error)
{
    return rebuild((jn_restoration){.journal = journal, .force = force, .error = error}, JN_PASS_RESTORE, NULL);
}

/* Checks and restores only the paths in `set`, on a host that has been rebuilt. */
cairn_status jn_scratch_supply(jn_scratch_log *log, jn_scratch_items *set, bool force, cairn_error *error)
{
    const jn_restoration r = {
        .journal = log->journal, .set = set, .store = log->directory, .was_here = true, .force = force, .error = error};
    const cairn_status status = jn_check_restoration(r, NULL);

    if (status != CAIRN_OK) {
        return status;
    }
    return jn_restore(r);
}

/* ---------------------------------------------------------------- going back further */

/* Finds the paths in those lists of this part that the rebuild has used and that no longer count,
 * or the reverse. `set` gets their right items, with a removal for a path that should not exist. */
static cairn_status list_corrections(const jn_scratch_log *log, jn_scratch_items *set, cairn_error *error)
{
    const jn_scratch *scratch = &log->journal->temporary.scratch;
    jn_scratch_items current = {0};
    cairn_status status = CAIRN_OK;
    char *used = NULL;
    size_t bytes = 0;

    (void)read_rebuilt(scratch, scratch->logical_host, &used, &bytes);
    for (const jn_list_name *name = log->lists; status == CAIRN_OK && name < log->lists + log->count; name++) {
        const bool was_used = used != NULL && memmem(used, bytes, name, sizeof *name) != NULL;

        if (name->part == scratch->part && was_used != jn_list_counts(log, *name)) {
            status = jn_log_read_list(log, *name, set, error);
        }
    }
    if (status == CAIRN_OK && set->count > 0) {
        status = jn_log_read(log, false, &current, error);
    }
    for (size_t i = 0; status == CAIRN_OK && i < set->count; i++) {
        const char *path = set->items[i].path;
        const jn_scratch_item *right = jn_items_find(&current, path, strlen(path));

        if (!jn_items_put(set, right != NULL ? right : &(jn_scratch_item){0}, path,
                          right != NULL ? jn_item_target(right) : "")) {
            status = jn_scratch_no_memory(error);
        }
    }
    jn_items_free(&current);
    free(used);
    return status;
}

/* Precedes the step's undo, and removes the restored copies that its snapshot lacks. */
cairn_status jn_scratch_remove_surplus(cairn_journal *journal, cairn_error *error)
{
    jn_scratch_items set = {0};
    jn_scratch_items surplus = {0};
    jn_scratch_log log;
    cairn_status status = jn_log_open(&log, journal, journal->temporary.scratch.logical_host, error);

    if (status == CAIRN_OK) {
        status = list_corrections(&log, &set, error);
    }
    for (size_t i = 0; status == CAIRN_OK && i < set.count; i++) {
        const jn_scratch_item *item = &set.items[i];

        if (item->mode != 0 || !jn_scratch_is_restored(journal, item->path)) {
            continue;
        }
        if (!jn_items_put(&surplus, item, item->path, "")) {
            status = jn_scratch_no_memory(error);
        }
    }
    if (status == CAIRN_OK) {
        status = jn_scratch_supply(&log, &surplus, false, error);
    }
    jn_log_close(&log);
    jn_items_free(&set);
    jn_items_free(&surplus);
    return status;
}

/* Follows the step's undo, and restores the paths on which its snapshot differs from the
 * rebuild. */
cairn_status jn_scratch_correct(jn_scratch_log *log, bool force, cairn_error *error)
{
    jn_scratch_items set = {0};
    cairn_status status = list_corrections(log, &set, error);

    if (status == CAIRN_OK) {
        status = jn_scratch_supply(log, &set, force, error);
    }
    jn_items_free(&set);
    return status;
}
