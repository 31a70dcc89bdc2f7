#include "rundir/heartbeat.h"

#include "base/array.h"
#include "base/parse.h"
#include "os/durable.h"
#include "os/host.h"
#include "rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define OLDEST_FORMAT 3
#define UNKNOWN       UINT64_MAX

/* The length of a line in each format, from the oldest on. */
static const ssize_t line_bytes[] = {352, 400, 480, 496, CAIRN_HEARTBEAT_BYTES};
static const char *const phase_texts[] = {"starting", "running", "finishing", "finished"};
static const char *const vote_texts[] = {"unknown", "learns", "votes", "over"};

/* Readers use O_CREAT too: an NFS client caches the absence of a file for half a minute, but not
 * when it is to create the file. */
static int open_heartbeat(const char *path, int flags)
{
    return (int)TEMP_FAILURE_RETRY(open(path, flags | O_CREAT | O_CLOEXEC, 0644));
}

static void number_or_dash(char text[24], bool is_known, uint64_t value)
{
    (void)snprintf(text, 24, is_known ? "%" PRIu64 : "-", value);
}

static cairn_status write_to(const char *path, const cairn_heartbeat *heartbeat)
{
    char line[CAIRN_HEARTBEAT_BYTES + 1];
    char step[24];
    char result[24];
    char took[24];
    char rank[24];
    char ended[24];
    char host[sizeof heartbeat->host];
    int length;

    (void)snprintf(host, sizeof host, "%s", heartbeat->host[0] != '\0' ? heartbeat->host : "-");
    for (char *c = host; *c != '\0'; c++) {
        if (*c <= ' ' || *c > '~') {
            *c = '?'; /* spaces separate the fields */
        }
    }
    number_or_dash(step, heartbeat->step != UINT64_MAX, heartbeat->step);
    number_or_dash(result, heartbeat->result >= 0, (uint64_t)(heartbeat->result & 255));
    number_or_dash(took, heartbeat->took > 0, heartbeat->took);
    number_or_dash(rank, heartbeat->rank >= 0, (uint64_t)heartbeat->rank);
    number_or_dash(ended, heartbeat->exit >= 0, (uint64_t)(heartbeat->exit & 255));
    length =
        snprintf(line, sizeof line,
                 "cairn-beat 7 launch %" PRIu32 " pid %" PRId64 " host %s place %016" PRIx64
                 " phase %s activity %" PRIu64 " step %s done %" PRIu64 " total %" PRIu64 " attempt %" PRIu64
                 " lost %" PRIu32 " held %" PRIu64 " vote %s result %s messages %" PRIu64 " bytes %" PRIu64
                 " took %s rank %s wrapper %" PRId32 " early %d exit %s",
                 heartbeat->launch, heartbeat->pid, host, heartbeat->place, phase_texts[(unsigned)heartbeat->phase & 3],
                 heartbeat->activity, step, heartbeat->done, heartbeat->total, heartbeat->attempt, heartbeat->lost,
                 heartbeat->held, vote_texts[(unsigned)heartbeat->vote & 3], result, heartbeat->messages,
                 heartbeat->bytes, took, rank, heartbeat->wrapper, (int)heartbeat->early, ended);
    if (length < 0 || length >= CAIRN_HEARTBEAT_BYTES) {
        return CAIRN_E_BUG;
    }
    memset(line + length, ' ', (size_t)(CAIRN_HEARTBEAT_BYTES - length));
    line[CAIRN_HEARTBEAT_BYTES - 1] = '\n';

    const int fd = open_heartbeat(path, O_WRONLY);
    if (fd < 0) {
        return cairn_errno_status(errno);
    }
    const cairn_status status = cairn_write_at(fd, line, CAIRN_HEARTBEAT_BYTES, 0, path, NULL);
    return close(fd) != 0 && status == CAIRN_OK ? cairn_errno_status(errno) : status;
}

cairn_status cairn_heartbeat_write(const char *dir, uint32_t process, const cairn_heartbeat *heartbeat)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_numbered(path, dir, RUNDIR_HEARTBEAT, process, NULL);
    return write_to(path, heartbeat);
}

cairn_status cairn_heartbeat_probe(const char *dir)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_PROBE, NULL);
    const cairn_status status = write_to(path, &(cairn_heartbeat){0});
    (void)unlink(path);
    return status;
}

/* These read one field. A mismatch sets *at to NULL, so that all further fields fail too. */
static uint64_t take_number(const char **at, const char *label, uint64_t max)
{
    uint64_t value = 0;

    if (!cairn_take_text(at, label) || !cairn_take_u64(at, &value) || value > max) {
        *at = NULL;
    }
    return value;
}

static uint64_t take_optional(const char **at, const char *label, uint64_t max)
{
    if (!cairn_take_text(at, label)) {
        *at = NULL;
    }
    return cairn_take_text(at, "-") ? UNKNOWN : take_number(at, "", max);
}

static unsigned take_choice(const char **at, const char *label, const char *const choices[4])
{
    const bool has_label = cairn_take_text(at, label);

    for (unsigned i = 0; has_label && i < 4; i++) {
        if (cairn_take_text(at, choices[i])) {
            return i;
        }
    }
    *at = NULL;
    return 0;
}

static bool take_origin(const char **at, uint64_t format, cairn_heartbeat *heartbeat)
{
    const size_t length = cairn_take_text(at, " host ") ? strcspn(*at, " ") : 0;

    if (length == 0 || length >= sizeof heartbeat->host) {
        return false;
    }
    memcpy(heartbeat->host, *at, length);
    *at += length;
    return format < 4 || (cairn_take_text(at, " place ") && strspn(*at, "0123456789abcdef") == 16 &&
                          cairn_take_hex(at, &heartbeat->place));
}

/* UNKNOWN becomes -1 in a signed field. */
static bool parse(const char *at, uint64_t format, cairn_heartbeat *heartbeat)
{
    *heartbeat = (cairn_heartbeat){.result = -1, .rank = -1};
    if (take_number(&at, "cairn-beat ", UINT64_MAX) != format) {
        return false;
    }
    heartbeat->launch = (uint32_t)take_number(&at, " launch ", UINT32_MAX);
    heartbeat->pid = (int64_t)take_number(&at, " pid ", INT64_MAX);
    if (!take_origin(&at, format, heartbeat)) {
        return false;
    }
    heartbeat->phase = (cairn_phase)take_choice(&at, " phase ", phase_texts);
    heartbeat->activity = take_number(&at, " activity ", UINT64_MAX);
    heartbeat->step = take_optional(&at, " step ", UINT64_MAX);
    heartbeat->done = take_number(&at, " done ", UINT64_MAX);
    heartbeat->total = take_number(&at, " total ", UINT64_MAX);
    heartbeat->attempt = take_number(&at, " attempt ", UINT64_MAX);
    heartbeat->lost = (uint32_t)take_number(&at, " lost ", UINT32_MAX);
    heartbeat->held = take_number(&at, " held ", UINT64_MAX);
    if (format >= 4) {
        heartbeat->vote = (cairn_vote)take_choice(&at, " vote ", vote_texts);
        heartbeat->result = (int)take_optional(&at, " result ", 255);
    }
    if (format >= 5) {
        heartbeat->messages = take_number(&at, " messages ", UINT64_MAX);
        heartbeat->bytes = take_number(&at, " bytes ", UINT64_MAX);
        heartbeat->took = cairn_take_text(&at, " took -") ? 0 : take_number(&at, " took ", UINT64_MAX);
    }
    if (format >= 6) {
        heartbeat->rank = (int32_t)take_optional(&at, " rank ", INT32_MAX);
    }
    if (format >= 7) {
        heartbeat->wrapper = (int32_t)take_number(&at, " wrapper ", INT32_MAX);
        heartbeat->early = (cairn_early)take_number(&at, " early ", CAIRN_EARLY_TOLD);
    }
    heartbeat->exit = (int)take_optional(&at, " exit ", 255);
    return at != NULL && strcmp(at + strspn(at, " "), "\n") == 0;
}

static cairn_status read_from(const char *path, uint32_t launch, cairn_heartbeat *heartbeat)
{
    char line[CAIRN_HEARTBEAT_BYTES + 2] = "";
    cairn_heartbeat parsed;
    const int fd = open_heartbeat(path, O_RDONLY);

    if (fd < 0) {
        return cairn_errno_status(errno);
    }
    const ssize_t bytes = TEMP_FAILURE_RETRY(pread(fd, line, sizeof line - 1, 0));
    (void)close(fd);
    for (size_t i = 0; i < CAIRN_COUNT_OF(line_bytes); i++) {
        if (bytes == line_bytes[i] && (ssize_t)strlen(line) == bytes && parse(line, OLDEST_FORMAT + i, &parsed) &&
            parsed.launch == launch) {
            *heartbeat = parsed;
            return CAIRN_OK;
        }
    }
    return bytes < 0 ? CAIRN_E_IO : CAIRN_E_NOT_FOUND;
}

cairn_status cairn_heartbeat_read(const char *dir, uint32_t process, uint32_t launch, cairn_heartbeat *heartbeat)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_numbered(path, dir, RUNDIR_HEARTBEAT, process, NULL);
    return read_from(path, launch, heartbeat);
}

uint32_t cairn_heartbeats_read(const char *dir, uint32_t launch, uint32_t count, cairn_heartbeat_visitor *visit,
                               void *context)
{
    for (uint32_t process = 0; process < count; process++) {
        char path[CAIRN_PATH_BYTES];
        cairn_heartbeat heartbeat;

        (void)cairn_rundir_numbered(path, dir, RUNDIR_HEARTBEAT, process, NULL);
        if (count == CAIRN_HEARTBEATS_ALL && access(path, F_OK) != 0) {
            return process;
        }
        if (read_from(path, launch, &heartbeat) == CAIRN_OK) {
            visit(context, process, &heartbeat);
        }
    }
    return count;
}

bool cairn_heartbeat_is_near(const cairn_heartbeat *heartbeat)
{
    static _Atomic uint64_t here; /* cached */

    if (here == 0) {
        here = cairn_place();
    }
    return heartbeat->place == here;
}

bool cairn_heartbeat_succeeded(const cairn_heartbeat *heartbeat)
{
    bool left = heartbeat->exit < 0 || heartbeat->exit == CAIRN_EXIT_AGAIN;

    return heartbeat->exit == 0 || (left && heartbeat->result == 0);
}
