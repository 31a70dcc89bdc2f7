/* The processes of one host append to one file, each line by one write. No descriptor stays open: so
 * none is inherited or saved, and on NFS each line reaches the server at once. No lock is held during
 * a system call, because with --undo-files another thread may have to answer that call. */
#include "foundation/os/debug_log.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/limits.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/time.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#define LINE_BYTES 2048
#define HELD_BYTES 32768
#define OLD_SUFFIX ".old"
#define NO_RANK    (-1)

unsigned cairn_debug_topics;

static const char *const names[] = {
    [DEBUG_SNAPSHOT] = "snapshot", [DEBUG_RESTORE] = "restore", [DEBUG_JOURNAL] = "journal",
    [DEBUG_FAILURE] = "failure",   [DEBUG_LAUNCH] = "launch",   [DEBUG_STEPS] = "steps",
    [DEBUG_BATCH] = "batch",       [DEBUG_MESSAGE] = "message"};

static char writer[CAIRN_HOST_NAME_BYTES + 32]; /* "HOST NAME" */
static _Atomic int64_t rank = NO_RANK;          /* twice its number, plus 1 for a spare */

static struct {
    atomic_bool is_open; /* the other fields do not change afterwards */
    char path[CAIRN_PATH_BYTES];
    uint64_t limit;
} file;

/* The lines that were written before the file was known. */
static struct {
    size_t bytes, dropped;
    char text[HELD_BYTES];
} held;
static pthread_mutex_t held_lock = PTHREAD_MUTEX_INITIALIZER;

/* ---------------------------------------------------------------- the topics */

static unsigned topics_named(const char *name, size_t length)
{
    if (length == strlen("all") && memcmp(name, "all", length) == 0) {
        return (1U << CAIRN_COUNT_OF(names)) - 1;
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(names); i++) {
        if (length == strlen(names[i]) && memcmp(name, names[i], length) == 0) {
            return 1U << i;
        }
    }
    return 0;
}

cairn_status cairn_debug_parse(const char *list, unsigned *topics, cairn_error *error)
{
    unsigned found = 0;

    for (const char *at = list + strspn(list, ", "); *at != '\0'; at += strspn(at, ", ")) {
        const size_t length = strcspn(at, ", ");
        const unsigned named = topics_named(at, length);
        char known[100] = "";

        if (named == 0) {
            for (size_t i = 0; i < CAIRN_COUNT_OF(names); i++) {
                (void)cairn_text_append(known, sizeof known, "%s, ", names[i]);
            }
            return cairn_fail(error, CAIRN_E_INVALID, "no topic '%.*s'; the topics are %sor all",
                              (int)(length < 100 ? length : 100), at, known);
        }
        found |= named;
        at += length;
    }
    *topics = found;
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- the file */

/* Exactly one append crosses each multiple of the limit, so its writer renames the file without a
 * lock. If that writer is killed first, the one at the next multiple does it. */
static void append(const char *text, size_t bytes)
{
    char old[sizeof file.path + sizeof OLD_SUFFIX];
    int fd = open(file.path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW, CAIRN_FILE_MODE);

    if (fd < 0) {
        return;
    }
    const ssize_t written = TEMP_FAILURE_RETRY(write(fd, text, bytes));
    const off_t end = written > 0 ? lseek(fd, 0, SEEK_CUR) : 0;

    if (end > 0 && (uint64_t)end / file.limit != (uint64_t)(end - written) / file.limit) {
        (void)snprintf(old, sizeof old, "%s" OLD_SUFFIX, file.path);
        if (rename(file.path, old) != 0) {
            (void)!ftruncate(fd, 0);
        }
    }
    cairn_close(&fd);
}

/* Returns false if the file is open. */
static bool hold(const char *line, size_t bytes)
{
    if (atomic_load(&file.is_open)) {
        return false;
    }
    (void)pthread_mutex_lock(&held_lock);
    const bool is_early = !atomic_load(&file.is_open);

    if (is_early && held.dropped == 0 && bytes <= sizeof held.text - held.bytes) {
        memcpy(held.text + held.bytes, line, bytes);
        held.bytes += bytes;
    } else if (is_early) {
        held.dropped++;
    }
    (void)pthread_mutex_unlock(&held_lock);
    return is_early;
}

void cairn_debug_start(unsigned topics, const char *host, const char *name)
{
    (void)snprintf(writer, sizeof writer, "%s %s", host, name);
    cairn_debug_topics = topics;
}

void cairn_debug_set_rank(uint32_t number, bool is_spare)
{
    atomic_store(&rank, (2 * (int64_t)number) + is_spare);
}

void cairn_debug_open(const char *path, uint64_t limit)
{
    struct rlimit allowed = {.rlim_cur = RLIM_INFINITY};

    (void)getrlimit(RLIMIT_FSIZE, &allowed); /* a write beyond it would kill the process */
    file.limit = allowed.rlim_cur / 4 < limit ? (allowed.rlim_cur / 4) + 1 : limit;
    (void)snprintf(file.path, sizeof file.path, "%s", path);
    (void)pthread_mutex_lock(&held_lock);
    atomic_store(&file.is_open, true);
    (void)pthread_mutex_unlock(&held_lock);
    if (held.bytes > 0) {
        append(held.text, held.bytes);
    }
    if (held.dropped > 0) {
        cairn_debug_write(DEBUG_MESSAGE, "%zu lines were dropped before this file could be opened", held.dropped);
    }
}

bool cairn_debug_is_open(void)
{
    return atomic_load(&file.is_open);
}

void cairn_debug_end(void)
{
    if (!atomic_load(&file.is_open) && held.bytes > 0) {
        (void)cairn_write_all(STDERR_FILENO, held.text, held.bytes);
        held.bytes = 0;
    }
}

/* ---------------------------------------------------------------- a line */

static size_t write_head(char line[static LINE_BYTES], cairn_debug_topic topic)
{
    const uint64_t now_us = cairn_wall_ns() / 1000;
    const int64_t own = atomic_load(&rank);
    char seconds[CAIRN_TIMESTAMP_BYTES];

    (void)snprintf(line, LINE_BYTES, "%.19s.%06uZ %s", cairn_timestamp(seconds, (time_t)(now_us / 1000000)),
                   (unsigned)(now_us % 1000000), writer);
    if (own != NO_RANK) {
        (void)cairn_text_append(line, LINE_BYTES, "%s%u", own % 2 != 0 ? "spare" : "rank", (unsigned)(own / 2));
    }
    (void)cairn_text_append(line, LINE_BYTES, " %s: ", names[topic]);
    return strlen(line);
}

void cairn_debug_write(cairn_debug_topic topic, const char *format, ...)
{
    const int saved = errno;
    char line[LINE_BYTES];
    size_t bytes = write_head(line, topic);
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(line + bytes, sizeof line - bytes, format, arguments);
    va_end(arguments);
    for (; line[bytes] != '\0'; bytes++) {
        if ((unsigned char)line[bytes] < ' ' || line[bytes] == '\177') {
            line[bytes] = '?';
        }
    }
    line[bytes++] = '\n';
    if (!hold(line, bytes)) {
        append(line, bytes);
    }
    errno = saved;
}
