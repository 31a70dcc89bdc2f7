/* What comes out of mpirun's stderr is the job's, except for what mpirun and its libraries say themselves. That goes to
 * the log only, and learn.c reads it.
 *
 * mpirun writes each of its messages with one write, between two lines of 74 dashes, so a block arrives whole; one that
 * is not closed soon was the job's after all. What the ranks' libraries print begins with "[host:pid]". A line is held
 * back only while its beginning might still become one of those, and never for longer than HOLD_SECONDS.
 *
 * Open MPI 5 calls itself prterun, breaks its sentences where they become long, and may leave a blank or a zero byte
 * behind a block. */
#include "supervisor/run.h"

#include <ctype.h>
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define RULE_DASHES      74 /* from mpirun                                       */
#define RULE_DASHES_RANK 66 /* from a rank that fails before it can tell mpirun */
#define HOLD_SECONDS     0.15
#define PID_DIGITS       5
#define TAG_BYTES_MAX    256 /* of a name of a host, and the ids behind it */

void cairn_run_filter_begin(cairn_run_filter *filter, int out, FILE *log, bool srun)
{
    memset(filter, 0, sizeof *filter);
    filter->srun = srun;
    filter->out = out;
    filter->log = log;
    filter->process = -1;
    filter->unfinalized = -1;
    filter->ended = -1;
    filter->signal = -1;
    filter->exit = -1;
}

const char *cairn_run_stamp(char text[CAIRN_RUN_STAMP_BYTES], bool wanted)
{
    time_t now = time(NULL);
    struct tm utc;

    if (!wanted || gmtime_r(&now, &utc) == NULL ||
        strftime(text, CAIRN_RUN_STAMP_BYTES, "%Y-%m-%dT%H:%M:%SZ ", &utc) == 0) {
        text[0] = '\0';
    }
    return text;
}

/* The user's terminal may be gone; then there is nobody to tell. Some programs leave theirs so that it
 * does not block: then a reader that is slow is waited for. */
static void write_all(int out, const char *data, size_t bytes)
{
    while (bytes > 0) {
        ssize_t done = write(out, data, bytes);
        if (done < 0 && (errno == EAGAIN || errno == EINTR)) {
            struct pollfd room = {.fd = out, .events = POLLOUT};

            (void)poll(&room, 1, -1);
            continue;
        }
        if (done <= 0) {
            return;
        }
        data += done;
        bytes -= (size_t)done;
    }
}

static void pass(cairn_run_filter *filter, const char *data, size_t bytes)
{
    static const char ours[] = "cairn: ";
    char stamp[CAIRN_RUN_STAMP_BYTES];

    filter->behind_launcher = false;
    if (bytes > 0) {
        /* What the job says itself stays as it is. */
        bool stamped =
            filter->stamps && !filter->middle && bytes >= sizeof ours && memcmp(data, ours, sizeof ours - 1) == 0;
        (void)cairn_run_stamp(stamp, stamped);
        write_all(filter->out, stamp, strlen(stamp));
        filter->middle = data[bytes - 1] != '\n';
    }
    write_all(filter->out, data, bytes);
}

static bool is_rule(const char *line, size_t bytes)
{
    size_t dashes = 0;

    while (dashes < bytes && line[dashes] == '-') {
        dashes++;
    }
    return (dashes == RULE_DASHES || dashes == RULE_DASHES_RANK) && dashes + 1 == bytes;
}

/* "[host][[20028,1],2][../../btl_tcp_frag.c:135:...] ...": a rank's own library, of a connection that broke. */
static bool is_located(const char *line, size_t bytes)
{
    size_t host = strspn(line, "[") == 1 ? 1 + strcspn(line + 1, "[] ") : 0;
    unsigned job, kind, rank;

    return host > 1 && host + 3 < bytes && strncmp(line + host, "][[", 3) == 0 &&
           sscanf(line + host, "][[%u,%u],%u][", &job, &kind, &rank) == 3;
}

/* "[host:00123]": Open MPI writes five digits at least. "[12:30]" and "[solve.c:42]" are the job's. */
static bool is_tagged(const char *line, size_t bytes)
{
    size_t i = 1;

    if (bytes < 5 || line[0] != '[') {
        return false;
    }
    while (i < bytes && (isalnum((unsigned char)line[i]) || strchr("._-", line[i]) != NULL) && line[i] != '\0') {
        i++;
    }
    if (i == 1 || i >= bytes || line[i] != ':') {
        return false;
    }
    size_t digits = ++i;
    while (i < bytes && isdigit((unsigned char)line[i])) {
        i++;
    }
    return i >= digits + PID_DIGITS && i < bytes && line[i] == ']';
}

/* Single lines of mpirun outside of blocks. */
static const char *const loose[] = {
    "mpirun: Forwarding signal", "mpirun: abort is already in progress", "mpirun: killing job", "mpirun noticed that",
    "PRTE: Forwarding signal", "prterun: abort is already in progress", "Abort is in progress...hit ctrl-c",
    /* The second half of a line of the 5.x TCP transport, when somebody else's comes in between. */
    "Unable to find reachable pairing between local and remote interfaces"};
static const char *const loose_inside[] = {
    " total process failed to start", " total processes failed to start",    " total process killed (some",
    " total processes killed (some",  " more process has sent help message", " more processes have sent help message"};

static bool is_loose(const char *line)
{
    if (strstr(line, " mca_btl_tcp_frag_") != NULL) { /* also of a line that came in halves */
        return true;
    }
    for (size_t i = 0; i < sizeof loose / sizeof loose[0]; i++) {
        if (strncmp(line, loose[i], strlen(loose[i])) == 0) {
            return true;
        }
    }
    const char *behind = line + strspn(line, "0123456789");
    for (size_t i = 0; behind != line && i < sizeof loose_inside / sizeof loose_inside[0]; i++) {
        if (strncmp(behind, loose_inside[i], strlen(loose_inside[i])) == 0) {
            return true;
        }
    }
    return false;
}

/* What a line of Slurm's begins with: "srun: ...", and of its daemon of a step: "slurmstepd-moss: error: ...". */
static const char *const of_slurm[] = {"srun: ", "slurmstepd"};

/* What ld.so's line of a library in LD_PRELOAD begins with. */
static const char of_loader[] = "ERROR: ld.so: object '";

static bool is_slurm(const char *line)
{
    for (size_t i = 0; i < sizeof of_slurm / sizeof of_slurm[0]; i++) {
        if (strncmp(line, of_slurm[i], strlen(of_slurm[i])) == 0) {
            return true;
        }
    }
    return false;
}

/* A rank's own library may write such a block in parts, and another process's line come in between. */
static void pass_ours(cairn_run_filter *filter, const char *block, size_t bytes)
{
    static const char ours[] = "cairn: ";
    const char *end;

    for (; bytes > 0 && (end = memchr(block, '\n', bytes)) != NULL; block = end + 1) {
        size_t line = (size_t)(end - block) + 1;

        if (line >= sizeof ours && memcmp(block, ours, sizeof ours - 1) == 0) {
            pass(filter, block, line);
        }
        bytes -= line;
    }
}

/* The bytes behind the closing rule of the block that begins at held[0], or 0 while it is open. */
static size_t block_end(const cairn_run_filter *filter)
{
    const char *held = filter->held;
    const char *first = memchr(held, '\n', filter->held_bytes);
    size_t at = first == NULL ? filter->held_bytes : (size_t)(first - held) + 1;

    while (at < filter->held_bytes) {
        const char *end = memchr(held + at, '\n', filter->held_bytes - at);
        if (end == NULL) {
            return 0;
        }
        size_t next = (size_t)(end - held) + 1;
        if (is_rule(held + at, next - at)) {
            return next;
        }
        at = next;
    }
    return 0;
}

static void drop(cairn_run_filter *filter, size_t bytes)
{
    memmove(filter->held, filter->held + bytes, filter->held_bytes - bytes);
    filter->held_bytes -= bytes;
}

/* Whether an unfinished line may still become mpirun's, or Slurm's. */
static bool may_be_noise(const char *line, size_t bytes)
{
    for (size_t i = 0; i < sizeof of_slurm / sizeof of_slurm[0]; i++) {
        size_t length = strlen(of_slurm[i]);
        if (strncmp(line, of_slurm[i], bytes < length ? bytes : length) == 0) {
            return true;
        }
    }
    for (size_t i = 0; i < sizeof loose / sizeof loose[0]; i++) {
        size_t length = strlen(loose[i]);
        if (strncmp(line, loose[i], bytes < length ? bytes : length) == 0) {
            return true;
        }
    }
    if (strncmp(line, of_loader, bytes < sizeof of_loader - 1 ? bytes : sizeof of_loader - 1) == 0) {
        return true;
    }
    return bytes == 0 || line[0] == '-' || line[0] == '[' || isdigit((unsigned char)line[0]);
}

/* A host has no libcairnmpi that its ld.so could put before the program. */
static bool is_not_preloaded(const char *line)
{
    return strstr(line, of_loader) != NULL && strstr(line, "/libcairnmpi.so") != NULL;
}

/* A line without its end, "" behind it. */
static bool is_noise(const char *line, size_t bytes)
{
    return is_tagged(line, bytes) || is_located(line, bytes) || is_loose(line) || is_slurm(line) ||
           is_not_preloaded(line);
}

/* Open MPI writes some of its lines in parts, and its process may die after the first one. */
static bool is_noise_begun(const char *part, size_t bytes)
{
    char begun[TAG_BYTES_MAX];
    size_t kept = bytes < sizeof begun ? bytes : sizeof begun - 1;

    memcpy(begun, part, kept);
    begun[kept] = '\0';
    return is_tagged(begun, kept) || is_located(begun, kept);
}

static bool is_blank(char c)
{
    return c == ' ' || c == '\0';
}

/* The blank that Open MPI 5 may put before whatever it says next. end: of the line; NULL: not yet there. */
static bool is_stray_blank(const cairn_run_filter *filter, char *end)
{
    const char *behind = filter->held + 1;
    bool stray = filter->behind_launcher;

    if (!is_blank(filter->held[0])) {
        return false;
    }
    if (end != NULL) {
        *end = '\0';
        stray = stray || is_rule(behind, (size_t)(end - behind) + 1) || is_noise(behind, (size_t)(end - behind));
        *end = '\n';
    }
    return stray;
}

/* Where a line of mpirun or a daemon begins behind an unfinished line of the job, as in
 * "50 %[stone:00017] [prterun-stone-17@0,1] ..."; NULL: nowhere. */
static char *find_intruder(char *line, size_t bytes)
{
    for (char *at = line; (at = memchr(at, '[', bytes - (size_t)(at - line))) != NULL; at++) {
        const size_t rest = bytes - (size_t)(at - line);
        const char *behind = is_tagged(at, rest) ? memchr(at, ']', rest) : NULL;
        const size_t left = behind == NULL ? 0 : bytes - (size_t)(behind - line);

        if (left > 11 && (memcmp(behind, "] [[", 4) == 0 || memcmp(behind, "] [prterun-", 11) == 0)) {
            return at;
        }
    }
    return NULL;
}

/* Decide on the first line of what is held. false: it cannot be decided yet. */
static bool decide(cairn_run_filter *filter, bool patience)
{
    char *end = memchr(filter->held, '\n', filter->held_bytes);
    size_t line = end == NULL ? filter->held_bytes : (size_t)(end - filter->held) + 1;
    bool can_wait = patience && filter->held_bytes < sizeof filter->held;

    char *intruder =
        end == NULL || (!filter->middle && is_tagged(filter->held, line)) ? NULL : find_intruder(filter->held, line);
    if (intruder != NULL && (filter->middle || intruder > filter->held + is_blank(filter->held[0]))) {
        *end = '\0';
        cairn_run_learn_line(filter, intruder);
        pass(filter, filter->held, (size_t)(intruder - filter->held));
        drop(filter, line);
        return true;
    }
    if (filter->middle) { /* the rest of a line of the job */
        pass(filter, filter->held, line);
        drop(filter, line);
        return true;
    }
    if (is_stray_blank(filter, end)) {
        filter->behind_launcher = false;
        drop(filter, 1);
        return true;
    }
    if (end == NULL) {
        size_t blank = is_blank(filter->held[0]);
        if (can_wait && may_be_noise(filter->held + blank, line - blank)) {
            return false;
        }
        if (!patience && is_noise_begun(filter->held + blank, line - blank)) {
            drop(filter, line);
            return true;
        }
    } else if (is_rule(filter->held, line)) {
        size_t block = block_end(filter);
        if (block > 0) {
            const bool launchers = cairn_run_learn_block(filter, filter->held, block);

            if (launchers) {
                pass_ours(filter, filter->held, block);
            } else {
                pass(filter, filter->held, block);
            }
            drop(filter, block);
            filter->behind_launcher = launchers;
            return true;
        }
        if (can_wait) {
            return false;
        }
    } else {
        *end = '\0';
        bool noise = is_noise(filter->held, line - 1);
        bool launcher = is_loose(filter->held);
        if (noise || strstr(filter->held, ": error while loading shared libraries: ") != NULL) {
            cairn_run_learn_line(filter, filter->held);
        }
        *end = '\n';
        if (noise) {
            drop(filter, line);
            filter->behind_launcher = launcher;
            return true;
        }
    }
    pass(filter, filter->held, line);
    drop(filter, line);
    return true;
}

void cairn_run_filter_feed(cairn_run_filter *filter, const char *data, size_t bytes, double now)
{
    if (filter->log != NULL) {
        (void)fwrite(data, 1, bytes, filter->log);
        (void)fflush(filter->log);
    }
    while (bytes > 0) {
        size_t room = sizeof filter->held - filter->held_bytes;
        size_t part = bytes < room ? bytes : room;

        memcpy(filter->held + filter->held_bytes, data, part);
        filter->held_bytes += part;
        data += part;
        bytes -= part;
        while (filter->held_bytes > 0 && decide(filter, true)) {
        }
    }
    filter->held_since = now;
    if (filter->ended >= 0 && filter->ended_at <= 0) {
        filter->ended_at = now;
    }
}

void cairn_run_filter_flush(cairn_run_filter *filter, double now, bool all)
{
    /* Of a single blank that begins a line only what follows tells whose it is, and Open MPI 5 may take its time. */
    bool blank = !filter->middle && filter->held_bytes == 1 && is_blank(filter->held[0]);

    if (all && blank && filter->held[0] == '\0') { /* Open MPI 5 has ended before it said more */
        drop(filter, 1);
    }
    if (filter->held_bytes > 0 && (all || (!blank && now - filter->held_since > HOLD_SECONDS))) {
        while (filter->held_bytes > 0 && decide(filter, false)) {
        }
    }
}
