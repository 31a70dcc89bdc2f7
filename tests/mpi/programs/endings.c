/* Jobs that begin or end in odd ways: endings MODE
 *
 *   failed      leaves the job, and ends with 3; on the way out it crashes
 *   unsaid      leaves the job by cairn_finalize, and crashes before anybody knows how it went
 *   said        says to cairn_leave that it succeeded, prints its answer, and crashes on the way
 *               out
 *   own-mpi     has begun MPI by itself, without threads
 *   own-threads the same with threads, as Cairn needs it
 *   unrestored  passes a hundred safe points, and never calls cairn_restore
 *   never       the same without an end
 *   steps       passes safe points until its folder has the file "enough"
 *   forks       has a child that ends by exit(3): the sign of life stays that of a living process
 *   locale      the same as said without a crash, in the locale of the environment, which must have
 *               a decimal comma */
#include "foundation/rundir/heartbeat.h"
#include "support/program.h"

#include <locale.h>
#include <mpi.h>
#include <signal.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static void crash(void)
{
    (void)signal(SIGSEGV, SIG_DFL); /* MPI prints where it was */
    (void)raise(SIGSEGV);
}

static bool has_locale(void)
{
    return setlocale(LC_ALL, "") != NULL && strcmp(localeconv()->decimal_point, ",") == 0;
}

static cairn_status step_until(cairn_process *p, bool (*enough)(uint64_t step))
{
    const struct timespec pause = {.tv_nsec = 5000000};
    cairn_status status = CAIRN_OK;
    uint8_t end = 0;

    for (uint64_t step = 0; status == CAIRN_OK && !end; step++) {
        status = cairn_safepoint(p, step);
        end = enough(step);
        if (status == CAIRN_OK) {
            status = cairn_broadcast(p, 0, &end, 1);
        }
        (void)nanosleep(&pause, NULL);
    }
    return status;
}

static bool after_a_hundred(uint64_t step)
{
    return step >= 100;
}

static bool has_enough(uint64_t step)
{
    char path[4200];

    (void)step;
    (void)snprintf(path, sizeof path, "%s/enough", getenv("CAIRN_DIR"));
    return access(path, F_OK) == 0;
}

static cairn_status outlive_child(const cairn_process *p)
{
    cairn_status status = CAIRN_E_AGAIN;
    pid_t child = fork();

    if (child == 0) {
        exit(3);
    }
    if (child < 0 || waitpid(child, NULL, 0) != child) {
        return CAIRN_E_IO;
    }
    while (status == CAIRN_E_AGAIN) { /* a torn line is left out */
        const cairn_heartbeats near = cairn_heartbeats_read_near(getenv("CAIRN_DIR"), 0);

        for (size_t i = 0; i < near.count; i++) {
            if (near.of[i].process == cairn_id(p)) {
                status = near.of[i].exit < 0 ? CAIRN_OK : CAIRN_E_BUG;
            }
        }
        free(near.of);
    }
    return status;
}

int main(int argc, char **argv)
{
    const char *mode = argc > 1 ? argv[1] : "";
    cairn_status status = CAIRN_OK;
    bool in_locale = strcmp(mode, "locale") == 0 && has_locale();
    cairn_process *p;
    int level;

    if (strcmp(mode, "own-threads") == 0 && MPI_Init_thread(&argc, &argv, MPI_THREAD_MULTIPLE, &level) != MPI_SUCCESS) {
        return 4;
    }
    if (strcmp(mode, "own-mpi") == 0 && MPI_Init(&argc, &argv) != MPI_SUCCESS) {
        return 4;
    }
    if (cairn_init(&p, &argc, &argv) != CAIRN_OK) {
        return 1;
    }
    if (strcmp(mode, "unrestored") == 0 || strcmp(mode, "never") == 0) {
        return cairn_leave(p, step_until(p, mode[0] == 'u' ? after_a_hundred : has_enough), "steps");
    }
    if (cairn_restore(p, NULL) != CAIRN_OK || cairn_barrier(p) != CAIRN_OK) {
        return cairn_leave(p, CAIRN_E_BUG, "beginning");
    }
    if (strcmp(mode, "steps") == 0) {
        status = step_until(p, has_enough);
    } else if (strcmp(mode, "forks") == 0) {
        status = outlive_child(p);
    } else if (strcmp(mode, "failed") == 0) {
        (void)atexit(crash);
        return cairn_finalize(p) == CAIRN_OK ? 3 : 5;
    } else if (strcmp(mode, "unsaid") == 0) {
        if (cairn_finalize(p) == CAIRN_OK) {
            crash();
        }
        return 5;
    } else if (strcmp(mode, "said") == 0) {
        (void)atexit(crash);
        printf("the answer of process %u\n", cairn_id(p));
    } else if (in_locale) {
        printf("with a decimal comma: %.1f\n", 2.5);
    }
    return cairn_leave(p, status, mode);
}
