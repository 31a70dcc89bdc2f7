/* DIR/last-number: the highest snapshot number that was used in DIR. It lies outside DIR/snapshots
 * and DIR/consensus, so that numbers keep growing when a user removes those.
 *
 *   cairn last-number 1\n       the format
 *   00000000000000000007\n      always 20 digits
 *
 * It is overwritten in place, which needs no free space, and is seldom synced: after a power loss
 * the directories of the snapshots and the consensus log still have the number. For the same reason
 * a missing or damaged file is no error. */
#include "foundation/base/array.h"
#include "foundation/base/format.h"
#include "foundation/base/parse.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/rundir/paths.h"
#include "protocols/snapshot/store/files.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define HEADER "cairn last-number "
enum { FORMAT = 1, DIGITS = 20, TEXT_BYTES = 64, UNLISTED_MAX = 64 };

static int open_mark(char path[CAIRN_PATH_BYTES], const char *dir, int flags)
{
    (void)cairn_rundir_path(path, dir, RUNDIR_LAST_NUMBER, NULL);
    return open(path, flags | O_CLOEXEC | O_NONBLOCK, CAIRN_FILE_MODE);
}

static cairn_status read_mark(const char *dir, uint64_t *number, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char text[TEXT_BYTES] = "";
    const char *at = text;
    int fd = open_mark(path, dir, O_RDONLY);
    uint64_t format = 0;

    if (fd >= 0 && read(fd, text, sizeof text - 1) > 0 && cairn_take_text(&at, HEADER) &&
        cairn_take_u64(&at, &format) && format == FORMAT && cairn_take_text(&at, "\n0") &&
        strspn(at, "0123456789") == DIGITS - 1) {
        (void)cairn_take_u64(&at, number);
    }
    cairn_close(&fd);
    return cairn_format_check(path, format, FORMAT, error);
}

void cairn_store_note_number(const char *dir, uint64_t number)
{
    char path[CAIRN_PATH_BYTES];
    char text[TEXT_BYTES];
    const int length = snprintf(text, sizeof text, HEADER "%d\n%0*" PRIu64 "\n", FORMAT, DIGITS, number);
    const int fd = open_mark(path, dir, O_WRONLY | O_CREAT);

    if (fd >= 0) {
        (void)cairn_write_at(fd, text, (size_t)length, 0, path, NULL);
        (void)close(fd);
    }
}

void cairn_store_sync_number(const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    int fd = open_mark(path, dir, O_WRONLY);

    (void)cairn_sync_descriptor(fd);
    cairn_close(&fd);
}

/* A FUSE client may list a directory from its cache, without the snapshots that another host has
 * just added. It finds them by their names. */
static void add_unlisted(const char *dir, uint64_t **numbers, size_t *count)
{
    const uint64_t newest = *count > 0 ? (*numbers)[0] : 0;
    char path[CAIRN_PATH_BYTES];
    size_t capacity = *count;
    uint64_t last = 0;

    (void)read_mark(dir, &last, NULL);
    last = (last > newest ? last : newest) + 1; /* the mark may lag */
    for (uint64_t number = last; number > newest && last - number < UNLISTED_MAX; number--) {
        if (cairn_rundir_numbered(path, dir, RUNDIR_SNAPSHOT, number, NULL) == CAIRN_OK && access(path, F_OK) == 0 &&
            CAIRN_RESERVE(*numbers, capacity, *count + 1)) {
            (*numbers)[(*count)++] = number;
            qsort(*numbers, *count, sizeof **numbers, cairn_descending_u64);
        }
    }
}

cairn_status cairn_store_numbers(const char *dir, uint64_t **numbers, size_t *count, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_SNAPSHOTS, NULL);
    const cairn_status status = cairn_rundir_list(path, RUNDIR_SNAPSHOT, numbers, count, error);
    *count -= *count > 0 && (*numbers)[*count - 1] == 0; /* snapshots are numbered from 1 */
    if (status == CAIRN_OK && cairn_fs_cache_seconds(path) > 0) {
        add_unlisted(dir, numbers, count);
    }
    return status;
}

static cairn_status raise_to_newest(const char *dir, uint64_t *latest, cairn_error *error)
{
    uint64_t *numbers = NULL;
    size_t count = 0;
    const cairn_status status = cairn_store_numbers(dir, &numbers, &count, error);

    *latest = count > 0 && numbers[0] > *latest ? numbers[0] : *latest;
    free(numbers);
    return status;
}

cairn_status cairn_store_latest(const char *dir, uint64_t *number, cairn_error *error)
{
    char aside[CAIRN_PATH_BYTES];
    uint64_t latest = 0;
    cairn_status status = read_mark(dir, &latest, error);

    (void)cairn_rundir_path(aside, dir, RUNDIR_ASIDE, NULL);
    status = status == CAIRN_OK ? raise_to_newest(dir, &latest, error) : status;
    status = status == CAIRN_OK ? raise_to_newest(aside, &latest, error) : status;
    if (status == CAIRN_OK) {
        *number = latest;
    }
    return status;
}
