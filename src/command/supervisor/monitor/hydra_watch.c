#include "command/supervisor/monitor/hydra_watch.h"

#include "command/supervisor/launcher/hydra/hosts.h"
#include "command/supervisor/launcher/hydra/keepalive.h"
#include "foundation/base/text.h"

#define CHECK_SECONDS   1.0
#define CONNECT_SECONDS 30.0 /* for mpiexec to open its port; later connections inherit from that */
#define END_SECONDS     2.0  /* for Hydra to pass on the last output, and to end the launch itself */

static void check_start(cairn_evidence *evidence, double now)
{
    cairn_report *const report = &evidence->report;

    if (now - evidence->started < CONNECT_SECONDS) {
        cairn_hydra_keep_alive(evidence->launcher);
    }
    if (evidence->ranks.joined == 0 && !report->start_failed && !report->has_fatal_end &&
        cairn_hydra_has_lost_starter(evidence->launcher)) {
        report->start_failed = true;
        (void)cairn_text_append(report->last_message, sizeof report->last_message,
                                "Hydra could not start its proxy on all hosts.\n");
    }
}

cairn_verdict cairn_hydra_watch_check(cairn_hydra_watch *watch, cairn_evidence *evidence, double now)
{
    if (!evidence->plan->traits->is_local && now - watch->checked_at >= CHECK_SECONDS) {
        watch->checked_at = now;
        check_start(evidence, now);
    }
    /* Ranks that were told to end have the grace period for it. */
    const bool is_over =
        evidence->report.start_failed || (evidence->report.has_fatal_end && !evidence->shutdown->nothing_to_save);

    if (is_over && watch->over_since <= 0) {
        watch->over_since = now;
    }
    return watch->over_since > 0 && now - watch->over_since > END_SECONDS ? CAIRN_VERDICT(LINGERING)
                                                                          : CAIRN_VERDICT(NONE);
}
