#include "transparent/image/host/copies.h"

#include "foundation/base/fail.h"
#include "foundation/base/format.h"
#include "foundation/base/pack.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/host/lustre.h"
#include "foundation/os/host/reserve.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/step.h"
#include "transparent/image/host/identity.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define LIST_VERSION   1
#define LIST_MAX_BYTES ((size_t)1 << 28)
#define DIGEST_BYTES   16
#define PIECE_BYTES    ((size_t)1 << 20)
#define NAME_BYTES     80
/* A claim only saves work, so it is safe to pass over one whose copy has not grown for this
 * long. */
#define STALL_TIMEOUT 10.0

const char *cairn_copy_path(char path[static CAIRN_PATH_BYTES], const char *directory, cairn_digest digest)
{
    char name[CAIRN_DIGEST_TEXT_BYTES];

    cairn_digest_print(digest, name);
    return cairn_path_join(path, directory, name);
}

bool cairn_copy_exists(const char *directory, cairn_digest digest, uint64_t size)
{
    char path[CAIRN_PATH_BYTES];
    struct stat about;

    return stat(cairn_copy_path(path, directory, digest), &about) == 0 && (uint64_t)about.st_size == size;
}

/* With the `path` of `to` it leaves the reserve free, also while other ranks copy other files. */
static bool copy_pieces(int from, int to, const char *path)
{
    char *piece = malloc(PIECE_BYTES);
    ssize_t got = piece == NULL ? -1 : 1;

    for (uint64_t done = 0; got > 0; done += (uint64_t)got) {
        got = cairn_pread_all(from, piece, PIECE_BYTES, done);
        if (got > 0 && path != NULL && cairn_reserve_take(to, path, (uint64_t)got, NULL) != CAIRN_OK) {
            errno = ENOSPC;
            got = -1;
        }
        if (got > 0) {
            errno = cairn_write_all(to, piece, (size_t)got) ? cairn_lustre_unpin(to, done, (uint64_t)got) : errno;
            got = errno != 0 ? -1 : got;
        }
    }
    free(piece);
    return got == 0;
}

bool cairn_copy_contents(int from, int to)
{
    return copy_pieces(from, to, NULL);
}

/* "PLACE-PID-NUMBER.part", which no other writer uses. */
static void name_part(char name[static NAME_BYTES])
{
    static atomic_uint number;

    (void)snprintf(name, NAME_BYTES, "%" PRIx64 "-%d-%u.part", cairn_place(), (int)getpid(), number++);
}

static bool has_writer_ended(const char *part)
{
    uint64_t place = 0;
    uint32_t pid = 0;

    return cairn_take_hex(&part, &place) && cairn_take_text(&part, "-") && cairn_take_u32(&part, &pid) &&
           place == cairn_place() && cairn_proc_has_ended(pid);
}

static int create_part(const char *path)
{
    (void)unlink(path); /* that of an earlier process with this id */
    return open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0700);
}

static cairn_status copy(int from, const struct stat *about, const char *part, const char *path, cairn_digest digest,
                         cairn_error *error)
{
    const struct timespec times[] = {{.tv_nsec = UTIME_OMIT}, about->st_mtim};
    cairn_digest found = {0};
    const int fd = create_part(part);

    if (fd < 0) {
        return cairn_fail_errno(error, errno, path, "create");
    }
    cairn_status status = cairn_reserve_take(fd, path, (uint64_t)about->st_size, error);
    if (status == CAIRN_OK) {
        /* A volume that gives all files to one user lets no other set their times. */
        status = copy_pieces(from, fd, path) && (futimens(fd, times) == 0 || errno == EPERM)
                     ? cairn_digest_fd(fd, 0, &found, NULL, path, error)
                     : cairn_fail_errno(error, errno, path, "write");
    }
    if (status == CAIRN_OK && !cairn_digest_equal(found, digest)) {
        status = cairn_fail(error, CAIRN_E_MISMATCH, "it has changed while it was copied");
    }
    return cairn_publish_file(fd, part, path, status, error);
}

static const char *claim_path(char claim[static CAIRN_PATH_BYTES], const char *path, unsigned number)
{
    (void)cairn_path_format(claim, NULL, "%s.claim-%u", path, number);
    return claim;
}

static bool read_claim(const char *claim, char part[static NAME_BYTES])
{
    const ssize_t length = readlink(claim, part, NAME_BYTES - 1);

    part[length > 0 ? length : 0] = '\0';
    return length > 0 && strchr(part, '/') == NULL && strstr(part, ".part") != NULL;
}

/* Removes the claims up to `last`, and what their writers have left. */
static void remove_claims(const char *directory, const char *path, unsigned last)
{
    char claim[CAIRN_PATH_BYTES];
    char part[CAIRN_PATH_BYTES];
    char name[NAME_BYTES];

    for (unsigned number = 0; number <= last; number++) {
        if (read_claim(claim_path(claim, path, number), name)) {
            (void)unlink(cairn_path_join(part, directory, name));
        }
        (void)unlink(claim);
    }
}

typedef enum claim_state { CLAIM_RELEASED, CLAIM_ABANDONED, CLAIM_HELD } claim_state;

static claim_state watch_claim(const char *directory, const char *claim, bool wait)
{
    char part[CAIRN_PATH_BYTES];
    char name[NAME_BYTES];
    double pause = 0.005;
    double grown_at = cairn_monotonic();

    for (off_t size = -1; read_claim(claim, name);) {
        struct stat about;

        if (stat(cairn_path_join(part, directory, name), &about) == 0 && about.st_size != size) {
            size = about.st_size;
            grown_at = cairn_monotonic();
        }
        if (has_writer_ended(name) || cairn_monotonic() - grown_at > STALL_TIMEOUT) {
            return CLAIM_ABANDONED;
        }
        if (!wait) {
            return CLAIM_HELD;
        }
        cairn_sleep(pause);
        pause = pause < 0.5 ? pause * 1.5 : pause;
        cairn_fs_refresh(AT_FDCWD, directory);
    }
    return name[0] == '\0' && errno == ENOENT ? CLAIM_RELEASED : CLAIM_ABANDONED;
}

/* The steps of a script share their copies. Outside a step the path is "", which no call finds. */
static const char *pooled_path(char path[static CAIRN_PATH_BYTES], const char *directory, cairn_digest digest)
{
    char dir[CAIRN_PATH_BYTES];

    if (!cairn_step_locate(cairn_path_join(path, directory, "../../.."), dir, &(uint64_t){0})) {
        path[0] = '\0';
        return path;
    }
    (void)cairn_rundir_path(path, dir, RUNDIR_STEP_COPIES, NULL);
    return cairn_copy_path(path, path, digest);
}

bool cairn_copy_is_lacking(const char *directory, cairn_digest digest, uint64_t size)
{
    char path[CAIRN_PATH_BYTES];
    char name[NAME_BYTES];

    if (cairn_copy_exists(directory, digest, size) || access(pooled_path(path, directory, digest), F_OK) == 0) {
        return false;
    }
    return !read_claim(claim_path(path, cairn_copy_path(path, directory, digest), 0), name);
}

/* The last snapshot of a stop has no reserve, but must not fill the disk in vain either. */
cairn_status cairn_copies_check_space(const char *directory, uint64_t bytes, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char text[CAIRN_RESERVE_TEXT_BYTES];
    cairn_disk_space space;

    if (bytes == 0 || cairn_config_number(CONFIG_DISK_RESERVE, 1.0) <= 0.0) {
        return CAIRN_OK;
    }
    (void)cairn_space_read(directory, &space);
    if (space.bytes.free < bytes) {
        return cairn_fail(error, CAIRN_E_FULL, "%s: No space left: that %s; free some space", directory,
                          cairn_reserve_describe(text, bytes, &space, 0));
    }
    return cairn_reserve_take(-1, cairn_path_join(path, directory, ""), bytes, error);
}

void cairn_copy_remove(const char *directory, cairn_digest digest)
{
    char path[CAIRN_PATH_BYTES];

    (void)unlink(pooled_path(path, directory, digest));
    (void)unlink(cairn_copy_path(path, directory, digest));
}

cairn_status cairn_copy_make(const char *directory, int from, cairn_digest digest, bool wait, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char claim[CAIRN_PATH_BYTES];
    char part[CAIRN_PATH_BYTES];
    char name[NAME_BYTES];
    char pooled[CAIRN_PATH_BYTES];
    struct stat about;
    unsigned number = 0;

    if (fstat(from, &about) != 0) {
        return cairn_fail_errno(error, errno, directory, "read the attributes of the original");
    }
    cairn_copy_path(path, directory, digest);
    if (link(pooled_path(pooled, directory, digest), path) == 0 &&
        cairn_copy_exists(directory, digest, (uint64_t)about.st_size)) {
        return CAIRN_OK;
    }
    name_part(name);
    /* After any other failure of symlink the copy is tried without a claim. */
    while (symlink(name, claim_path(claim, path, number)) != 0 && errno == EEXIST) {
        const claim_state state = watch_claim(directory, claim, wait);

        if (cairn_copy_exists(directory, digest, (uint64_t)about.st_size)) {
            return CAIRN_OK;
        }
        if (state == CLAIM_HELD) {
            return CAIRN_E_BUSY;
        }
        number += state == CLAIM_ABANDONED;
    }
    cairn_status status = CAIRN_OK;
    if (!cairn_copy_exists(directory, digest, (uint64_t)about.st_size)) {
        status = copy(from, &about, cairn_path_join(part, directory, name), path, digest, error);
    }
    /* A process that took this one for dead has made the copy, and removed the part. */
    if (status == CAIRN_E_NOT_FOUND && cairn_copy_exists(directory, digest, (uint64_t)about.st_size)) {
        status = CAIRN_OK;
    }
    if (status == CAIRN_OK) {
        (void)!link(path, pooled);
    }
    remove_claims(directory, path, number);
    return status;
}

static const char *list_path(char path[static CAIRN_PATH_BYTES], const char *directory, cairn_digest id)
{
    char name[CAIRN_DIGEST_TEXT_BYTES];

    cairn_digest_print(id, name);
    (void)cairn_path_format(path, NULL, "%s/list-%s", directory, name);
    return path;
}

static void pack_digest(cairn_pack *pack, cairn_digest digest)
{
    cairn_pack_u64(pack, digest.high);
    cairn_pack_u64(pack, digest.low);
}

static cairn_digest unpack_digest(cairn_unpack *in)
{
    const uint64_t high = cairn_unpack_u64(in);

    return (cairn_digest){high, cairn_unpack_u64(in)};
}

cairn_status cairn_copy_list_write(const char *directory, cairn_digest id, const cairn_digest *digests, size_t count,
                                   cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char part[CAIRN_PATH_BYTES];
    char name[NAME_BYTES];
    cairn_pack list = {0};

    cairn_pack_u32(&list, LIST_VERSION);
    for (size_t i = 0; i < count; i++) {
        pack_digest(&list, digests[i]);
    }
    pack_digest(&list, cairn_digest_of(list.data, list.bytes));
    list_path(path, directory, id);
    name_part(name);
    errno = ENOMEM;
    const int fd = cairn_pack_ok(&list) ? create_part(cairn_path_join(part, directory, name)) : -1;
    const cairn_status status =
        fd < 0 ? cairn_fail_errno(error, errno, path, "create")
               : cairn_publish_file(fd, part, path, cairn_write_at(fd, list.data, list.bytes, 0, path, error), error);
    free(list.data);
    return status;
}

/* Sets *digests to those of the list, to be unpacked. The caller frees *data in any case. */
static cairn_status load_list(const char *path, char **data, cairn_unpack *digests, cairn_error *error)
{
    size_t bytes = 0;
    const cairn_status status = cairn_file_read(path, LIST_MAX_BYTES, data, &bytes, error);

    if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND && status != CAIRN_E_INVALID) {
        return status;
    }
    const size_t body = bytes > DIGEST_BYTES ? bytes - DIGEST_BYTES : 0;
    cairn_unpack seal = {.data = (uint8_t *)*data, .bytes = bytes, .at = body};

    if (body < sizeof(uint32_t) || !cairn_digest_equal(unpack_digest(&seal), cairn_digest_of(*data, body))) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: the list of mapped files is %s", path,
                          status == CAIRN_E_NOT_FOUND ? "missing" : "damaged");
    }
    *digests = (cairn_unpack){.data = (uint8_t *)*data, .bytes = body};
    return cairn_format_check(path, cairn_unpack_u32(digests), LIST_VERSION, error);
}

uint64_t cairn_copy_list_version(const char *directory, cairn_digest id)
{
    char path[CAIRN_PATH_BYTES];
    struct stat about;

    if (stat(list_path(path, directory, id), &about) != 0) {
        return 0;
    }
    const cairn_file_identity identity = cairn_file_identity_of(&about);

    return cairn_digest_of(&identity, sizeof identity).low ^ id.low;
}

cairn_status cairn_copy_list_read(const char *directory, cairn_digest id, cairn_digest *digests, size_t count,
                                  cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char *data = NULL;
    cairn_unpack in = {0};
    cairn_status status = load_list(list_path(path, directory, id), &data, &in, error);

    if (status == CAIRN_OK && cairn_unpack_left(&in) != count * DIGEST_BYTES) {
        status = cairn_fail(error, CAIRN_E_CORRUPT, "%s: the list of mapped files is that of another image", path);
    }
    for (size_t i = 0; i < count && status == CAIRN_OK; i++) {
        digests[i] = unpack_digest(&in);
    }
    free(data);
    return status;
}

static cairn_status verify_list(const char *directory, const char *path, cairn_error *error)
{
    char copy[CAIRN_PATH_BYTES];
    char *data = NULL;
    cairn_unpack in = {0};
    cairn_status status = load_list(path, &data, &in, error);

    while (status == CAIRN_OK && cairn_unpack_left(&in) > 0) {
        const cairn_digest digest = unpack_digest(&in);

        if ((digest.high | digest.low) != 0 && access(cairn_copy_path(copy, directory, digest), F_OK) != 0) {
            status = cairn_fail(error, CAIRN_E_CORRUPT, "%s: the copy of a mapped file is missing", copy);
        }
    }
    free(data);
    return status;
}

static cairn_status verify_copy(const char *path, cairn_digest digest, cairn_error *error)
{
    cairn_digest found = {0};
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    const cairn_status status =
        fd < 0 ? cairn_fail_errno(error, errno, path, "open") : cairn_digest_fd(fd, 0, &found, NULL, path, error);

    cairn_close(&fd);
    return status != CAIRN_OK || cairn_digest_equal(found, digest)
               ? status
               : cairn_fail(error, CAIRN_E_CORRUPT, "%s: the copy of a mapped file is damaged", path);
}

cairn_status cairn_copies_verify(const char *directory, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_names list;
    cairn_status status = cairn_dir_list(directory, NULL, &list, error);

    for (size_t i = 0; i < list.count && status == CAIRN_OK; i++) {
        const char *name = list.names[i];
        cairn_digest digest;

        if (cairn_starts_with(name, "list-")) {
            status = verify_list(directory, cairn_path_join(path, directory, name), error);
        } else if (strlen(name) == CAIRN_DIGEST_TEXT_BYTES - 1 && cairn_digest_parse(name, &digest)) {
            status = verify_copy(cairn_path_join(path, directory, name), digest, error);
        }
    }
    status = list.count == 0 && status == CAIRN_E_NOT_FOUND ? CAIRN_OK : status;
    cairn_names_free(&list);
    return status;
}
