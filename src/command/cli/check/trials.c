/* A real run of command/probe/trial, on all hosts and in DIR. Its only snapshot is requested from
 * here, once it has begun. */
#include "command/cli/check/check.h"

#include "command/site/protocol.h"
#include "foundation/os/child.h"
#include "foundation/os/time.h"

#include <math.h>

#define CONNECTING 0.1                  /* the share of --timeout in which the ranks' endpoints must connect */
#define OBSTACLE   " cannot be saved: " /* in the warning of transparent/companion/obstacles.c */

typedef struct progress {
    unsigned beginnings;
    bool has_restarted, has_finished;
    check_findings found;
} progress;

static bool take_line(check_run *run, const char *line)
{
    progress *const seen = run->context;

    if (strstr(line, TRIAL_BEGAN) != NULL) {
        if (++seen->beginnings == 1) {
            (void)kill(run->pid, SIGUSR1);
        }
        return true;
    }
    if (strstr(line, TRIAL_FINISHED) != NULL) {
        seen->has_finished = true;
        return true;
    }
    seen->has_restarted = seen->has_restarted || strstr(line, "; restart 1 of ") != NULL;
    run->is_abandoned = run->is_abandoned || strstr(line, OBSTACLE) != NULL;
    return check_take_finding(&seen->found, line);
}

bool check_trial(check *c, cairn_probe_mode mode, double deadline)
{
    static const char *const options[SITE_MODE_COUNT] = {"--named-state", "--undo-files", "--transparent"};
    const char *const name = cairn_probe_mode_name(mode);
    const uint32_t hosts = (uint32_t)json_object_size(c->hosts);
    const double began = cairn_monotonic();
    char program[CAIRN_PATH_BYTES];
    char dir[CAIRN_PATH_BYTES];
    char files[CAIRN_PATH_BYTES];
    char seconds[32];
    progress seen = {.found.ranks = json_array()};

    (void)snprintf(seconds, sizeof seconds, "%g", CONNECTING * c->settings->timeout);
    (void)cairn_path_join(program, c->programs, mode == SITE_TRANSPARENT ? "cairn-trial-plain" : "cairn-trial");
    (void)cairn_path_format(dir, NULL, "%s/run-%s", c->in_dir.path, name);
    (void)cairn_path_format(files, NULL, "%s/file-%s", c->in_dir.path, name);
    check_run run = {
        .dir = dir,
        .ranks = c->ranks == 1 && c->settings->run.run.ranks == 0 ? 2 : c->ranks,
        .container = mode == SITE_TRANSPARENT ? c->settings->run.run.container : NULL,
        .arguments = CAIRN_ARGV("--restarts=2", options[mode], "--", program, dir, mode != SITE_NAMED ? files : NULL,
                                mode == SITE_TRANSPARENT ? seconds : NULL),
        .deadline = deadline,
        .take_line = take_line,
        .context = &seen,
    };

    check_launch(c, &run);
    /* All modes rest on what a run with named state does. */
    static const char *const subjects[SITE_MODE_COUNT] = {"named state was", "named state and files were",
                                                          "an unchanged program was"};
    cairn_probe_result result = {name, SITE_IMPOSSIBLE,
                                 "fix what is not ok above; otherwise report a bug, with `cairn check --json`",
                                 mode == SITE_NAMED ? 0 : SITE_BIT(mode)};

    if (run.exit_status == CAIRN_EXIT_OK && seen.has_finished && seen.beginnings == 1) {
        result.verdict = SITE_OK;
        cairn_probe_add(c->results, result, "%s saved, killed and restored on %u host%s (%.1f s)", subjects[mode],
                        hosts, cairn_plural(hosts), cairn_monotonic() - began);
        if (mode == SITE_TRANSPARENT) {
            check_judge_findings(c, &seen.found);
            SITE_ADD_OK(c->results, "fronts", "Cairn takes unchanged programs of " CAIRN_FRONTS);
        }
    } else if (run.is_abandoned) {
        cairn_probe_add(c->results, result, "a plain MPI program gets no snapshot\n%s", run.messages);
    } else if (run.exit_status < 0) {
        result.cure = "fix what is not ok above; if it is only slow, give a longer --timeout";
        cairn_probe_add(c->results, result, "after %.0f s the job %s\n%s", ceil(deadline - began),
                        seen.beginnings == 0 ? "has not begun"
                        : seen.has_restarted ? "has not finished its restart"
                                             : "has no snapshot",
                        run.messages);
    } else if (run.exit_status == CAIRN_EXIT_OK && seen.beginnings > 1) {
        cairn_probe_add(c->results, result, "the job started over instead of using its snapshot\n%s", run.messages);
    } else {
        cairn_probe_add(c->results, result, "the job ended with exit status %d\n%s", run.exit_status, run.messages);
    }
    json_decref(seen.found.ranks);
    return result.verdict == SITE_OK;
}
