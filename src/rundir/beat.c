/* One line of text a process, written with one pwrite; the end of the line tells a whole one from a torn one. */
#include "rundir/beat.h"
#include "os/durable.h"
#include "os/place.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* A line's format is known by its length. */
#define FORMAT_3_BYTES 352
#define FORMAT_4_BYTES 400
#define FORMAT_5_BYTES 480
#define FORMAT_6_BYTES 496

static const char *const phase_texts[] = {"starting", "running", "finishing", "finished"};
static const char *const vote_texts[] = {"unknown", "learns", "votes", "over"};

void cairn_beat_path(char *path, size_t bytes, const char *dir, uint32_t process)
{
    (void)snprintf(path, bytes, "%s/status/process-%06" PRIu32, dir, process);
}

static void number_or_dash(char text[24], bool is_there, uint64_t value)
{
    (void)snprintf(text, 24, is_there ? "%" PRIu64 : "-", value);
}

/* O_CREAT, for reading too: a client of NFS remembers for half a minute that there was no such
 * file, but not when it is to make one. */
static int open_beat(const char *path, int how)
{
    int fd;

    do {
        fd = open(path, how | O_CREAT | O_CLOEXEC, 0644);
    } while (fd < 0 && errno == EINTR);
    return fd;
}

static cairn_status write_line(const char *path, const char line[CAIRN_BEAT_BYTES])
{
    int fd = open_beat(path, O_WRONLY);
    cairn_status status;

    if (fd < 0) {
        return cairn_errno_status(errno);
    }
    status = cairn_write_at(fd, line, CAIRN_BEAT_BYTES, 0, path, NULL);
    return close(fd) != 0 && status == CAIRN_OK ? cairn_errno_status(errno) : status;
}

cairn_status cairn_beat_write(const char *path, const cairn_beat *beat)
{
    char line[CAIRN_BEAT_BYTES + 1];
    char step[24];
    char result[24];
    char took[24];
    char rank[24];
    char ended[24];
    char host[sizeof beat->host];
    int length;

    (void)snprintf(host, sizeof host, "%s", beat->host[0] != '\0' ? beat->host : "-");
    for (char *c = host; *c != '\0'; c++) {
        if (*c <= ' ' || *c > '~') {
            *c = '?'; /* the line is parted by blanks */
        }
    }
    number_or_dash(step, beat->step != UINT64_MAX, beat->step);
    number_or_dash(result, beat->result >= 0, (uint64_t)(beat->result & 255));
    number_or_dash(took, beat->took > 0, beat->took);
    number_or_dash(rank, beat->rank >= 0, (uint64_t)beat->rank);
    number_or_dash(ended, beat->exit >= 0, (uint64_t)(beat->exit & 255));
    length = snprintf(line, sizeof line,
                      "cairn-beat 7 launch %" PRIu32 " pid %" PRId64 " host %s place %016" PRIx64
                      " phase %s activity %" PRIu64 " step %s done %" PRIu64 " total %" PRIu64 " attempt %" PRIu64
                      " lost %" PRIu32 " held %" PRIu64 " vote %s result %s messages %" PRIu64 " bytes %" PRIu64
                      " took %s rank %s wrapper %" PRId32 " early %d exit %s",
                      beat->launch, beat->pid, host, beat->place, phase_texts[(unsigned)beat->phase & 3],
                      beat->activity, step, beat->done, beat->total, beat->attempt, beat->lost, beat->held,
                      vote_texts[(unsigned)beat->vote & 3], result, beat->messages, beat->bytes, took, rank,
                      beat->wrapper, (int)beat->early, ended);
    if (length < 0 || length >= CAIRN_BEAT_BYTES) {
        return CAIRN_E_BUG;
    }
    memset(line + length, ' ', (size_t)(CAIRN_BEAT_BYTES - length));
    line[CAIRN_BEAT_BYTES - 1] = '\n';
    return write_line(path, line);
}

/* The word behind `name`, where `*at` stands; NULL when the line goes on otherwise. */
static const char *word_after(char **at, const char *name)
{
    char *key = strsep(at, " ");
    char *value = strsep(at, " ");

    return key != NULL && value != NULL && strcmp(key, name) == 0 && value[0] != '\0' ? value : NULL;
}

static bool take_number(char **at, const char *name, bool dash, uint64_t none, uint64_t most, uint64_t *value)
{
    const char *word = word_after(at, name);
    char *end = NULL;

    if (word == NULL) {
        return false;
    }
    if (dash && strcmp(word, "-") == 0) {
        *value = none;
        return true;
    }
    if (word[0] < '0' || word[0] > '9') {
        return false;
    }
    errno = 0;
    *value = strtoull(word, &end, 10);
    return errno == 0 && *end == '\0' && *value <= most;
}

/* One of four texts. */
static bool take_text(char **at, const char *name, const char *const texts[4], unsigned *which)
{
    const char *word = word_after(at, name);

    for (unsigned i = 0; word != NULL && i < 4; i++) {
        if (strcmp(word, texts[i]) == 0) {
            *which = i;
            return true;
        }
    }
    return false;
}

static bool take_place(char **at, uint64_t *place)
{
    const char *word = word_after(at, "place");

    if (word == NULL || strlen(word) != 16 || strspn(word, "0123456789abcdef") != 16) {
        return false;
    }
    *place = strtoull(word, NULL, 16);
    return true;
}

static bool parse(char *line, int format, cairn_beat *beat)
{
    char *at = line;
    const char *word;
    uint64_t result = UINT64_MAX;
    uint64_t launch;
    uint64_t pid;
    uint64_t lost;
    uint64_t rank = UINT64_MAX;
    uint64_t wrapper = 0;
    uint64_t early = CAIRN_EARLY_NO;
    uint64_t ended;
    unsigned phase = 0;
    unsigned vote = 0;

    word = word_after(&at, "cairn-beat");
    if (word == NULL || word[0] != '0' + format || word[1] != '\0' ||
        !take_number(&at, "launch", false, 0, UINT32_MAX, &launch) ||
        !take_number(&at, "pid", false, 0, INT64_MAX, &pid)) {
        return false;
    }
    word = word_after(&at, "host");
    if (word == NULL || strlen(word) >= sizeof beat->host) {
        return false;
    }
    memcpy(beat->host, word, strlen(word) + 1);
    if ((format > 3 && !take_place(&at, &beat->place)) || !take_text(&at, "phase", phase_texts, &phase) ||
        !take_number(&at, "activity", false, 0, UINT64_MAX, &beat->activity) ||
        !take_number(&at, "step", true, UINT64_MAX, UINT64_MAX, &beat->step) ||
        !take_number(&at, "done", false, 0, UINT64_MAX, &beat->done) ||
        !take_number(&at, "total", false, 0, UINT64_MAX, &beat->total) ||
        !take_number(&at, "attempt", false, 0, UINT64_MAX, &beat->attempt) ||
        !take_number(&at, "lost", false, 0, UINT32_MAX, &lost) ||
        !take_number(&at, "held", false, 0, UINT64_MAX, &beat->held) ||
        (format > 3 && !take_text(&at, "vote", vote_texts, &vote)) ||
        (format > 3 && !take_number(&at, "result", true, UINT64_MAX, 255, &result)) ||
        (format > 4 && (!take_number(&at, "messages", false, 0, UINT64_MAX, &beat->messages) ||
                        !take_number(&at, "bytes", false, 0, UINT64_MAX, &beat->bytes) ||
                        !take_number(&at, "took", true, 0, UINT64_MAX, &beat->took))) ||
        (format > 5 && !take_number(&at, "rank", true, UINT64_MAX, INT32_MAX, &rank)) ||
        (format > 6 && (!take_number(&at, "wrapper", false, 0, INT32_MAX, &wrapper) ||
                        !take_number(&at, "early", false, 0, CAIRN_EARLY_TOLD, &early))) ||
        !take_number(&at, "exit", true, UINT64_MAX, 255, &ended)) {
        return false;
    }
    beat->launch = (uint32_t)launch;
    beat->pid = (int64_t)pid;
    beat->phase = (cairn_phase)phase;
    beat->lost = (uint32_t)lost;
    beat->vote = (cairn_vote)vote;
    beat->result = result == UINT64_MAX ? -1 : (int)result;
    beat->rank = rank == UINT64_MAX ? -1 : (int32_t)rank;
    beat->wrapper = (int32_t)wrapper;
    beat->early = (cairn_early)early;
    beat->exit = ended == UINT64_MAX ? -1 : (int)ended;
    return at == NULL || strspn(at, " ") == strlen(at);
}

/* 0: of no format. */
static int format_of(ssize_t bytes)
{
    static const ssize_t lengths[] = {FORMAT_3_BYTES, FORMAT_4_BYTES, FORMAT_5_BYTES, FORMAT_6_BYTES, CAIRN_BEAT_BYTES};

    for (size_t i = 0; i < sizeof lengths / sizeof lengths[0]; i++) {
        if (lengths[i] == bytes) {
            return 3 + (int)i;
        }
    }
    return 0;
}

cairn_status cairn_beat_read(const char *path, uint32_t launch, cairn_beat *beat)
{
    char line[CAIRN_BEAT_BYTES + 1];
    cairn_beat parsed;
    ssize_t got;
    int format;
    int fd;

    fd = open_beat(path, O_RDONLY);
    if (fd < 0) {
        return cairn_errno_status(errno);
    }
    do {
        got = pread(fd, line, sizeof line, 0);
    } while (got < 0 && errno == EINTR);
    (void)close(fd);
    if (got < 0) {
        return CAIRN_E_IO;
    }
    format = format_of(got);
    if (format == 0 || line[got - 1] != '\n' || memchr(line, '\0', (size_t)got) != NULL) {
        return CAIRN_E_NOT_FOUND;
    }
    line[got - 1] = '\0';
    memset(&parsed, 0, sizeof parsed);
    if (!parse(line, format, &parsed) || parsed.launch != launch) {
        return CAIRN_E_NOT_FOUND;
    }
    *beat = parsed;
    return CAIRN_OK;
}

bool cairn_beat_is_near(const cairn_beat *beat)
{
    static _Atomic uint64_t here; /* asked for often */

    if (here == 0) {
        here = cairn_place();
    }
    return beat->place == here;
}

bool cairn_beat_succeeded(const cairn_beat *beat)
{
    bool left = beat->exit < 0 || beat->exit == CAIRN_EXIT_AGAIN;

    return beat->exit == 0 || (left && beat->result == 0);
}
