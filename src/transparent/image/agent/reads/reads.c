/* An open must cost little more than without Cairn, so this makes no system call as a rule: the
 * working directory is remembered, and the owner resolves the paths and examines the files. */
#include "transparent/image/agent/reads/reads.h"

#include "transparent/image/agent/parts.h"

#include <fcntl.h>
#include <linux/futex.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#define RECENT_PATHS 1024
#define NAMED_NS     10000000 /* a tenth of the time that the owner may take to resolve a path */

/* The hashes of paths that the owner knows. It drops the repetitions that pass. */
static _Atomic uint64_t recent[RECENT_PATHS];
/* The same for paths that this process has opened, with their counts in the lowest byte. */
static _Atomic uint64_t counts[RECENT_PATHS];
static _Atomic uint64_t cuts; /* is part of each hash, so that a cut outdates them all */

/* Threads that fill it at once write the same. */
static struct {
    _Atomic uint32_t changes;
    _Atomic uint64_t known_at; /* the moment for which the rest holds; 0: none */
    size_t length;
    uint64_t hash;
    char path[CAIRN_READ_LONG_BYTES]; /* ends with a slash */
} working;

static cairn_reads *find_reads(void)
{
    cairn_tree_control *const control = cairn_agent_attach();

    return control != NULL && control->notes_reads ? &control->reads : NULL;
}

static __attribute__((noinline)) bool learn_working_directory(uint64_t moment)
{
    char path[sizeof working.path] = "";
    const long length = CAIRN_SYSTEM_CALL(SYS_getcwd, path, sizeof path);

    if (length <= 0 || path[0] != '/') {
        return false;
    }
    path[length - 1] = '/';
    memcpy(working.path, path, (size_t)length);
    working.length = (size_t)length;
    working.hash = XXH3_64bits(path, (size_t)length);
    /* A child of vfork has this memory, and a directory of its own. */
    working.known_at = cairn_agent_pid() == cairn_self.pid ? moment : 0;
    return true;
}

static bool know_working_directory(void)
{
    const uint64_t moment = ((uint64_t)cairn_self.restores << 32U) + working.changes + 1;

    return working.known_at == moment || learn_working_directory(moment);
}

static void ring(cairn_reads *reads)
{
    reads->bell++;
    (void)CAIRN_SYSTEM_CALL(SYS_futex, &reads->bell, FUTEX_WAKE, 1);
}

/* Returns false if no slot is free. A restore brings other slots, so no cut may come in between. */
static bool put(cairn_reads *reads, size_t prefix, const char *path, size_t length, uint64_t time, uint8_t full)
{
    const bool is_short = prefix + length < CAIRN_READ_SHORT_BYTES;
    const uint32_t count = is_short ? CAIRN_READS_SHORT : CAIRN_READS_LONG;
    bool is_put = false;

    cairn_agent_defer();
    for (uint32_t tried = 0, first = reads->next++; tried < count && !is_put; tried++) {
        const uint32_t index =
            is_short ? (first + tried) % CAIRN_READS_SHORT : CAIRN_READS_SHORT + ((first + tried) % CAIRN_READS_LONG);
        uint8_t state = CAIRN_READ_FREE;

        is_put = atomic_compare_exchange_strong(&reads->states[index], &state, CAIRN_READ_TAKEN);
        if (is_put) {
            const cairn_read_slot slot = cairn_read_slot_at(reads, index);

            (void)*(volatile uint64_t *)slot.time; /* unlike a write, this maps many pages at once */
            *slot.time = time;
            memcpy(mempcpy(slot.path, working.path, prefix), path, length + 1);
            atomic_store_explicit(&reads->states[index], full, memory_order_release);
        }
        if (is_put && first % CAIRN_READS_PER_BELL == CAIRN_READS_PER_BELL - 1) {
            ring(reads);
        }
    }
    cairn_agent_allow();
    return is_put;
}

/* Not by the program's clock_gettime, which a library such as libfaketime may have replaced. */
uint64_t cairn_reads_time(void)
{
    struct timespec now = {0};

    (void)CAIRN_NEXT(clock_gettime)(CLOCK_REALTIME, &now);
    return ((uint64_t)now.tv_sec * 1000000000) + (uint64_t)now.tv_nsec;
}

static void report(cairn_reads *reads, size_t prefix, const char *path, size_t length, uint64_t time, uint8_t state)
{
    while (!put(reads, prefix, path, length, time, state)) {
        ring(reads);
        cairn_system_nap();
    }
}

static void note(cairn_reads *reads, const char *path, uint8_t state)
{
    const bool is_relative = path[0] != '/';

    if (is_relative ? !know_working_directory() : strncmp(path, "/proc/", strlen("/proc/")) == 0) {
        return;
    }
    const size_t prefix = is_relative ? working.length : 0;
    const size_t length = strlen(path);
    const uint64_t hash =
        XXH3_64bits(path, length) + (4 * cuts) + (state - CAIRN_READ_FULL) + (is_relative ? working.hash : 0);

    if (recent[hash % RECENT_PATHS] == hash || prefix + length >= CAIRN_READ_LONG_BYTES) {
        return;
    }
    report(reads, prefix, path, length, cairn_reads_time(), state);
    atomic_store_explicit(&recent[hash % RECENT_PATHS], hash, memory_order_release);
}

/* Only the kernel knows where a descriptor leads. Returns the length of the path, or 0. */
static size_t ask_for_name(int fd, char path[static CAIRN_READ_LONG_BYTES])
{
    char link[48] = "/proc/thread-self/fd/";

    *cairn_agent_digits(link + strlen(link), fd) = '\0';
    path[0] = '\0';
    const long length = CAIRN_SYSTEM_CALL(SYS_readlinkat, AT_FDCWD, link, path, CAIRN_READ_LONG_BYTES);

    return length > 0 && path[0] == '/' ? (size_t)length : 0;
}

/* Asking takes longer than an open, so the last answer serves for a moment while the directory is
 * unchanged. */
static size_t name_directory(int fd, uint64_t now, char path[static CAIRN_READ_LONG_BYTES])
{
    static struct {
        _Atomic bool is_held;
        struct stat about;
        uint64_t time;
        size_t length;
        char path[CAIRN_READ_LONG_BYTES];
    } last;
    struct stat about = {0};

    if (CAIRN_SYSTEM_CALL(SYS_fstat, fd, &about) != 0 || atomic_exchange(&last.is_held, true)) {
        return ask_for_name(fd, path);
    }
    if (now - last.time > NAMED_NS || about.st_dev != last.about.st_dev || about.st_ino != last.about.st_ino ||
        about.st_ctim.tv_nsec != last.about.st_ctim.tv_nsec) {
        last.about = about;
        last.time = now;
        last.length = ask_for_name(fd, last.path);
    }
    const size_t length = last.length;

    memcpy(path, last.path, length);
    last.is_held = false;
    return length;
}

static __attribute__((noinline)) void note_below(cairn_reads *reads, int directory, const char *name, uint8_t state)
{
    char path[CAIRN_READ_LONG_BYTES];
    const size_t length = name_directory(directory, cairn_reads_time(), path);

    if (length > 0 && length + 1 + strlen(name) < sizeof path) {
        (void)stpcpy(stpcpy(path + length, length > 1 ? "/" : ""), name);
        note(reads, path, state);
    }
}

static void note_at(int directory, const char *path, uint8_t state)
{
    cairn_reads *const reads = find_reads();

    if (reads != NULL && (directory == AT_FDCWD || path[0] == '/')) {
        note(reads, path, state);
    } else if (reads != NULL) {
        note_below(reads, directory, path, state);
    }
}

void cairn_reads_opened(int directory, const char *path, bool has_passed)
{
    note_at(directory, path, has_passed ? CAIRN_READ_PASSED : CAIRN_READ_FULL);
}

/* `ls -l` only shows a link's text, as it shows sizes and times. No call tells it from `readlink` or
 * `cp -a`, which pass the text on to be followed. */
void cairn_reads_followed(int directory, const char *path)
{
    if (!cairn_read_is_of_software(path) && strcmp(program_invocation_short_name, "ls") != 0) {
        note_at(directory, path, CAIRN_READ_FOLLOWED);
    }
}

void cairn_reads_report_end(int fd, uint8_t state, uint64_t size)
{
    cairn_reads *const reads = find_reads();
    char path[CAIRN_READ_LONG_BYTES];
    const size_t length = reads != NULL ? ask_for_name(fd, path) : 0;

    if (length == 0 || length >= sizeof path) {
        return;
    }
    path[length] = '\0';
    if (!cairn_read_is_of_software(path)) {
        report(reads, 0, path, length, size, state);
    }
}

/* A count that is lost only makes the journal see more opens. */
bool cairn_reads_is_frequent(const char *path)
{
    const uint64_t place = path[0] != '/' ? working.changes : 0;
    const uint64_t hash = XXH3_64bits_withSeed(path, strlen(path), (cuts << 32U) + place);
    const uint64_t known = counts[hash % RECENT_PATHS];
    const uint64_t count = known >> 8U == hash >> 8U ? known & UINT8_MAX : 0;

    if (count < CAIRN_READS_COUNTED) {
        counts[hash % RECENT_PATHS] = (hash >> 8U << 8U) + count + 1;
    }
    return count >= CAIRN_READS_COUNTED;
}

uint64_t cairn_reads_cuts(void)
{
    return cuts;
}

void cairn_reads_forget(void)
{
    cuts++;
}

/* The journal sees each execve and each library. But the kernel opens a script's interpreter itself, and
 * names it in the first argument. */
__attribute__((constructor)) static void note_interpreter(void)
{
    const int error_number = errno;
    const char *const name = program_invocation_name;

    if (name != NULL && strchr(name, '/') != NULL) {
        cairn_reads_opened(AT_FDCWD, name, false);
    }
    errno = error_number;
}

CAIRN_WRAPPER int chdir(const char *path)
{
    char buffer[CAIRN_PROC_PATH_BYTES];

    if (cairn_is_readable(path, 1)) { /* afterwards a relative path means another */
        cairn_reads_followed(AT_FDCWD, path);
    }
    const int result = CAIRN_NEXT(chdir)(cairn_paths_translate(path, buffer));

    working.changes++;
    return result;
}

CAIRN_WRAPPER int fchdir(int fd)
{
    const int result = CAIRN_NEXT(fchdir)(fd);

    working.changes++;
    return result;
}
