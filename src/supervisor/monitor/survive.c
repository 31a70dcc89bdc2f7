/* Survive mode, seen from the supervisor. mpirun no longer ends a launch in which a process failed, and its own status
 * says nothing: the processes' signs of life tell what there is to wait for. */
#include "rundir/environment.h"
#include "supervisor/run.h"

#include <stdlib.h>
#include <string.h>

#define VAIN_SECONDS  0.5  /* where they cannot agree: for what they have said last to be read here */
#define AGREE_SECONDS 10.0 /* for the others to agree that a process is lost, beside the silence that they wait for */
#define PLACE_SECONDS 20.0 /* the same, and for a rank to be started that takes its place */
#define END_SECONDS   1.5  /* for mpirun to end when nobody is left; across hosts it then waits for the dead for ever */
#define LEAVE_SECONDS 5.0  /* for MPI_Finalize to end when somebody died in it                                        */
#define LAST_SECONDS  20.0 /* for the others to leave when all that finished have ended                              */

typedef struct tally {
    uint32_t known;    /* lost, as the others say                       */
    uint32_t dead;     /* of this host, without a last word             */
    uint32_t failed;   /* ended by themselves before cairn_finalize was through */
    uint32_t finished; /* cairn_finalize was through, dead or alive     */
    uint32_t ended;    /* of these: have ended                          */
    int32_t first;     /* of the dead that nobody calls lost, perhaps   */
    uint32_t voters;   /* of the launch, as far as they have not finished */
    uint32_t voting;   /* of these: are not known to be dead            */
} tally;

static tally count(const cairn_run_launch *launch)
{
    tally sum = {.first = -1};

    for (uint32_t i = 0; i < launch->count; i++) {
        const cairn_heartbeat *beat = &launch->beats[i];
        bool finished = beat->phase == CAIRN_PHASE_FINISHED;

        if (!launch->seen[i]) {
            continue;
        }
        bool dead = beat->exit < 0 && cairn_heartbeat_is_near(beat) && cairn_run_is_dead(beat->pid);
        sum.known = beat->lost > sum.known ? beat->lost : sum.known;
        sum.dead += dead;
        sum.failed += !finished && beat->exit >= 0;
        sum.finished += finished && !dead;
        sum.ended += finished && beat->exit >= 0;
        sum.first = dead && sum.first < 0 ? (int32_t)i : sum.first;
        sum.voters += beat->vote == CAIRN_VOTE_VOTES;
        sum.voting += beat->vote == CAIRN_VOTE_VOTES && !dead;
    }
    return sum;
}

bool cairn_run_votes_are_over(const cairn_run_launch *launch)
{
    for (uint32_t i = 0; i < launch->count; i++) {
        if (launch->seen[i] && launch->beats[i].vote == CAIRN_VOTE_OVER) {
            return true;
        }
    }
    return false;
}

/* However long one waits, nobody will be declared lost. Where the dead are replaced, a spare may
 * vote for one of them. */
static bool is_vain(const cairn_run *run, const tally *sum)
{
    return cairn_run_votes_are_over(&run->launch) ||
           (!run->options.in_place && sum->finished == 0 && sum->voters > 0 && 2 * sum->voting <= sum->voters);
}

cairn_run_waits cairn_run_look(const cairn_run *run, double *patience, int32_t *who)
{
    const char *text = getenv(CAIRN_ENV_LOST_AFTER);
    double silence = text == NULL ? 1.0 : strtod(text, NULL);
    tally sum = count(&run->launch);
    uint32_t gone = sum.dead > sum.known ? sum.dead : sum.known;

    *who = sum.first;
    if (sum.failed > 0 || (sum.finished > 0 && sum.ended + gone >= run->launch.count)) {
        *patience = END_SECONDS;
        return CAIRN_RUN_FOR_NOBODY;
    }
    /* Whoever has finished had heard that all came to their end: no work is left. One that died on another host then
     * leaves no last word, and nobody misses it. */
    if (sum.finished > 0 && sum.finished == sum.ended) {
        *patience = LAST_SECONDS;
        return CAIRN_RUN_FOR_NOBODY;
    }
    if (sum.dead <= sum.known) {
        return CAIRN_RUN_FOR_THE_JOB;
    }
    if (sum.finished > 0 && sum.finished + gone >= run->launch.count) {
        *patience = LEAVE_SECONDS;
        return CAIRN_RUN_FOR_NOBODY;
    }
    *patience = is_vain(run, &sum)      ? VAIN_SECONDS
                : run->options.in_place ? PLACE_SECONDS + silence
                                        : AGREE_SECONDS + silence;
    return CAIRN_RUN_FOR_THE_DEAD;
}

/* cairn_finalize lets a process go when all have come that are not lost, so one that has finished speaks for all. */
int32_t cairn_run_spokesman(const cairn_run *run)
{
    const cairn_run_launch *launch = &run->launch;
    int32_t found = -1;

    for (uint32_t i = 0; i < launch->count; i++) {
        const cairn_heartbeat *beat = &launch->beats[i];
        if (!launch->seen[i]) {
            continue;
        }
        if (beat->phase != CAIRN_PHASE_FINISHED && beat->exit > 0) {
            return -1; /* it ended the job before its time */
        }
        if (beat->phase == CAIRN_PHASE_FINISHED && (found < 0 || (launch->beats[found].exit <= 0 && beat->exit > 0))) {
            found = (int32_t)i;
        }
    }
    return found;
}
