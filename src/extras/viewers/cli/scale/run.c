/* One run of the job under `cairn run`, in a folder of its own for each number of processes. */
#include "command/cli/common.h"
#include "extras/viewers/cli/scale/scale.h"
#include "extras/viewers/read/read.h"
#include "foundation/base/array.h"
#include "foundation/os/child.h"
#include "foundation/os/path.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define TAIL_BYTES 2000

static volatile sig_atomic_t running; /* the `cairn run` of now, or 0 */
static volatile sig_atomic_t interrupted;

static void pass_on(int number)
{
    interrupted = number;
    if (running > 0) {
        (void)kill((pid_t)running, SIGTERM);
    }
}

bool scale_interrupted(void)
{
    return interrupted != 0;
}

/* ---------------------------------------------------------------- arguments */

/* The '{' of the argument's list of numbers, or NULL if it has none. */
static const char *find_list(const char *argument)
{
    const char *open = strchr(argument, '{');

    if (open == NULL) {
        return NULL;
    }
    const char *text = open + 1;
    size_t length = strspn(text, "0123456789.:");
    bool is_list = length > 1 && text[length] == '}' && text[0] != ':' && text[length - 1] != ':' &&
                   memchr(text, ':', length) != NULL;

    return is_list ? open : NULL;
}

bool scale_has_list(const scale_options *o)
{
    for (size_t i = 0; i < o->job_count; i++) {
        if (find_list(o->job[i]) != NULL) {
            return true;
        }
    }
    return false;
}

/* "{100:200:400}" stands for one of its numbers: of the first, second or third number of processes.
 * NULL: out of memory, or the list has another length (*wrong). */
static char *fill_in(const char *argument, uint32_t at, uint32_t count, bool *wrong)
{
    const char *open = find_list(argument);
    char *text = NULL;
    uint32_t items = 1;

    if (open == NULL) {
        return strdup(argument);
    }
    const char *close = strchr(open, '}');
    const char *item = open + 1;

    for (const char *c = item; c < close; c++) {
        if (*c == ':') {
            item = items == at ? c + 1 : item;
            items++;
        }
    }
    if (items != count) {
        *wrong = true;
        return NULL;
    }
    if (asprintf(&text, "%.*s%.*s%s", (int)(open - argument), argument, (int)strcspn(item, ":}"), item, close + 1) <
        0) {
        return NULL;
    }
    return text;
}

typedef struct command {
    char **all; /* NULL terminated */
    char **own; /* of `all`: what fill_in made */
    uint32_t processes;
    char name[24]; /* of the run, in the names of its directory and output */
    char number[16], dir[CAIRN_PATH_BYTES];
} command;

static void free_command(command *c)
{
    for (char **word = c->own; word != NULL && *word != NULL; word++) {
        free(*word);
    }
    free(c->all);
}

static size_t add(command *c, size_t used, const char *word)
{
    c->all[used] = (char *)(uintptr_t)word; /* execv changes nothing */
    return used + 1;
}

static bool make_command(command *c, const scale_options *o, uint32_t at, scale_run_kind kind)
{
    static const char *const always[] = {"cairn", "run",        "--quiet", "--start-over", "--costs", "--interval",
                                         "off",   "--restarts", "0"};
    size_t used = 0;
    size_t extra = 0;
    bool wrong = false;

    while (o->run_args != NULL && o->run_args[extra] != NULL) {
        extra++;
    }
    c->processes = kind == SCALE_SEQUENTIAL ? 1 : o->counts[at];
    (void)snprintf(c->number, sizeof c->number, "%u", c->processes);
    (void)snprintf(c->name, sizeof c->name, "%u%s", o->counts[at], kind == SCALE_SEQUENTIAL ? "-on-1" : "");
    (void)cairn_path_format(c->dir, NULL, "%s/%s", o->dir, c->name);
    c->own = NULL;
    c->all = calloc(CAIRN_COUNT_OF(always) + extra + o->job_count + 8, sizeof *c->all);
    if (c->all == NULL) {
        return false;
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(always); i++) {
        used = add(c, used, always[i]);
    }
    used = add(c, used, "-n");
    used = add(c, used, c->number);
    used = add(c, used, "--dir");
    used = add(c, used, c->dir);
    if (kind == SCALE_TRACED) {
        used = add(c, used, "--trace");
    }
    for (size_t i = 0; i < extra; i++) {
        used = add(c, used, o->run_args[i]);
    }
    used = add(c, used, "--");
    c->own = c->all + used;
    for (size_t i = 0; i < o->job_count; i++, used++) {
        c->all[used] = fill_in(o->job[i], at, o->count, &wrong);
        if (c->all[used] == NULL) {
            fprintf(stderr,
                    wrong ? "cairn: scale: %s: needs %u values, one for each rank count\n"
                          : "cairn: scale: %s: out of memory (%u)\n",
                    o->job[i], o->count);
            return false;
        }
    }
    return true;
}

/* ---------------------------------------------------------------- running */

/* What a run said that has failed. */
static void print_tail(int output)
{
    char text[TAIL_BYTES + 1];
    off_t end = lseek(output, 0, SEEK_END);
    ssize_t got = pread(output, text, TAIL_BYTES, end > TAIL_BYTES ? end - TAIL_BYTES : 0);

    if (got > 0) {
        text[got] = '\0';
        const char *line = end > TAIL_BYTES ? strchr(text, '\n') : NULL;
        fprintf(stderr, "%s%s", line == NULL ? text : line + 1, text[got - 1] == '\n' ? "" : "\n");
    }
}

/* A run replaces its output file and starts over in its DIR. They are made together, so one without
 * the other is the user's. */
static cairn_status make_dir(const char *dir, const char *output, cairn_error *error)
{
    struct stat about;
    const bool has_output = lstat(output, &about) == 0;

    if (has_output ? !S_ISREG(about.st_mode) || access(dir, F_OK) != 0 : cairn_rundir_has(dir, RUNDIR_RECORD)) {
        return cairn_fail(error, CAIRN_E_ACCESS, "%s is not from `cairn scale`: move it away, or use another --dir",
                          has_output ? output : dir);
    }
    const cairn_status status = cairn_rundir_check_owner(dir, error);

    return status == CAIRN_OK ? cairn_rundir_make(dir, error) : status;
}

static int run_command(const scale_options *o, const command *c)
{
    char path[CAIRN_PATH_BYTES];
    const struct sigaction passing = {.sa_handler = pass_on};
    cairn_error error;

    (void)cairn_path_format(path, NULL, "%s/output-%s", o->dir, c->name);
    if (make_dir(c->dir, path, &error) != CAIRN_OK) {
        return cairn_cli_fail("scale", &error);
    }
    int output = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, CAIRN_FILE_MODE);
    if (output < 0) {
        (void)cairn_fail_errno(&error, errno, path, "cannot be written");
        return cairn_cli_fail("scale", &error);
    }
    (void)sigaction(SIGINT, &passing, NULL);
    (void)sigaction(SIGTERM, &passing, NULL);
    const cairn_child child = {.program = "/proc/self/exe",
                               .argv = (const char *const *)c->all,
                               .fds = {{0, CAIRN_CHILD_NULL}, {1, output}, {2, output}},
                               .death_signal = SIGTERM};
    pid_t pid = 0;

    if (cairn_child_start(&child, &pid, &error) != CAIRN_OK) {
        (void)close(output);
        return cairn_cli_fail("scale", &error);
    }
    running = (sig_atomic_t)pid;
    int code = cairn_child_wait(pid);
    running = 0;
    if (code != CAIRN_EXIT_OK) {
        print_tail(output);
        fprintf(stderr, "cairn: scale: the run on %u rank%s ended with status %d; its output is in %s\n", c->processes,
                c->processes == 1 ? "" : "s", code, path);
    }
    (void)close(output);
    return code;
}

/* ---------------------------------------------------------------- what it has cost */

static double number_or(const json_t *object, const char *name, double other)
{
    const json_t *value = json_object_get(object, name);

    return json_is_number(value) ? json_number_value(value) : other;
}

static int take_costs(scale_point *p, const char *dir, scale_run_kind kind)
{
    char path[CAIRN_PATH_BYTES];
    json_error_t fault;

    (void)cairn_rundir_path(path, dir, RUNDIR_COSTS, NULL);
    json_t *costs = json_load_file(path, 0, &fault);
    double response = number_or(costs, "response", -1);
    double took = number_or(costs, "took", -1);

    if (response <= 0) {
        fprintf(stderr, "cairn: scale: %s: %s\n", path, costs == NULL ? fault.text : "has no response time");
        json_decref(costs);
        return CAIRN_EXIT_FAILURE;
    }
    double seconds = took > 0 ? took : response;

    if (kind == SCALE_SEQUENTIAL) {
        p->sequential_seconds[p->sequential.count++] = seconds;
    } else {
        p->seconds[p->times.count++] = seconds;
        p->whole = p->whole || took <= 0;
        p->messages = number_or(costs, "messages", -1);
        p->bytes = number_or(costs, "bytes", -1);
        p->cores = (uint32_t)number_or(costs, "cores", 1);
    }
    json_decref(costs);
    return CAIRN_EXIT_OK;
}

/* A program that runs without Cairn leaves no trace. */
static int take_trace(scale_point *p, const char *dir)
{
    cairn_run_record *record = NULL;
    cairn_trace_set set = {0};
    cairn_past history = {0};
    cairn_error error;
    cairn_status status = cairn_cli_run_record(dir, &record, &error);

    if (status == CAIRN_OK) {
        status = cairn_trace_read(&set, dir, record == NULL ? NULL : record->run, &error);
    }
    if (status == CAIRN_OK && cairn_past_build(&history, set.lines, set.line_count)) {
        p->traced = cairn_past_limits(&history, &p->limits);
    }
    cairn_past_free(&history);
    cairn_trace_set_free(&set);
    cairn_run_record_free(record);
    return status == CAIRN_OK || status == CAIRN_E_NOT_FOUND ? CAIRN_EXIT_OK : cairn_cli_fail("scale", &error);
}

int scale_run(scale_sweep *sweep, uint32_t at, scale_run_kind kind)
{
    scale_point *p = &sweep->points[at];
    command c;
    int code = make_command(&c, sweep->options, at, kind) ? CAIRN_EXIT_OK : CAIRN_EXIT_USAGE;

    if (code == CAIRN_EXIT_OK) {
        code = run_command(sweep->options, &c);
    }
    if (code == CAIRN_EXIT_OK) {
        code = kind == SCALE_TRACED ? take_trace(p, c.dir) : take_costs(p, c.dir, kind);
    }
    free_command(&c);
    return code;
}
