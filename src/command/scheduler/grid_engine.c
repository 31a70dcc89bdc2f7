/* Asks Grid Engine by qstat. */
#include "command/scheduler/call.h"
#include "command/scheduler/driver.h"
#include "foundation/base/parse.h"
#include "foundation/os/time.h"

#include <math.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

extern const cairn_scheduler cairn_grid_engine;

/* A job's PATH need not have Grid Engine's commands. */
static const char *find_command(char path[CAIRN_PATH_BYTES], const char *name)
{
    const char *const directory = getenv("SGE_BINARY_PATH");

    return directory != NULL && access(cairn_path_join(path, directory, name), X_OK) == 0 ? path : name;
}

/* The lowest s_rt or h_rt in a text. "infinity" is not read as a time. */
static double lowest_limit(const char *text)
{
    double lowest = HUGE_VAL;

    for (; *text != '\0'; text++) {
        const char *at = text + 1;
        double seconds;

        if (strchr(" ,:", *text) != NULL && (cairn_take_text(&at, "h_rt=") || cairn_take_text(&at, "s_rt=")) &&
            cairn_scheduler_take_time(&at, &seconds)) {
            lowest = fmin(lowest, seconds);
        }
    }
    return lowest;
}

/* `qstat -j` has the line "hard resource_list: h_rt=3600,...", in some versions with "hard_". */
static bool read_requested_limit(const char *qstat, double *limit)
{
    char *const output = cairn_scheduler_query(CAIRN_ARGV(qstat, "-j", cairn_scheduler_getenv(SCHEDULER_JOB_ID)));
    const bool has_responded = output != NULL;

    *limit = HUGE_VAL;
    for (char *rest = output, *line; (line = strsep(&rest, "\n")) != NULL;) {
        const char *at = line;

        if (cairn_take_text(&at, "hard resource_list") || cairn_take_text(&at, "hard_resource_list")) {
            *limit = fmin(*limit, lowest_limit(at));
        }
    }
    free(output);
    return has_responded;
}

static bool read_queue_limit(const char *qstat, double *limit)
{
    const char *const queue = getenv("QUEUE");
    char host[CAIRN_HOST_NAME_BYTES];
    char instance[2 * CAIRN_JOB_WORD_BYTES];

    (void)snprintf(instance, sizeof instance, "%s@%s", queue != NULL ? queue : "*", cairn_host_name(host));
    char *const output = cairn_scheduler_query(CAIRN_ARGV(qstat, "-F", "h_rt,s_rt", "-q", instance));
    const bool has_responded = output != NULL;

    *limit = has_responded ? lowest_limit(output) : HUGE_VAL;
    free(output);
    return has_responded;
}

/* Both the job and its queue may have limits. sge_execd writes the file `config` at the job's start. */
static bool read_seconds_left(const char *id, double *seconds)
{
    const char *const spool = getenv("SGE_JOB_SPOOL_DIR");
    char path[CAIRN_PATH_BYTES];
    struct stat config;
    double requested;
    double of_queue;

    (void)id;
    if (spool == NULL || stat(cairn_path_join(path, spool, "config"), &config) != 0) {
        return false;
    }
    const char *const qstat = find_command(path, "qstat");

    if (!read_requested_limit(qstat, &requested)) {
        return false;
    }
    if (!read_queue_limit(qstat, &of_queue) && isinf(requested)) {
        return false;
    }
    *seconds = (double)config.st_mtime + fmin(requested, of_queue) - cairn_clock_seconds(CLOCK_REALTIME);
    return true;
}

const cairn_scheduler_driver cairn_grid_engine_driver = {
    .system = &cairn_grid_engine,
    .read_seconds_left = read_seconds_left,
};
