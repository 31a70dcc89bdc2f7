/* cairn show DIR/deadlock: how the processes stood in a deadlock (supervisor/monitor/deadlock_states.c). */
#include "cli/cli.h"
#include "cli/common.h"
#include "cli/snapshots/show.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int is_process(const struct dirent *item)
{
    size_t length = strlen(item->d_name);

    return strncmp(item->d_name, "process-", 8) == 0 && length > 3 && strcmp(item->d_name + length - 3, ".h5") == 0;
}

bool cairn_show_is_deadlock(const char *folder)
{
    DIR *dir = opendir(folder);
    const struct dirent *item;
    bool found = false;

    while (dir != NULL && !found && (item = readdir(dir)) != NULL) {
        found = is_process(item) != 0;
    }
    if (dir != NULL) {
        closedir(dir);
    }
    return found;
}

/* Returns the exit code for this one. */
static int show_one(const char *folder, const char *name, json_t *parts, bool json)
{
    char path[CAIRN_PATH_BYTES];
    cairn_part *part = NULL;
    uint64_t bytes;
    cairn_error error;

    if ((size_t)snprintf(path, sizeof path, "%s/%s", folder, name) >= sizeof path) {
        (void)cairn_fail(&error, CAIRN_E_INVALID, "%.100s: path too long", folder);
        return cairn_cli_fail("show", &error);
    }
    if (cairn_part_open_deadlock(&part, path, &bytes, &error) != CAIRN_OK) {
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
    struct dirent **items = NULL;
    int count = scandir(folder, &items, is_process, alphasort);
    json_t *parts = json_array();
    int code = CAIRN_EXIT_OK;

    if (!json) {
        printf("a deadlock, in the middle of a step: to look into, not to go on from\n");
    }
    for (int i = 0; i < count; i++) {
        int this_code = show_one(folder, items[i]->d_name, parts, json);

        code = code == CAIRN_EXIT_OK ? this_code : code;
        free(items[i]);
    }
    free(items);
    if (json) {
        int printed = cairn_cli_print_json("show", json_pack("{s:b, s:O}", "deadlock", 1, "parts", parts));

        code = code == CAIRN_EXIT_OK ? printed : code;
    }
    json_decref(parts);
    return code;
}
