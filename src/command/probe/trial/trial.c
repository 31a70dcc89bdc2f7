/* The job that `cairn check` has saved, killed and restored (site/protocol.h). With TRIAL_NAMED it
 * names its state; otherwise it is a plain MPI program, for --transparent.
 *
 * It steps until snapshot 1 is committed. Then every rank spoils its files, and the last one kills
 * itself. The restored ranks take a few more steps, and verify their memory and their files. */
#include "command/probe/trial/trial.h"

#include "command/site/protocol.h"
#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/run_record.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define STEP_SECONDS 0.02

enum { WAIT, KILL, FINISH }; /* what rank 0 decides in each step */

static uint64_t step;
static uint64_t cells[1 << 14];
static uint32_t rank, ranks;
static const char *files; /* NULL: none are written */

#ifdef TRIAL_NAMED
#include <cairn/cairn.h>

static cairn_process *process;

static void must(cairn_status status)
{
    if (status != CAIRN_OK) {
        exit(cairn_leave(process, status, "the trial"));
    }
}

static void join(int *argc, char ***argv)
{
    const uint64_t shape = CAIRN_COUNT_OF(cells);
    const cairn_status status = cairn_init(&process, argc, argv);

    if (status != CAIRN_OK) {
        exit(cairn_exit_code(status));
    }
    rank = cairn_id(process);
    ranks = cairn_count(process);
    must(cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, NULL));
    must(cairn_protect_array(process, "cells", CAIRN_U64, 1, &shape, cells, NULL));
    must(cairn_restore(process, NULL));
}

static void safe_point(void)
{
    must(cairn_safepoint(process, step));
}

static uint64_t sum(uint64_t own)
{
    uint64_t all = 0;

    must(cairn_allreduce(process, &own, &all, 1, CAIRN_U64, CAIRN_SUM));
    return all;
}

static void report(double seconds)
{
    (void)seconds;
}

static int leave(void)
{
    return cairn_leave(process, CAIRN_OK, "the trial");
}
#else
#include <mpi.h>

static void join(int *argc, char ***argv)
{
    int number = 0;

    (void)MPI_Init(argc, argv);
    (void)MPI_Comm_rank(MPI_COMM_WORLD, &number);
    rank = (uint32_t)number;
    (void)MPI_Comm_size(MPI_COMM_WORLD, &number);
    ranks = (uint32_t)number;
    trial_start_thread();
}

static void safe_point(void)
{
}

static uint64_t sum(uint64_t own)
{
    (void)MPI_Allreduce(MPI_IN_PLACE, &own, 1, MPI_UINT64_T, MPI_SUM, MPI_COMM_WORLD);
    return own;
}

static void report(double seconds)
{
    trial_report(seconds);
}

static int leave(void)
{
    return MPI_Finalize() == MPI_SUCCESS ? CAIRN_EXIT_OK : CAIRN_EXIT_FAILURE;
}
#endif

static void say(const char *message)
{
    if (rank == 0) {
        (void)fprintf(stderr, "%s\n", message);
    }
}

static const char *own_file(char path[CAIRN_PATH_BYTES], const char *name)
{
    (void)cairn_path_format(path, NULL, "%s-%s-%u", files, name, rank);
    return path;
}

static void append(const char *name, uint64_t value)
{
    char path[CAIRN_PATH_BYTES];

    if (files == NULL) {
        return;
    }
    int fd = open(own_file(path, name), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);

    if (fd < 0 || !cairn_write_all(fd, &value, sizeof value)) {
        trial_fail("a file cannot be written", strerror(errno));
    }
    cairn_close(&fd);
}

/* All that the job itself could note of the kill would roll back, so it reads the number of launches. */
static uint64_t decide(const char *dir)
{
    char commit[CAIRN_PATH_BYTES];
    char parent[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;

    (void)cairn_rundir_numbered(commit, dir, RUNDIR_COMMIT, 1, NULL);
    cairn_fs_refresh(AT_FDCWD, cairn_path_parent(parent, commit));
    cairn_fs_refresh(AT_FDCWD, dir);
    if (access(commit, F_OK) != 0 || cairn_run_record_read(dir, &record, NULL) != CAIRN_OK) {
        return WAIT;
    }
    const bool has_restarted = record->launches > 1;

    cairn_run_record_free(record);
    return has_restarted ? FINISH : KILL;
}

static void spoil_and_kill(void)
{
    char path[CAIRN_PATH_BYTES];

    append("steps", UINT64_MAX);
    append("late", 0);
    if (files != NULL && unlink(own_file(path, "early")) != 0) {
        trial_fail("a file cannot be removed", strerror(errno));
    }
    (void)sum(0);
    if (rank == ranks - 1) {
        (void)raise(SIGKILL);
    }
    (void)sum(0); /* which never returns */
}

static void verify_files(void)
{
    char path[CAIRN_PATH_BYTES];
    char *data = NULL;
    size_t bytes = 0;
    bool is_intact = cairn_file_read(own_file(path, "steps"), SIZE_MAX / 2, &data, &bytes, NULL) == CAIRN_OK &&
                     bytes == step * sizeof step;

    for (uint64_t i = 0; is_intact && i < step; i++) {
        is_intact = memcmp(data + i * sizeof i, &i, sizeof i) == 0;
    }
    free(data);
    if (!is_intact) {
        trial_fail("wrong result", "a file that was appended to has not rolled back");
    }
    if (access(own_file(path, "late"), F_OK) == 0 || access(own_file(path, "early"), F_OK) != 0) {
        trial_fail("wrong result", "a file that was created or removed has not rolled back");
    }
}

int main(int argc, char **argv)
{
    join(&argc, &argv);
    if (argc < 2) {
        trial_fail("usage", "only `cairn check` starts this program");
    }
    files = argc > 2 ? argv[2] : NULL;
    for (uint64_t decision = WAIT; decision != FINISH; step++) {
        safe_point();
        if (step == 0) {
            append("early", 0);
        }
        for (size_t i = 0; i < CAIRN_COUNT_OF(cells); i++) {
            cells[i] += i + rank;
        }
        append("steps", step);
        decision = sum(rank == 0 ? decide(argv[1]) : 0);
        if (step == 1) { /* so that a restored run, unlike one that starts over, does not say it */
            say(TRIAL_BEGAN);
        }
        if (decision == KILL) {
            spoil_and_kill();
        }
        cairn_sleep(STEP_SECONDS);
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(cells); i++) {
        if (cells[i] != step * (i + rank)) {
            trial_fail("wrong result", "the restored memory differs");
        }
    }
    if (files != NULL) {
        verify_files();
    }
    if (argc > 3) {
        report(cairn_leading_real(argv[3], 0));
    }
    (void)sum(0);
    say(TRIAL_FINISHED);
    return leave();
}
