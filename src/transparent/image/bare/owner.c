/* No wrapper translates the ids and clocks of a bare process. So it is saved only where a restore
 * can give it the real ones, since a snapshot that cannot be restored would end the run. */
#include "transparent/image/bare/owner.h"

#include "foundation/os/host/features.h"
#include "foundation/os/proc.h"
#include "transparent/image/container/paths.h"
#include "transparent/image/thread_status.h"

#include <stdio.h>

#define JOURNAL_TRACER "cairn-tracer"
#define AGENT_BYTES    (UINT64_C(1) << 20) /* at most, of its code */

static cairn_status refuse(cairn_error *error, pid_t pid, const char *reason)
{
    return cairn_tree_fail(error, CAIRN_E_STATE, pid,
                           "is statically linked, and %s; link it dynamically (Go: CGO_ENABLED=1 go build "
                           "-ldflags=-linkmode=external)",
                           reason);
}

const char *cairn_bare_lacks_namespaces(bool translates_ids)
{
    if (translates_ids) {
        return "PID namespaces are turned off";
    }
    if (!cairn_feature_exists(CAIRN_FEATURE_PID_NAMESPACE)) {
        return "this host allows no PID namespace";
    }
    return cairn_feature_exists(CAIRN_FEATURE_TIME_NAMESPACE) ? NULL : "this host allows no time namespace";
}

static const char *find_obstacle(const cairn_tree *tree)
{
    if (!CAIRN_BARE_IS_PORTED) {
        return "such programs are saved only on x86-64";
    }
    const char *const lack = cairn_bare_lacks_namespaces(tree->translates_ids);

    if (lack != NULL) {
        return lack;
    }
    if (tree->control->id_count > 0) {
        return "the job was resumed without a PID namespace";
    }
    return cairn_feature_exists(CAIRN_FEATURE_PTRACE) ? NULL : "this host forbids ptrace";
}

cairn_status cairn_bare_check(cairn_tree *tree, pid_t pid, cairn_error *error)
{
    if (!tree->knows_bare_obstacle) {
        tree->bare_obstacle = find_obstacle(tree);
        tree->knows_bare_obstacle = true;
    }
    if (tree->bare_obstacle != NULL) {
        return refuse(error, pid, tree->bare_obstacle);
    }
    if (cairn_container_holder(pid) != 0) {
        return refuse(error, pid, "runs in a container");
    }
    return cairn_tree_check_namespaces(tree, pid, pid, error);
}

static bool is_of_journal(pid_t tracer)
{
    char path[CAIRN_PATH_BYTES];

    return cairn_proc_program(tracer, path) && strcmp(cairn_path_base(path), JOURNAL_TRACER) == 0;
}

/* The keeper records a failure for the thread. It counts once, since its cause may pass. */
static cairn_status take_failure(cairn_tree *tree, const cairn_tree_thread *thread, cairn_error *error)
{
    const uint64_t failure = tree->control->injection_failure;
    char reason[100];

    if ((pid_t)(failure >> 32) != thread->inner_id) {
        return CAIRN_OK;
    }
    tree->control->injection_failure = 0;
    (void)snprintf(reason, sizeof reason, CAIRN_BARE_NAME " cannot be loaded into it (%s)", strerror((int)failure));
    return refuse(error, tree->processes[thread->process].pid, reason);
}

/* A thread has only one tracer, so that of the journal does the keeper's work for its own. A signal
 * that cannot be sent is sent again in the next round. */
cairn_status cairn_bare_signal(cairn_tree *tree, size_t slot, pid_t tracer, cairn_error *error)
{
    const cairn_tree_thread *const thread = &tree->threads[slot];
    const pid_t pid = tree->processes[thread->process].pid;
    siginfo_t info = {.si_signo = CAIRN_CUT_SIGNAL, .si_code = CAIRN_CODE_INJECT};

    if (take_failure(tree, thread, error) != CAIRN_OK) {
        return CAIRN_E_STATE;
    }
    if (tracer == 0 || tracer == tree->parent) {
        const uint64_t request = (uint64_t)cairn_tree_inner(tree, pid) << 32 | slot;

        (void)sigqueue(tree->parent, CAIRN_KEEPER_TRACE_SIGNAL, (union sigval){.sival_ptr = (void *)request});
        return CAIRN_OK;
    }
    if (!is_of_journal(tracer)) {
        return cairn_tree_fail(error, CAIRN_E_AGAIN, pid, "is statically linked, and process %d traces it",
                               (int)tracer);
    }
    info.si_value.sival_int = (int)slot;
    (void)CAIRN_SYSTEM_CALL(SYS_rt_tgsigqueueinfo, pid, thread->id, CAIRN_CUT_SIGNAL, &info);
    return CAIRN_OK;
}

/* A bare process has no signal filter, so a snapshot would keep its decision to end early. The
 * keeper blocks all signals, and so shows those that were sent to every process. */
static bool was_told_to_end(const cairn_tree *tree)
{
    char *status = tree->control->has_signal_filter ? cairn_proc_read(tree->parent, "status", NULL) : NULL;
    const bool was_told = cairn_status_has_signal(status, "\nShdPnd:\t", SIGTERM) ||
                          cairn_status_has_signal(status, "\nShdPnd:\t", SIGUSR2);

    free(status);
    return was_told;
}

cairn_status cairn_bare_check_stopped(const cairn_tree *tree, cairn_error *error)
{
    pid_t bare = 0;

    for (size_t i = 0; i < tree->thread_count && bare == 0; i++) {
        if (tree->threads[i].is_listed && tree->threads[i].is_bare) {
            bare = tree->processes[tree->threads[i].process].pid;
        }
    }
    if (bare == 0) {
        return CAIRN_OK;
    }
    for (size_t i = 0; i < tree->process_count; i++) {
        if (!tree->processes[i].is_zombie && cairn_container_holder(tree->processes[i].live) != 0) {
            return refuse(error, bare, "runs beside a container");
        }
    }
    return was_told_to_end(tree) ? refuse(error, bare, "may have obeyed the batch system's signal") : CAIRN_OK;
}

uint32_t cairn_bare_find(const cairn_image *image)
{
    for (uint32_t i = 0; CAIRN_BARE_IS_PORTED && i < image->process_count; i++) {
        if (image->processes[i].entry - CAIRN_ARCH_BARE_START < AGENT_BYTES) {
            return i;
        }
    }
    return CAIRN_IMAGE_NONE;
}
