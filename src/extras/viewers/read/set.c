/* The traces of a run, read back. What was there before a kill is there; anything that no trace has
 * is an error. */
#include "extras/viewers/read/read.h"
#include "foundation/base/array.h"
#include "foundation/os/dir.h"
#include "foundation/os/path.h"
#include "foundation/rundir/paths.h"
#include "foundation/sealed/sealed.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

static void free_line(cairn_trace_line *line, void *labels)
{
    free((void *)(uintptr_t)line->events);
    free((void *)(uintptr_t)line->vectors);
    free((void *)(uintptr_t)line->any);
    free((void *)(uintptr_t)line->after);
    if (line->role == ROLE_PROGRAM) {
        free(labels);
    }
}

/* ---------------------------------------------------------------- all of them */

static bool is_after(const cairn_trace_line *a, const cairn_trace_line *b)
{
    if (a->role != b->role) {
        return a->role > b->role;
    }
    return a->process != b->process ? a->process > b->process : a->incarnation > b->incarnation;
}

/* false: no memory. */
static bool add(cairn_trace_set *set, const cairn_trace_line *line, cairn_trace_label_text *of)
{
    uint32_t at = set->line_count;

    if (!CAIRN_RESIZE(set->lines, at + (size_t)1) || !CAIRN_RESIZE(set->labels, at + (size_t)1)) {
        return false;
    }
    cairn_trace_line *lines = set->lines;
    for (; at > 0 && is_after(&lines[at - 1], line); at--) {
        lines[at] = lines[at - 1];
        set->labels[at] = set->labels[at - 1];
    }
    lines[at] = *line;
    set->labels[at] = of;
    set->line_count++;
    return true;
}

static cairn_status read_file(cairn_trace_set *set, const char *path, const char *run, uint32_t process,
                              uint32_t incarnation, cairn_error *error)
{
    cairn_trace_line line = {0};
    cairn_trace_label_text *labels = NULL;
    bool wanted = true;
    cairn_status status = cairn_trace_read_line(path, run, &line, &labels, &wanted, error);

    if (status == CAIRN_OK && wanted && (line.process != process || line.incarnation != incarnation)) {
        status =
            cairn_fail(error, CAIRN_E_CORRUPT, "%s: its contents belong to a different rank than its name says", path);
    }
    if (status == CAIRN_OK && wanted && add(set, &line, labels)) {
        return CAIRN_OK;
    }
    free_line(&line, labels);
    return status == CAIRN_OK && wanted ? cairn_fail(error, CAIRN_E_NOMEM, "%s", path) : status;
}

/* Gives each role its own lines, behind those of the programs. false: no memory. */
static bool separate_roles(cairn_trace_set *set)
{
    const uint32_t programs = set->line_count;

    for (uint32_t i = 0; i < 2 * programs; i++) {
        cairn_trace_line part;

        if (!cairn_trace_take_role(&set->lines[i / 2], i % 2 == 0 ? ROLE_CLIENTS : ROLE_CONSENSUS, &part)) {
            return false;
        }
        if (part.event_count > 0 && !add(set, &part, set->labels[i / 2])) {
            free_line(&part, NULL);
            return false;
        }
    }
    return true;
}

cairn_status cairn_trace_read(cairn_trace_set *set, const char *dir, const char *run, cairn_error *error)
{
    char folder[CAIRN_PATH_BYTES];
    cairn_status status = cairn_rundir_path(folder, dir, RUNDIR_TRACE, error);
    cairn_dir all = cairn_dir_open(folder);

    memset(set, 0, sizeof *set);
    while (status == CAIRN_OK && cairn_dir_next(&all)) {
        char path[CAIRN_PATH_BYTES];
        uint32_t process;
        uint32_t incarnation;

        if (cairn_trace_name_read(all.name, &process, &incarnation)) {
            status = read_file(set, cairn_path_join(path, folder, all.name), run, process, incarnation, error);
        }
    }
    cairn_dir_close(&all);
    if (status == CAIRN_OK && all.error != 0 && all.error != ENOENT) {
        status = cairn_fail_errno(error, all.error, folder, "cannot be read");
    }
    if (status == CAIRN_OK && set->line_count == 0) {
        status = cairn_fail(error, CAIRN_E_NOT_FOUND, "%s: no trace of its run (cairn run --trace makes one)", dir);
    }
    if (status == CAIRN_OK && (!cairn_trace_add_crossing(set) || !separate_roles(set) || !cairn_trace_find_keys(set))) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "%s", folder);
    }
    if (status != CAIRN_OK) {
        cairn_trace_set_free(set);
    }
    return status;
}

void cairn_trace_set_free(cairn_trace_set *set)
{
    for (uint32_t i = 0; i < set->line_count; i++) {
        free_line(&set->lines[i], set->labels[i]);
    }
    free(set->lines);
    free(set->labels);
    free(set->keys);
    memset(set, 0, sizeof *set);
}
