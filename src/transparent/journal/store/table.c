/* Creates the table of grants (grants.h), and finds it again after a kill.
 *
 * The program maps the table, and a store into a mapped file raises SIGBUS if it needs space that
 * is not there. That can happen on a file system that copies on write, or on a server. So the table
 * is a file of the journal only if DIR's file system overwrites in place. Otherwise it is in the
 * host's memory, and the journal has a symbolic link to it:
 *
 *   grants-1-2-0 -> /dev/shm/cairn-grants-1-2-0-RANDOM
 *
 * Only that host can read it. Before an undo, each host therefore copies the tables of its killed
 * ranks into the journal, as granted-1-2-0. A rank holds a lock on its table while it lives. */
#include "foundation/base/parse.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"
#include "transparent/journal/store/grants.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <unistd.h>

#define HOST_DIRECTORY "/dev/shm"
#define HOST_PREFIX    "cairn-grants-"
#define KEPT_SECONDS   (INT64_C(7) * 24 * 3600) /* for a run that is not resumed on this host */

const char *jn_sibling_path(char path[static CAIRN_PATH_BYTES], const char *directory, jn_name segment,
                            const char *kind)
{
    segment.kind = kind;
    return jn_path(path, directory, segment);
}

/* Returns NULL after a failure. */
static cairn_grants *map(int fd)
{
    void *shared = mmap(NULL, sizeof(cairn_grants), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);

    return shared == MAP_FAILED ? NULL : shared;
}

/* Creates, locks and maps an empty table, or returns NULL. The lock lasts as long as the mapping.
 * The zeros are written, so that no later store needs new space. */
static cairn_grants *create(const char *path)
{
    cairn_grants *empty = calloc(1, sizeof *empty);
    cairn_grants *shared = NULL;
    int fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    if (empty != NULL && fd >= 0 && cairn_flock(fd, LOCK_EX)) {
        empty->version = CAIRN_GRANTS_VERSION;
        shared = cairn_write_all(fd, empty, sizeof *empty) ? map(fd) : NULL;
    }
    cairn_close(&fd);
    free(empty);
    return shared;
}

static bool create_on_host(jn_grant_table *table, const char *link, jn_name segment)
{
    uint64_t random = 0;

    if (cairn_fs_type_at(HOST_DIRECTORY) != CAIRN_FS_TMPFS || cairn_random(&random, sizeof random, NULL) != CAIRN_OK) {
        return false;
    }
    (void)snprintf(table->on_host, sizeof table->on_host,
                   HOST_DIRECTORY "/" HOST_PREFIX "%" PRIu64 "-%" PRIu64 "-%" PRIu32 "-%016" PRIx64, segment.generation,
                   segment.attempt, segment.rank, random);
    table->shared = create(table->on_host);
    return table->shared != NULL && symlink(table->on_host, link) == 0;
}

bool jn_create_grant_table(jn_grant_table *table, const char *directory, jn_name segment)
{
    char path[CAIRN_PATH_BYTES];
    bool is_created;

    *table = (jn_grant_table){0};
    (void)jn_sibling_path(path, directory, segment, CAIRN_GRANTS_KIND);
    if (cairn_fs_overwrites_in_place(cairn_fs_type_at(directory))) {
        table->shared = create(path);
        is_created = table->shared != NULL;
    } else {
        is_created = create_on_host(table, path, segment);
    }
    if (!is_created) {
        CAIRN_DEBUG(DEBUG_JOURNAL, "each write is stopped, since %s cannot be created: %s", path, strerror(errno));
        jn_remove_grant_table(table, directory, segment);
    }
    return is_created;
}

/* The link goes first, since one that leads nowhere means that the table was lost. */
void jn_remove_grant_table(jn_grant_table *table, const char *directory, jn_name segment)
{
    char path[CAIRN_PATH_BYTES];

    (void)unlink(jn_sibling_path(path, directory, segment, CAIRN_GRANTS_KIND));
    if (table->on_host[0] != '\0') {
        (void)unlink(table->on_host);
    }
    if (table->shared != NULL) {
        (void)munmap(table->shared, sizeof *table->shared);
    }
    *table = (jn_grant_table){0};
}

/* Opens a table in /dev/shm, if it is this user's. Any user can make a file of that name once the
 * table is gone. */
static int open_on_host(const char *path, struct stat *about)
{
    int fd = open(path, O_RDWR | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

    if (fd < 0 || fstat(fd, about) != 0 || about->st_uid != geteuid()) {
        cairn_close(&fd);
        errno = ENOENT;
    }
    return fd;
}

static bool read_link(char target[static CAIRN_PATH_BYTES], const char *directory, jn_name segment)
{
    char path[CAIRN_PATH_BYTES];
    const ssize_t length =
        readlink(jn_sibling_path(path, directory, segment, CAIRN_GRANTS_KIND), target, CAIRN_PATH_BYTES - 1);

    target[length > 0 ? length : 0] = '\0';
    return length > 0;
}

int jn_open_grant_table(char path[static CAIRN_PATH_BYTES], const char *directory, jn_name segment)
{
    const int fd = open(jn_sibling_path(path, directory, segment, JN_COLLECTED_KIND), O_RDONLY | O_CLOEXEC);

    if (fd >= 0 || errno != ENOENT) {
        return fd;
    }
    if (read_link(path, directory, segment)) {
        return open_on_host(path, &(struct stat){0});
    }
    return open(jn_sibling_path(path, directory, segment, CAIRN_GRANTS_KIND), O_RDONLY | O_CLOEXEC);
}

bool jn_has_lost_grants(const char *directory, jn_name segment, const jn_header *header)
{
    char path[CAIRN_PATH_BYTES];

    if (!jn_is(segment, "segment") || (header->flags & JN_ENDED) != 0 || !read_link(path, directory, segment)) {
        return false;
    }
    int fd = jn_open_grant_table(path, directory, segment);

    if (fd >= 0) {
        cairn_close(&fd);
        return false;
    }
    CAIRN_DEBUG(DEBUG_JOURNAL, "the last writes of rank %" PRIu32 " are unknown: expected %s of host %s, found none",
                segment.rank, path, header->host);
    return true;
}

/* Copies a table into the journal. The program may have outlived its rank, so its grants are ended
 * first. */
static bool copy_table(int fd, const char *directory, jn_name segment)
{
    char path[CAIRN_PATH_BYTES];
    cairn_grants *shared = map(fd);

    if (shared == NULL) {
        return false;
    }
    for (unsigned i = 0; i < CAIRN_GRANTS; i++) {
        shared->items[i].state &= ~(uint64_t)CAIRN_GRANT_OPEN;
    }
    const cairn_status status =
        cairn_replace_file(jn_sibling_path(path, directory, segment, JN_COLLECTED_KIND), shared, sizeof *shared, NULL);

    (void)munmap(shared, sizeof *shared);
    return status == CAIRN_OK;
}

/* Deals with a table in /dev/shm whose rank is gone. One of this run is moved into the journal. One
 * of another run is removed if it is old. A newer one is not even locked, since that could keep the
 * other run's undo from collecting it. */
static void collect(const char *path, const char *directory, jn_name segment)
{
    char target[CAIRN_PATH_BYTES];
    struct stat about = {0};
    int fd = open_on_host(path, &about);

    if (fd < 0) {
        return;
    }
    const bool is_own =
        about.st_size == sizeof(cairn_grants) && read_link(target, directory, segment) && strcmp(target, path) == 0;
    const bool is_old = about.st_mtime + KEPT_SECONDS < (int64_t)(cairn_wall_ms() / 1000);
    const bool is_left = (is_own || is_old) && cairn_flock(fd, LOCK_EX | LOCK_NB);

    if (is_left && (!is_own || copy_table(fd, directory, segment))) {
        CAIRN_DEBUG(DEBUG_JOURNAL, "%s %s", path, is_own ? "is moved into the journal" : "is abandoned, and removed");
        (void)unlink(path);
    }
    cairn_close(&fd);
}

/* Stands for this host's /dev/shm, of which a container may have its own. */
uint64_t jn_grants_domain(void)
{
    return cairn_place_host() ^ cairn_fs_mount_id(HOST_DIRECTORY);
}

/* Parses a name that create_on_host has made. */
static bool parse_table_name(const char *at, jn_name *segment)
{
    if (!cairn_take_text(&at, HOST_PREFIX) || !cairn_take_u64(&at, &segment->generation)) {
        return false;
    }
    if (!cairn_take_text(&at, "-") || !cairn_take_u64(&at, &segment->attempt)) {
        return false;
    }
    return cairn_take_text(&at, "-") && cairn_take_u32(&at, &segment->rank) &&
           strlen(at) == strlen("-0123456789abcdef");
}

void jn_collect_grants(const char *directory, uint32_t share, uint32_t shares)
{
    char path[CAIRN_PATH_BYTES];

    CAIRN_DIR_EACH(entry, HOST_DIRECTORY) {
        jn_name segment = {0};

        if (parse_table_name(entry.name, &segment) && segment.rank % shares == share) {
            collect(cairn_path_join(path, HOST_DIRECTORY, entry.name), directory, segment);
        }
    }
}
