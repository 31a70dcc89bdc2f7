/* cairn show DIR/deadlock: how the processes stood in a deadlock (supervisor/monitor/deadlock.h). */
#include "command/cli/common.h"
#include "command/cli/snapshots/show.h"
#include "foundation/os/dir.h"
#include "foundation/rundir/paths.h"

#include <stdio.h>

static bool is_rank_file(const char *name)
{
    return cairn_rundir_match(name, RUNDIR_PART, NULL);
}

bool cairn_show_is_deadlock(const char *folder)
{
    CAIRN_DIR_EACH(entry, folder) {
        if (is_rank_file(entry.name)) {
            return true;
        }
    }
    return false;
}

/* Returns the exit code for this one. */
static int show_one(const char *folder, const char *name, json_t *parts, bool json)
{
    char path[CAIRN_PATH_BYTES];
    cairn_part *part = NULL;
    uint64_t bytes;
    cairn_error error;

    if (cairn_part_open_deadlock(&part, cairn_path_join(path, folder, name), &bytes, &error) != CAIRN_OK) {
        return cairn_cli_fail("show", &error);
    }
    if (json) {
        (void)json_array_append_new(parts, cairn_show_json_part(part, bytes));
    } else {
        cairn_show_print_part(part, bytes);
    }
    cairn_part_close(part);
    return CAIRN_EXIT_OK;
}

int cairn_show_deadlock(const char *folder, bool json)
{
    cairn_names files;
    cairn_error error;

    if (cairn_dir_list(folder, is_rank_file, &files, &error) != CAIRN_OK) {
        return cairn_cli_fail("show", &error);
    }
    json_t *parts = json_array();
    int code = CAIRN_EXIT_OK;

    if (!json) {
        printf("the ranks in a deadlock, in the middle of a step; a run cannot resume from this state\n");
    }
    for (size_t i = 0; i < files.count; i++) {
        int this_code = show_one(folder, files.names[i], parts, json);

        code = code == CAIRN_EXIT_OK ? this_code : code;
    }
    cairn_names_free(&files);
    if (json) {
        int printed = cairn_cli_print_json("show", json_pack("{s:b, s:O}", "deadlock", 1, "parts", parts));

        code = code == CAIRN_EXIT_OK ? printed : code;
    }
    json_decref(parts);
    return code;
}
