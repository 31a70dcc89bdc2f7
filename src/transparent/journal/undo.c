/* The undo, on all ranks together. Rank 0 fences the earlier writers, and undoes the shared files
 * and those of its own host. If other hosts have files on their own disks, the lowest rank of each
 * takes part, and all check before any touches a file. The undo of a network file system is
 * complete only when every host sees its result. */
#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"
#include "transparent/journal/view.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#define WORDS_PER_ROUND 4096 /* of a view that is sent to the ranks */

typedef struct undo {
    cairn_journal *journal;
    uint32_t rank, ranks;
    uint64_t *hosts, *boots; /* of each rank */
    bool force;
    bool is_discarded; /* `force` has passed over a damaged journal */
    bool needs_others;
    bool has_remote;      /* files on a network file system */
    double cache_seconds; /* for which this host may miss what others have done to them */
    jn_table mapped;      /* files that a program on an absent host may still have mapped */
    jn_sources sources;
    size_t source; /* that is being read */
    jn_plan plan;
    jn_writer *log;
    cairn_status status; /* of this rank */
    cairn_error *error;
} undo;

/* The lowest rank on a host, or `ranks`. */
static uint32_t leader_of(const undo *u, uint64_t host)
{
    uint32_t rank = 0;

    while (rank < u->ranks && u->hosts[rank] != host) {
        rank++;
    }
    return rank;
}

static jn_reach reach(void *context, const jn_entry *root)
{
    const undo *u = context;
    const uint32_t leader = (root->flags & JN_PRIVATE) != 0 ? leader_of(u, root->digest) : 0;

    return leader == u->rank ? JN_HERE : leader == u->ranks && u->rank == 0 ? JN_NOWHERE : JN_ELSEWHERE;
}

static int read_payload(void *context, const jn_item *item, void *data)
{
    const undo *u = context;

    return jn_read_payload(u->sources.directory, jn_name_of(&u->sources.items[item->source]), item->place, &item->entry,
                           data);
}

static bool has_copy(void *context, const char *path)
{
    return (jn_catalog_find(((const undo *)context)->journal, path) & JN_COMES_BACK) != 0;
}

/* Writes the first path of a fault, with what is wrong with it. */
static void describe(const undo *u, const jn_fault *fault, char *text, size_t capacity)
{
    const char *path = fault->path != NULL ? fault->path : u->journal->directory;
    const size_t skipped = strlen(path) - jn_min(strlen(path), 140);

    (void)snprintf(text, capacity, "%s%s", skipped > 0 ? "..." : "", path + skipped);
    if (fault->count > 1 && !fault->is_gone) {
        (void)cairn_text_append(text, capacity, " (and %zu more)", fault->count - 1);
    }
    if (fault->source != 0) {
        (void)cairn_text_append(text, capacity, " is on the own disk of host %s, which takes no part now",
                                u->sources.headers[fault->source - 1].host);
    } else if (fault->error == 0) {
        (void)cairn_text_append(text, capacity, " %s", fault->why);
    }
}

static cairn_status explain(const undo *u)
{
    jn_fault first = u->plan.fault.error == 0 && u->plan.lost.count > 0 ? u->plan.lost : u->plan.fault;
    const jn_fault *fault = &first;
    char text[sizeof u->error->text];

    first.count = u->plan.fault.count;
    describe(u, fault, text, sizeof text);
    if (fault->error != 0) {
        (void)cairn_fail_errno(u->error, fault->error, text, fault->why);
        return u->error->status = fault->error == EBADMSG ? CAIRN_E_CORRUPT : u->error->status;
    }
    if (fault->is_gone) {
        return cairn_fail(u->error, CAIRN_E_MISMATCH, "%s. No file was touched. Move that directory back", text);
    }
    return cairn_fail(u->error, CAIRN_E_MISMATCH, "%s. No file was touched. %s, or create %s/force to resume %s", text,
                      fault->source != 0 ? "Run on that host" : "Take that change back", u->journal->directory,
                      u->plan.lost.count > 0 ? "with wrong files, unless they are exact copies" : "all the same");
}

/* A copy of the journal describes the files of the original, whose run may still need them. */
static cairn_status check_origin(undo *u)
{
    const char *directory = u->journal->directory;
    char path[CAIRN_PATH_BYTES];
    char origin[CAIRN_PATH_BYTES];
    struct stat there;
    struct stat here;
    bool has_entries = false;

    (void)cairn_file_read_start(cairn_path_join(path, directory, "origin"), origin, sizeof origin);
    for (size_t i = 0; i < u->sources.count; i++) {
        has_entries |= u->sources.uses[i] == JN_USE_ALL;
    }
    if (has_entries && stat(origin, &there) == 0 && stat(directory, &here) == 0 &&
        (there.st_ino != here.st_ino || there.st_dev != here.st_dev)) {
        return cairn_fail(u->error, CAIRN_E_MISMATCH,
                          "this journal is a copy of %.200s, and describes the files of that run", origin);
    }
    return strcmp(origin, directory) == 0 ? CAIRN_OK : cairn_replace_file(path, directory, strlen(directory), u->error);
}

static void add_root(undo *u, const jn_entry *root, const char *payload)
{
    const jn_header *header = &u->sources.headers[u->source];
    char path[CAIRN_PATH_BYTES];

    (void)snprintf(path, sizeof path, "%.*s", (int)root->payload_bytes, payload);
    u->needs_others |= reach(u, root) == JN_ELSEWHERE;
    u->has_remote |= (root->flags & JN_REMOTE) != 0;
    if ((root->flags & JN_REMOTE) != 0 && header->boot != u->boots[u->rank] && u->rank == 0) {
        u->journal->disk.revalidates = true;
        u->cache_seconds = u->cache_seconds > 0 ? u->cache_seconds : cairn_fs_cache_seconds(path);
    }
}

static cairn_status add_entry(void *context, const jn_entry *entry, const char *payload, uint64_t place,
                              cairn_error *error)
{
    undo *u = context;

    const jn_source *source = &u->sources.items[u->source];

    (void)error;
    if (entry->kind == JN_CHANGE && (entry->flags & JN_MAPPED) != 0 && source->is_distant && !source->is_ended &&
        u->sources.uses[u->source] == JN_USE_ALL) {
        (void)jn_table_set(&u->mapped, entry->node.volume, entry->node.inode, (uint32_t)u->source + 1);
    }
    if (entry->kind == JN_ROOT) {
        add_root(u, entry, payload);
    }
    return (u->sources.uses[u->source] == JN_USE_ALIASES && entry->kind != JN_ALIAS) ||
                   jn_plan_add(&u->plan, (uint32_t)u->source, entry, payload, place)
               ? CAIRN_OK
               : explain(u);
}

static cairn_status load(undo *u)
{
    const jn_files *files = &u->journal->disk.files;
    cairn_status status = jn_find_sources(&u->sources, u->boots, u->ranks, u->error);

    status = status == CAIRN_OK && u->rank == 0 ? check_origin(u) : status;
    status = status == CAIRN_OK && u->rank == 0 ? jn_stop_writers(&u->sources, u->boots[0], u->error) : status;
    status = status == CAIRN_OK ? jn_catalog_read(u->journal, u->error) : status;
    u->plan.sources = u->sources.items;
    u->plan.source_count = u->sources.count;
    for (u->source = 0; status == CAIRN_OK && u->source < u->sources.count; u->source++) {
        const char *host = u->sources.headers[u->source].host;

        if (u->rank == 0 || files->digest(host, strlen(host)) == files->host) {
            status = jn_read_source(&u->sources, u->source, add_entry, u, u->error);
        }
        u->sources.items[u->source].is_distant &= u->sources.uses[u->source] == JN_USE_ALL;
    }
    return status;
}

static void warn(const undo *u, const char *what, const char *consequence)
{
    char text[sizeof(cairn_error) + 200];

    (void)snprintf(text, sizeof text, "%s; %s", what, consequence);
    u->journal->options.warn(u->journal->options.context, text);
}

/* The fence stops system calls, but no store. */
static void warn_of_mappings(const undo *u)
{
    char text[sizeof u->error->text];

    for (uint32_t i = 1; u->mapped.count > 0 && i <= u->plan.node_count; i++) {
        const jn_node *node = &u->plan.nodes[i];
        const uint32_t source = jn_table_get(&u->mapped, node->id.volume, node->id.inode);
        char *path = source != 0 && node->survives && (jn_volume_flags(&u->plan, node) & JN_REMOTE) != 0
                         ? jn_node_path(&u->plan, i)
                         : NULL;

        if (path != NULL) {
            (void)snprintf(text, sizeof text, "%.300s was mapped for writing on host %.100s, which has failed", path,
                           u->sources.headers[source - 1].host);
            warn(u, text, "make sure that the program no longer runs there, or it may still change that file");
            free(path);
            return;
        }
    }
}

static cairn_status check(undo *u)
{
    cairn_journal *journal = u->journal;
    const jn_plan blank = {.files = &journal->disk.files,
                           .sample = jn_default_limits.sample,
                           .generation = u->sources.generation,
                           .attempt = u->sources.position.attempt,
                           .force = u->force,
                           .context = u,
                           .read_payload = read_payload,
                           .reach = reach,
                           .has_copy = has_copy};
    char text[sizeof u->error->text];

    u->plan = blank;
    const cairn_status status = load(u);
    const bool is_unusable = status == CAIRN_E_MISMATCH || status == CAIRN_E_CORRUPT;

    if (is_unusable && !u->force) {
        (void)snprintf(text, sizeof text, "%s", u->error->text);
        return cairn_fail(u->error, status,
                          "%.280s. No file was touched. Create %s/force to resume with the files as they are", text,
                          journal->directory);
    }
    if (is_unusable) {
        warn(u, u->error->text, "the program's files stay as they are, as `force` demands");
        jn_plan_free(&u->plan);
        u->plan = blank;
        u->needs_others = u->has_remote = false;
        u->is_discarded = status == CAIRN_E_CORRUPT;
    } else if (status != CAIRN_OK) {
        return status;
    }
    journal->disk.lends = true;
    cairn_sleep(u->cache_seconds);
    const bool is_possible = jn_plan_check(&u->plan);

    journal->disk.revalidates = false;
    if (!is_possible) {
        return explain(u);
    }
    if (u->plan.fault.count > 0) {
        describe(u, &u->plan.fault, text, sizeof text);
        warn(u, text, "that is rolled back all the same; a foreign file in the way becomes NAME.cairn-aside-*");
    }
    if (u->plan.lost.count > 0) {
        describe(u, &u->plan.lost, text, sizeof text);
        warn(u, text, "not even `force` can roll that back, so the program's results may be wrong");
    }
    if (u->plan.assumed.count > 0) {
        describe(u, &u->plan.assumed, text, sizeof text);
        warn(u, text, "its time is that of the failure of a host, so it is taken for the job's, and is rolled back");
    }
    warn_of_mappings(u);
    if (u->plan.skipped.count > 0) {
        describe(u, &u->plan.skipped, text, sizeof text);
        warn(u, text, "what the job has created there after the snapshot is not removed");
    }
    return CAIRN_OK;
}

static cairn_status log_failure(const undo *u, int failure)
{
    return failure == 0 ? CAIRN_OK : cairn_fail_errno(u->error, failure, u->journal->directory, "write the journal");
}

static cairn_status apply(undo *u)
{
    cairn_journal *journal = u->journal;
    const jn_name name = {"undo", u->sources.generation, u->sources.position.attempt, u->rank};

    u->log = jn_writer_new(journal->directory, name, journal->options.clock, &journal->disk.files);
    if (u->log == NULL) {
        return log_failure(u, ENOMEM);
    }
    jn_writer_add_process(u->log, getpid());
    const cairn_status status = log_failure(u, jn_writer_mark(u->log, JN_STARTED));
    if (status != CAIRN_OK) {
        return status;
    }
    const bool ok = u->plan.node_count == 0 ||
                    (jn_plan_apply(&u->plan, &u->log->log) && jn_plan_guard(&u->plan, &journal->recorder));

    jn_disk_forget(&journal->disk);
    jn_return_permissions(&journal->disk);
    return ok ? CAIRN_OK : explain(u);
}

static cairn_status fence(undo *u, uint64_t *generation)
{
    const char *directory = u->journal->directory;
    char path[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_OK;

    /* A snapshot or the index may have outlived the directory's files. */
    *generation = jn_min(u->sources.position.generation, JN_END - 2) + 1;
    for (int round = 0; round < 2 && status == CAIRN_OK; round++) {
        jn_listing listing;

        status = (round == 0 ? jn_list : jn_list_index)(directory, &listing, u->error);
        *generation = jn_max(*generation, listing.generation + 1);
        for (size_t i = 0; i < listing.count; i++) {
            *generation = jn_max(*generation, listing.names[i].generation + 1);
        }
        free(listing.names);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    const int fd = open(jn_fence_path(path, directory, *generation), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return log_failure(u, fd < 0 || close(fd) != 0 ? errno : 0);
}

static cairn_status finish(undo *u)
{
    const char *directory = u->journal->directory;
    char path[CAIRN_PATH_BYTES];
    const uint64_t attempt = u->sources.position.attempt;
    const cairn_status status = log_failure(u, jn_writer_mark(u->log, JN_FINISHED));

    if (status == CAIRN_OK) {
        jn_remove_sources(directory, false, u->sources.generation, (jn_range){attempt, UINT64_MAX});
    }
    if (status == CAIRN_OK && u->force) {
        (void)unlink(cairn_path_join(path, directory, "force"));
        jn_forget_pruning(directory, attempt);
    }
    if (status == CAIRN_OK && u->is_discarded) { /* a damaged or missing log would stop every later undo */
        jn_remove_sources(directory, true, u->sources.generation, (jn_range){0, UINT64_MAX});
    }
    return status;
}

static cairn_status begin(undo *u, uint64_t generation)
{
    u->sources.generation = generation;
    return jn_begin_segment(u->journal, generation, u->sources.position.attempt)
               ? jn_temporary_begin(u->journal, u->sources.position, generation, u->hosts, u->error)
               : log_failure(u, ENOMEM);
}

/* Returns the status on which all ranks agree. values[0] is for it. */
static cairn_status agree(undo *u, uint64_t *values, size_t count)
{
    const cairn_journal_options *options = &u->journal->options;
    cairn_error error;

    values[0] = u->status;
    const cairn_status status = options->maximum(options->context, values, count, &error);
    if (status != CAIRN_OK) {
        *u->error = error;
        return status;
    }
    if (u->status == CAIRN_OK) {
        u->error->text[0] = '\0';
    }
    return u->error->status = (cairn_status)values[0];
}

/* This comes when the entries are gone, since a new file may get the inode of one in them. */
static cairn_status supply(undo *u)
{
    uint64_t value = 0;

    if (u->status == CAIRN_OK && leader_of(u, u->hosts[u->rank]) == u->rank) {
        u->status = jn_temporary_supply(u->journal, u->force, u->error);
    }
    const cairn_status status = agree(u, &value, 1);

    u->status = status == CAIRN_OK ? jn_temporary_resume(u->journal, u->error) : u->status;
    return status == CAIRN_OK ? agree(u, &value, 1) : status;
}

/* The lowest rank that is not on the host of rank 0, or `ranks`. */
static uint32_t second_leader(const undo *u)
{
    uint32_t rank = 0;

    while (rank < u->ranks && u->hosts[rank] == u->hosts[0]) {
        rank++;
    }
    return rank;
}

/* Gives rank 0's view to the ranks for which `keeps` is true. */
static cairn_status send_view(undo *u, jn_view *view, bool keeps)
{
    uint64_t *round = calloc(1 + WORDS_PER_ROUND, sizeof *round);
    uint64_t size[] = {0, view->count};

    u->status = round == NULL ? log_failure(u, ENOMEM) : u->status;
    cairn_status status = agree(u, size, 2);

    if (status == CAIRN_OK && keeps && u->rank != 0) {
        view->words = calloc(size[1] + 1, sizeof *view->words);
        view->count = view->words != NULL ? size[1] : 0;
        u->status = log_failure(u, view->words == NULL ? ENOMEM : 0);
    }
    for (size_t at = 0; status == CAIRN_OK && round != NULL && at < size[1]; at += WORDS_PER_ROUND) {
        const size_t count = jn_min(size[1] - at, WORDS_PER_ROUND);

        for (size_t i = 0; i < count; i++) {
            round[1 + i] = u->rank == 0 && view->words != NULL ? view->words[at + i] : 0;
        }
        status = agree(u, round, 1 + count);
        if (view->words != NULL) {
            memcpy(view->words + at, round + 1, count * sizeof *round);
        }
    }
    free(round);
    return status;
}

/* It precedes `finish`, so that the next undo begins anew if a host sees something else. */
static cairn_status compare_views(undo *u, bool is_leader)
{
    const uint32_t touching[] = {0, second_leader(u)};
    jn_disk *disk = &u->journal->disk;
    jn_view view = {0};
    uint64_t value = 0;

    if (u->rank == 0 && !jn_view_describe(&view, &u->plan, &u->sources, disk)) {
        u->status = log_failure(u, ENOMEM);
    }
    cairn_status status = send_view(u, &view, is_leader);

    u->status = status == CAIRN_OK && u->status == CAIRN_OK ? jn_view_await(&view, disk, u->error) : u->status;
    status = status == CAIRN_OK ? agree(u, &value, 1) : status;
    for (size_t i = 0; status == CAIRN_OK && i < 2; i++) {
        if (u->rank == touching[i]) {
            jn_view_touch(&view);
        }
        status = agree(u, &value, 1);
    }
    if (status == CAIRN_OK) {
        jn_view_forget(&view, disk);
    }
    free(view.words);
    return status;
}

/* The rest of an undo in which other hosts have their own files to undo, or caches to refresh. */
static cairn_status run_together(undo *u, bool needs_others, bool has_remote)
{
    const bool is_leader = leader_of(u, u->hosts[u->rank]) == u->rank;
    const bool takes_part = u->rank == 0 || (is_leader && needs_others);
    uint64_t value = 0;

    u->status = u->status == CAIRN_OK && takes_part && u->rank != 0 ? check(u) : u->status;
    cairn_status status = agree(u, &value, 1);

    u->status = status == CAIRN_OK && takes_part ? apply(u) : u->status;
    status = status == CAIRN_OK ? agree(u, &value, 1) : status;
    status = status == CAIRN_OK && has_remote ? compare_views(u, is_leader) : status;
    u->status = status == CAIRN_OK && u->rank == 0 ? finish(u) : u->status;
    return status == CAIRN_OK ? agree(u, &value, 1) : status;
}

/* A client may still hold writes of the rank's last program, which must not follow the undo. */
static void flush_remote_files(const jn_named_list *files)
{
    uint64_t local = UINT64_MAX; /* a device */

    for (size_t i = 0; i < files->count; i++) {
        const jn_named *file = &files->items[i];

        if (file->device != local && cairn_fs_kind_of(cairn_fs_type_at(file->path)) == CAIRN_FS_LOCAL) {
            local = file->device;
        }
        if (file->device != local) {
            (void)jn_sync_path(file->path);
        }
    }
}

static cairn_status run(undo *u)
{
    enum { STATUS, GENERATION, NEEDS_OTHERS, HAS_REMOTE, FORCE, HAS_TEMPORARY, VALUES };
    char path[CAIRN_PATH_BYTES];
    uint64_t values[VALUES] = {0};

    if (u->rank == 0) {
        u->force = access(cairn_path_join(path, u->journal->directory, "force"), F_OK) == 0;
        u->status = fence(u, &values[GENERATION]);
        u->status = u->status == CAIRN_OK ? begin(u, values[GENERATION]) : u->status;
        u->status = u->status == CAIRN_OK ? check(u) : u->status;
        values[NEEDS_OTHERS] = u->needs_others;
        values[HAS_REMOTE] = u->has_remote && second_leader(u) < u->ranks;
        if (values[NEEDS_OTHERS] == 0 && values[HAS_REMOTE] == 0) {
            u->status = u->status == CAIRN_OK ? apply(u) : u->status;
            u->status = u->status == CAIRN_OK ? finish(u) : u->status;
        }
        values[FORCE] = u->force;
        values[HAS_TEMPORARY] = u->journal->temporary.catalog.count > 0;
    }
    cairn_status status = agree(u, values, VALUES);

    if (status == CAIRN_OK && u->rank != 0) {
        u->force = values[FORCE] != 0;
        u->status = begin(u, values[GENERATION]);
    }
    if (status == CAIRN_OK && (values[NEEDS_OTHERS] != 0 || values[HAS_REMOTE] != 0)) {
        status = run_together(u, values[NEEDS_OTHERS] != 0, values[HAS_REMOTE] != 0);
    }
    return status != CAIRN_OK ? status : values[HAS_TEMPORARY] != 0 ? supply(u) : u->status;
}

cairn_status cairn_journal_undo(cairn_journal *journal, cairn_journal_position position, cairn_error *error)
{
    const cairn_journal_options *options = &journal->options;
    uint64_t *values = calloc((2 * (size_t)options->ranks) + 1, sizeof *values);
    cairn_error own;
    undo u = {.journal = journal,
              .rank = options->rank,
              .ranks = options->ranks,
              .sources = {.directory = journal->directory, .position = position},
              .error = error != NULL ? error : &own};

    if (values == NULL) {
        return log_failure(&u, ENOMEM);
    }
    cairn_journal_unwatch(journal);
    (void)pthread_mutex_lock(&journal->syncing);
    flush_remote_files(&journal->unsynced);
    (void)pthread_mutex_unlock(&journal->syncing);
    u.hosts = values + 1;
    u.boots = u.hosts + u.ranks;
    u.hosts[u.rank] = journal->disk.files.host;
    u.boots[u.rank] = cairn_place_host();
    cairn_status status = agree(&u, values, (2 * (size_t)u.ranks) + 1);

    (void)pthread_mutex_lock(&journal->syncing);
    jn_free_named(&journal->unsynced); /* the snapshot's part of them was synced before it was committed */
    status = status == CAIRN_OK ? run(&u) : status;
    journal->disk.revalidates = false;
    jn_return_permissions(&journal->disk);
    jn_writer_end(u.log);
    jn_disk_forget(&journal->disk);
    (void)pthread_mutex_unlock(&journal->syncing);
    if (status != CAIRN_OK) {
        cairn_journal_unwatch(journal);
    }
    jn_plan_free(&u.plan);
    jn_free_sources(&u.sources);
    free(u.mapped.cells);
    free(values);
    return status;
}
