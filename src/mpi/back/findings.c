/* Passes the mistakes that the front finds to `cairn run`. */
#include "mpi/back/parts.h"

#include "foundation/rundir/config.h"
#include "foundation/rundir/findings.h"

back_watch back_watched(void)
{
    const cairn_watched watched = cairn_watch_parse(cairn_config_text(CONFIG_WATCH));

    return watched.mpi ? BACK_WATCH_MPI : watched.deadlock ? BACK_WATCH_DEADLOCK : BACK_WATCH_NOTHING;
}

bool back_record_finding(const back_finding *finding)
{
    const char *const dir = back.process != NULL ? back_scratch_directory() : cairn_config_text(CONFIG_DIR);
    cairn_finding line = {.is_warning = finding->is_warning,
                          .keeps_status = finding->keeps_status,
                          .kind = finding->kind,
                          .text = finding->text};

    for (int i = 0; i < 2; i++) {
        line.calls[i] =
            (cairn_finding_call){finding->calls[i].rank, finding->calls[i].function, finding->calls[i].site};
    }
    return dir != NULL && cairn_findings_append(dir, &line);
}
