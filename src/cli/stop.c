/* cairn stop: have the run of a folder take a last snapshot and end for good. */
#include "rundir/stop_request.h"
#include "cli/cli.h"
#include "cli/common.h"
#include "cli/options.h"
#include "cli/remote.h"
#include "os/paste.h"

#include "rundir/state.h"

#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define TIMEOUT_SECONDS 120
#define POLL_SECONDS    0.1

static const cairn_usage_row option_rows[] = {
    USAGE_OPTION("timeout", 't', 't', "S", USAGE_TEXT,
                 "wait no longer than S seconds (default " USAGE_NUMBER(TIMEOUT_SECONDS) "); 0: do not wait"),
    USAGE_FLAG("withdraw", 'w', 'w', "take the request back, as long as nobody has followed it"),
    USAGE_OPTION("url", 0, 'u', "URL", USAGE_TEXT,
                 "instead of DIR: of the `cairn serve` that serves it; CAIRN_TOKEN has the token"),
    USAGE_HELP('h'),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_OK, "the run has ended, or nobody runs, or (with --timeout 0) it was told"},
    {CAIRN_EXIT_FAILURE, "nobody ever ran in DIR"},
    {CAIRN_EXIT_USAGE, "wrong usage"},
    {CAIRN_EXIT_CANNOT_WRITE, "DIR cannot be written"},
    {CAIRN_EXIT_AGAIN, "still running after the timeout: the request stays"},
    {0, NULL},
};

static const cairn_usage_entry files[] = {
    {"DIR/stop", "the request"},
    {NULL, NULL},
};

const cairn_usage cairn_stop_takes = {
    .name = "stop",
    .summary = "have the run of DIR take a last snapshot and end for good",
    .synopsis = "cairn stop [OPTIONS] DIR",
    .about = "Have the `cairn run` of DIR take a last snapshot and end for good, with exit status 85. A batch script "
             "of slurm/ then does not requeue its job. It works from any host that shares DIR: the request is the file "
             "DIR/stop. It waits until the run has ended and says so in a line.\n"
             "If nobody runs in DIR the request stays there: a job that is queued or requeued ends for good when it "
             "starts. A start that was meant, by `cairn run` or sbatch after the request, clears it and runs.",
    .rows = option_rows,
    .statuses = statuses,
    .operands = USAGE_FOLDER,
    .files = files,
    .see = "cairn-run",
};

static double now(void)
{
    struct timespec at;

    (void)clock_gettime(CLOCK_MONOTONIC, &at);
    return (double)at.tv_sec + 1e-9 * (double)at.tv_nsec;
}

/* What there is to go on from, 0: nothing. */
static uint64_t newest_of(const char *dir, const cairn_run_record *record)
{
    cairn_entry *entries = NULL;
    size_t count = 0;
    uint64_t newest = 0;

    if (cairn_store_list(dir, record->run, CAIRN_DEPTH_SEALS, &entries, &count, NULL) != CAIRN_OK) {
        return 0;
    }
    for (size_t i = 0; i < count && newest == 0; i++) {
        newest = entries[i].use == CAIRN_USE_YES ? entries[i].number : 0;
    }
    cairn_store_list_free(entries, count);
    return newest;
}

/* The run has ended: how? The exit code. */
static int tell_end(const char *dir, double seconds)
{
    cairn_run_record *record = NULL;
    cairn_error error = {0};
    uint64_t newest;

    if (cairn_run_record_read(dir, &record, &error) != CAIRN_OK) {
        return cairn_cli_fail("stop", &error);
    }
    newest = newest_of(dir, record);
    if (record->finished) {
        (void)cairn_stop_clear(dir);
        printf("%s: done after %.1f s, before it could be stopped\n", dir, seconds);
    } else if (newest > 0) {
        printf("%s: stopped after %.1f s; the newest committed snapshot is %" PRIu64 "\n", dir, seconds, newest);
    } else {
        printf("%s: stopped after %.1f s; no snapshot was committed\n", dir, seconds);
    }
    cairn_run_record_free(record);
    return CAIRN_EXIT_OK;
}

static int wait_for_end(const char *dir, double timeout)
{
    const struct timespec pause = {.tv_nsec = (long)(POLL_SECONDS * 1e9)};
    double began = now();
    cairn_rundir_holder holder;
    char by[128];
    cairn_error error = {0};

    while (cairn_rundir_is_held(dir, true, &holder)) {
        if (now() - began > timeout) {
            fprintf(stderr, "cairn: stop: %s: still running after %g s (%s); the request stays\n", dir, timeout,
                    holder.text);
            return CAIRN_EXIT_AGAIN;
        }
        /* A run that was just starting may have taken it for an old one; and one that is done removes it. */
        if (cairn_stop_read(dir, by, sizeof by) != CAIRN_STOP_FOR_GOOD &&
            cairn_stop_write(dir, CAIRN_STOP_FOR_GOOD, &error) != CAIRN_OK) {
            return cairn_cli_fail("stop", &error);
        }
        (void)nanosleep(&pause, NULL);
    }
    return tell_end(dir, now() - began);
}

static int stop(const char *dir, double timeout)
{
    cairn_run_record *record = NULL;
    cairn_rundir_holder holder;
    cairn_error error = {0};
    cairn_status status = cairn_stop_write(dir, CAIRN_STOP_FOR_GOOD, &error);

    if (status != CAIRN_OK) {
        return cairn_cli_fail("stop", &error);
    }
    if (cairn_rundir_is_held(dir, true, &holder)) {
        if (timeout <= 0) {
            printf("%s: told to stop (%s)\n", dir, holder.text);
            return CAIRN_EXIT_OK;
        }
        return wait_for_end(dir, timeout);
    }
    status = cairn_run_record_read(dir, &record, &error);
    if (status == CAIRN_OK && record->finished) {
        (void)cairn_stop_clear(dir);
        printf("%s: nothing to stop: the run is done\n", dir);
    } else {
        char quoted[CAIRN_PATH_BYTES];

        (void)cairn_cli_quote(quoted, sizeof quoted, dir);
        printf(
            "%s: nobody runs here; a job that is queued for it ends for good when it starts (`%s stop --withdraw %s` "
            "takes that back)\n",
            dir, cairn_cli_self(), quoted);
    }
    cairn_run_record_free(record);
    return CAIRN_EXIT_OK;
}

static int withdraw(const char *dir)
{
    char by[128];

    if (cairn_stop_read(dir, by, sizeof by) != CAIRN_STOP_FOR_GOOD) {
        printf("%s: there was no request to stop\n", dir);
        return CAIRN_EXIT_OK;
    }
    if (!cairn_stop_clear(dir)) {
        fprintf(stderr, "cairn: stop: %s/stop: cannot be removed: %s\n", dir, strerror(errno));
        return CAIRN_EXIT_CANNOT_WRITE;
    }
    printf("%s: the request to stop is taken back\n", dir);
    return CAIRN_EXIT_OK;
}

int cairn_cli_stop(int argc, char **argv)
{
    cli_options o = cairn_cli_options(&cairn_stop_takes, argc, argv);
    double timeout = TIMEOUT_SECONDS;
    bool back = false;
    char path[CAIRN_PATH_BYTES], *end;
    const char *url = NULL;

    while (cairn_cli_next(&o)) {
        switch (o.id) {
        case 't':
            timeout = strtod(o.value, &end);
            if (end == o.value || *end != '\0' || !isfinite(timeout) || timeout < 0) {
                return cairn_cli_usage_error("stop", "--timeout %s: seconds from 0 up are needed", o.value);
            }
            break;
        case 'w':
            back = true;
            break;
        case 'u':
            url = o.value;
            break;
        }
    }
    if (o.code >= 0) {
        return o.code;
    }
    if (url != NULL && argc == optind && !back) {
        return cairn_cli_stop_remote(url, timeout);
    }
    if (url != NULL || argc - optind != 1) {
        return cairn_cli_usage_error("stop", "one DIR is needed, or --url URL without --withdraw");
    }
    if (snprintf(path, sizeof path, "%s/run.json", argv[optind]) >= (int)sizeof path - 16 || access(path, F_OK) != 0) {
        (void)snprintf(path, sizeof path, "%s/lock", argv[optind]);
        if (access(path, F_OK) != 0) {
            fprintf(stderr, "cairn: stop: %s: not a folder in which `cairn run` was at work\n", argv[optind]);
            return CAIRN_EXIT_FAILURE;
        }
    }
    return back ? withdraw(argv[optind]) : stop(argv[optind], timeout);
}
