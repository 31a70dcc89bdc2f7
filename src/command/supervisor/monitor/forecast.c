#include "command/supervisor/monitor/forecast.h"

#include "command/supervisor/display/bar.h"
#include "foundation/base/duration.h"
#include "foundation/base/text.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/host/reserve.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"
#include "foundation/os/uses/uses.h"
#include "foundation/rundir/config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>

#define SETTLE_SECONDS 2.0 /* for the program to load, and so that a short command is spared all this */
#define FAR_SECONDS    3600.0
#define GROWTH_SHARES  8 /* the free space is read again when the memory has grown by an eighth */
#define MIB            (UINT64_C(1) << 20)

/* The size of the files from which a process runs code. Each has one executable mapping. */
static uint64_t code_bytes_of(pid_t pid)
{
    uint64_t bytes = 0;
    struct stat about;

    CAIRN_USES_EACH(use, pid, CAIRN_USES_MAPPINGS) {
        const bool is_code = !use.mapping.is_shared && use.mapping.protection == (PROT_READ | PROT_EXEC);

        if (is_code && use.path[0] == '/' && stat(use.path, &about) == 0) {
            bytes += (uint64_t)about.st_size;
        }
    }
    return bytes;
}

/* The first snapshot copies the program and its libraries into DIR, once for all ranks. The
 * process of this host that has the most code stands for them, unless it is one of Cairn's. */
static uint64_t code_bytes(const cairn_evidence *evidence)
{
    size_t count = 0;
    pid_t *const pids = cairn_descendants(evidence->launcher, &count);
    char program[CAIRN_PATH_BYTES];
    uint64_t most = 0;

    for (size_t i = 0; i < count; i++) {
        if (cairn_proc_program(pids[i], program) && !cairn_starts_with(cairn_path_base(program), "cairn")) {
            const uint64_t bytes = code_bytes_of(pids[i]);

            most = bytes > most ? bytes : most;
        }
    }
    free(pids);
    return most;
}

static void review_space(cairn_forecast *forecast, const cairn_evidence *evidence, cairn_console *console)
{
    const cairn_run_options *const options = evidence->plan->options;
    const uint64_t mib = evidence->ranks.summary.gained_mib;
    cairn_reserve reserve = {.setting = cairn_config_number(CONFIG_DISK_RESERVE, CAIRN_RESERVE_DEFAULT), .writers = 1};
    char text[CAIRN_RESERVE_TEXT_BYTES];
    cairn_disk_space space;

    if (forecast->has_warned_of_space || mib < forecast->next_mib || !cairn_reserve_is_on(&reserve)) {
        return;
    }
    forecast->next_mib = mib + (mib / GROWTH_SHARES) + 1;
    const uint64_t bytes = (mib * MIB) + (options->kind.saves_processes ? code_bytes(evidence) : 0);

    reserve.snapshot_bytes = bytes;
    if (!cairn_space_read(options->dir, &space) || cairn_reserve_admits(&reserve, &space, bytes)) {
        return;
    }
    forecast->has_warned_of_space = true;
    cairn_console_print(console, CAIRN_WARNING,
                        "a snapshot may not fit into %s: judging by the job's size, it %s. Free some space, or "
                        "choose another --dir",
                        options->dir,
                        cairn_reserve_describe(text, bytes, &space, cairn_reserve_bytes(&reserve, &space)));
}

static void review_delay(cairn_forecast *forecast, const cairn_evidence *evidence, cairn_console *console)
{
    const launch_history *const history = &evidence->ranks.published.history;
    const double seconds = history->schedule.due_at - history->now;
    char delay[CAIRN_DURATION_BYTES];
    char text[200];

    if (forecast->has_warned_of_delay || seconds <= FAR_SECONDS || evidence->plan->options->quiet) {
        return;
    }
    forecast->has_warned_of_delay = true;
    (void)snprintf(text, sizeof text,
                   "the first snapshot is due in %s, and a failure before it loses all work. `cairn snapshot` takes "
                   "one now, and --interval sets the time",
                   cairn_format_duration(delay, seconds));
    cairn_bar_note(console, text);
}

void cairn_forecast_review(cairn_forecast *forecast, const cairn_evidence *evidence, cairn_console *console)
{
    const launch_history *const history = &evidence->ranks.published.history;
    const bool has_settled = history->first.at > 0 && history->now - history->first.at >= SETTLE_SECONDS;
    /* An attempt has exact figures, and the ranks report its failure themselves. */
    const bool has_tried = evidence->ranks.newest_snapshot > 0 || history->misses.count > 0;

    if (!has_settled || has_tried || evidence->shutdown->phase != CAIRN_SHUTDOWN_NONE ||
        evidence->plan->program->kind == CAIRN_PROGRAM_UNMODIFIED || evidence->plan->options->kind.is_native) {
        return;
    }
    review_space(forecast, evidence, console);
    review_delay(forecast, evidence, console);
}
