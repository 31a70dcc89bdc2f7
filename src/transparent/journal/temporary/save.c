/* Saves the temporary files of a rank outside a job script, and reads them back. Each cut writes
 * the directory `temporary-GENERATION-ATTEMPT-RANK` in the journal. It has one pack with the files'
 * contents, and a `list` of all temporary paths that the rank has changed in the run and that still
 * exist (store/store.h). So one snapshot needs no other, and no rank needs a lock.
 *
 *   1. jn_temporary_save copies the files while the program is stopped.
 *   2. jn_temporary_finish syncs the copies after the program has continued, and writes the list.
 *   3. After a rollback, jn_temporary_resume tracks the listed paths again for the next cut.
 *
 * catalog.c combines the lists of all ranks for a resume. */
#include "foundation/base/fail.h"
#include "foundation/base/invariant.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#define LIST "list"

/* The program waits only for the copies. The list is written when they are durable. */
struct jn_unsynced_copies {
    jn_name name;
    char store[CAIRN_PATH_BYTES];
    jn_pack_writer writer;
    cairn_pack list;
};

static void free_copies(jn_unsynced_copies *copies)
{
    cairn_close(&copies->writer.fd);
    free(copies->list.data);
    free(copies);
}

int jn_temporary_finish(jn_unsynced_copies *copies)
{
    char path[CAIRN_PATH_BYTES];

    if (copies == NULL) {
        return 0;
    }
    cairn_status status = jn_pack_finish(&copies->writer, CAIRN_OK, NULL);

    if (status == CAIRN_OK) {
        status =
            cairn_replace_file(cairn_path_join(path, copies->store, LIST), copies->list.data, copies->list.bytes, NULL);
    }
    int failure = status == CAIRN_E_FULL ? ENOSPC : EIO;

    if (status == CAIRN_OK) {
        failure = jn_publish_name(copies->writer.journal->directory, copies->name);
    }
    free_copies(copies);
    return failure;
}

/* Tracks a listed path, so that the next cut lists it again. The mode 0 means a removed path. */
static void track_item(cairn_journal *journal, const jn_scratch_item *item)
{
    uint32_t usage = JN_USAGE_CHANGES;

    if (item->mode == 0) {
        return;
    }
    if ((item->flags & JN_ITEM_APPENDED) != 0) {
        usage |= JN_USAGE_APPENDS;
    }
    if ((item->flags & JN_ITEM_REWRITTEN) != 0) {
        usage |= JN_USAGE_REWRITES;
    }
    (void)jn_track(journal, item->path, usage);
}

/* Adds what catalog.c needs to combine the lists of all ranks: which files are on the host's own
 * disk (JN_ITEM_PRIVATE), and which are open or mapped for writing (JN_ITEM_HELD). A path that is
 * gone is listed once, since another rank may have copied it before. */
static bool complete_list(cairn_journal *journal, jn_scratch_items *list, uint64_t stamp)
{
    const jn_temporary *temporary = &journal->temporary;
    struct stat about;
    bool ok = true;

    /* The contents of a moved directory are listed, but not tracked yet. */
    for (size_t i = 0; i < list->count; i++) {
        track_item(journal, &list->items[i]);
    }
    for (const jn_tracked *tracked = temporary->items; tracked < temporary->items + temporary->count; tracked++) {
        const jn_scratch_item *listed = jn_items_find(list, tracked->path, strlen(tracked->path));
        const uint64_t flags = tracked->is_private ? JN_ITEM_PRIVATE : 0;

        if (listed != NULL) {
            const bool is_held = listed->mode != 0 && (tracked->usage & JN_USAGE_HOLDS) == JN_USAGE_HOLDS;

            list->items[listed - list->items].flags |= flags | (is_held ? JN_ITEM_HELD : 0);
        } else if (journal->options.ranks > 1 && lstat(tracked->path, &about) != 0 && errno != EACCES) {
            ok &= jn_items_put(list, &(jn_scratch_item){.flags = flags, .stamp = stamp}, tracked->path, "");
        }
    }
    /* Other ranks may be reading the files that this one maps for writing. Their restore asks
     * cairn_journal_restores whether those have rolled back. */
    for (size_t i = 0; journal->options.ranks > 1 && i < journal->mapped_count; i++) {
        if (!jn_is_temporary(journal, journal->mapped[i].path)) {
            ok &= jn_items_put(list, &(jn_scratch_item){.flags = JN_ITEM_MAPPED}, journal->mapped[i].path, "");
        }
    }
    return ok && !temporary->is_incomplete;
}

/* Keeps the paths that still exist for the next cut, without the usages that concern only this
 * one. */
static void forget_unlisted(jn_temporary *temporary, const jn_scratch_items *list)
{
    for (jn_tracked *tracked = temporary->items; tracked < temporary->items + temporary->count; tracked++) {
        const jn_scratch_item *listed = jn_items_find(list, tracked->path, strlen(tracked->path));

        tracked->usage &= JN_USAGE_CHANGES | JN_USAGE_APPENDS | JN_USAGE_REWRITES;
        if (listed == NULL || listed->mode == 0) {
            free(tracked->path);
            tracked->path = NULL;
        }
    }
    jn_track_compact(temporary, false);
}

/* Copies the tracked files, and encodes their list. Leaves copies->list empty if there is nothing
 * to list. The stamp tells catalog.c which of a host's ranks was cut last. */
static cairn_status copy_and_list(cairn_journal *journal, jn_unsynced_copies *copies, cairn_error *error)
{
    jn_temporary *temporary = &journal->temporary;
    const uint64_t stamp = (uint64_t)(cairn_monotonic() * 1e9);
    jn_scratch_items paths = {0};
    jn_recording r = {.journal = journal,
                      .writer = copies->writer,
                      .paths = &paths,
                      .part = stamp,
                      .budget = journal->options.temporary_bytes};

    if (mkdir(copies->store, S_IRWXU) != 0) {
        return cairn_fail_errno(error, errno, copies->store, "create");
    }
    for (const jn_tracked *tracked = temporary->items; tracked < temporary->items + temporary->count; tracked++) {
        if ((tracked->usage & JN_USAGE_CHANGES) != 0) {
            r.has_failed |=
                !jn_items_put(&paths, &(jn_scratch_item){.flags = jn_path_flags(tracked->usage)}, tracked->path, "");
        }
    }
    cairn_status status = jn_record_files(&r, error);

    copies->writer = r.writer;
    if (status == CAIRN_OK && !complete_list(journal, &r.list, stamp)) {
        status = jn_scratch_no_memory(error);
    }
    if (status == CAIRN_OK && r.list.count > 0) {
        jn_list_encode(&copies->list, 0, &r.list);
        status = cairn_pack_ok(&copies->list) ? CAIRN_OK : jn_scratch_no_memory(error);
    }
    if (status == CAIRN_OK) {
        forget_unlisted(temporary, &r.list);
    }
    jn_items_free(&paths);
    jn_items_free(&r.list);
    return status;
}

/* Makes this rank's copies, and leaves them in temporary->copies for jn_temporary_finish. */
static cairn_status save_rank(cairn_journal *journal, uint64_t attempt, cairn_error *error)
{
    jn_temporary *temporary = &journal->temporary;

    CAIRN_ASSERT(temporary->copies == NULL);
    cairn_status status = jn_track_shared(journal, attempt, error);

    if (status != CAIRN_OK) {
        return status;
    }
    for (size_t i = 0; i < journal->open_files.count; i++) {
        (void)jn_track(journal, journal->open_files.items[i].path, JN_USAGE_HOLDS);
    }
    if (temporary->count == 0 && journal->mapped_count == 0 && !temporary->is_incomplete) {
        return CAIRN_OK;
    }
    jn_unsynced_copies *copies = calloc(1, sizeof *copies);

    if (copies == NULL) {
        return jn_scratch_no_memory(error);
    }
    copies->name = (jn_name){"temporary", journal->writer->name.generation, attempt, journal->options.rank};
    copies->writer = (jn_pack_writer){.journal = journal,
                                      .store = jn_path(copies->store, journal->directory, copies->name),
                                      .is_single = true,
                                      .fd = -1};
    status = copy_and_list(journal, copies, error);
    if (status == CAIRN_OK && copies->list.bytes > 0) {
        temporary->copies = copies;
        return CAIRN_OK;
    }
    cairn_close(&copies->writer.fd); /* on NFS, an open file would keep the directory */
    (void)cairn_remove_tree(copies->store, NULL);
    free_copies(copies);
    /* A rank that has not been cut yet may have replaced a file. */
    return status == CAIRN_E_NOT_FOUND ? CAIRN_E_AGAIN : status;
}

cairn_status jn_temporary_save(cairn_journal *journal, uint64_t attempt, cairn_error *error)
{
    jn_temporary *temporary = &journal->temporary;
    const int earlier = jn_temporary_finish(temporary->copies);
    cairn_error cause;

    temporary->copies = NULL;
    if (earlier != 0) {
        temporary->failure = earlier;
    }
    if (!journal->options.saves_temporary) {
        return CAIRN_OK;
    }
    const cairn_status status = (temporary->scratch.is_on ? jn_scratch_save : save_rank)(journal, attempt, &cause);

    if (status == CAIRN_OK) {
        return CAIRN_OK;
    }
    return cairn_fail(error, status == CAIRN_E_AGAIN ? status : CAIRN_E_STATE,
                      "the temporary files cannot be copied into DIR: %s", cause.text);
}

/* ---------------------------------------------------------------- reading */

cairn_status jn_temporary_read(const cairn_journal *journal, const char *directory, jn_name name, jn_scratch_items *set,
                               cairn_error *error)
{
    char store[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    struct stat about;

    /* Release 0.3.0 and older ones wrote a single file. */
    if (stat(jn_path(store, directory, name), &about) == 0 && S_ISREG(about.st_mode)) {
        return jn_read_older(journal, directory, name, set, error);
    }
    cairn_fs_refresh(AT_FDCWD, store);
    const cairn_status status = jn_list_read(journal, cairn_path_join(path, store, LIST), set, error);

    return status == CAIRN_E_NOT_FOUND ? cairn_fail(error, CAIRN_E_CORRUPT, "%s is missing", path) : status;
}

cairn_status jn_temporary_verify(const char *directory, jn_name name, cairn_error *error)
{
    char store[CAIRN_PATH_BYTES];
    jn_scratch_items set = {0};
    cairn_status status = jn_temporary_read(NULL, directory, name, &set, error);

    for (size_t i = 0; status == CAIRN_OK && i < set.count; i++) {
        status = jn_pack_verify(jn_path(store, directory, name), &set.items[i], error);
    }
    jn_items_free(&set);
    return status;
}

cairn_status jn_temporary_resume(cairn_journal *journal, cairn_error *error)
{
    const cairn_journal_position position = journal->temporary.position;
    const jn_name name = {"temporary", position.generation, position.attempt, journal->options.rank};
    const jn_files *files = &journal->disk.files;
    char store[CAIRN_PATH_BYTES];
    jn_scratch_items set = {0};
    jn_state state = {0};

    if (files->look(files->context, jn_path(store, journal->directory, name), true, &state) == 0 && state.mode == 0) {
        return CAIRN_OK; /* the rank had no temporary files */
    }
    const cairn_status status = jn_temporary_read(journal, journal->directory, name, &set, error);

    for (size_t i = 0; i < set.count; i++) {
        track_item(journal, &set.items[i]);
        /* The new segment may refer to a large copy instead of saving the same old bytes again. */
        jn_pack_offer(&journal->writer->loans, store, &set.items[i]);
    }
    jn_items_free(&set);
    return status;
}
