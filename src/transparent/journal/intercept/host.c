/* Warns if a rank's host lacks features of the kernel that the command's host has (host.h). The
 * command passes on what it has found missing in CONFIG_HOST_LACKS. The same probes run here, and
 * only what is worse gets a warning, so that the user hears of nothing twice. */
#include "transparent/journal/intercept/host.h"

#include "foundation/base/parse.h"
#include "foundation/os/child.h"
#include "foundation/os/host.h"
#include "foundation/os/host/features.h"
#include "foundation/os/path.h"
#include "foundation/os/rank/launcher_numbers.h"
#include "foundation/rundir/config.h"
#include "transparent/journal/intercept/filter.h"

#include <stdio.h>
#include <stdlib.h>

#define PROBE_SECONDS 30.0

/* Returns the features that this host lacks. cairn-tracer runs the probes, because they fork, which
 * a rank should not do once MPI has registered its memory with a network card. */
static uint32_t ask_tracer(const char *tools)
{
    char path[CAIRN_PATH_BYTES];
    char *text = NULL;
    const cairn_child child = {.argv = CAIRN_ARGV(cairn_path_join(path, tools, JN_TRACER_NAME), JN_TRACER_FEATURES),
                               .env = CAIRN_ARGV("LD_PRELOAD"),
                               .close_others = true,
                               .default_signals = true};

    (void)cairn_child_run(&child, false, PROBE_SECONDS, &text, NULL);
    const uint32_t lacking = (uint32_t)cairn_leading_u64(text, 0);

    free(text);
    return lacking;
}

void jn_warn_of_host(const cairn_journal_options *options, const char *tools)
{
    static bool is_done;
    const cairn_feature_mode mode = options->watches_itself ? CAIRN_FOR_UNDO_FILES : CAIRN_FOR_TRANSPARENT;
    char host[CAIRN_HOST_NAME_BYTES];
    char text[sizeof(cairn_feature_verdict) + sizeof host + 200];

    if (!cairn_config_is_set(CONFIG_HOST_LACKS) || is_done || cairn_launcher_numbers_read().local_rank > 0) {
        return;
    }
    is_done = true;
    const uint32_t known = (uint32_t)cairn_config_number(CONFIG_HOST_LACKS, 0);
    const uint32_t lacking = cairn_features_announced(ask_tracer(tools));

    for (unsigned feature = 0; feature < CAIRN_FEATURES; feature++) {
        const cairn_feature_verdict verdict = cairn_feature_judge(lacking, (cairn_feature)feature, mode);

        if (verdict.level > cairn_feature_judge(known, (cairn_feature)feature, mode).level) {
            (void)snprintf(text, sizeof text, "on %s %s: %s", cairn_host_name(host), verdict.text, verdict.cure);
            options->warn(options->context, text);
        }
    }
}
