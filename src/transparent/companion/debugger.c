/* In the copy that `cairn debug` resumes, all programs stay stopped after their restore. The chosen
 * rank names its process, and releases it once gdb holds it. The other ranks are released when the
 * user has let that process run. If that was too short to be seen, it has not waited for them. */
#include "transparent/companion/companion.h"

#include "foundation/base/parse.h"
#include "foundation/os/durable.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/proc.h"
#include "foundation/os/uses/uses.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/workdir.h"
#include "transparent/companion/task.h"

#include <elf.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define TRACER "\nTracerPid:\t"

static uint64_t find_entry(pid_t pid)
{
    size_t bytes = 0;
    char *const vector = cairn_proc_read(pid, "auxv", &bytes);
    uint64_t pair[2] = {0};

    for (size_t at = 0; vector != NULL && at + sizeof pair <= bytes && pair[0] != AT_ENTRY; at += sizeof pair) {
        memcpy(pair, vector + at, sizeof pair);
    }
    free(vector);
    return pair[0] == AT_ENTRY ? pair[1] : 0;
}

/* The user may have built the program anew. The process then maps the snapshot's copy, although
 * /proc names the new file as its executable. */
static void find_program(const companion *c, pid_t pid, char out[CAIRN_PATH_BYTES])
{
    const uint64_t entry = find_entry(pid);
    char buffer[CAIRN_PATH_BYTES];
    cairn_workdir workdir;

    (void)cairn_workdir_read(c->process->dir, &workdir, NULL);
    CAIRN_USES_EACH(use, pid, CAIRN_USES_MAPPINGS) {
        const bool has_entry = use.mapping.start <= entry && entry < use.mapping.end;

        if (has_entry && use.path[0] == '/' && access(use.path, R_OK) == 0) {
            (void)cairn_path_format(out, NULL, "%s", cairn_workdir_outside(&workdir, use.path, buffer));
        }
    }
    cairn_workdir_free(&workdir);
}

/* Behind a wrapper script, it is the process that uses MPI. */
static void name_process(companion *c)
{
    const pid_t pid = c->program.tree != NULL ? cairn_relay_program(c->relay) : 0;
    cairn_debuggee debuggee = {.pid = (uint32_t)pid, .place = cairn_place()};
    char host[CAIRN_HOST_NAME_BYTES];
    cairn_error error;

    c->debugger.is_named = true;
    c->debugger.pid = pid;
    (void)snprintf(debuggee.host, sizeof debuggee.host, "%s", task_node(cairn_host_name(host)));
    if (pid != 0) {
        find_program(c, pid, debuggee.program);
    }
    if (cairn_debuggee_write(c->process->dir, &debuggee, &error) != CAIRN_OK) {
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

    if (c->debugging.is_on && is_chosen && !c->debugger.is_named) {
        name_process(c);
    }
    if (!c->debugging.is_on || c->program.tree == NULL || (c->debugger.has_resumed && !is_chosen)) {
        return;
    }
    (void)cairn_rundir_path(path, dir, RUNDIR_STATUS, NULL);
    cairn_fs_refresh(AT_FDCWD, path);
    if (!c->debugger.has_resumed && cairn_rundir_has(dir, is_chosen ? RUNDIR_ATTACHED : RUNDIR_RELEASED) &&
        (!is_chosen || is_traced(c->debugger.pid))) {
        c->debugger.has_resumed = true;
        cairn_tree_resume(c->program.tree);
    }
    if (c->debugger.has_resumed && !cairn_rundir_has(dir, RUNDIR_RELEASED) && cairn_rundir_has(dir, RUNDIR_PROMPTED) &&
        has_running_thread(c->debugger.pid)) {
        (void)cairn_rundir_path(path, dir, RUNDIR_RELEASED, NULL);
        (void)cairn_replace_file(path, "", 0, NULL); /* the next review tries again */
    }
}
