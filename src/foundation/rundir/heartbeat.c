/* The line of a heartbeat. */
#include "foundation/rundir/heartbeat.h"

#include "foundation/base/checksum.h"
#include "foundation/base/parse.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define UNKNOWN UINT64_MAX

static const char *const phase_texts[] = {"starting", "running", "finishing", "finished"};
static const char *const vote_texts[] = {"unknown", "learns", "votes", "over"};

static void number_or_dash(char text[24], bool is_known, uint64_t value)
{
    (void)snprintf(text, 24, is_known ? "%" PRIu64 : "-", value);
}

void cairn_heartbeat_print(char line[static CAIRN_HEARTBEAT_BYTES], const cairn_heartbeat *heartbeat)
{
    char step[24];
    char result[24];
    char took[24];
    char rank[24];
    char ended[24];
    char host[sizeof heartbeat->host];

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
    /* The longest line has less than 600 bytes. */
    size_t length = (size_t)snprintf(
        line, CAIRN_HEARTBEAT_BYTES,
        "cairn-beat 8 launch %" PRIu32 " pid %" PRId64 " host %s place %016" PRIx64 " phase %s activity %" PRIu64
        " step %s done %" PRIu64 " total %" PRIu64 " attempt %" PRIu64 " lost %" PRIu32 " held %" PRIu64
        " vote %s result %s messages %" PRIu64 " bytes %" PRIu64 " took %s rank %s wrapper %" PRId32
        " early %d exit %s process %" PRIu32 " view %" PRIu32,
        heartbeat->launch, heartbeat->pid, host, heartbeat->place, phase_texts[(unsigned)heartbeat->phase & 3],
        heartbeat->activity, step, heartbeat->done, heartbeat->total, heartbeat->attempt, heartbeat->lost,
        heartbeat->held, vote_texts[(unsigned)heartbeat->vote & 3], result, heartbeat->messages, heartbeat->bytes, took,
        rank, heartbeat->wrapper, (int)heartbeat->early, ended, heartbeat->process, heartbeat->view);
    length += (size_t)snprintf(line + length, CAIRN_HEARTBEAT_BYTES - length, " check %016" PRIx64,
                               cairn_digest_of(line, length).low);
    memset(line + length, ' ', CAIRN_HEARTBEAT_BYTES - length);
    line[CAIRN_HEARTBEAT_BYTES - 1] = '\n';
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

static bool take_origin(const char **at, cairn_heartbeat *heartbeat)
{
    const size_t length = cairn_take_text(at, " host ") ? strcspn(*at, " ") : 0;

    if (length == 0 || length >= sizeof heartbeat->host) {
        return false;
    }
    memcpy(heartbeat->host, *at, length);
    *at += length;
    return cairn_take_text(at, " place ") && strspn(*at, "0123456789abcdef") == 16 &&
           cairn_take_hex(at, &heartbeat->place);
}

/* A line that is read while it is overwritten may be a mixture of two. */
static bool take_check(const char **at, const char *line)
{
    const size_t checked = *at == NULL ? 0 : (size_t)(*at - line);
    uint64_t check = 0;

    return cairn_take_text(at, " check ") && cairn_take_hex(at, &check) && check == cairn_digest_of(line, checked).low;
}

/* UNKNOWN becomes -1 in a signed field. */
static bool parse(const char *line, cairn_heartbeat *heartbeat)
{
    const char *at = line;

    *heartbeat = (cairn_heartbeat){0};
    if (!cairn_take_text(&at, "cairn-beat 8")) {
        return false;
    }
    heartbeat->launch = (uint32_t)take_number(&at, " launch ", UINT32_MAX);
    heartbeat->pid = (int64_t)take_number(&at, " pid ", INT64_MAX);
    if (!take_origin(&at, heartbeat)) {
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
    heartbeat->vote = (cairn_vote)take_choice(&at, " vote ", vote_texts);
    heartbeat->result = (int)take_optional(&at, " result ", 255);
    heartbeat->messages = take_number(&at, " messages ", UINT64_MAX);
    heartbeat->bytes = take_number(&at, " bytes ", UINT64_MAX);
    heartbeat->took = cairn_take_text(&at, " took -") ? 0 : take_number(&at, " took ", UINT64_MAX);
    heartbeat->rank = (int32_t)take_optional(&at, " rank ", INT32_MAX);
    heartbeat->wrapper = (int32_t)take_number(&at, " wrapper ", INT32_MAX);
    heartbeat->early = (cairn_early)take_number(&at, " early ", CAIRN_EARLY_TOLD);
    heartbeat->exit = (int)take_optional(&at, " exit ", 255);
    heartbeat->process = (uint32_t)take_number(&at, " process ", UINT32_MAX);
    heartbeat->view = (uint32_t)take_number(&at, " view ", UINT32_MAX);
    return take_check(&at, line) && at != NULL && strcmp(at + strspn(at, " "), "\n") == 0;
}

bool cairn_heartbeat_parse(const char *line, size_t bytes, cairn_heartbeat *heartbeat)
{
    char text[CAIRN_HEARTBEAT_BYTES + 1];

    if (bytes != CAIRN_HEARTBEAT_BYTES) {
        return false;
    }
    memcpy(text, line, bytes);
    text[bytes] = '\0';
    return strlen(text) == bytes && parse(text, heartbeat);
}

bool cairn_heartbeat_succeeded(const cairn_heartbeat *heartbeat)
{
    bool left = heartbeat->exit < 0 || heartbeat->exit == CAIRN_EXIT_AGAIN;

    return heartbeat->exit == 0 || (left && heartbeat->result == 0);
}
