#include "transparent/companion/build_tool.h"

#include "foundation/os/durable.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/input_files/compare.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/step.h"
#include "rank/snapshot/captured.h"
#include "transparent/journal/lost_names.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

/* make may act on a signal so much earlier than the supervisor. A file that was removed before
 * that, as by the rotation of a log, is the user's affair. */
#define HEAD_START_NS UINT64_C(5000000000)

/* Returns whether the run stops, and a tool has started it. The mark has the time of the request. */
static bool find_mark(const companion *c, struct stat *about)
{
    char of_script[CAIRN_PATH_BYTES];
    char mark[CAIRN_PATH_BYTES];

    if (!cairn_captured_is_last(c->process)) {
        return false;
    }
    const bool is_step = c->is_step && cairn_step_locate(c->process->dir, of_script, &(uint64_t){0});

    (void)cairn_rundir_path(mark, is_step ? of_script : c->process->dir, RUNDIR_BUILD_TOOL, NULL);
    return stat(mark, about) == 0;
}

static void review_remade(void *context, const char *path, uint64_t born_ns)
{
    companion *const c = context;
    const char *const loss = c->lost_target.text;
    char aside[CAIRN_PATH_BYTES];

    if (!cairn_journal_has_lost_file(c->journal, path, born_ns)) {
        return;
    }
    (void)cairn_fail(&c->lost_target, CAIRN_E_MISMATCH,
                     "%s was deleted at the stop and created anew, so its first part is lost", path);
    (void)cairn_path_format(aside, NULL, "%s.cairn-aside-%" PRIu64, path, born_ns / 1000000);
    if (rename(path, aside) == 0) {
        cairn_notify(CAIRN_WARNING, "%s, and the run must begin anew. The rest is in %s", loss, aside);
    } else if (errno != ENOENT) { /* otherwise another rank was faster */
        cairn_notify(CAIRN_WARNING, "%s. Remove that file, and begin the run anew", loss);
    }
}

/* A gap concerns only the snapshots up to the newest cut, so each later one needs its own. */
static void forbid_resume(const companion *c)
{
    const char *const loss = c->lost_target.text;
    char gap[CAIRN_PATH_BYTES];
    cairn_error error;

    if (cairn_replace_file(cairn_journal_gap_path(c->journal, gap), loss, strlen(loss), &error) != CAIRN_OK) {
        cairn_notify(CAIRN_WARNING, "%s", error.text);
    }
}

void build_tool_after_cut(companion *c)
{
    struct stat mark;
    const bool has_mark = find_mark(c, &mark);

    if (has_mark) {
        cairn_journal_keep_open_files(c->journal);
    }
    if (has_mark && mark.st_size > 0) {
        cairn_outputs_each_remade(c->outputs, cairn_facts_of(&mark).modified_ns - HEAD_START_NS, review_remade, c);
    }
    if (c->lost_target.status != CAIRN_OK) {
        forbid_resume(c);
    }
}
