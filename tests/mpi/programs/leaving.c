/* cairn_finalize on a tree with inner nodes. For tests/mpi/recovery/leaving.sh.
 *
 *   leaving plain
 *   leaving killed PROCESS...   these are killed in cairn_finalize, before the others call it
 *   leaving late PROCESS        it does not call cairn_finalize, and process 2 times out there */
#include "rank/membership/membership.h"
#include "support/program.h"

#include "foundation/base/parse.h"
#include "foundation/os/proc.h"

#include <signal.h>
#include <unistd.h>

#define IMPATIENT 2

static cairn_status on_lost(cairn_process *p, uint32_t id, void *context)
{
    (void)context;
    fprintf(stderr, "process %u is told that process %u is lost\n", cairn_id(p), id);
    return CAIRN_OK;
}

static void await_leaving(cairn_process *p, uint32_t process)
{
    waiting w = {0};

    cairn_enter(p);
    while (!cairn_has_left(p, process)) {
        MUST(cairn_pause(p, &w));
    }
    cairn_exit_call(p);
}

/* The last process kills the victims when all others know that they have left. */
static void kill_in_finalize(cairn_process *p, uint64_t victims)
{
    const uint32_t killer = cairn_count(p) - 1;
    pid_t pids[64] = {0};
    pid_t own = getpid();

    for (uint32_t i = 0; (victims >> cairn_id(p) & 1) == 0 && i < killer; i++) {
        if ((victims >> i & 1) != 0) {
            await_leaving(p, i);
        }
    }
    if (cairn_id(p) != killer) {
        MUST(cairn_send(p, killer, 0, &own, sizeof own));
        return;
    }
    for (uint32_t i = 0; i < killer; i++) {
        MUST(cairn_recv(p, i, &pids[i], sizeof pids[i], NULL));
    }
    for (uint32_t i = 0; i < killer; i++) {
        CHECK((victims >> i & 1) == 0 || kill(pids[i], SIGKILL) == 0);
    }
    for (uint32_t i = 0; i < killer; i++) {
        while ((victims >> i & 1) != 0 && !cairn_proc_has_ended(pids[i])) {
            cairn_sleep(0.001);
        }
    }
}

static void time_out(cairn_process *p, uint64_t late)
{
    if ((late >> cairn_id(p) & 1) != 0) {
        GIVES(cairn_recv(p, IMPATIENT, NULL, 0, NULL), CAIRN_OK); /* the job ends meanwhile */
    }
    if (cairn_id(p) != IMPATIENT) {
        return;
    }
    for (uint32_t i = 0; i < cairn_count(p); i++) {
        if (i != IMPATIENT && (late >> i & 1) == 0) {
            await_leaving(p, i);
        }
    }
    MUST(cairn_set_deadline(p, 0.1));
}

int main(int argc, char **argv)
{
    uint64_t named = 0;

    if (cairn_init(&program_process, &argc, &argv) != CAIRN_OK) {
        return 1;
    }
    cairn_process *p = program_process;

    if (argc < 2 || cairn_count(p) > 64) {
        return cairn_leave(p, CAIRN_E_INVALID, "leaving CASE [PROCESS...], on at most 64 processes");
    }
    for (int i = 2; i < argc; i++) {
        named |= UINT64_C(1) << (cairn_leading_u64(argv[i], 0) % 64);
    }
    cairn_lost_handler(p, on_lost, NULL);
    MUST(cairn_barrier(p));
    if (strcmp(argv[1], "killed") == 0) {
        kill_in_finalize(p, named);
    } else if (strcmp(argv[1], "late") == 0) {
        time_out(p, named);
    }
    const uint32_t self = cairn_id(p);
    const int code = cairn_leave(p, CAIRN_OK, NULL);

    printf("process %u has left, %lu failures\n", self, program_failures);
    return code;
}
