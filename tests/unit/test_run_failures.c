/* What the supervisor waits for while failures are tolerated, judging by the ranks' heartbeats. */
#include "command/supervisor/monitor/failures.h"
#include "foundation/os/host.h"
#include "support/unit.h"

enum { COUNT = 3, NO_SUCH_PID = 1 << 30 };

/* A rank on another host, where the supervisor cannot see whether it is alive. */
static cairn_heartbeat remote(cairn_phase phase, int exit_status, cairn_vote vote)
{
    return (cairn_heartbeat){.pid = 1, .host = "elsewhere", .phase = phase, .exit = exit_status, .vote = vote};
}

static cairn_heartbeat killed(cairn_vote vote)
{
    return (cairn_heartbeat){
        .pid = NO_SUCH_PID, .place = cairn_place(), .phase = CAIRN_PHASE_RUNNING, .exit = -1, .vote = vote};
}

#define RUNNING   remote(CAIRN_PHASE_RUNNING, -1, CAIRN_VOTE_UNKNOWN)
#define FAILED    remote(CAIRN_PHASE_RUNNING, 3, CAIRN_VOTE_UNKNOWN)
#define FINISHING remote(CAIRN_PHASE_FINISHING, -1, CAIRN_VOTE_UNKNOWN)
#define FINISHED  remote(CAIRN_PHASE_FINISHED, -1, CAIRN_VOTE_UNKNOWN)
#define EXITED    remote(CAIRN_PHASE_FINISHED, 0, CAIRN_VOTE_UNKNOWN)
#define KILLED    killed(CAIRN_VOTE_UNKNOWN)

static cairn_awaited wait_of(bool in_place, cairn_heartbeat a, cairn_heartbeat b, cairn_heartbeat c)
{
    const cairn_ranks ranks = {.count = COUNT, .joined = COUNT, .of = (cairn_heartbeat[]){a, b, c}};
    const cairn_awaited wait = cairn_failures_wait(&ranks, in_place);

    CU_ASSERT((wait.what == CAIRN_WAIT_FOR_JOB) == (wait.timeout == 0));
    return wait;
}

static void while_the_job_runs(void)
{
    CU_ASSERT_EQUAL(wait_of(false, RUNNING, RUNNING, RUNNING).what, CAIRN_WAIT_FOR_JOB);
    CU_ASSERT_EQUAL(wait_of(false, FINISHING, RUNNING, FINISHING).what, CAIRN_WAIT_FOR_JOB);
    CU_ASSERT_EQUAL(wait_of(false, RUNNING, CAIRN_NO_HEARTBEAT, RUNNING).what, CAIRN_WAIT_FOR_JOB);
    CU_ASSERT_EQUAL(wait_of(false, RUNNING, KILLED, RUNNING).what, CAIRN_WAIT_FOR_AGREEMENT);
    CU_ASSERT_EQUAL(wait_of(false, RUNNING, KILLED, RUNNING).rank, 1);
}

static void when_the_job_is_over(void)
{
    CU_ASSERT_EQUAL(wait_of(false, EXITED, EXITED, EXITED).what, CAIRN_WAIT_FOR_LAUNCHER);
    CU_ASSERT_EQUAL(wait_of(false, EXITED, KILLED, EXITED).what, CAIRN_WAIT_FOR_LAUNCHER);
    CU_ASSERT_EQUAL(wait_of(false, RUNNING, FAILED, RUNNING).what, CAIRN_WAIT_FOR_LAUNCHER);
    /* A rank may take its time after cairn_finalize. */
    CU_ASSERT_EQUAL(wait_of(false, EXITED, FINISHED, EXITED).what, CAIRN_WAIT_FOR_JOB);
}

/* Its death cannot be seen, and its exit status never comes. */
static void a_remote_rank_dies_while_finishing(void)
{
    CU_ASSERT_EQUAL(wait_of(false, EXITED, FINISHING, EXITED).what, CAIRN_WAIT_FOR_LAUNCHER);
    CU_ASSERT_EQUAL(wait_of(false, EXITED, FINISHING, FINISHED).what, CAIRN_WAIT_FOR_JOB);
}

static double timeout_to_agree(bool in_place, cairn_heartbeat a, cairn_heartbeat b, cairn_heartbeat c)
{
    const cairn_awaited wait = wait_of(in_place, a, b, c);

    CU_ASSERT_EQUAL(wait.what, CAIRN_WAIT_FOR_AGREEMENT);
    return wait.timeout;
}

static void an_impossible_agreement_is_not_awaited(void)
{
    const cairn_heartbeat acceptor = remote(CAIRN_PHASE_RUNNING, -1, CAIRN_VOTE_VOTES);
    const cairn_heartbeat full_disk = remote(CAIRN_PHASE_RUNNING, -1, CAIRN_VOTE_OVER);
    const cairn_heartbeat dead = killed(CAIRN_VOTE_VOTES);

    CU_ASSERT(timeout_to_agree(false, acceptor, dead, acceptor) > 10);
    CU_ASSERT(timeout_to_agree(false, dead, dead, acceptor) < 1);
    CU_ASSERT(timeout_to_agree(false, full_disk, dead, full_disk) < 1);
    CU_ASSERT(timeout_to_agree(true, dead, dead, acceptor) > 10); /* a spare may vote instead */
    CU_ASSERT(timeout_to_agree(true, full_disk, dead, full_disk) < 1);
}

UNIT_MAIN("run_failures", {"while the job runs", while_the_job_runs}, {"when the job is over", when_the_job_is_over},
          {"a remote rank dies while finishing", a_remote_rank_dies_while_finishing},
          {"an impossible agreement is not awaited", an_impossible_agreement_is_not_awaited})
