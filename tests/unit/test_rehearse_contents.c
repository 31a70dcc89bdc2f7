/* Goal: a rehearsal forgives timings and the order of ranks' lines, and never a result.
 * Method: the three versions of small texts, some in the forms of real programs. */
#include "command/cli/rehearse/unmodified/contents.h"
#include "foundation/base/array.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "support/unit.h"

#include <sys/mman.h>
#include <unistd.h>

/* The versions are `form` with each of `words` in place of its @. A ~ stands for a NUL. */
typedef struct sample {
    outcome expected;
    const char *form, *words[VERSIONS];
} sample;

static void check(const sample *s, comparison_rules rules)
{
    char paths[VERSIONS][CAIRN_PATH_BYTES];
    int fds[VERSIONS];
    comparison found;

    for (version v = 0; v < VERSIONS; v++) {
        fds[v] = memfd_create("version", 0);
        (void)cairn_proc_path(paths[v], getpid(), "fd/%d", fds[v]);
        for (const char *at = s->form; *at != '\0'; at++) {
            CU_ASSERT(*at == '@' ? cairn_write_all(fds[v], s->words[v], strlen(s->words[v]))
                                 : cairn_write_all(fds[v], *at == '~' ? "" : at, 1));
        }
    }
    rules.span = (time_span){0x61616161, 0x616161a0};
    CU_ASSERT(versions_compare((const char *[]){paths[0], paths[1], paths[2]}, &rules, &found, NULL) == CAIRN_OK);
    if (found.outcome != s->expected) {
        printf("'%s' with '%s': outcome %d, %s\n", s->form, s->words[VERSION_KILLED], found.outcome, found.detail);
        CU_FAIL("another outcome");
    }
    free(found.examples);
    for (version v = 0; v < VERSIONS; v++) {
        cairn_close(&fds[v]);
    }
}

static void whole_texts(void)
{
    static const sample samples[] = {
        {OUTCOME_EQUAL, "@", {"", "", ""}},
        {OUTCOME_EQUIVALENT, "Total wall time: 0:00:0@\n", {"3", "4", "3"}},
        {OUTCOME_EQUIVALENT, "Loop time of @ on 2 procs\n", {"9.5", "10.25", "9.7"}},
        {OUTCOME_EQUIVALENT, "MPI task timing breakdown:\n---\nPair | 0.5 | @\n", {"0.0", "0.1", "0.0"}},
        {OUTCOME_EQUIVALENT, "Step Temp CPU\n10 1.5 @\n", {"0.1", "0.3", "0.2"}},
        {OUTCOME_EQUIVALENT, "fft : @s CPU @s WALL ( 20 calls)\n", {" 9.01", "10.02", " 9.01"}},
        {OUTCOME_EQUIVALENT, "started 163377187@.5\n", {"3", "4", "5"}},
        {OUTCOME_EQUIVALENT, "@", {"1 time 1\n2 time 1\n", "1 time 2\n2 time 1\n", "1 time 1\n2 time 3\n"}},
        {OUTCOME_EQUIVALENT, "~@aaa~", {"a", "b", "c"}},
        {OUTCOME_EQUIVALENT, "Mop/s total = @\nRate (MB/s): @ Avg time (s): 1.@\n", {"1", "2", "3"}},
        {OUTCOME_EQUIVALENT, "Time Summary: \n  Total : @\n  DDOT : 0.@\n", {"1", "2", "3"}},
        {OUTCOME_EQUIVALENT, "# Size      Avg Latency(us)\n8                       @\n", {"0.31", "0.35", "0.29"}},
        {OUTCOME_EQUIVALENT, "Grind time (us) = @ (per dom) (@ overall)\n", {"1", "2", "3"}},
        {OUTCOME_EQUIVALENT,
         "Timings for rank 0\nTimer  # Calls  Total (s)\nforce       61        0.@\n",
         {"1", "2", "1"}},
        {OUTCOME_DIFFERS,
         "Timings for rank 0\nTimer  # Calls  Total (s)\nforce       6@        0.1\n",
         {"1", "2", "1"}},
        {OUTCOME_DIFFERS, "energy @ Mop/s\n", {"7 at 1", "8 at 2", "7 at 3"}},
        {OUTCOME_UNJUDGED, "Time Summary:\n  Total : 1\nresidual @\n", {"1", "2", "3"}},
        {OUTCOME_UNJUDGED,
         "Time:\n Total: @\n",
         {"1\nFLOPS:\n Total: 61304", "2\nFLOPS:\n Total: 61305", "3\nFLOPS:\n Total: 61304"}},
        {OUTCOME_UNJUDGED, "time @\n", {"1 rate 5", "2 rate 6", "1 rate 7"}},
        {OUTCOME_DIFFERS, "energy @ s\n", {"1 elapsed 3", "2 elapsed 4", "1 elapsed 5"}},
        {OUTCOME_DIFFERS, "Step Temp CPU\n10 @\n", {"1.5 0.1", "1.6 0.3", "1.5 0.2"}},
        {OUTCOME_DIFFERS, "Timings:\nsolve | 3\nresult @\n", {"1", "2", "1"}},
        {OUTCOME_DIFFERS, "wall shear @ m/s\n", {"1", "2", "1"}},
        {OUTCOME_DIFFERS, "took @ iterations\n", {"1", "2", "1"}},
        {OUTCOME_DIFFERS, "x @ s = 4\n", {"1", "2", "1"}},
        {OUTCOME_DIFFERS, "elapsed 3 s\n@", {"", "elapsed 4 s\n", ""}},
        {OUTCOME_DIFFERS, "a\n@", {"b\n", "", "b\n"}},
        {OUTCOME_DIFFERS, "a@", {"\n", "", "\n"}},
        {OUTCOME_DIFFERS, "~@", {"x", "xy", "x"}},
        {OUTCOME_UNJUDGED, "star,ra\n1,12:30:0@\n", {"5", "6", "5"}},
        {OUTCOME_UNJUDGED, "event 1 pid @\n", {"211", "-13", "211"}},
        {OUTCOME_UNJUDGED, "simulated time elapsed @ years\n", {"100", "50", "100"}},
        {OUTCOME_UNJUDGED, "battery runtime @ hours\n", {"31.5", "33.5", "31.5"}},
        {OUTCOME_UNJUDGED, "cooling took @ s\n", {"3100", "3300", "3100"}},
        {OUTCOME_UNJUDGED, "elapsed @:00:00\n", {"31", "33", "31"}},
        {OUTCOME_EQUIVALENT, "cooling took @ ms\n", {"3100", "3300", "3100"}},
        {OUTCOME_EQUIVALENT, "cpu time @ s\n", {"3100", "3300", "3200"}},
        {OUTCOME_UNJUDGED, "error rate @\n", {"0.011", "0.93", "0.012"}},
        {OUTCOME_UNJUDGED, "energy @\n", {"1", "2", "3"}},
        {OUTCOME_UNJUDGED, "Time = @\n", {"1", "2", "1"}},
        {OUTCOME_UNJUDGED, "@", {"a\nb\n", "b\na\n", "a\nb\n"}},
        {OUTCOME_UNJUDGED, "~@", {"x", "y", "z"}},
    };

    for (size_t i = 0; i < CAIRN_COUNT_OF(samples); i++) {
        check(&samples[i], (comparison_rules){0});
    }
}

static void unfinished_ranks(void)
{
    static const sample samples[] = {
        {OUTCOME_SKIPPED, "@", {"", "1\n", "2\n"}},
        {OUTCOME_EQUAL, "a1\nb1\n@", {"a2\nb", "a", "a2\nb2\n"}},
        {OUTCOME_EQUIVALENT, "@", {"a1\nb1\na2\n", "b1\na1\nb2\n", "a1\nb1\na2\nb2\n"}},
        {OUTCOME_DIFFERS, "a1\n@", {"b1\na2\n", "b7\na2\nb2\n", "b1\na2\nb"}},
    };

    for (size_t i = 0; i < CAIRN_COUNT_OF(samples); i++) {
        check(&samples[i], (comparison_rules){.has_free_order = true, .is_partial = true});
    }
}

UNIT_MAIN("rehearse_contents", {"whole texts", whole_texts}, {"unfinished ranks", unfinished_ranks})
