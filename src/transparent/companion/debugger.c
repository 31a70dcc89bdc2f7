/* In the copy that `cairn debug` resumes, all programs stay stopped after their restore. The chosen
 * rank names its process, and releases it once gdb holds it. The other ranks are released when the
 * user has let that process run. If that was too short to be seen, it has not waited for them. */
#include "transparent/companion/companion.h"

#include "foundation/base/parse.h"
#include "foundation/os/durable.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/paths.h"
#include "transparent/companion/task.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#define TRACER "\nTracerPid:\t"

/* Behind a wrapper script, it is the process that uses MPI. */
static pid_t find_process(const companion *c)
{
    if (c->program.tree == NULL) {
        return 0;
    }
    const pid_t with_mpi = cairn_relay_program(c->relay);

    return with_mpi != 0 ? with_mpi : cairn_tree_pid(c->program.tree);
}

void debugger_begin(companion *c)
{
    char host[CAIRN_HOST_NAME_BYTES];
    cairn_error error;

    c->awaits_debugger = c->program.tree != NULL;
    if (c->snapshot == 0) {
        ending_declare(c, &(cairn_ending){.status = CAIRN_EXIT_NO_SNAPSHOT, .text = "there is no snapshot to debug"});
    } else if (c->rank == c->debugging.rank &&
               cairn_debuggee_write(c->process->dir, find_process(c), task_node(cairn_host_name(host)), &error) !=
                   CAIRN_OK) {
        cairn_ending ending = {.status = cairn_exit_code(error.status)};

        (void)snprintf(ending.text, sizeof ending.text, "%s", error.text);
        ending_declare(c, &ending);
    }
}

static bool is_traced(pid_t pid)
{
    char *const status = cairn_proc_read(pid, "status", NULL);
    const char *const tracer = status != NULL ? strstr(status, TRACER) : NULL;
    const bool is = tracer != NULL && cairn_leading_u64(tracer + strlen(TRACER), 0) != 0;

    free(status);
    return is;
}

static bool has_running_thread(pid_t pid)
{
    cairn_dir threads = cairn_proc_threads(pid);
    cairn_proc_stat stat;
    bool has = false;

    for (pid_t id; !has && (id = cairn_proc_next(&threads)) > 0;) {
        has = cairn_proc_read_stat(pid, id, &stat) == CAIRN_OK && stat.state != 't' && stat.state != 'Z';
    }
    cairn_dir_close(&threads);
    return has;
}

void debugger_review(companion *c)
{
    const char *const dir = c->process->dir;
    const bool is_chosen = c->rank == c->debugging.rank;
    char path[CAIRN_PATH_BYTES];

    if (!c->debugging.is_on || c->program.tree == NULL || (!c->awaits_debugger && !is_chosen)) {
        return;
    }
    (void)cairn_rundir_path(path, dir, RUNDIR_STATUS, NULL);
    cairn_fs_refresh(AT_FDCWD, path);
    if (c->awaits_debugger && cairn_rundir_has(dir, is_chosen ? RUNDIR_ATTACHED : RUNDIR_RELEASED) &&
        (!is_chosen || is_traced(find_process(c)))) {
        c->awaits_debugger = false;
        cairn_tree_resume(c->program.tree);
    }
    if (!c->awaits_debugger && !cairn_rundir_has(dir, RUNDIR_RELEASED) && cairn_rundir_has(dir, RUNDIR_PROMPTED) &&
        has_running_thread(find_process(c))) {
        (void)cairn_rundir_path(path, dir, RUNDIR_RELEASED, NULL);
        (void)cairn_replace_file(path, "", 0, NULL); /* the next review tries again */
    }
}
