#include "foundation/rundir/input_files/compare.h"

#include "foundation/base/invariant.h"
#include "foundation/os/file.h"
#include "foundation/os/host/digests.h"
#include "foundation/os/host/file_time.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

/* Stored digests depend on these two. */
#define SAMPLES      16
#define SAMPLE_BYTES ((size_t)1024)

static constexpr uint64_t TWIN_BYTES_MAX = 1 << 20; /* up to this size, equal times prove nothing */

static uint64_t nanoseconds(struct timespec time)
{
    return ((uint64_t)time.tv_sec * 1000000000) + (uint64_t)time.tv_nsec;
}

cairn_file_facts cairn_facts_of(const struct stat *about)
{
    const uint64_t changed = nanoseconds(about->st_ctim);
    const uint64_t identity[] = {about->st_ino, changed};

    return (cairn_file_facts){.size = (uint64_t)about->st_size,
                              .modified_ns = nanoseconds(about->st_mtim),
                              .changed_ns = cairn_file_time_is_settled(changed, cairn_wall_ns()) ? changed : 0,
                              .identity = cairn_digest_of(identity, sizeof identity).low | 1U};
}

bool cairn_facts_need_identity(const cairn_file_facts *facts)
{
    return facts->size > TWIN_BYTES_MAX || !cairn_facts_have_digest(facts);
}

static int failure_of(cairn_status status)
{
    if (status == CAIRN_OK) {
        return 0;
    }
    return status == CAIRN_E_CORRUPT ? EAGAIN : EIO;
}

/* Sets the digest that the other facts call for. EAGAIN: the file is shorter. */
static int take_digest(int fd, const char *path, cairn_file_facts *facts)
{
    char samples[SAMPLES][SAMPLE_BYTES];

    if (!facts->is_sampled || facts->size <= sizeof samples) {
        return failure_of(cairn_digest_start(fd, facts->size, &facts->digest, path, NULL));
    }
    const uint64_t last = facts->size - SAMPLE_BYTES;

    for (uint64_t i = 0; i < SAMPLES; i++) {
        const uint64_t offset = i == SAMPLES - 1 ? last : last / (SAMPLES - 1) * i;
        const ssize_t got = cairn_pread_all(fd, samples[i], SAMPLE_BYTES, offset);

        if (got != (ssize_t)SAMPLE_BYTES) {
            return got < 0 ? EIO : EAGAIN;
        }
    }
    facts->digest = cairn_digest_of(samples, sizeof samples);
    return 0;
}

static int measure_open(int fd, const char *path, cairn_measuring how, cairn_file_facts *facts)
{
    struct stat before;
    struct stat after;

    if (fstat(fd, &before) != 0) { /* NFS has fresh attributes only now */
        return errno;
    }
    *facts = cairn_facts_of(&before);
    if (how.end != 0 && how.end < facts->size) {
        facts->size = how.end;
    }
    facts->is_sampled = how.samples && facts->size > how.digest_bytes;
    const bool is_shared = how.is_input && how.end == 0 && !facts->is_sampled;
    const int failure = is_shared ? failure_of(cairn_host_digest(fd, &before, &facts->digest, path, NULL))
                                  : take_digest(fd, path, facts);

    if (failure != 0) {
        return failure;
    }
    if (fstat(fd, &after) != 0) {
        return errno;
    }
    return after.st_size <= before.st_size && nanoseconds(after.st_mtim) != facts->modified_ns ? EAGAIN : 0;
}

cairn_present_file cairn_file_look_at(const char *path)
{
    cairn_present_file file = {.path = path};
    struct stat about;

    if (stat(path, &about) != 0) {
        file.failure = errno == ENOTDIR ? ENOENT : errno;
    } else if (!S_ISREG(about.st_mode)) {
        file.failure = ENOENT;
    } else {
        file.now = cairn_facts_of(&about);
    }
    return file;
}

int cairn_facts_measure(const char *path, cairn_measuring how, cairn_file_facts *facts)
{
    const cairn_present_file file = cairn_file_look_at(path);

    *facts = file.now;
    if (file.failure != 0 || (facts->size > how.digest_bytes && !how.samples)) {
        return file.failure;
    }
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    const int failure = fd < 0 ? errno : measure_open(fd, path, how, facts);

    cairn_close(&fd);
    return failure;
}

int cairn_facts_measure_link(const char *path, cairn_file_facts *facts)
{
    char text[CAIRN_PATH_BYTES];
    struct stat about;
    const ssize_t length = readlink(path, text, sizeof text);

    if (length < 0 || lstat(path, &about) != 0) {
        return errno == ENOTDIR ? ENOENT : errno;
    }
    *facts = cairn_facts_of(&about);
    facts->digest = cairn_digest_of(text, (size_t)length);
    return 0;
}

static int read_like(const cairn_file_facts *expected, cairn_present_file *file)
{
    cairn_file_facts *const read = &file->read;

    CAIRN_ASSERT(expected->size <= file->now.size);
    if (cairn_facts_have_digest(read) && read->size == expected->size && read->is_sampled == expected->is_sampled) {
        return 0;
    }
    *read = (cairn_file_facts){.size = expected->size, .is_sampled = expected->is_sampled};
    int fd = open(file->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    const int failure = fd < 0 ? errno : take_digest(fd, file->path, read);

    cairn_close(&fd);
    return failure;
}

static cairn_difference difference_of(int failure)
{
    if (failure == EAGAIN) {
        return CAIRN_FILE_CHANGED;
    }
    return failure == ENOENT ? CAIRN_FILE_GONE : CAIRN_FILE_UNREADABLE;
}

cairn_difference cairn_file_compare(const cairn_file_facts *expected, cairn_present_file *file)
{
    const cairn_file_facts *const now = &file->now;
    const bool is_longer = now->size > expected->size;
    const cairn_difference by_time =
        cairn_fs_is_same_time(now->modified_ns, expected->modified_ns) ? CAIRN_FILE_SAME : CAIRN_FILE_RETIMED;

    if (file->failure != 0) {
        return difference_of(file->failure);
    }
    if (now->size < expected->size) {
        return CAIRN_FILE_CHANGED;
    }
    if (!cairn_facts_have_digest(expected)) {
        if (is_longer) {
            return CAIRN_FILE_LONGER;
        }
        return by_time == CAIRN_FILE_SAME && cairn_facts_differ_in_identity(expected, now) ? CAIRN_FILE_TOUCHED
                                                                                           : by_time;
    }
    /* Without an identity, the path may lead to another file, which was made in the same tick of the clock. */
    if (cairn_facts_need_identity(expected) && cairn_facts_are_untouched(expected, now)) {
        return CAIRN_FILE_SAME;
    }
    const int failure = read_like(expected, file);

    if (failure != 0) {
        file->failure = failure == EAGAIN ? 0 : failure;
        return difference_of(failure);
    }
    if (!cairn_digest_equal(file->read.digest, expected->digest)) {
        return CAIRN_FILE_CHANGED;
    }
    if (is_longer) {
        return CAIRN_FILE_GROWN;
    }
    return expected->is_sampled ? by_time : CAIRN_FILE_SAME;
}

cairn_difference cairn_link_compare(const cairn_file_facts *expected, const char *path)
{
    cairn_file_facts now = {0};
    const int failure = cairn_facts_measure_link(path, &now);

    if (failure != 0 && failure != EINVAL) {
        return difference_of(failure);
    }
    return failure == 0 && cairn_digest_equal(now.digest, expected->digest) ? CAIRN_FILE_SAME : CAIRN_FILE_CHANGED;
}

cairn_difference cairn_file_compare_open(const cairn_file_facts *expected, int fd, int *failure)
{
    char link[CAIRN_PATH_BYTES];
    cairn_present_file file = cairn_file_look_at(cairn_proc_path(link, getpid(), "fd/%d", fd));
    const cairn_difference found = cairn_file_compare(expected, &file);

    if (failure != NULL) {
        *failure = file.failure;
    }
    return found;
}
