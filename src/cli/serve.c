/* cairn serve: what it takes. src/serve does the rest. */
#include "serve/serve.h"
#include "cli/cli.h"
#include "cli/common.h"
#include "cli/options.h"
#include "rundir/stop_request.h"
#include "supervisor/run.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define TIMEOUT_SECONDS 10
#define JOBS_MAX        8
#define DATA_MAX        16
#define MAX_AGE_SECONDS 5
#define IDLE_SECONDS    60

static const cairn_usage_row option_rows[] = {
    USAGE_OPTION("dir", 0, 'd', "DIR", USAGE_FOLDER, "of the job (default: $CAIRN_DIR)"),
    USAGE_OPTION("listen", 'l', 'l', "ADDRESS:PORT", USAGE_TEXT,
                 "listen there, too, for those who have a token; port 0 is any free one. Another host needs an address "
                 "that it can reach, and a proxy that speaks TLS"),
    USAGE_OPTION("socket", 0, 's', "PATH", USAGE_FILE,
                 "the Unix socket, for processes of the same user (default: DIR/serve.sock)"),
    USAGE_OPTION("tokens", 0, 't', "FILE", USAGE_FILE,
                 "a right (read, write or run) and a token a line (default: DIR/serve.tokens, which is made)"),
    USAGE_OPTION("hosts", 0, 'n', "NAMES", USAGE_TEXT,
                 "names that clients and proxies may call this server by, comma between; those of loopback always"),
    USAGE_OPTION("prefix", 0, 'p', "PATH", USAGE_TEXT, "what a proxy leaves before each path, such as /cairn"),
    USAGE_OPTION("programs", 0, 'g', "FOLDER", USAGE_FOLDER,
                 "programs that may be started as jobs, by their names (default: none)"),
    USAGE_OPTION("data", 0, 'D', "FOLDER", USAGE_FOLDER,
                 "each table, file and folder of files in it is a data set that can be asked; may be said several "
                 "times (default: the tables in DIR)"),
    USAGE_OPTION("jobs", 0, 'j', "N", USAGE_TEXT,
                 "how many of them may run at once (default " USAGE_NUMBER(JOBS_MAX) ")"),
    USAGE_OPTION("timeout", 0, 'w', "SECONDS", USAGE_TEXT,
                 "until a question that the job, or scan, does not answer is refused (default " USAGE_NUMBER(
                     TIMEOUT_SECONDS) ")"),
    USAGE_OPTION("max-age", 0, 'a', "SECONDS", USAGE_TEXT,
                 "proxies and browsers may keep weak reads for so long (default " USAGE_NUMBER(MAX_AGE_SECONDS) ")"),
    USAGE_OPTION("idle", 0, 'i', "SECONDS", USAGE_TEXT,
                 "until a connection without a request ends (default " USAGE_NUMBER(IDLE_SECONDS) ")"),
    USAGE_HELP('h'),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_OK, "ended by SIGINT or SIGTERM"},
    {CAIRN_EXIT_USAGE, "wrong usage"},
    {CAIRN_EXIT_CANNOT_WRITE, "no permission"},
    {CAIRN_EXIT_IO, "cannot listen"},
    {0, NULL},
};

static const cairn_usage_entry examples[] = {
    {"cairn serve --dir D --listen 127.0.0.1:8080 &", "Serve the job of D:"},
    {"curl --unix-socket D/serve.sock http://localhost/v1/keys/a", "Read the key a, as the same user:"},
    {NULL, NULL},
};

const cairn_usage cairn_serve_takes = {
    .name = "serve",
    .summary = "serve a job's keys, locks, events and snapshots over HTTP",
    .synopsis = "cairn serve [OPTIONS]",
    .about =
        "Serve what the job of DIR has over HTTP: keys, transactions, sessions, locks, events, snapshots. It needs "
        "no MPI, and outlives the job: what is on disk is served all the same. GET /v1 lists the paths.",
    .rows = option_rows,
    .notes = "It prints its addresses, and serves until SIGINT or SIGTERM.",
    .statuses = statuses,
    .operands = USAGE_NOTHING,
    .examples = examples,
    .see = "cairn-kv cairn-run curl",
};

static cairn_status stop(const char *dir, cairn_error *error)
{
    return cairn_stop_write(dir, CAIRN_STOP_FOR_GOOD, error);
}

/* That of this very Cairn, wherever it is installed. */
static bool find_scan(char path[PATH_MAX])
{
    return cairn_run_beside(CAIRN_LIBEXEC, "scan", path, PATH_MAX) ||
           cairn_run_beside("../jobs", "scan", path, PATH_MAX);
}

int cairn_cli_serve(int argc, char **argv)
{
    const char *data[DATA_MAX];
    char scan[PATH_MAX];
    serve_options options = {.dir = getenv("CAIRN_DIR"),
                             .timeout = TIMEOUT_SECONDS,
                             .jobs_max = JOBS_MAX,
                             .max_age = MAX_AGE_SECONDS,
                             .idle = IDLE_SECONDS,
                             .stop = stop};
    cli_options o = cairn_cli_options(&cairn_serve_takes, argc, argv);
    uint64_t number = 0;
    char *end = NULL;

    while (cairn_cli_next(&o)) {
        switch (o.id) {
        case 'd':
            options.dir = o.value;
            break;
        case 'l':
            options.listen = o.value;
            break;
        case 's':
            options.socket = o.value;
            break;
        case 't':
            options.tokens = o.value;
            break;
        case 'n':
            options.hosts = o.value;
            break;
        case 'p':
            options.prefix = o.value;
            break;
        case 'g':
            options.programs = o.value;
            break;
        case 'D':
            if (options.data_count == DATA_MAX) {
                return cairn_cli_usage_error("serve", "--data: at most " USAGE_NUMBER(DATA_MAX) " folders");
            }
            if (access(o.value, R_OK | X_OK) != 0) {
                return cairn_cli_usage_error("serve", "--data %s: %s", o.value, strerror(errno));
            }
            data[options.data_count++] = o.value;
            break;
        case 'j':
            if (!cairn_cli_number(o.value, 10000, &number)) {
                return cairn_cli_usage_error("serve", "--jobs %s: a number from 1 to 10000 is needed", o.value);
            }
            options.jobs_max = (unsigned)number;
            break;
        case 'a':
            if (!cairn_cli_number(o.value, 86400, &number)) {
                return cairn_cli_usage_error("serve", "--max-age %s: a number from 1 to 86400 is needed", o.value);
            }
            options.max_age = (unsigned)number;
            break;
        case 'i':
            if (!cairn_cli_number(o.value, 86400, &number)) {
                return cairn_cli_usage_error("serve", "--idle %s: a number from 1 to 86400 is needed", o.value);
            }
            options.idle = (unsigned)number;
            break;
        case 'w':
            options.timeout = strtod(o.value, &end);
            if (end == o.value || *end != '\0' || !(options.timeout > 0.0 && options.timeout <= 3600.0)) {
                return cairn_cli_usage_error("serve", "--timeout %s: not a number of seconds up to 3600", o.value);
            }
            break;
        }
    }
    if (o.code >= 0) {
        return o.code;
    }
    if (optind < argc) {
        return cairn_cli_usage_error("serve", "%s: one too many; DIR is given by --dir", argv[optind]);
    }
    if (options.dir == NULL || options.dir[0] == '\0') {
        return cairn_cli_usage_error("serve", "which job? Give --dir DIR, or set CAIRN_DIR");
    }
    options.data = data;
    options.scan = find_scan(scan) ? scan : NULL;
    return serve_until_stopped(&options);
}
