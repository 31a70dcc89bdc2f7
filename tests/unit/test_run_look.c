/* Recovery in place and survive mode: what `cairn run` waits for, by the last words of the processes, on this host and another one. */
#include "os/host.h"
#include "supervisor/run.h"
#include "support/unit.h"

#include <string.h>
#include <unistd.h>

enum { COUNT = 3, ALIVE = 1, DEAD = 2, EXIT_NONE = -1 };

bool cairn_run_is_dead(int64_t pid)
{
    return pid == DEAD;
}

typedef struct last_word {
    bool here; /* on this host, where one can look whether it lives */
    int64_t pid;
    cairn_phase phase;
    int exit;
    cairn_vote vote;
} last_word;

static double patience;
static bool in_place;

static cairn_run_waits look(const last_word words[COUNT])
{
    static cairn_run run; /* large */
    cairn_heartbeat beats[COUNT] = {0};
    bool seen[COUNT] = {true, true, true};
    int32_t who;

    for (int i = 0; i < COUNT; i++) {
        beats[i] = (cairn_heartbeat){.pid = words[i].pid,
                                     .phase = words[i].phase,
                                     .exit = words[i].exit,
                                     .vote = words[i].vote,
                                     .host = "elsewhere"};
        if (words[i].here) {
            beats[i].place = cairn_place();
        }
    }
    patience = 0;
    run.options.in_place = in_place;
    run.launch.count = run.launch.seen_count = COUNT;
    run.launch.beats = beats;
    run.launch.seen = seen;
    cairn_run_waits waits = cairn_run_look(&run, &patience, &who);
    CU_ASSERT((waits == CAIRN_RUN_FOR_THE_JOB) == (patience == 0));
    return waits;
}

#define WORKS                                                                                                          \
    {                                                                                                                  \
        false, ALIVE, CAIRN_PHASE_RUNNING, EXIT_NONE, CAIRN_VOTE_UNKNOWN                                               \
    }
#define LEAVES                                                                                                         \
    {                                                                                                                  \
        false, ALIVE, CAIRN_PHASE_FINISHING, EXIT_NONE, CAIRN_VOTE_UNKNOWN                                             \
    }
#define FINISHED                                                                                                       \
    {                                                                                                                  \
        false, ALIVE, CAIRN_PHASE_FINISHED, EXIT_NONE, CAIRN_VOTE_UNKNOWN                                              \
    }
#define ENDED                                                                                                          \
    {                                                                                                                  \
        false, ALIVE, CAIRN_PHASE_FINISHED, 0, CAIRN_VOTE_UNKNOWN                                                      \
    }
#define KILLED                                                                                                         \
    {                                                                                                                  \
        true, DEAD, CAIRN_PHASE_RUNNING, EXIT_NONE, CAIRN_VOTE_UNKNOWN                                                 \
    }

static void while_it_works(void)
{
    CU_ASSERT_EQUAL(look((last_word[]){WORKS, WORKS, WORKS}), CAIRN_RUN_FOR_THE_JOB);
    CU_ASSERT_EQUAL(look((last_word[]){LEAVES, WORKS, LEAVES}), CAIRN_RUN_FOR_THE_JOB);
    CU_ASSERT_EQUAL(look((last_word[]){WORKS, KILLED, WORKS}), CAIRN_RUN_FOR_THE_DEAD);
}

static void when_it_is_over(void)
{
    CU_ASSERT_EQUAL(look((last_word[]){ENDED, ENDED, ENDED}), CAIRN_RUN_FOR_NOBODY);
    CU_ASSERT_EQUAL(look((last_word[]){ENDED, KILLED, ENDED}), CAIRN_RUN_FOR_NOBODY);
    CU_ASSERT_EQUAL(look((last_word[]){WORKS, {false, ALIVE, CAIRN_PHASE_RUNNING, 3, CAIRN_VOTE_UNKNOWN}, WORKS}),
                    CAIRN_RUN_FOR_NOBODY);
    /* What a process does after cairn_finalize may take its time. */
    CU_ASSERT_EQUAL(look((last_word[]){ENDED, FINISHED, ENDED}), CAIRN_RUN_FOR_THE_JOB);
}

/* It died on its way out, on another host: nobody can see that, and its last word never comes. */
static void one_that_dies_at_its_very_end(void)
{
    CU_ASSERT_EQUAL(look((last_word[]){ENDED, LEAVES, ENDED}), CAIRN_RUN_FOR_NOBODY);
    CU_ASSERT_EQUAL(look((last_word[]){ENDED, LEAVES, FINISHED}), CAIRN_RUN_FOR_THE_JOB);
}

/* Nobody waits for an agreement that cannot come. */
static void when_they_cannot_agree(void)
{
    const last_word works = {false, ALIVE, CAIRN_PHASE_RUNNING, EXIT_NONE, CAIRN_VOTE_VOTES};
    const last_word killed = {true, DEAD, CAIRN_PHASE_RUNNING, EXIT_NONE, CAIRN_VOTE_VOTES};
    const last_word without = {false, ALIVE, CAIRN_PHASE_RUNNING, EXIT_NONE, CAIRN_VOTE_OVER};

    CU_ASSERT_EQUAL(look((last_word[]){works, killed, works}), CAIRN_RUN_FOR_THE_DEAD);
    CU_ASSERT(patience > 10);
    CU_ASSERT_EQUAL(look((last_word[]){killed, killed, works}), CAIRN_RUN_FOR_THE_DEAD);
    CU_ASSERT(patience < 1);
    CU_ASSERT_EQUAL(look((last_word[]){without, killed, without}), CAIRN_RUN_FOR_THE_DEAD);
    CU_ASSERT(patience < 1);
    in_place = true;
    CU_ASSERT_EQUAL(look((last_word[]){killed, killed, works}), CAIRN_RUN_FOR_THE_DEAD);
    CU_ASSERT(patience > 10); /* a spare may vote for one that died */
    CU_ASSERT_EQUAL(look((last_word[]){without, killed, without}), CAIRN_RUN_FOR_THE_DEAD);
    CU_ASSERT(patience < 1);
    in_place = false;
}

UNIT_MAIN("what cairn run waits for", {"while it works", while_it_works}, {"when it is over", when_it_is_over},
          {"one that dies at its very end", one_that_dies_at_its_very_end},
          {"when they cannot agree", when_they_cannot_agree})
