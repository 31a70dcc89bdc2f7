/* The traces of a run, read back. What was there before a kill is there; anything that no trace has
 * is an error. */
#include "base/array.h"
#include "os/dir.h"
#include "os/path.h"
#include "rundir/paths.h"
#include "sealed/sealed.h"
#include "trace/read/read.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

static void free_line(cairn_trace_line *line, void *labels)
{
    free((void *)(uintptr_t)line->events);
    free((void *)(uintptr_t)line->vectors);
    free((void *)(uintptr_t)line->any);
    free(labels);
}

/* ---------------------------------------------------------------- all of them */

/* false: no memory. */
static bool add(cairn_trace_set *set, const cairn_trace_line *line, cairn_trace_label_text *of)
{
    uint32_t at = set->line_count;

    if (!CAIRN_RESIZE(set->lines, at + (size_t)1) || !CAIRN_RESIZE(set->labels, at + (size_t)1)) {
        return false;
    }
    cairn_trace_line *lines = set->lines;
    for (; at > 0 && (lines[at - 1].process > line->process ||
                      (lines[at - 1].process == line->process && lines[at - 1].incarnation > line->incarnation));
         at--) {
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
        status = cairn_fail(error, CAIRN_E_CORRUPT, "%s: its contents belong to a different process than its name says",
                            path);
    }
    if (status == CAIRN_OK && wanted && add(set, &line, labels)) {
        return CAIRN_OK;
    }
    free_line(&line, labels);
    return status == CAIRN_OK && wanted ? cairn_fail(error, CAIRN_E_NOMEM, "%s", path) : status;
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
    memset(set, 0, sizeof *set);
}
