/* A killed program cannot be asked what it had open, so this samples its descriptors beforehand.
 * A file is unfinished while a process has it open only for writing, as it has a log. One that is
 * open for reading too may be a database, which is complete after each update.
 *
 * A path enters or leaves the list when two samples in a row agree on that. So a file that is
 * written at once is never listed, and a sample of a program that is just dying changes nothing. */
#include "transparent/companion/unfinished.h"

#include "foundation/os/host/descendants.h"
#include "foundation/os/uses/uses.h"
#include "transparent/journal/unsaved.h"

#include <stdlib.h>
#include <string.h>

#define GAP_FACTOR 100.0 /* times the duration of a sample */

static int compare_paths(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static void sort(cairn_strings *paths)
{
    if (paths->count > 0) {
        qsort((void *)paths->items, paths->count, sizeof *paths->items, compare_paths);
    }
}

static bool has(const cairn_strings *paths, const char *path)
{
    return paths->count > 0 && bsearch((const void *)&path, (const void *)paths->items, paths->count,
                                       sizeof *paths->items, compare_paths) != NULL;
}

static bool is_only_written(const cairn_file_use *use)
{
    return use->path[0] == '/' && cairn_use_is_open_for(use, S_IWUSR) && !cairn_use_is_open_for(use, S_IRUSR);
}

/* A file that several descriptors have open is in the result several times. */
static cairn_strings sample(const cairn_tree *tree)
{
    cairn_strings paths = {0};
    size_t count = 0;
    pid_t *const pids = cairn_descendants(cairn_tree_keeper(tree), &count);

    for (size_t i = 0; i < count; i++) {
        CAIRN_USES_EACH(use, pids[i], CAIRN_USES_DESCRIPTORS) {
            if (is_only_written(&use)) {
                cairn_strings_add(&paths, "%s", use.path);
            }
        }
    }
    free(pids);
    sort(&paths);
    return paths;
}

static void update_list(unfinished *files, const companion *c, const cairn_strings *now)
{
    cairn_strings next = {0};

    for (size_t i = 0; i < files->listed.count; i++) {
        const char *const path = files->listed.items[i];

        if (has(now, path) || has(&files->seen, path)) {
            cairn_strings_add(&next, "%s", path);
        }
    }
    const size_t kept = next.count;

    for (size_t i = 0; i < now->count; i++) {
        const char *const path = now->items[i];
        const bool is_repeated = i > 0 && strcmp(path, now->items[i - 1]) == 0;

        if (!is_repeated && has(&files->seen, path) && !has(&files->listed, path)) {
            cairn_strings_add(&next, "%s", path);
        }
    }
    const bool has_changed = kept < files->listed.count || next.count > kept;

    if (!has_changed || !cairn_journal_list_unfinished(c->journal, &next)) {
        cairn_strings_free(&next);
        return;
    }
    sort(&next);
    cairn_strings_free(&files->listed);
    files->listed = next;
}

static bool has_failed_since_commit(unfinished *files, const companion *c)
{
    cairn_snapshot_stats stats;

    cairn_snapshot_get_stats(c->process, &stats);
    if (stats.committed != files->committed) {
        files->committed = stats.committed;
        files->failed = stats.failed;
    }
    return stats.failed > files->failed;
}

/* What a script has left in the background counts too. */
static bool has_processes(const companion *c)
{
    return (c->program.state == PROGRAM_RUNS || c->program.state == PROGRAM_LINGERS) && c->program.tree != NULL;
}

void unfinished_review(unfinished *files, const companion *c, bool has_obstacle)
{
    const double start = cairn_monotonic();
    const bool has_ended = c->program.state == PROGRAM_DONE || c->program.state == PROGRAM_DONE_WITHOUT_MPI;
    const bool is_running = has_processes(c);
    cairn_strings now = {0};

    if (start < files->next_at || !(is_running || has_ended)) {
        return;
    }
    if (is_running && (has_failed_since_commit(files, c) || has_obstacle)) {
        now = sample(c->program.tree);
        files->next_at = start + (GAP_FACTOR * (cairn_monotonic() - start));
    }
    update_list(files, c, &now);
    cairn_strings_free(&files->seen);
    files->seen = now;
}

void unfinished_settle(unfinished *files, companion *c)
{
    (void)program_observe(c);
    if (!has_processes(c)) {
        return;
    }
    cairn_strings_free(&files->seen);
    files->seen = sample(c->program.tree);
    update_list(files, c, &files->seen);
}

void unfinished_free(unfinished *files)
{
    cairn_strings_free(&files->listed);
    cairn_strings_free(&files->seen);
}
