#include "foundation/os/lock/lease.h"

#include "foundation/base/array.h"
#include "foundation/base/checksum.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/host.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PREFIX       "lease-"
#define VERSION      "1"
#define SWEEP_ROUNDS 5 /* an earlier holder may add a file before it notices */

const char *cairn_lease_format(char name[static LEASE_NAME_BYTES], const cairn_lease_name *lease)
{
    const uint64_t fields[] = {lease->id,    lease->count,  lease->flags,     lease->text, lease->kernel, lease->device,
                               lease->inode, lease->parent, lease->pid_space, lease->pid,  lease->started};

    (void)snprintf(name, LEASE_NAME_BYTES, PREFIX VERSION);
    for (size_t i = 0; i < CAIRN_COUNT_OF(fields); i++) {
        (void)cairn_text_append(name, LEASE_NAME_BYTES, "-%" PRIx64, fields[i]);
    }
    return name;
}

bool cairn_lease_parse(const char *name, cairn_lease_name *lease)
{
    uint64_t *const fields[] = {&lease->id,        &lease->count,  &lease->flags,  &lease->text,
                                &lease->kernel,    &lease->device, &lease->inode,  &lease->parent,
                                &lease->pid_space, &lease->pid,    &lease->started};
    bool is_valid = cairn_take_text(&name, PREFIX VERSION);

    for (size_t i = 0; is_valid && i < CAIRN_COUNT_OF(fields); i++) {
        is_valid = cairn_take_text(&name, "-") && cairn_take_hex(&name, fields[i]);
    }
    return is_valid && *name == '\0' && lease->pid <= INT32_MAX;
}

bool cairn_lease_is_name(const char *name)
{
    return cairn_starts_with(name, PREFIX);
}

uint64_t cairn_lease_digest(const char *text)
{
    return cairn_digest_of(text, strlen(text)).low;
}

cairn_lease_name cairn_lease_of_self(const char *path, int file)
{
    cairn_lease_name self = {.pid = (uint64_t)getpid()};
    cairn_proc_stat process;
    struct stat about;
    char parent[CAIRN_PATH_BYTES];
    char boot[64];

    cairn_host_boot_id(boot, sizeof boot);
    if (boot[0] != '\0' && stat("/proc/self/ns/pid", &about) == 0) {
        self.kernel = cairn_lease_digest(boot);
        self.pid_space = about.st_ino;
    }
    if (fstat(file, &about) == 0) {
        self.device = about.st_dev;
        self.inode = about.st_ino;
    }
    if (stat(cairn_path_parent(parent, path), &about) == 0) {
        self.parent = about.st_ino;
    }
    if (cairn_proc_read_stat(getpid(), getpid(), &process) == CAIRN_OK) {
        self.started = process.started;
    }
    return self;
}

int cairn_lease_find(const char *directory, char name[static LEASE_NAME_BYTES])
{
    cairn_dir dir = cairn_dir_open(directory);

    name[0] = '\0';
    while (name[0] == '\0' && cairn_dir_next(&dir)) {
        if (cairn_lease_is_name(dir.name)) {
            (void)snprintf(name, LEASE_NAME_BYTES, "%s", dir.name);
        }
    }
    cairn_dir_close(&dir);
    return dir.error == ESTALE ? ENOENT : dir.error;
}

/* NFS repeats a request whose reply was lost, and then reports the failure of the repetition. */
static bool has_arrived(const char *directory, const char *name)
{
    char path[CAIRN_PATH_BYTES];

    cairn_fs_refresh(AT_FDCWD, directory);
    return access(cairn_path_join(path, directory, name), F_OK) == 0;
}

/* The directory is filled under another name. A rename does not replace one that has entries. */
int cairn_lease_create(const char *directory, const char *name)
{
    char draft[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    (void)cairn_path_format(draft, NULL, "%s-%" PRIx64, directory, cairn_lease_digest(name));
    if (mkdir(draft, CAIRN_DIRECTORY_MODE) != 0 && errno != EEXIST) {
        return errno;
    }
    const int fd = open(cairn_path_join(path, draft, name), O_WRONLY | O_CREAT | O_CLOEXEC, CAIRN_FILE_MODE);
    if (fd >= 0 && close(fd) == 0 && rename(draft, directory) == 0) {
        return 0;
    }
    const int failure = errno;

    (void)cairn_remove_tree(draft, NULL);
    if (has_arrived(directory, name)) {
        return 0;
    }
    /* Some file systems in user space report a directory that is in the way as EPERM or EIO. */
    return failure == ENOTEMPTY || access(directory, F_OK) == 0 ? EEXIST : failure;
}

int cairn_lease_move(const char *directory, const char *from, const char *to)
{
    char old[CAIRN_PATH_BYTES];
    char new[CAIRN_PATH_BYTES];

    if (rename(cairn_path_join(old, directory, from), cairn_path_join(new, directory, to)) == 0) {
        return 0;
    }
    const int failure = errno == ESTALE ? ENOENT : errno;

    return has_arrived(directory, to) ? 0 : failure;
}

int cairn_lease_sweep(const char *directory)
{
    char path[CAIRN_PATH_BYTES];
    int failure = ENOTEMPTY;

    for (int round = 0; round < SWEEP_ROUNDS && failure == ENOTEMPTY; round++) {
        cairn_dir dir = cairn_dir_open(directory);

        failure = 0;
        while (cairn_dir_next(&dir)) {
            if (!cairn_lease_is_name(dir.name) &&
                cairn_remove_tree(cairn_path_join(path, directory, dir.name), NULL) != CAIRN_OK) {
                failure = ENOTEMPTY;
            }
        }
        cairn_dir_close(&dir);
        failure = dir.error != 0 ? dir.error : failure;
    }
    return failure;
}
