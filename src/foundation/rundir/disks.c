/* A record is the empty directory `disks/HOST-DISK/WITNESS` in the journal, so all ranks may make
 * it at once. */
#include "foundation/rundir/disks.h"

#include "foundation/base/checksum.h"
#include "foundation/os/durable.h"
#include "foundation/os/host.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/path.h"
#include "foundation/rundir/workdir.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define RECORDS "disks"

uint64_t cairn_disk_host(const char *name)
{
    char own[CAIRN_HOST_NAME_BYTES];

    name = name != NULL ? name : cairn_host_name(own);
    return cairn_digest_of(name, strlen(name)).low;
}

/* Finds the outermost directory around `path` on its file system, and returns its device. Only
 * directories are asked, since a file of an overlay may have the device of its layer. */
static uint64_t find_top(char top[static CAIRN_PATH_BYTES], const char *path)
{
    char above[CAIRN_PATH_BYTES];
    uint64_t device = 0;

    (void)cairn_path_format(above, NULL, "%s/", path);
    top[0] = '\0';
    for (char *slash = NULL; (slash = strrchr(above, '/')) != NULL;) {
        const char *const directory = slash == above ? "/" : above;
        struct stat about;

        *slash = '\0';
        if (stat(directory, &about) != 0 || !S_ISDIR(about.st_mode)) {
            continue;
        }
        if (device != 0 && about.st_dev != device) {
            break;
        }
        device = about.st_dev;
        (void)cairn_path_format(top, NULL, "%s", directory);
    }
    return device;
}

/* It is the same wherever the disk is attached, but also in a clone. */
static uint64_t fingerprint_of(const char *top)
{
    const cairn_directory_id id = cairn_directory_id_of(top);
    const uint64_t words[] = {cairn_digest_of(top, strlen(top)).low, cairn_fs_lasting_id(top), id.inode, id.born_ns};

    return cairn_digest_of(words, sizeof words).low;
}

/* What the other nodes of a cluster cannot have, even if all were cloned from one image: the
 * journal itself on a local disk, or else this device of this running kernel. */
static uint64_t witness_of(const char *journal, uint64_t device)
{
    char boot[64];

    if (cairn_fs_kind_of(cairn_fs_type_at(journal)) == CAIRN_FS_LOCAL) {
        const cairn_directory_id id = cairn_directory_id_of(journal);

        return cairn_digest_of(&id, sizeof id).low;
    }
    cairn_host_boot_id(boot, sizeof boot);
    return cairn_disk_host(boot[0] != '\0' ? boot : NULL) ^ device;
}

/* Returns false if `path` is on no disk that could reach another host. */
static bool find_record(char record[static CAIRN_PATH_BYTES], const char *journal, uint64_t host, const char *path)
{
    char top[CAIRN_PATH_BYTES];
    const uint64_t device = find_top(top, path);
    const uint32_t type = cairn_fs_type_at(top);

    if (journal[0] == '\0' || cairn_fs_kind_of(type) != CAIRN_FS_LOCAL || type == CAIRN_FS_TMPFS) {
        return false;
    }
    return cairn_path_format(record, NULL, "%s/" RECORDS "/%015" PRIx64 "-%016" PRIx64 "/%016" PRIx64, journal,
                             host >> 4, fingerprint_of(top), witness_of(journal, device)) == CAIRN_OK;
}

int cairn_disk_note(const char *journal, const char *path)
{
    char record[CAIRN_PATH_BYTES];

    if (!find_record(record, journal, cairn_disk_host(NULL), path) || access(record, F_OK) == 0) {
        return 0;
    }
    const cairn_status status = cairn_make_directories(record, NULL);

    if (status == CAIRN_OK) {
        return 0;
    }
    return status == CAIRN_E_FULL ? ENOSPC : EIO;
}

cairn_disk_match cairn_disk_compare(const char *journal, uint64_t host, const char *path)
{
    char record[CAIRN_PATH_BYTES];
    char above[CAIRN_PATH_BYTES];

    if (host >> 4 == cairn_disk_host(NULL) >> 4) {
        return CAIRN_DISK_SAME;
    }
    if (!find_record(record, journal, host, path)) {
        return CAIRN_DISK_OTHER;
    }
    if (access(record, F_OK) == 0) {
        return CAIRN_DISK_SAME;
    }
    const bool is_alike = access(cairn_path_parent(above, record), F_OK) == 0;
    const bool is_of_earlier_release = access(cairn_path_join(above, journal, RECORDS), F_OK) != 0;

    return is_alike || is_of_earlier_release ? CAIRN_DISK_DOUBTFUL : CAIRN_DISK_OTHER;
}
