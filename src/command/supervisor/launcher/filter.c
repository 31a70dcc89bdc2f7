/* mpirun prints most messages as a block between two rules of dashes. It does so with a single
 * write, so a block that is not closed soon is the job's. Lines from Open MPI's libraries begin
 * with "[host:pid]". An incomplete line is held back only while it might still become such a
 * message.
 *
 * Open MPI 5 calls itself prterun, and may print a space or a NUL before its next message. */
#include "command/supervisor/launcher/filter.h"

#include "command/supervisor/launcher/hydra/messages.h"
#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/rundir/input_files/opens.h"

#include <ctype.h>

#define MPIRUN_RULE_DASHES 74
#define RANK_RULE_DASHES   66 /* from a rank that fails before it can reach mpirun */
#define HOLD_SECONDS       0.15
#define PID_DIGITS_MIN     5
#define TAG_BYTES_MAX      256

/* How mpirun's lines outside blocks begin. */
static const char *const launcher_prefixes[] = {
    "mpirun: Forwarding signal", "mpirun: abort is already in progress", "mpirun: killing job", "mpirun noticed that",
    "PRTE: Forwarding signal", "prterun: abort is already in progress", "Abort is in progress...hit ctrl-c",
    "(null): Forwarding signal", /* from a daemon, which Grid Engine signals too */
    /* From libevent, when Open MPI 5 closes the socket of a failed rank. */
    "[warn] Epoll ",
    /* The second halves of interrupted lines of Open MPI's TCP transport. */
    "Unable to find reachable pairing between local and remote interfaces", "mca_btl_tcp_frag_", NULL};
/* The same for lines that begin with a count. */
static const char *const counted_prefixes[] = {" total process failed to start",
                                               " total processes failed to start",
                                               " total process killed (some",
                                               " total processes killed (some",
                                               " more process has sent help message",
                                               " more processes have sent help message",
                                               NULL};
static const char *const slurm_prefixes[] = {"srun: ", "slurmstepd", NULL};
static const char *const loader_prefixes[] = {"ERROR: ld.so: object '", NULL};

/* ---------------------------------------------------------------- kinds of lines */

/* Whether the first `bytes` of the line agree with one of the prefixes, as far as both go. */
static bool agrees_with_any(const char *line, size_t bytes, const char *const *prefixes)
{
    for (; *prefixes != NULL; prefixes++) {
        if (strncmp(line, *prefixes, bytes < strlen(*prefixes) ? bytes : strlen(*prefixes)) == 0) {
            return true;
        }
    }
    return false;
}

static bool starts_with_any(const char *line, const char *const *prefixes)
{
    return agrees_with_any(line, SIZE_MAX, prefixes);
}

/* `length` excludes the newline. */
static bool is_rule(const char *line, size_t length)
{
    size_t dashes = 0;

    while (dashes < length && line[dashes] == '-') {
        dashes++;
    }
    return dashes == length && (dashes == MPIRUN_RULE_DASHES || dashes == RANK_RULE_DASHES);
}

/* Returns what follows a tag such as "[host:00123]" at the start of the text, or NULL. Open MPI
 * pads the pid, so "[12:30]" and "[solve.c:42]" are the job's. */
static const char *skip_tag(const char *text)
{
    if (text[0] != '[') {
        return NULL;
    }
    const char *colon = text + 1;
    while (isalnum((unsigned char)*colon) || *colon == '.' || *colon == '_' || *colon == '-') {
        colon++;
    }
    if (colon == text + 1 || *colon != ':') {
        return NULL;
    }
    const size_t digits = strspn(colon + 1, "0123456789");
    return digits >= PID_DIGITS_MIN && colon[1 + digits] == ']' ? colon + 2 + digits : NULL;
}

/* "[1798332000.123456] [host:123  :0]   tcp_ep.c:1146 UCX  ERROR ..." */
static bool is_ucx_line(const char *line)
{
    const char *at = line;
    uint64_t time;

    return cairn_take_text(&at, "[") && cairn_take_u64(&at, &time) && cairn_take_text(&at, ".") &&
           cairn_take_u64(&at, &time) && cairn_take_text(&at, "] [") && strstr(at, " UCX ") != NULL;
}

/* Also "[host][[20028,1],2][btl_tcp_frag.c:135:...] ...", about a broken connection. */
static bool is_library_line(const char *line)
{
    const size_t host = line[0] == '[' ? strcspn(line + 1, "[] ") : 0;
    const char *at = line + (host > 0) + host;
    uint32_t id;

    return skip_tag(line) != NULL || is_ucx_line(line) ||
           (host > 0 && cairn_take_text(&at, "][[") && cairn_take_u32(&at, &id) && cairn_take_text(&at, ",") &&
            cairn_take_u32(&at, &id) && cairn_take_text(&at, "],") && cairn_take_u32(&at, &id));
}

static bool is_launcher_line(const char *line)
{
    const size_t digits = strspn(line, "0123456789");

    return starts_with_any(line, launcher_prefixes) ||
           (digits > 0 && starts_with_any(line + digits, counted_prefixes)) ||
           strstr(line, " mca_btl_tcp_frag_") != NULL; /* also in the second half of a line */
}

/* Whether a line is not the job's. The loader's warnings count only for Cairn's libraries. */
static bool is_hidden(const char *line)
{
    return is_library_line(line) || is_launcher_line(line) || starts_with_any(line, slurm_prefixes) ||
           (strstr(line, loader_prefixes[0]) != NULL &&
            (strstr(line, CAIRN_GUARD_NAME) != NULL || strstr(line, CAIRN_OPENS_LIBRARY) != NULL));
}

bool cairn_filter_is_launchers(const char *line)
{
    return is_hidden(line);
}

bool cairn_filter_is_rule(const char *line)
{
    return is_rule(line, strlen(line));
}

/* Whether an incomplete line may still become a rule or a hidden line. */
static bool may_become_hidden(const char *line, size_t bytes)
{
    return bytes == 0 || line[0] == '-' || line[0] == '[' || isdigit((unsigned char)line[0]) ||
           agrees_with_any(line, bytes, launcher_prefixes) || agrees_with_any(line, bytes, slurm_prefixes) ||
           agrees_with_any(line, bytes, loader_prefixes);
}

static bool is_padding(char c)
{
    return c == ' ' || c == '\0';
}

/* Finds a message of mpirun or of a daemon that has cut into a line of the job, as in
 * "50 %[stone:00017] [prterun-stone-17@0,1] ...". The line may contain NULs, and ends with one. */
static const char *find_interruption(const char *line, size_t length)
{
    for (const char *at = line; (at = memchr(at, '[', length - (size_t)(at - line))) != NULL; at++) {
        const char *const rest = skip_tag(at);

        if (is_ucx_line(at) ||
            (rest != NULL && (cairn_starts_with(rest, " [[") || cairn_starts_with(rest, " [prterun-")))) {
            return at;
        }
    }
    return NULL;
}

/* ---------------------------------------------------------------- consuming input
 * Each function classifies the start of `data`, and returns the number of bytes consumed:
 * 0 if it needs more input. */

typedef enum urgency {
    MAY_WAIT,
    BUFFER_FULL,
    NO_MORE_INPUT /* for now, or for good */
} urgency;

static size_t show(cairn_filter *filter, const char *data, size_t bytes)
{
    filter->after_launcher = filter->hides_newline = false;
    cairn_console_write_err(filter->console, data, bytes);
    return bytes;
}

static size_t consume_incomplete_line(cairn_filter *filter, const char *data, size_t bytes, urgency urgent)
{
    const size_t padding = is_padding(data[0]);
    char start[TAG_BYTES_MAX];

    if (filter->console->err_mid_line) {
        return show(filter, data, bytes);
    }
    if (padding > 0 && filter->after_launcher) {
        filter->after_launcher = false;
        return padding;
    }
    if (urgent == MAY_WAIT && may_become_hidden(data + padding, bytes - padding)) {
        return 0;
    }
    /* Open MPI writes some lines in parts, and its process may be killed after the first. */
    (void)snprintf(start, sizeof start, "%.*s", (int)(bytes - padding), data + padding);
    return urgent == NO_MORE_INPUT && is_library_line(start) ? bytes : show(filter, data, bytes);
}

/* A rank's library may write a block in parts, with another rank's line in between. */
static void show_cairn_lines(cairn_filter *filter, const char *block, size_t bytes)
{
    for (const char *line = block, *next; line < block + bytes; line = next) {
        next = (const char *)rawmemchr(line, '\n') + 1;
        if (cairn_starts_with(line, "cairn: ")) {
            (void)show(filter, line, (size_t)(next - line));
        }
    }
}

/* `data` begins with a rule of `rule_bytes`. */
static size_t consume_block(cairn_filter *filter, const char *data, size_t bytes, size_t rule_bytes, urgency urgent)
{
    const char *newline;

    for (const char *line = data + rule_bytes; (newline = memchr(line, '\n', bytes - (size_t)(line - data))) != NULL;
         line = newline + 1) {
        const size_t block_bytes = (size_t)(newline - data) + 1;

        if (!is_rule(line, (size_t)(newline - line))) {
            continue;
        }
        if (!cairn_report_parse_block(filter->report, data, block_bytes)) {
            return show(filter, data, block_bytes);
        }
        cairn_report_parse_bypass(filter->report, data, block_bytes);
        show_cairn_lines(filter, data, block_bytes);
        filter->after_launcher = true;
        return block_bytes;
    }
    return urgent == MAY_WAIT ? 0 : show(filter, data, rule_bytes);
}

/* Consumes what is hidden in a line that ends with a NUL. Returns 0 if nothing is. */
static size_t consume_hidden(cairn_filter *filter, const char *line, size_t length)
{
    const bool continues_line = filter->console->err_mid_line;
    const char *const interruption = continues_line || skip_tag(line) == NULL ? find_interruption(line, length) : NULL;
    const bool is_padded = length > 0 && is_padding(line[0]);

    if (interruption != NULL && (continues_line || interruption > line + is_padded)) {
        if (!filter->report->is_mpich || !cairn_hydra_parse_line(filter->report, interruption)) {
            cairn_report_parse_line(filter->report, interruption);
        }
        filter->hides_newline = !continues_line && is_library_line(line);
        if (!filter->hides_newline) {
            (void)show(filter, line, (size_t)(interruption - line));
        }
        return length + 1;
    }
    if (length == 0 && filter->hides_newline) {
        filter->hides_newline = false;
        return 1;
    }
    if (filter->report->is_mpich && cairn_hydra_parse_line(filter->report, line)) {
        return length + 1;
    }
    cairn_report_parse_bypass(filter->report, line, length);
    if (continues_line) {
        return 0;
    }
    if (is_padded && (filter->after_launcher || is_rule(line + 1, length - 1) || is_hidden(line + 1))) {
        filter->after_launcher = false;
        return 1;
    }
    if (is_hidden(line)) {
        cairn_report_parse_line(filter->report, line);
        filter->after_launcher = is_launcher_line(line);
        return length + 1;
    }
    return 0;
}

static size_t consume(cairn_filter *filter, char *data, size_t bytes, urgency urgent)
{
    char *const newline = memchr(data, '\n', bytes);

    if (newline == NULL) {
        return consume_incomplete_line(filter, data, bytes, urgent);
    }
    const size_t length = (size_t)(newline - data);
    if (is_rule(data, length)) { /* also after an incomplete line of the job */
        return consume_block(filter, data, bytes, length + 1, urgent);
    }
    *newline = '\0';
    const size_t hidden = consume_hidden(filter, data, length);
    *newline = '\n';
    return hidden > 0 ? hidden : show(filter, data, length + 1);
}

static void consume_pending(cairn_filter *filter, urgency urgent)
{
    size_t done = 0;

    for (size_t consumed = 1; consumed > 0 && done < filter->pending_bytes; done += consumed) {
        const size_t left = filter->pending_bytes - done;

        consumed = consume(filter, filter->pending + done, left,
                           urgent == MAY_WAIT && left == sizeof filter->pending ? BUFFER_FULL : urgent);
    }
    filter->pending_bytes -= done;
    memmove(filter->pending, filter->pending + done, filter->pending_bytes);
}

void cairn_filter_feed(cairn_filter *filter, const char *data, size_t bytes, double now)
{
    cairn_console_log(filter->console, data, bytes);
    while (bytes > 0) {
        const size_t capacity = sizeof filter->pending - filter->pending_bytes;
        const size_t chunk = bytes < capacity ? bytes : capacity;

        memcpy(filter->pending + filter->pending_bytes, data, chunk);
        filter->pending_bytes += chunk;
        data += chunk;
        bytes -= chunk;
        consume_pending(filter, MAY_WAIT);
    }
    filter->pending_since = now;
}

/* Only what follows a padding character shows whose it is, and Open MPI 5 may take its time. */
static bool has_only_padding(const cairn_filter *filter)
{
    return !filter->console->err_mid_line && filter->pending_bytes == 1 && is_padding(filter->pending[0]);
}

void cairn_filter_poll(cairn_filter *filter, double now)
{
    if (!has_only_padding(filter) && now - filter->pending_since > HOLD_SECONDS) {
        consume_pending(filter, NO_MORE_INPUT);
    }
}

void cairn_filter_finish(cairn_filter *filter)
{
    if (has_only_padding(filter) && filter->pending[0] == '\0') {
        filter->pending_bytes = 0;
    }
    consume_pending(filter, NO_MORE_INPUT);
}

/* ---------------------------------------------------------------- standard output */

#define SHORT_RULE "------------------------------------------------------------\n"

/* mpirun prints this with a single write if it reconnects to a daemon that has failed. */
size_t cairn_filter_output(const cairn_filter *filter, char *data, size_t bytes)
{
    static const char head[] = SHORT_RULE "A process or daemon was unable to complete a TCP connection\n";
    static const char tail[] = "try again.\n" SHORT_RULE;
    char *begin;

    while ((begin = memmem(data, bytes, head, sizeof head - 1)) != NULL) {
        const char *end = memmem(begin, bytes - (size_t)(begin - data), tail, sizeof tail - 1);

        if (end == NULL) {
            break;
        }
        end += sizeof tail - 1;
        cairn_console_log(filter->console, begin, (size_t)(end - begin));
        memmove(begin, end, bytes - (size_t)(end - data));
        bytes -= (size_t)(end - begin);
    }
    return bytes;
}
