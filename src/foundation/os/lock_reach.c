#include "foundation/os/lock_reach.h"

#include "foundation/base/parse.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>

typedef enum reach {
    REACH_ALL,    /* it is of one host only, or its locks are of the cluster */
    REACH_NFS,    /* unless the mount says that locks are local              */
    REACH_LUSTRE, /* if the mount says so                                    */
} reach;

static const struct {
    unsigned long type; /* linux/magic.h, or the file system's own header */
    reach reach;
} known[] = {
    {0xef53, REACH_ALL},     /* ext2, ext3, ext4 */
    {0x58465342, REACH_ALL}, /* XFS              */
    {0x9123683e, REACH_ALL}, /* btrfs            */
    {0xf2f52010, REACH_ALL}, /* F2FS             */
    {0x2fc12fc1, REACH_ALL}, /* ZFS              */
    {0x01021994, REACH_ALL}, /* tmpfs            */
    {0x858458f6, REACH_ALL}, /* ramfs            */
    {0x794c7630, REACH_ALL}, /* overlayfs        */
    {0x47504653, REACH_ALL}, /* GPFS             */
    {0x00c36400, REACH_ALL}, /* Ceph             */
    {0x01161970, REACH_ALL}, /* GFS2             */
    {0x7461636f, REACH_ALL}, /* OCFS2            */
    {0x6969, REACH_NFS},     {0x0bd00bd0, REACH_LUSTRE},
};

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
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++) {
        if (known[i].type != type) {
            continue;
        }
        return known[i].reach == REACH_ALL || (known[i].reach == REACH_LUSTRE && has_option(options, "flock")) ||
               (known[i].reach == REACH_NFS && !has_option(options, "nolock") &&
                !has_option(options, "local_lock=all") && !has_option(options, "local_lock=flock"));
    }
    return false;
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
    struct statfs system;
    struct stat file;

    if (fstatfs(fd, &system) != 0 || fstat(fd, &file) != 0) {
        return false;
    }
    read_options(file.st_dev, options, sizeof options);
    return cairn_lock_reach_of((unsigned long)system.f_type, options);
}
