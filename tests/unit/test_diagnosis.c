/* The report of a deadlock: its sentences, near misses, and folding. */
#include "command/diagnosis/diagnosis.h"
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "support/unit.h"

#include <stdio.h>

enum { RANKS_MAX = 1024, WORLD = 0, ROW = 1 };

static cairn_blocked ranks[RANKS_MAX];
static cairn_stack_reply replies[RANKS_MAX];
static uint32_t count;
static char report[8192];
static json_t *json;

#define ADD(list) (*CAIRN_APPEND((list).items, (list).count, (list).capacity))

static void begin(uint32_t rank_count)
{
    for (uint32_t i = 0; i < count; i++) {
        cairn_blocked_free(&ranks[i]);
    }
    memset(replies, 0, sizeof replies);
    count = rank_count;
}

static void enter(uint32_t rank, const char *call)
{
    cairn_blocked *const b = &ranks[rank];

    *b = (cairn_blocked){.serial = 1, .count = count, .by = BLOCKED_BY_MPI};
    ADD(b->waits) = (cairn_blocked_wait){0};
    (void)snprintf(b->waits.items[0].call, BLOCKED_CALL_BYTES, "%s", call);
    (void)snprintf(b->waits.items[0].site, CAIRN_SITE_BYTES, "[[/no/solver+0x%zx]]", strlen(call));
    ADD(b->runs) = (cairn_blocked_run){0, count, 1};
    ADD(b->communicators) = (cairn_blocked_communicator){.members = {0, 1}, .name = "MPI_COMM_WORLD"};
    ADD(b->communicators) = (cairn_blocked_communicator){.context = 8, .members = {0, 1}, .name = "row"};
}

static void need(uint32_t rank, cairn_blocked_need what, uint32_t peer, uint32_t tag)
{
    const uint32_t request = ranks[rank].waits.items[0].terms.count++;

    ADD(ranks[rank].terms) = (cairn_blocked_term){.need = what, .request = request, .peer = peer, .tag = tag};
}

static void receive(uint32_t rank, uint32_t from, uint32_t tag)
{
    enter(rank, "MPI_Recv");
    need(rank, BLOCKED_RECEIVE, from, tag);
}

static void hold(uint32_t rank, uint32_t from, uint32_t tag, uint32_t communicator)
{
    ADD(ranks[rank].unmatched) =
        (cairn_blocked_message){.from = from, .tag = tag, .communicator = communicator, .count = 1};
}

static void add_line(void *unused, const char *line)
{
    (void)unused;
    CU_ASSERT(cairn_text_append(report, sizeof report, "%s\n", line));
}

static void explain(void)
{
    static uint8_t stuck[RANKS_MAX];
    static uint32_t cycle[RANKS_MAX];
    const cairn_deadlock_look look = {.blocked = ranks};
    cairn_diagnosis d = {.count = count, .blocked = ranks, .stuck = stuck, .cycle = cycle, .replies = replies};

    report[0] = '\0';
    if (cairn_deadlock_find(&look, &look, count, stuck) > 0) {
        d.cycle_length = cairn_deadlock_cycle(ranks, stuck, count, cycle);
        cairn_diagnosis_headline(&d, report, sizeof report);
        add_line(NULL, "");
    }
    json_decref(json);
    json = cairn_diagnosis_json(&d);
    CU_ASSERT_EQUAL(json_array_size(json_object_get(json, "processes")), count);
    cairn_diagnosis_print(json, DIAGNOSIS_LINES_MAX, add_line, NULL);
}

/* The lines after the headline. */
static bool says(const char *expected)
{
    explain();
    const char *const lines = cairn_starts_with(report, "deadlock") ? strchr(report, '\n') + 1 : report;

    if (strcmp(lines, expected) != 0) {
        fprintf(stderr, "the report is:\n%s", report);
    }
    return strcmp(lines, expected) == 0;
}

static bool has(const char *part)
{
    explain();
    if (strstr(report, part) == NULL) {
        fprintf(stderr, "the report is:\n%s", report);
    }
    return strstr(report, part) != NULL;
}

static void three_receive(void)
{
    begin(3);
    receive(0, 1, 1);
    receive(1, 0, 7);
    receive(2, 1, 2);
}

static void near_misses_are_named(void)
{
    three_receive();
    hold(1, 2, 9, WORLD);
    explain();
    CU_ASSERT_PTR_NULL(strstr(report, "near miss"));
    hold(1, 2, 7, WORLD);
    CU_ASSERT(has("near miss: rank 1 waits for tag 7 from rank 0, but rank 2 has sent tag 7\n"));
    hold(1, 0, 7, ROW);
    CU_ASSERT(has("near miss: rank 1 waits for tag 7 from rank 0 on MPI_COMM_WORLD, but rank 0 has sent tag 7 on the "
                  "communicator `row`\n"));
    hold(1, 0, 8, WORLD);
    CU_ASSERT(has("near miss: rank 1 waits for tag 7 from rank 0, which has sent tag 8\n"));

    three_receive();
    hold(2, 0, 7, WORLD);
    ADD(ranks[0].channels) = (cairn_blocked_channel){.peer = 2, .sent = {1}};
    ADD(ranks[2].channels) = (cairn_blocked_channel){.peer = 0, .consumed = {1}};
    CU_ASSERT(has("near miss: rank 1 waits for tag 7 from rank 0, which has sent tag 7 to rank 2\n"));
}

static void a_halo_of_1000_ranks_is_folded(void)
{
    begin(1000);
    for (uint32_t r = 0; r < count; r++) {
        enter(r, "MPI_Waitall");
        need(r, BLOCKED_RECEIVE, (r + count - 1) % count, 1);
        need(r, BLOCKED_RECEIVE, (r + 1) % count, 0);
        hold(r, (r + count - 1) % count, 0, WORLD);
        hold(r, (r + 1) % count, 1, WORLD);
    }
    CU_ASSERT(says("each rank r of 0-999 waits in MPI_Waitall for tag 1 from rank r-1 and tag 0 from rank r+1 on "
                   "MPI_COMM_WORLD, at solver+0xb\n"
                   "near miss: each rank r of 0-999 waits for tag 0 from rank r+1, which has sent tag 1\n"
                   "near miss: each rank r of 0-999 waits for tag 1 from rank r-1, which has sent tag 0\n"));
    CU_ASSERT(strcspn(report, "\n") < 200);
}

static void other_patterns_are_folded(void)
{
    begin(RANKS_MAX);
    for (uint32_t r = 0; r < count; r++) {
        receive(r, r ^ 1U, r);
    }
    CU_ASSERT(
        says("each rank r of 0-1023 waits in MPI_Recv for tag r from rank r^1 on MPI_COMM_WORLD, at solver+0x8\n"));

    begin(RANKS_MAX);
    for (uint32_t r = 0; r < count; r++) { /* the rows of a torus */
        receive(r, (r / 32 * 32) + ((r + 1) % 32), 5);
    }
    CU_ASSERT(has("\neach rank r of 0-1023 waits in MPI_Recv for tag 5 from rank r+1 or r-31 on"));

    begin(RANKS_MAX);
    for (uint32_t r = 0; r < count; r++) {
        receive(r, ((r * 37) + 1) % count, r % 2);
    }
    CU_ASSERT(has("\neach of ranks 1, 3, ..., 1023 waits in MPI_Recv for tag 1 from rank (varies; 38 for rank 1) on"));
}

static void a_collective_call_names_the_absent_rank(void)
{
    begin(1000);
    receive(0, 999, 4711);
    for (uint32_t r = 1; r < count; r++) {
        enter(r, "MPI_Barrier");
        need(r, BLOCKED_COLLECTIVE, r / 2, 3);
    }
    CU_ASSERT(says("rank 0 waits in MPI_Recv for tag 4711 from rank 999 on MPI_COMM_WORLD, at solver+0x8\n"
                   "each of ranks 1-999 waits in MPI_Barrier for rank 0 to join the collective call on "
                   "MPI_COMM_WORLD, at solver+0xb\n"));
}

static void different_stories_fit_a_screen(void)
{
    char call[BLOCKED_CALL_BYTES];

    begin(1000);
    for (uint32_t r = 0; r < count; r++) {
        (void)snprintf(call, sizeof call, "call_%u", r);
        enter(r, call);
        need(r, BLOCKED_RECEIVE, r == 999 ? 998 : 999, 0);
    }
    CU_ASSERT(has("\nand 980 more lines"));
    CU_ASSERT(has("\nrank 999 waits in call_999 "));
    CU_ASSERT_EQUAL(json_array_size(json_object_get(json, "summary")), 1000);
}

static void a_job_that_runs_has_no_near_miss(void)
{
    begin(5);
    replies[0].activity = replies[1].activity = ACTIVITY_COMPUTES;
    receive(2, 0, 7);
    hold(2, 0, 8, WORLD);
    receive(3, BLOCKED_ANY, BLOCKED_ANY);
    CU_ASSERT(says("rank 4 does not answer\n"
                   "each of ranks 0-1 computes\n"
                   "rank 2 waits in MPI_Recv for tag 7 from rank 0 on MPI_COMM_WORLD, at solver+0x8\n"
                   "rank 3 waits in MPI_Recv for any tag from any rank on MPI_COMM_WORLD, at solver+0x8\n"));
}

static void names_may_have_any_bytes(void)
{
    three_receive();
    (void)snprintf(ranks[2].communicators.items[0].name, BLOCKED_KEY_BYTES, "a\1\n\xff 007 99999999999");
    CU_ASSERT(has("the communicator `a??? 007 99999999999`"));
}

UNIT_MAIN("diagnosis", {"near misses are named", near_misses_are_named},
          {"a halo of 1000 ranks is folded", a_halo_of_1000_ranks_is_folded},
          {"other patterns are folded", other_patterns_are_folded},
          {"a collective call names the absent rank", a_collective_call_names_the_absent_rank},
          {"different stories fit a screen", different_stories_fit_a_screen},
          {"a job that runs has no near miss", a_job_that_runs_has_no_near_miss},
          {"names may have any bytes", names_may_have_any_bytes})
