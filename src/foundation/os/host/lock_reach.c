#include "foundation/os/lock_reach.h"

#include "foundation/base/parse.h"
#include "foundation/os/host/filesystem.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

static bool has_option(const char *options, const char *name)
{
    size_t length = strlen(name);

    for (const char *at = options; at != NULL && *at != '\0'; at = strchr(at, ',')) {
        at += *at == ',';
        if (strncmp(at, name, length) == 0 && (at[length] == ',' || at[length] == '\0')) {
            return true;
        }
    }
    return false;
}

bool cairn_lock_reach_of(unsigned long type, const char *options)
{
    const cairn_fs_kind kind = cairn_fs_kind_of((uint32_t)type);

    return kind == CAIRN_FS_LOCAL || kind == CAIRN_FS_CLUSTER ||
           (type == CAIRN_FS_LUSTRE && has_option(options, "flock")) ||
           (type == CAIRN_FS_NFS && !has_option(options, "nolock") && !has_option(options, "local_lock=all") &&
            !has_option(options, "local_lock=flock"));
}

/* The options of the mount that has this device: the last word of its line. */
static void read_options(dev_t device, char *options, size_t bytes)
{
    FILE *mounts = fopen("/proc/self/mountinfo", "re");
    char *line = NULL;
    size_t room = 0;
    char wanted[32];

    options[0] = '\0';
    (void)snprintf(wanted, sizeof wanted, " %u:%u ", major(device), minor(device));
    while (mounts != NULL && getline(&line, &room, mounts) > 0) {
        const char *last = strrchr(line, ' ');
        const char *at = line;
        uint64_t id; /* of the mount, and of its parent */

        if (cairn_take_u64(&at, &id) && cairn_take_spaces(&at) && cairn_take_u64(&at, &id) &&
            cairn_take_text(&at, wanted)) {
            (void)snprintf(options, bytes, "%.*s", (int)strcspn(last + 1, "\n"), last + 1);
        }
    }
    free(line);
    if (mounts != NULL) {
        (void)fclose(mounts);
    }
}

bool cairn_lock_reaches_hosts(int fd)
{
    char options[4096];
    struct stat file;

    if (fstat(fd, &file) != 0) {
        return false;
    }
    read_options(file.st_dev, options, sizeof options);
    return cairn_lock_reach_of(cairn_fs_type(fd), options);
}
