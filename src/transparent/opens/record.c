/* A program may open one file in each of its steps, and the run directory may be on a file server. So
 * a process remembers the digests of its recent records, and writes none of them again.
 *
 * Closing a file would release the program's locks on it. So a file is read through the program's own
 * descriptor, and is otherwise opened only with O_PATH. The log is opened for each record, since the
 * program may close descriptors that it does not know.
 *
 * System calls are made directly, as the C library's names lead to wrappers.c. */
#include "transparent/opens/record.h"

#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/rundir/input_files/opens.h"
#include "foundation/rundir/input_files/places.h"

#define XXH_INLINE_ALL
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/utsname.h>
#include <time.h>
#include <unistd.h>
#include <xxhash.h>

/* The program waits while a file is digested, so a larger one is not. */
#define SETUP_DIGEST_BYTES (16 << 20)
#define STEP_DIGEST_BYTES  (1 << 20)
#define PIECE_BYTES        65536
#define REMEMBERED         4096
#define IN_SETUP           UINT64_MAX

/* These are set before main. Nothing is recorded while `log_path` is empty. */
static char log_path[CAIRN_PATH_BYTES];
static char whole_mark[CAIRN_PATH_BYTES];
static char lost_mark[CAIRN_PATH_BYTES];
static char workdir[CAIRN_PATH_BYTES];
static char run_dir[CAIRN_PATH_BYTES];

static _Atomic uint64_t last_cut = IN_SETUP;
static _Atomic uint64_t remembered[REMEMBERED];

/* ---------------------------------------------------------------- memory */

/* All that is too large for the stack of a small thread or a signal handler. */
typedef struct scratch {
    XXH3_state_t state;
    bool is_given_absolute;
    char given[CAIRN_PATH_BYTES], real[CAIRN_PATH_BYTES];
    char piece[PIECE_BYTES];
} scratch;

static _Atomic(scratch *) unused_scratch;

static scratch *take_scratch(void)
{
    scratch *const kept = atomic_exchange(&unused_scratch, NULL);

    if (kept != NULL) {
        return kept;
    }
    const long address =
        syscall(SYS_mmap, NULL, sizeof(scratch), PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1L, 0L);

    return address != -1 ? (scratch *)address : NULL; /* NOLINT(performance-no-int-to-ptr) */
}

static void give_back(scratch *s)
{
    scratch *const other = atomic_exchange(&unused_scratch, s);

    if (other != NULL) {
        (void)syscall(SYS_munmap, other, sizeof *other);
    }
}

/* ---------------------------------------------------------------- names */

/* The launcher makes these files for the ranks, in a temporary directory that may be the working one, or in
 * Slurm's spool directory, which may be anywhere. */
static bool is_of_launcher(const char *path)
{
    return cairn_place_is_in_session(path) || strstr(path, "/cairn-mpi-") != NULL ||
           strstr(path, "/prterun.") != NULL || strstr(path, "/prted.") != NULL ||
           strstr(path, "/pmix_dstor_") != NULL || strstr(path, "/pmix-gds-") != NULL;
}

static bool is_of_user(const char *path)
{
    if (cairn_path_is_within(path, run_dir) && !cairn_path_is_within(workdir, run_dir)) {
        return false;
    }
    if (!cairn_path_is_within(path, workdir) &&
        (cairn_path_is_within(path, "/proc") || cairn_path_is_within(path, "/dev") || cairn_place_is_package(path))) {
        return false;
    }
    return !cairn_place_is_system(workdir, path) && !cairn_place_is_temporary(workdir, path) &&
           !cairn_place_is_cache(workdir, path) && !is_of_launcher(path);
}

static bool find_path_of(int fd, char path[static CAIRN_PATH_BYTES])
{
    char link[] = "/proc/self/fd/2147483647";
    size_t end = strlen("/proc/self/fd/") + 1;

    for (int rest = fd; rest >= 10; rest /= 10) { /* snprintf would need a large stack */
        end++;
    }
    link[end] = '\0';
    for (int rest = fd; link[--end] != '/'; rest /= 10) {
        link[end] = (char)('0' + (rest % 10));
    }
    const long length = syscall(SYS_readlinkat, AT_FDCWD, link, path, CAIRN_PATH_BYTES - 1);

    path[length > 0 ? length : 0] = '\0';
    return path[0] == '/';
}

static bool extend(char path[static CAIRN_PATH_BYTES], const char *text, size_t bytes)
{
    const size_t length = strlen(path);

    if (length + bytes >= CAIRN_PATH_BYTES) {
        return false;
    }
    memcpy(path + length, text, bytes);
    path[length + bytes] = '\0';
    return true;
}

static bool set_given(scratch *s, int base, const char *path)
{
    s->is_given_absolute = path[0] == '/';
    s->given[0] = '\0';
    while (path[0] == '.' && path[1] == '/' && path[2] != '/') {
        path += 2;
    }
    if (!s->is_given_absolute) {
        const bool has_base =
            base == AT_FDCWD ? syscall(SYS_getcwd, s->given, sizeof s->given) > 0 : find_path_of(base, s->given);

        if (!has_base || (s->given[1] != '\0' && !extend(s->given, "/", 1))) {
            return false;
        }
    }
    return extend(s->given, path, strlen(path));
}

/* ---------------------------------------------------------------- records */

static bool is_new(const cairn_open_record *record, const struct stat *about, const char *given)
{
    const uint64_t file[] = {record->kind,        record->number, record->size,
                             record->modified_ns, about->st_dev,  about->st_ino};
    const uint64_t key = XXH64(given, strlen(given), XXH64(file, sizeof file, 0));

    return atomic_exchange(&remembered[key % REMEMBERED], key) != key;
}

static cairn_digest digest_of(scratch *s, int fd, uint64_t size)
{
    uint64_t bytes = 0;

    XXH3_INITSTATE(&s->state);
    (void)XXH3_128bits_reset(&s->state);
    while (bytes < size) {
        const long got = syscall(SYS_pread64, fd, s->piece, sizeof s->piece, bytes);

        if (got <= 0) {
            break;
        }
        (void)XXH3_128bits_update(&s->state, s->piece, (size_t)got);
        bytes += (uint64_t)got;
    }
    const XXH128_hash_t hash = XXH3_128bits_digest(&s->state);

    return bytes == size ? (cairn_digest){hash.high64, hash.low64} : (cairn_digest){0};
}

static struct iovec name_of(char *path, bool stays_absolute)
{
    const size_t length = strlen(workdir);
    const bool is_below = cairn_path_is_within(path, workdir) && path[length] == '/';
    char *const name = is_below && !stays_absolute ? path + length + 1 : path;

    return (struct iovec){name, strlen(name) + 1};
}

static bool append(cairn_open_record record, scratch *s)
{
    const struct iovec parts[] = {
        {&record, sizeof record}, name_of(s->given, s->is_given_absolute), name_of(s->real, false)};
    const long fd = syscall(SYS_openat, AT_FDCWD, log_path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);

    if (fd < 0) {
        return false;
    }
    const long written = syscall(SYS_writev, fd, parts, CAIRN_COUNT_OF(parts));

    return syscall(SYS_close, fd) == 0 && written == (long)(sizeof record + parts[1].iov_len + parts[2].iov_len);
}

/* `s->given` is set, and leads to `fd`. Returns whether that is a file with any bytes. */
static bool note_contents(scratch *s, int fd, cairn_open_record record)
{
    struct stat about;

    if (fstat(fd, &about) != 0 || !S_ISREG(about.st_mode)) {
        return false;
    }
    record.size = (uint64_t)about.st_size;
    record.modified_ns = ((uint64_t)about.st_mtim.tv_sec * 1000000000) + (uint64_t)about.st_mtim.tv_nsec;
    if (!is_new(&record, &about, s->given) || !find_path_of(fd, s->real) || !is_of_user(s->real)) {
        return record.size > 0;
    }
    if (record.size <= (record.kind == CAIRN_OPEN_STEP ? STEP_DIGEST_BYTES : SETUP_DIGEST_BYTES)) {
        record.digest = digest_of(s, fd, record.size);
    }
    if (!append(record, s)) { /* a rename works on a full disk */
        (void)syscall(SYS_renameat, AT_FDCWD, whole_mark, AT_FDCWD, lost_mark);
    }
    return record.size > 0;
}

/* For a file that the program has not opened itself, and so has not locked. */
static void note_unopened(scratch *s, cairn_open_record record)
{
    const long fd = is_of_user(s->given) ? syscall(SYS_openat, AT_FDCWD, s->given, O_RDONLY | O_CLOEXEC) : -1;

    if (fd >= 0) {
        (void)note_contents(s, (int)fd, record);
        (void)syscall(SYS_close, fd);
    }
}

bool cairn_opens_note_read(int base, const char *path, int fd)
{
    const int saved = errno;
    const uint64_t cut = last_cut;
    const cairn_open_record record = {.mark = CAIRN_OPENS_MARK,
                                      .kind = cut == IN_SETUP ? CAIRN_OPEN_SETUP : CAIRN_OPEN_STEP,
                                      .number = cut == IN_SETUP ? 0 : cut};
    scratch *const s = log_path[0] != '\0' ? take_scratch() : NULL;
    bool has_bytes = true;

    if (s != NULL && set_given(s, base, path)) {
        if (cairn_place_source_of(s->given, s->real) != s->given) {
            memcpy(s->given, s->real, sizeof s->given);
            note_unopened(s, record);
        } else if (is_of_user(s->given)) {
            has_bytes = note_contents(s, fd, record);
        }
    }
    if (s != NULL) {
        give_back(s);
    }
    errno = saved;
    return has_bytes;
}

/* The time is no part of what makes a record new, since the first listing counts. */
void cairn_opens_note_listing(int base, const char *path)
{
    const int saved = errno;
    cairn_open_record record = {.mark = CAIRN_OPENS_MARK, .kind = CAIRN_OPEN_LISTING};
    scratch *const s = log_path[0] != '\0' && last_cut == IN_SETUP ? take_scratch() : nullptr;
    struct stat about;
    struct timespec now;

    if (s == nullptr) {
        return;
    }
    const long fd = syscall(SYS_openat, base, path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    const bool is_found = fd >= 0 && fstat((int)fd, &about) == 0 && find_path_of((int)fd, s->real);

    if (is_found && is_of_user(s->real) && is_new(&record, &about, s->real) && extend(s->real, "/", 1)) {
        (void)clock_gettime(CLOCK_REALTIME, &now);
        record.number = ((uint64_t)now.tv_sec * 1000000000) + (uint64_t)now.tv_nsec;
        memcpy(s->given, s->real, sizeof s->given);
        s->is_given_absolute = false;
        (void)append(record, s);
    }
    if (fd >= 0) {
        (void)syscall(SYS_close, fd);
    }
    give_back(s);
    errno = saved;
}

/* `s->given` is set. A call on a directory that is not moved has failed, or concerns only an empty one. */
static void note_changed(scratch *s, int fd, cairn_opens_reach reach)
{
    const cairn_open_record record = {.mark = CAIRN_OPENS_MARK, .kind = CAIRN_OPEN_CHANGE};
    struct stat about;

    if (fstat(fd, &about) != 0 || (S_ISDIR(about.st_mode) && reach != CAIRN_OPENS_TREE)) {
        return;
    }
    if (!is_new(&record, &about, s->given) || !find_path_of(fd, s->real) || !is_of_user(s->real)) {
        return;
    }
    if (reach == CAIRN_OPENS_CONTENTS) { /* a link stays as it is */
        memcpy(s->given, s->real, sizeof s->given);
        s->is_given_absolute = false;
    }
    (void)append(record, s);
}

void cairn_opens_note_change(int base, const char *path, cairn_opens_reach reach)
{
    const int saved = errno;
    const int flags = O_PATH | O_CLOEXEC | (reach == CAIRN_OPENS_CONTENTS ? 0 : O_NOFOLLOW);
    scratch *const s = log_path[0] != '\0' && path != NULL ? take_scratch() : NULL;

    if (s != NULL) {
        const bool counts = set_given(s, base, path) && is_of_user(s->given);
        const long fd = counts ? syscall(SYS_openat, base, path, flags) : -1;

        if (fd >= 0) {
            note_changed(s, (int)fd, reach);
            (void)syscall(SYS_close, fd);
        }
        give_back(s);
    }
    errno = saved;
}

void cairn_opens_note_write(int fd)
{
    const int saved = errno;
    scratch *const s = log_path[0] != '\0' ? take_scratch() : NULL;

    if (s != NULL) {
        if (find_path_of(fd, s->given)) {
            note_changed(s, fd, CAIRN_OPENS_CONTENTS);
        }
        give_back(s);
    }
    errno = saved;
}

uint64_t cairn_opens_key_of(int fd)
{
    const int saved = errno;
    struct stat about;
    const bool is_regular = log_path[0] != '\0' && fstat(fd, &about) == 0 && S_ISREG(about.st_mode);
    scratch *const s = is_regular ? take_scratch() : NULL;
    uint64_t key = 0;

    if (s != NULL) {
        if (find_path_of(fd, s->real) && is_of_user(s->real)) {
            const struct iovec name = name_of(s->real, false);

            key = XXH64(name.iov_base, name.iov_len, 0);
        }
        give_back(s);
    }
    errno = saved;
    return key;
}

/* ---------------------------------------------------------------- the process */

__attribute__((visibility("default"))) void cairn_opens_cut(uint64_t attempt);

/* A program that a step starts has no safe point. The variable tells it that the setup is over, but
 * setenv is not safe beside other threads, so the text that the supervisor has given is overwritten. */
void cairn_opens_cut(uint64_t attempt)
{
    char *const phase = getenv("CAIRN_OPENS_CUT");

    last_cut = attempt;
    if (phase != NULL) {
        (void)snprintf(phase, strlen(phase) + 1, "%0*llu", (int)strlen(phase), (unsigned long long)attempt);
    }
}

static void note_program(uint64_t launch)
{
    scratch *const s = take_scratch();

    if (s == NULL) {
        return;
    }
    s->is_given_absolute = false;
    if (realpath("/proc/self/exe", s->given) != NULL) {
        note_unopened(s, (cairn_open_record){.mark = CAIRN_OPENS_MARK, .kind = CAIRN_OPEN_PROGRAM, .number = launch});
    }
    give_back(s);
}

__attribute__((constructor)) static void begin(void)
{
    const char *const directory = getenv("CAIRN_OPENS");
    const char *const base = getenv("CAIRN_OPENS_BASE");
    const char *const phase = getenv("CAIRN_OPENS_CUT");
    const char *const launch = getenv("CAIRN_LAUNCH");
    const char *const dir = getenv("CAIRN_DIR");
    const int saved = errno;
    struct utsname host;

    if (directory == NULL || base == NULL || phase == NULL || launch == NULL || dir == NULL) {
        return;
    }
    last_cut = strtoull(phase, NULL, 10);
    if (realpath(base, workdir) != NULL && realpath(dir, run_dir) != NULL && uname(&host) == 0) {
        (void)cairn_path_join(whole_mark, directory, CAIRN_OPENS_WHOLE);
        (void)cairn_path_join(lost_mark, directory, CAIRN_OPENS_LOST);
        (void)cairn_path_join(log_path, directory, host.nodename);
    }
    if (log_path[0] != '\0' && last_cut == IN_SETUP) {
        note_program(strtoull(launch, NULL, 10));
    }
    errno = saved;
}
