/* A program may open one file in each of its steps, and the run directory may be on a file server. So
 * a process remembers the digests of its recent records, and writes none of them again.
 *
 * The log is opened for each record, since the program may close descriptors that it does not know.
 * System calls are made directly, as the C library's names lead to wrappers.c. */
#include "transparent/opens/record.h"

#include "foundation/base/array.h"
#include "foundation/os/path.h"
#include "foundation/rundir/input_files/opens.h"
#include "foundation/rundir/input_files/places.h"

#define XXH_INLINE_ALL
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/utsname.h>
#include <unistd.h>
#include <xxhash.h>

#define DIGEST_BYTES (1 << 20) /* the program waits while a file is digested */
#define PIECE_BYTES  8192
#define REMEMBERED   4096
#define IN_SETUP     UINT64_MAX

/* These are set before main. Nothing is recorded while `log_path` is empty. */
static char log_path[CAIRN_PATH_BYTES];
static char workdir[CAIRN_PATH_BYTES];
static char run_dir[CAIRN_PATH_BYTES];

static _Atomic uint64_t last_cut = IN_SETUP;
static _Atomic uint64_t remembered[REMEMBERED];

typedef struct names {
    char given[CAIRN_PATH_BYTES], real[CAIRN_PATH_BYTES];
} names;

/* ---------------------------------------------------------------- which files count */

/* The launcher makes these files for the ranks, in a temporary directory that may be the working one. */
static bool is_of_launcher(const char *path)
{
    return cairn_place_is_in_session(path) || strstr(path, "/cairn-mpi-") != NULL ||
           strstr(path, "/prterun.") != NULL || strstr(path, "/prted.") != NULL;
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

static bool make_absolute(char absolute[static CAIRN_PATH_BYTES], int base, const char *path)
{
    char link[CAIRN_PATH_BYTES];

    while (path != NULL && path[0] == '.' && path[1] == '/' && path[2] != '/') {
        path += 2;
    }
    if (path != NULL && (base == AT_FDCWD || path[0] == '/')) {
        return cairn_path_absolute(absolute, path, NULL) == CAIRN_OK;
    }
    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", base);
    if (realpath(link, absolute) == NULL) {
        return false;
    }
    return path == NULL || cairn_path_format(absolute, NULL, "%s/%s", absolute, path) == CAIRN_OK;
}

/* Returns false if there is no such file of the user's. Most others cost no system call. */
static bool locate(names *file, int base, const char *path, bool is_read)
{
    if (log_path[0] == '\0' || !make_absolute(file->given, base, path)) {
        return false;
    }
    if (is_read && cairn_place_source_of(file->given, file->real) != file->given) {
        memcpy(file->given, file->real, sizeof file->given);
    }
    return is_of_user(file->given) && realpath(file->given, file->real) != NULL && is_of_user(file->real);
}

/* ---------------------------------------------------------------- records */

static bool is_new(const cairn_open_record *record, const names *file)
{
    const uint64_t key = XXH3_64bits_withSeed(file->given, strlen(file->given), XXH3_64bits(record, sizeof *record));
    const uint64_t whole = XXH3_64bits_withSeed(file->real, strlen(file->real), key);
    _Atomic uint64_t *const slot = &remembered[whole % REMEMBERED];
    const bool is_known = *slot == whole;

    *slot = whole;
    return !is_known;
}

static cairn_digest digest_of(const char *path, uint64_t size)
{
    const long fd = syscall(SYS_openat, AT_FDCWD, path, O_RDONLY | O_CLOEXEC);
    char piece[PIECE_BYTES];
    XXH3_state_t state;
    uint64_t bytes = 0;

    if (fd < 0) {
        return (cairn_digest){0};
    }
    XXH3_INITSTATE(&state);
    (void)XXH3_128bits_reset(&state);
    for (long got = 0; bytes <= size && (got = syscall(SYS_read, fd, piece, sizeof piece)) > 0;) {
        (void)XXH3_128bits_update(&state, piece, (size_t)got);
        bytes += (uint64_t)got;
    }
    (void)syscall(SYS_close, fd);
    const XXH128_hash_t hash = XXH3_128bits_digest(&state);

    return bytes == size ? (cairn_digest){hash.high64, hash.low64} : (cairn_digest){0};
}

static struct iovec name_of(char *path)
{
    const size_t length = strlen(workdir);
    char *const name = cairn_path_is_within(path, workdir) && path[length] == '/' ? path + length + 1 : path;

    return (struct iovec){name, strlen(name) + 1};
}

static void append(cairn_open_record record, names *file)
{
    const struct iovec parts[] = {{&record, sizeof record}, name_of(file->given), name_of(file->real)};
    const long fd = syscall(SYS_openat, AT_FDCWD, log_path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);

    if (fd >= 0) {
        (void)syscall(SYS_writev, fd, parts, CAIRN_COUNT_OF(parts));
        (void)syscall(SYS_close, fd);
    }
}

static void note_contents(int base, const char *path, cairn_open_kind kind, uint64_t number)
{
    cairn_open_record record = {.mark = CAIRN_OPENS_MARK, .kind = kind, .number = number};
    struct stat about;
    names file;

    if (!locate(&file, base, path, true) || stat(file.real, &about) != 0 || !S_ISREG(about.st_mode)) {
        return;
    }
    record.size = (uint64_t)about.st_size;
    record.modified_ns = ((uint64_t)about.st_mtim.tv_sec * 1000000000) + (uint64_t)about.st_mtim.tv_nsec;
    if (!is_new(&record, &file)) {
        return;
    }
    if (record.size <= DIGEST_BYTES) {
        record.digest = digest_of(file.real, record.size);
    }
    append(record, &file);
}

void cairn_opens_note_read(int base, const char *path)
{
    const int saved = errno;
    const uint64_t cut = last_cut;

    if (cut == IN_SETUP) {
        note_contents(base, path, CAIRN_OPEN_SETUP, 0);
    } else {
        note_contents(base, path, CAIRN_OPEN_STEP, cut);
    }
    errno = saved;
}

void cairn_opens_note_change(int base, const char *path)
{
    const cairn_open_record record = {.mark = CAIRN_OPENS_MARK, .kind = CAIRN_OPEN_CHANGE};
    const int saved = errno;
    names file;

    if (locate(&file, base, path, false) && is_new(&record, &file)) {
        append(record, &file);
    }
    errno = saved;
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

__attribute__((constructor)) static void begin(void)
{
    const char *const directory = getenv("CAIRN_OPENS");
    const char *const base = getenv("CAIRN_OPENS_BASE");
    const char *const phase = getenv("CAIRN_OPENS_CUT");
    const char *const launch = getenv("CAIRN_LAUNCH");
    const char *const dir = getenv("CAIRN_DIR");
    const int saved = errno;
    char program[CAIRN_PATH_BYTES];
    struct utsname host;

    if (directory == NULL || base == NULL || phase == NULL || launch == NULL || dir == NULL) {
        return;
    }
    if (realpath(base, workdir) != NULL && realpath(dir, run_dir) != NULL && uname(&host) == 0) {
        (void)cairn_path_format(log_path, NULL, "%s/%s", directory, host.nodename);
    }
    last_cut = strtoull(phase, NULL, 10);
    if (last_cut == IN_SETUP && realpath("/proc/self/exe", program) != NULL) {
        note_contents(AT_FDCWD, program, CAIRN_OPEN_PROGRAM, strtoull(launch, NULL, 10));
    }
    errno = saved;
}
