/* Refuses an undo that would take back files which the job has finished while it could not be saved
 * (../unsaved.h). It looks at a plan that has passed its check, so it knows what would become of
 * each file, and nothing has been changed yet.
 *
 * The journal's file "unsaved" has a snapshot's number in decimal. "unfinished-R" has the paths that
 * rank R has listed, each ended by a NUL. */
#include "transparent/journal/unsaved.h"

#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/path.h"
#include "foundation/rundir/input_files/places.h"
#include "transparent/journal/undo/undo.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MARK_NAME        "unsaved"
#define LIST_PREFIX      "unfinished-"
#define LIST_BYTES_MAX   ((size_t)16 << 20)
#define NUMBER_BYTES     24
#define SHOWN_PATH_BYTES 160

/* ---------------------------------------------------------------- the mark and the lists */

/* A disk that has no block left still takes an empty file. */
static bool mark_without_number(const cairn_journal *journal, const char *path)
{
    int fd = cairn_fs_create(path, O_WRONLY | O_TRUNC, CAIRN_FILE_MODE);
    const bool is_made = fd >= 0;

    cairn_close(&fd);
    return is_made && cairn_sync_directory(journal->directory, &(cairn_error){0}) == CAIRN_OK;
}

bool cairn_journal_mark_unsaved(const cairn_journal *journal, uint64_t snapshot)
{
    char path[CAIRN_PATH_BYTES];
    char text[NUMBER_BYTES];

    (void)snprintf(text, sizeof text, "%" PRIu64 "\n", snapshot);
    (void)cairn_path_join(path, journal->directory, MARK_NAME);
    return cairn_replace_file(path, text, strlen(text), NULL) == CAIRN_OK || mark_without_number(journal, path);
}

void cairn_journal_unmark_unsaved(const cairn_journal *journal)
{
    char path[CAIRN_PATH_BYTES];

    (void)unlink(cairn_path_join(path, journal->directory, MARK_NAME));
}

static bool remove_list(const char *path)
{
    return unlink(path) == 0 || errno == ENOENT;
}

bool cairn_journal_list_unfinished(const cairn_journal *journal, const cairn_strings *paths)
{
    char path[CAIRN_PATH_BYTES];
    cairn_pack list = {0};

    (void)cairn_path_format(path, NULL, "%s/" LIST_PREFIX "%" PRIu32, journal->directory, journal->options.rank);
    if (paths->count == 0) {
        return remove_list(path);
    }
    for (size_t i = 0; i < paths->count; i++) {
        cairn_pack_bytes(&list, paths->items[i], strlen(paths->items[i]) + 1);
    }
    const bool is_written = cairn_pack_ok(&list) && cairn_replace_file(path, list.data, list.bytes, NULL) == CAIRN_OK;

    free(list.data);
    return is_written || remove_list(path);
}

void jn_forget_unsaved(const cairn_journal *journal)
{
    if (journal->options.rank == 0) {
        cairn_journal_unmark_unsaved(journal);
    }
    (void)cairn_journal_list_unfinished(journal, &(cairn_strings){0});
}

/* A snapshot that was committed after the mark has saved the work. A mark that is empty or
 * cannot be read counts for every snapshot. */
static bool crosses_mark(const jn_undo *u)
{
    char path[CAIRN_PATH_BYTES];
    char text[NUMBER_BYTES];

    if (cairn_file_read_start(cairn_path_join(path, u->journal->directory, MARK_NAME), text, sizeof text) < 0) {
        return errno != ENOENT;
    }
    return u->sources.position.attempt <= cairn_leading_u64(text, UINT64_MAX);
}

/* Enters the paths of all ranks' lists, by their digests. */
static void read_lists(const jn_undo *u, jn_table *unfinished)
{
    char path[CAIRN_PATH_BYTES];

    CAIRN_DIR_EACH(entry, u->journal->directory) {
        const char *name = entry.name;
        char *list = NULL;
        size_t bytes = 0;

        if (!cairn_take_text(&name, LIST_PREFIX) || !cairn_parse_u64(name, 0, UINT32_MAX, &(uint64_t){0})) {
            continue;
        }
        (void)cairn_path_join(path, u->journal->directory, entry.name);
        if (cairn_file_read(path, LIST_BYTES_MAX, &list, &bytes, NULL) != CAIRN_OK) {
            continue;
        }
        for (const char *at = list; at < list + bytes; at += strlen(at) + 1) {
            (void)jn_table_set(unfinished, u->plan.files->digest(at, strlen(at)), strlen(at), 1);
        }
        free(list);
    }
}

/* ---------------------------------------------------------------- the check */

/* Whether the job would no longer find the present contents of a file. A file that stays only for
 * its readers is hidden from the job, which then writes it again. */
static bool loses_contents(const jn_plan *plan, const jn_node *node, const char *path)
{
    if (jn_stays(node)) {
        return jn_ahead_find_hidden(&plan->ahead, path) != NULL;
    }
    if (!jn_survives(node)) {
        return true;
    }
    return node->has_size && (node->state.size != node->size || node->piece_count > 0);
}

/* Whether a write begins among the bytes up to `end`. The offset of an append says nothing, and
 * neither does that of a call which has overlapped another. */
static bool writes_over(const jn_entry *write, uint64_t end)
{
    return (write->flags & (JN_APPEND | JN_OVERLAPPED)) == 0 && write->offset < jn_min(end, write->size);
}

/* Whether the job has written over bytes of the file, or has cut off bytes of its own. A log only
 * grows, but may begin by emptying that of an earlier run. */
static bool is_overwritten(const jn_plan *plan, const jn_node *node)
{
    bool is_found = false;
    bool has_own_bytes = node->is_guarded; /* it was open at the snapshot */
    uint64_t end = 0;                      /* of the contents, without reserved space */

    for (uint32_t at = node->first_item; at != 0; at = plan->items[at].next) {
        const jn_entry *entry = &plan->items[at].entry;
        const bool is_change = entry->kind == JN_CHANGE;

        if (plan->sources[plan->items[at].source].is_undo) {
            continue;
        }
        if ((entry->flags & JN_FREES) != 0) { /* a later file may have its inode */
            is_found = has_own_bytes = false;
        } else if (entry->kind == JN_FILE) {
            end = entry->size;
        } else if (is_change && (entry->flags & JN_RESIZE) != 0) {
            is_found |= has_own_bytes && entry->offset < end;
            end = jn_min(end, entry->offset);
        } else if (is_change && (entry->flags & JN_WRITE) != 0 && entry->length > 0) {
            is_found |= writes_over(entry, jn_max(end, entry->replaced.to));
            end = jn_max(end, jn_range_of(entry).to);
            has_own_bytes = true;
        }
    }
    return is_found;
}

/* Libraries fill caches and shared memory again by themselves. */
static bool is_finished(const jn_undo *u, const jn_table *unfinished, const jn_node *node, const char *path)
{
    char parent[CAIRN_PATH_BYTES];
    const bool is_shared_memory = strcmp(cairn_path_parent(parent, path), "/dev/shm") == 0;

    if (is_shared_memory || cairn_place_is_cache(u->journal->workdir.place, path)) {
        return false;
    }
    const bool is_open = jn_table_get(unfinished, u->plan.files->digest(path, strlen(path)), strlen(path)) != 0;

    return !is_open || is_overwritten(&u->plan, node);
}

static cairn_status refuse(const jn_undo *u, const char *path, size_t count)
{
    const size_t skipped = strlen(path) - jn_min(strlen(path), SHOWN_PATH_BYTES);
    char others[48] = "";

    if (count > 1) {
        (void)snprintf(others, sizeof others, " (and %zu more)", count - 1);
    }
    return cairn_fail(u->error, CAIRN_E_MISMATCH,
                      "the job has finished %s%s%s while it could not be saved, and the rollback would take that back. "
                      "No file was touched. Add --own-restart if the program continues from its own files, or --force "
                      "to roll them back and repeat the work",
                      skipped > 0 ? "..." : "", path + skipped, others);
}

cairn_status jn_check_unsaved(const jn_undo *u)
{
    char first[CAIRN_PATH_BYTES] = "a file";
    jn_table unfinished = {0};
    size_t count = 0;

    if (u->force || u->plan.node_count == 0 || !crosses_mark(u)) {
        return CAIRN_OK;
    }
    read_lists(u, &unfinished);
    for (uint32_t i = 1; i <= u->plan.node_count; i++) {
        const jn_node *const node = &u->plan.nodes[i];

        if (!S_ISREG(node->state.mode) || node->slot == 0 || node->state.size == 0) {
            continue;
        }
        char *const path = jn_node_path(&u->plan, i);

        if (path == NULL || (loses_contents(&u->plan, node, path) && is_finished(u, &unfinished, node, path))) {
            count++;
            if (count == 1 && path != NULL) {
                (void)snprintf(first, sizeof first, "%s", path);
            }
        }
        free(path);
    }
    free(unfinished.cells);
    return count == 0 ? CAIRN_OK : refuse(u, first, count);
}
