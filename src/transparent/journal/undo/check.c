/* The first half of an undo: reads the journal, and finds out whether the files can be rolled back.
 * None of the program's files is changed yet, except that a directory may be lent permissions.
 *
 * `load` gives the core the entries of the *sources*: the segments that the ranks have written
 * since the snapshot, and the logs of earlier undos. jn_plan_check (core/plan.h) then compares them
 * with the files on the disk. The core is pure, so it asks about the host through callbacks, which
 * are the first half of this file. For example, a missing file normally stops the undo, but not if
 * has_copy says that the snapshot has a copy of it.
 *
 * A source is *distant* if its host or storage may have lost what was not synced. The core then
 * accepts that the files differ a little from its last entries. Begin reading at `check`.
 *
 * The core's *items* are the entries. A JN_ROOT entry stands for a file system, and has JN_PRIVATE
 * if that is a host's own disk, or JN_REMOTE if it is on the network (core/entry.h). The *catalog*
 * has the temporary files of the snapshot; a job script has `scratch` instead. */
#include "foundation/base/fail.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/long_wait.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"
#include "transparent/journal/undo/undo.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* ---------------------------------------------------------------- the core's questions */

/* Says who undoes the file system of this JN_ROOT entry. A host's own disk is for its lowest rank,
 * and all others are for rank 0. */
static jn_reach reach(void *context, const jn_entry *root)
{
    const jn_undo *u = context;
    const bool is_private = (root->flags & JN_PRIVATE) != 0;

    /* An undo with a narrower scope has a single rank, and leaves all else to the step's ranks. */
    if (u->scope != JN_UNDO_ALL) {
        const bool is_own = is_private && root->digest == u->hosts[0];

        return is_own || (u->scope == JN_UNDO_LOCAL && jn_is_disk_of_dir(root)) ? JN_HERE : JN_ELSEWHERE;
    }
    const uint32_t leader = is_private ? jn_leader_of(u, root->digest) : 0;

    if (leader == u->rank) {
        return JN_HERE;
    }
    /* Rank 0 reports a host that has no rank now. A dry run does not know the hosts of the
     * resume. */
    return leader == u->ranks && u->rank == 0 && !u->is_dry ? JN_NOWHERE : JN_ELSEWHERE;
}

static int read_payload(void *context, const jn_item *item, void *data)
{
    const jn_undo *u = context;

    return jn_read_payload(jn_source_directory(&u->sources, item->source), u->sources.origins[item->source].name,
                           item->log_offset, &item->entry, data);
}

/* Whether the undo would only take the job's own bytes out of the file. A change to an empty file
 * overwrites nothing, and neither does an append or a new time (JN_UNTIMED). */
static bool has_only_grown(const jn_plan *plan, const jn_node *node)
{
    bool is_changed = false;

    for (uint32_t at = node->first_item; at != 0; at = plan->items[at].next) {
        const jn_entry *entry = &plan->items[at].entry;
        const bool saves_or_renames = entry->kind == JN_BYTES || entry->kind == JN_KEPT || entry->kind == JN_NAME;
        const bool may_overwrite =
            entry->kind == JN_CHANGE && entry->size > 0 && (entry->flags & (JN_APPEND | JN_UNTIMED)) == 0;

        if (saves_or_renames || may_overwrite) {
            return false;
        }
        is_changed |= entry->kind == JN_CHANGE;
    }
    return is_changed;
}

enum { GROWN = 1, LOCK }; /* the values in u->grown */

/* Lists the files that the resume may be able to do without: those that have only grown, and empty
 * lock files that are gone. The paths change when the nodes are located, so each phase of the plan
 * gets a new list. A file that is left out for lack of memory counts as needed. */
static void list_grown(jn_undo *u)
{
    free(u->grown.cells);
    u->grown = (jn_table){0};
    u->grown_in = u->plan.phase;
    for (uint32_t i = 1; i <= u->plan.node_count; i++) {
        const jn_node *node = &u->plan.nodes[i];
        const bool is_lock = jn_is_renewable_lock(&u->plan, node);
        char *path = is_lock || (node->hint != 0 && has_only_grown(&u->plan, node)) ? jn_node_path(&u->plan, i) : NULL;

        if (path != NULL) {
            (void)jn_table_set(&u->grown, u->plan.files->digest(path, strlen(path)), strlen(path),
                               is_lock ? LOCK : GROWN);
        }
        free(path);
    }
}

/* Returns GROWN, LOCK or 0. */
static uint32_t find_grown(jn_undo *u, const char *path)
{
    if (u->grown_in != u->plan.phase) {
        list_grown(u);
    }
    return jn_table_get(&u->grown, u->plan.files->digest(path, strlen(path)), strlen(path));
}

/* Whether the run's snapshots have copies of temporary files. A dry run assumes so. */
static bool saves_temporary_files(const jn_undo *u)
{
    return u->journal->options.saves_temporary || u->is_dry;
}

/* Whether this is a temporary file that the job has first written after the snapshot, and only by
 * appending. Such a file belongs to other jobs, and the resume does not need it. */
static bool is_dispensable(jn_undo *u, const char *path)
{
    cairn_journal *journal = u->journal;

    if (!saves_temporary_files(u) || !jn_is_temporary(journal, path)) {
        return false;
    }
    if ((jn_catalog_find(journal, path) & JN_LISTED) != 0) { /* the snapshot has it */
        return false;
    }
    const jn_scratch_item *item = journal->temporary.scratch.is_on ? jn_scratch_find(journal, path) : NULL;

    if (item != NULL && item->mode != 0 && (item->flags & JN_ITEM_FOREIGN) == 0) {
        return false; /* the job script has saved it */
    }
    return find_grown(u, path) == GROWN;
}

/* Whether this is a directory for temporary files, such as TMPDIR, that a cleaning has replaced by
 * a new one. The job has only worked in it, and each file that it held is checked by itself. */
static bool is_renewed_directory(const jn_undo *u, const char *path)
{
    const cairn_journal *journal = u->journal;
    char inside[CAIRN_PATH_BYTES];
    struct stat about;

    if (!saves_temporary_files(u) || lstat(path, &about) != 0 || !S_ISDIR(about.st_mode)) {
        return false;
    }
    if (!jn_is_temporary(journal, cairn_path_join(inside, path, "file"))) { /* any name would do */
        return false;
    }
    for (uint32_t at = 1; at <= u->plan.slot_count; at++) {
        const jn_slot *slot = &u->plan.slots[at];
        /* The job has not changed this name, and has only reached its files through it. */
        const bool only_leads_on = !slot->is_changed && jn_type(u->plan.nodes[slot->seen].id) == S_IFDIR;
        char *own = only_leads_on && strcmp(slot->name, jn_base(path)) == 0 ? jn_slot_path(&u->plan, at) : NULL;
        const bool is_it = own != NULL && strcmp(own, path) == 0;

        free(own);
        if (is_it) {
            return true;
        }
    }
    return false;
}

/* Whether a node in a new container is as the container's image has it. It has none of the job's
 * changes, and its copy in the snapshot has those that count. */
static bool is_pristine(const jn_undo *u, const char *path)
{
    return saves_temporary_files(u) && jn_is_from_image(u->journal, path);
}

/* Whether the undo can go on although the node that the snapshot has at this path is gone. Usually
 * that is because a copy will replace it, but the core is told the same of what nobody needs. */
static bool has_copy(void *context, const char *path)
{
    cairn_journal *journal = ((const jn_undo *)context)->journal;

    if (find_grown(context, path) == LOCK && !jn_is_temporary(journal, path)) { /* see deleted.c */
        return true;
    }
    return jn_scratch_has_copy(journal, path) || (jn_catalog_find(journal, path) & JN_COMES_BACK) != 0 ||
           is_dispensable(context, path) || is_renewed_directory(context, path) || is_pristine(context, path) ||
           jn_is_ceded(context, path);
}

/* Whether the file at this path may be the run's, although nothing records that the run has made
 * it. An undo may have been interrupted while it made the file anew. Or a program was killed during
 * the creation, and the file is then empty. Only the last names are compared. */
static bool may_be_half_made(const jn_plan *plan, const char *path)
{
    struct stat about;
    const bool is_empty = lstat(path, &about) == 0 && about.st_size == 0;

    for (uint32_t at = 1; at <= plan->slot_count; at++) {
        const jn_slot *slot = &plan->slots[at];
        const bool is_by_undo = slot->creation != 0 && plan->sources[plan->items[slot->creation].source].is_undo;
        const bool is_by_program = is_empty && slot->creating > 0 && slot->target != 0;

        if ((is_by_undo || is_by_program) && strcmp(slot->name, jn_base(path)) == 0) {
            return true;
        }
    }
    return false;
}

/* Whether the site or a resume creates this directory: TMPDIR, a scratch directory of the site, or
 * one above them. It must belong to this user, since another user's could be a trap. */
static bool is_provided(void *context, const char *path)
{
    const jn_temporary *temporary = &((const jn_undo *)context)->journal->temporary;
    const cairn_strings *sites = &temporary->scratch.site_directories;
    bool leads_there = cairn_path_is_within(temporary->variable, path);
    struct stat about;

    for (size_t i = 0; i < sites->count; i++) {
        leads_there |= cairn_path_is_within(sites->items[i], path);
    }
    return leads_there && lstat(path, &about) == 0 && about.st_uid == geteuid();
}

/* Whether the entries about this path are out of date, because a container's image, a restored copy
 * or another job has put another file there. */
static bool is_superseded(void *context, const char *path)
{
    const jn_undo *u = context;
    jn_state state;

    if (is_pristine(u, path) && jn_look(path, &state) == 0 && !S_ISDIR(state.mode)) {
        return true;
    }
    if (jn_scratch_is_restored(u->journal, path) || jn_is_ceded(u, path)) {
        return true;
    }
    if (!jn_scratch_is_superseded(u->journal, path) && !jn_catalog_is_superseded(u->journal, path)) {
        return false;
    }
    return !may_be_half_made(&u->plan, path);
}

static bool is_shared(void *context, const char *path)
{
    return jn_is_used_by_others(((const jn_undo *)context)->journal, path);
}

/* Reports the progress in bytes of the sources. Each phase has a fixed share of the whole. */
static void progress(void *context, jn_phase phase, double fraction)
{
    static const double begins[] = {
        [JN_LOADING] = 0, [JN_LOCATING] = 0.2, [JN_CHECKING] = 0.3, [JN_CHECKED] = 0.4, [JN_APPLYING] = 0.4, 1};
    const jn_undo *u = context;
    const double done = begins[phase] + (fraction * (begins[phase + 1] - begins[phase]));

    if (u->journal->options.progress != NULL) {
        u->journal->options.progress(u->sources.position.attempt, (uint64_t)(done * (double)u->bytes), u->bytes);
    }
}

/* Says whether other jobs rely on the file, which the undo may then leave in place. */
static jn_interest interest_in(void *context, const char *path)
{
    const jn_undo *u = context;
    const jn_interest interest = jn_interest_of_others(u->journal, path);
    const bool has_lingered = jn_ahead_find_hidden(&u->lingering, path) != NULL;

    return interest == JN_INTEREST_UNKNOWN && has_lingered ? JN_INTEREST_EARLIER : interest;
}

static bool is_in_flux(void *context, const char *path, const jn_state *seen)
{
    return jn_is_being_written(((const jn_undo *)context)->journal, path, seen);
}

/* ---------------------------------------------------------------- reading the sources */

/* Notes what follows from a file system that the present source has used. */
static void add_root(jn_undo *u, const jn_entry *root, const char *payload)
{
    const jn_header *header = &u->sources.headers[u->source];
    const bool is_same_boot = header->boot == u->boots[u->rank];
    const bool is_remote = (root->flags & JN_REMOTE) != 0;
    const uint64_t mount_id = root->size; /* 0 if it is unknown */
    char path[CAIRN_PATH_BYTES];

    (void)snprintf(path, sizeof path, "%.*s", (int)root->payload_bytes, payload);
    if (is_same_boot && mount_id != 0 && mount_id != cairn_fs_mount_id(path)) { /* mounted anew */
        u->sources.items[u->source].is_distant = true;
    }
    u->needs_others = u->needs_others || reach(u, root) == JN_ELSEWHERE;
    u->has_remote |= is_remote;

    const bool undoes_shared_files = u->rank == 0 && u->scope == JN_UNDO_ALL;

    /* Another host has changed these files, so the caches of this one may be out of date. */
    if (is_remote && !is_same_boot && undoes_shared_files) {
        jn_disk *disk = &u->journal->disk;

        disk->revalidates = true;
        disk->cache_seconds = disk->cache_seconds > 0 ? disk->cache_seconds : cairn_fs_cache_seconds(path);
    }
}

/* Whether an append was recorded, but has certainly not run. An append with JN_PROMISES runs only
 * after its entry was synced, and the header (from version 3 on) says how far the source is synced.
 * A kill often falls into that sync. An entry that has a result, has overlapped another call or has
 * replaced earlier entries is never dropped. The header is read again, since its writer may have
 * ended only just now. */
static bool was_never_made(const jn_undo *u, const jn_entry *entry, uint64_t log_offset)
{
    const uint32_t flags = entry->flags & (JN_APPEND | JN_PROMISES | JN_DONE | JN_SETTLED | JN_OVERLAPPED);
    jn_header header = u->sources.headers[u->source];

    if (entry->kind != JN_CHANGE || flags != (JN_APPEND | JN_PROMISES) || entry->replaced.to != 0) {
        return false;
    }
    if (u->sources.items[u->source].is_distant || header.version < 3 || log_offset < header.durable) {
        return false;
    }
    const cairn_status status = jn_read_header(jn_source_directory(&u->sources, u->source),
                                               u->sources.origins[u->source].name, &header, &(int64_t){0}, NULL);

    return status == CAIRN_OK && log_offset >= header.durable;
}

/* Gives the plan one entry of the present source. */
static cairn_status add_entry(void *context, const jn_entry *entry, const char *payload, uint64_t log_offset,
                              cairn_error *error)
{
    jn_undo *u = context;
    const jn_source *source = &u->sources.items[u->source];

    (void)error;
    if (log_offset < u->sources.headers[u->source].durable && u->bytes_read + log_offset < u->bytes) {
        progress(u, JN_LOADING, (double)(u->bytes_read + log_offset) / (double)u->bytes);
    }
    const bool is_mapping = entry->kind == JN_CHANGE && (entry->flags & JN_MAPPED) != 0;
    const bool may_still_run = source->is_distant && !source->is_ended;

    if (is_mapping && may_still_run && u->sources.uses[u->source] == JN_USE_ALL) {
        /* report.c warns of these. */
        (void)jn_table_set(&u->mapped, entry->node.volume, entry->node.inode, (uint32_t)u->source + 1);
    }
    if (entry->kind == JN_ROOT) {
        add_root(u, entry, payload);
    }
    /* Of an undo that is complete, only the new inodes and what it has left in place still
     * matter. */
    if (u->sources.uses[u->source] == JN_USE_ALIASES && entry->kind != JN_ALIAS && entry->kind != JN_AHEAD) {
        return CAIRN_OK;
    }
    if (was_never_made(u, entry, log_offset)) {
        return CAIRN_OK;
    }
    if (!jn_plan_add(&u->plan, (uint32_t)u->source, entry, payload, log_offset)) {
        return jn_explain(u);
    }
    jn_sharing_review_guard(u->journal->sharing, &u->plan);
    return CAIRN_OK;
}

/* Marks the sources that may have lost their last entries or writes. That holds if their host has
 * crashed or is absent. But a host that has stayed up may have lost as much: if the file system was
 * mounted anew, if a sync has failed in that launch, or if its table of grants is gone. */
static cairn_status find_distant(jn_undo *u)
{
    uint64_t failed = 0;    /* the newest generation in which a sync has failed */
    jn_table mounted = {0}; /* by boot and mount; a mount of 0 stands for any */
    bool ok = true;

    for (uint32_t rank = 0; rank < u->ranks; rank++) {
        ok = ok && jn_table_set(&mounted, u->boots[rank], 0, 1);
        ok = ok && jn_table_set(&mounted, u->boots[rank], u->mounts[rank], 1);
    }

    for (size_t i = 0; i < u->sources.count; i++) {
        const jn_header *header = &u->sources.headers[i];

        if ((header->flags & JN_DROPPED) != 0) {
            failed = jn_max(failed, header->generation);
        }
    }
    for (size_t i = 0; i < u->sources.count; i++) {
        const jn_header *header = &u->sources.headers[i];
        const bool is_mounted = jn_table_get(&mounted, header->boot, header->mount) != 0;
        const bool is_lost =
            jn_has_lost_grants(jn_source_directory(&u->sources, i), u->sources.origins[i].name, header);

        u->sources.items[i].is_distant = !is_mounted || is_lost || (failed != 0 && header->generation == failed);
    }
    free(mounted.cells);
    return ok ? CAIRN_OK : cairn_fail_errno(u->error, ENOMEM, u->sources.directory, "read");
}

/* Rank 0 reads all sources, unless it undoes only its host's own disks. Any other rank reads those
 * that its host has written. */
static bool is_read_here(const jn_undo *u, size_t source)
{
    const jn_files *files = &u->journal->disk.files;
    const char *host = u->sources.headers[source].host;

    return (u->rank == 0 && u->scope != JN_UNDO_PRIVATE) || files->digest(host, strlen(host)) == files->host;
}

/* Lists the sources. The rank that has made the fence also ends the processes that may still be
 * changing files. */
static cairn_status find_sources(jn_undo *u)
{
    cairn_status status = jn_find_sources(&u->sources, u->error);

    if (status != CAIRN_OK) {
        return status;
    }
    u->bytes = u->bytes_read = 0;
    for (size_t i = 0; i < u->sources.count; i++) {
        u->bytes += is_read_here(u, i) ? u->sources.headers[i].durable : 0;
        if (u->scope == JN_UNDO_PRIVATE && !is_read_here(u, i)) {
            u->sources.uses[i] = JN_USE_NOTHING; /* its host may be rolling back too */
        }
    }
    progress(u, JN_LOADING, 0);
    status = find_distant(u);
    if (status != CAIRN_OK || u->rank != 0 || !u->is_fenced) {
        return status;
    }
    return jn_stop_writers(&u->sources, u->boots[0], u->error);
}

/* Reads the sources and the catalog, and gives the plan the entries that are yet to be undone. */
static cairn_status load(jn_undo *u)
{
    cairn_status status = find_sources(u);

    if (status != CAIRN_OK) {
        return status;
    }
    status = jn_catalog_read(u->journal, u->error);
    u->plan.sources = u->sources.items;
    u->plan.source_count = u->sources.count;
    /* Hiding a file needs a new seccomp filter for the whole job. A rank that watches itself has
     * its filter already, and so have the other parts of a job script. A revoked step (see
     * check_revoked) is started anew, with another journal that would not know what is hidden. */
    u->plan.can_hide = !u->journal->options.watches_itself && u->sources.last_rank == 0 &&
                       (u->journal->sharing == NULL || u->journal->sharing->is_alone);
    /* Ranks on several hosts may lack the locks that keep one from removing another's new file. */
    u->plan.can_linger = u->plan.can_hide && u->journal->options.lets_files_linger && jn_second_leader(u) == u->ranks;
    for (u->source = 0; status == CAIRN_OK && u->source < u->sources.count; u->source++) {
        if (is_read_here(u, u->source)) {
            status = jn_read_source(&u->sources, u->source, add_entry, u, u->error);
            u->bytes_read += u->sources.headers[u->source].durable;
        }
        u->sources.items[u->source].is_distant &= u->sources.uses[u->source] == JN_USE_ALL;
    }
    if (status == CAIRN_OK && u->rank == 0) {
        status = jn_inherit_disks(u);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    return jn_drop_finished(u);
}

/* ---------------------------------------------------------------- the check */

/* Refuses if a change of a revoked step must stay, because other jobs use it. Only the rank that
 * has made such a change knows to skip it when the program repeats it. But a step is *revoked* if
 * its script returns to a snapshot that does not know it, and is then started anew, with other
 * ranks (foundation/rundir/steps/provisional.h). Its sources are in the script's plan, with the
 * ranks 1 to `last_rank`. */
static cairn_status check_revoked(const jn_undo *u)
{
    for (size_t i = 0; u->sources.last_rank > 0 && !u->force && i < u->plan.ahead.count; i++) {
        if (u->plan.ahead.items[i].rank != 0) {
            return cairn_fail(u->error, CAIRN_E_MISMATCH,
                              "a step that must run again has changed %.250s, which other jobs use too. No file was "
                              "touched. Add --force to leave that change, which the step then makes a second time",
                              u->plan.ahead.items[i].path);
        }
    }
    return CAIRN_OK;
}

/* Whether this is a directory of this user that lacks the permission to read or to enter it. */
static bool is_locked_directory(const char *path)
{
    struct stat about;

    if (lstat(path, &about) != 0 || !S_ISDIR(about.st_mode)) {
        return false;
    }
    return about.st_uid == geteuid() && (~about.st_mode & (S_IRUSR | S_IXUSR)) != 0;
}

/* A dry run changes no mode, so it cannot look into a directory that the undo would unlock
 * (store/permissions.c). Returns whether that has ended the check. */
static bool warn_if_locked_out(const jn_undo *u)
{
    const jn_fault *fault = &u->plan.fault;
    char path[CAIRN_PATH_BYTES];

    if (!u->is_dry || fault->error != EACCES || fault->path == NULL) {
        return false;
    }
    (void)snprintf(path, sizeof path, "%s", fault->path);
    while (!is_locked_directory(path)) {
        char *slash = strrchr(path, '/');

        if (slash == NULL) {
            return false;
        }
        *slash = '\0';
    }
    char text[sizeof path + 100];

    (void)snprintf(text, sizeof text, "the program's files were not checked, since the directory %s is unreadable",
                   path);
    jn_warn(u, text, "a resume makes it readable, and checks them then");
    return true;
}

static jn_plan blank_plan(jn_undo *u)
{
    cairn_journal *journal = u->journal;

    return (jn_plan){.files = &journal->disk.files,
                     .sample = jn_default_limits.sample,
                     .generation = u->sources.generation,
                     .attempt = u->sources.position.attempt,
                     .force = u->force,
                     .is_copy = u->is_copy,
                     .names = journal->workdir.names.items,
                     .name_count = journal->workdir.moves > 0 ? journal->workdir.names.count : 0,
                     .context = u,
                     .read_payload = read_payload,
                     .reach = reach,
                     .progress = progress,
                     .has_copy = has_copy,
                     .interest_in = interest_in,
                     .admit_lingering = jn_admit_lingering,
                     .is_in_flux = is_in_flux,
                     .is_shared = is_shared,
                     .is_provided = is_provided,
                     .is_superseded = is_superseded};
}

/* Fills the plan. If the journal is damaged or does not fit the snapshot, the undo is refused. With
 * `force` it goes on with an empty plan instead. */
static cairn_status make_plan(jn_undo *u)
{
    const jn_plan blank = blank_plan(u);
    char text[sizeof u->error->text];

    u->plan = blank;
    u->grown_in = JN_LOADING;
    const cairn_status status = load(u);

    if (status != CAIRN_E_MISMATCH && status != CAIRN_E_CORRUPT) {
        return status;
    }
    if (!u->force) {
        (void)snprintf(text, sizeof text, "%s", u->error->text);
        return cairn_fail(u->error, status,
                          "%.400s. No file was touched. Add --force to resume with the files as they are", text);
    }
    jn_warn(u, u->error->text, "the program's files stay as they are, as --force demands");
    jn_plan_free(&u->plan);
    u->plan = blank;
    u->needs_others = u->has_remote = false;
    u->is_discarded = status == CAIRN_E_CORRUPT;
    return CAIRN_OK;
}

/* Whether this is a copy of a run, and the undo would harm another (copied.c). It sets the
 * error. */
static bool would_harm_other_copy(const jn_undo *u)
{
    return jn_check_debugged(u) != CAIRN_OK || (u->rank == 0 && jn_check_copy(u) != CAIRN_OK);
}

/* Makes the plan and checks it, once. Meanwhile the disk makes unreadable directories readable
 * (`lends`), and does not show the lingering files (`unseen`). */
static cairn_status check(jn_undo *u)
{
    cairn_journal *journal = u->journal;
    cairn_status status = make_plan(u);

    if (status != CAIRN_OK) {
        return status;
    }
    journal->disk.lends = !u->is_dry;
    cairn_long_wait_sleep(u->is_fenced ? journal->disk.cache_seconds : 0, "the file system's cache to expire");
    status = jn_find_lingering(u);
    if (status != CAIRN_OK) {
        return status;
    }
    journal->disk.unseen = &u->lingering;
    const bool is_possible = jn_plan_check(&u->plan);

    journal->disk.unseen = NULL;
    jn_neighbours_forget(&journal->neighbours);
    jn_trust_caches(&journal->disk);
    if (u->plan.fault.error == 0 && would_harm_other_copy(u)) {
        return CAIRN_E_MISMATCH;
    }
    if (!is_possible) {
        jn_debug_refused(u);
        return warn_if_locked_out(u) ? CAIRN_OK : jn_explain(u);
    }
    if (check_revoked(u) != CAIRN_OK || jn_check_doubtful_disks(u) != CAIRN_OK || jn_check_unsaved(u) != CAIRN_OK) {
        return CAIRN_E_MISMATCH;
    }
    jn_warn_of_plan(u);
    return CAIRN_OK;
}

/* The other parts of a job script run meanwhile, and may change a file that this part has open.
 * They leave a note that explains such a change (claims/sharing.h), so a refused check is repeated
 * as long as new notes appear. It is also repeated without the names that were ceded. */
cairn_status jn_check_undo(jn_undo *u)
{
    cairn_status status = check(u);

    while (status == CAIRN_E_MISMATCH && (jn_sharing_has_news(u->journal->sharing) || jn_cede_names(u))) {
        jn_plan_free(&u->plan);
        jn_free_sources(&u->sources);
        *u->error = (cairn_error){0};
        status = check(u);
    }
    return status;
}

void jn_free_undo(jn_undo *u)
{
    jn_plan_free(&u->plan);
    jn_free_sources(&u->sources);
    jn_ahead_free(&u->lingering);
    free(u->mapped.cells);
    free(u->ceded.cells);
    free(u->grown.cells);
}
