/* The snapshot core, rule by rule: one process gets events by hand, and its output is compared.
 *
 * Goal: each rule of chandy_lamport.h holds, also in the corners that a random run rarely meets: a
 * process alone, stale and illegal events, the choice of the step. The simulator checks the rules
 * together.
 *
 * With up to 5 processes all are children of 0. With 21, its children are 1, 6, 11 and 16, and
 * those of 1 are 2 to 5. */
#include "protocols/snapshot/chandy_lamport.h"

#include "support/unit.h"

#include <stdlib.h>
#include <string.h>

#define FIRST     7 /* earlier launches have used the numbers up to here */
#define COUNT_MAX 21

static cl *core;
static cl_channel channels[COUNT_MAX];
static cl_output got;

static void step(cl_event event)
{
    const char *broken = NULL;

    cl_step(core, &event, &got);
    if (!cl_check(core, &broken)) {
        printf("\n%s\n", broken);
        CU_FAIL("invariant");
    }
}

static void start(uint32_t count, uint32_t self)
{
    free(core);
    core = cl_init(malloc(cl_bytes()), count, self, SPANNING_FANOUT, FIRST);
    memset(channels, 0, sizeof channels);
}

static void happen(cl_event_kind kind)
{
    step((cl_event){.kind = kind});
}

static void written(cl_event_kind kind, uint64_t attempt)
{
    step((cl_event){.kind = kind, .attempt = attempt});
}

static void arrive(uint64_t at)
{
    step((cl_event){.kind = CL_SAFEPOINT, .step = at});
}

static void send_to(uint32_t to)
{
    step((cl_event){.kind = CL_SEND, .peer = to, .channel = &channels[to]});
}

static void deliver(uint32_t from, cl_message message)
{
    step((cl_event){.kind = CL_MESSAGE, .peer = from, .channel = &channels[from], .message = message});
}

static void hear(uint32_t from, cl_message_kind kind, uint64_t attempt, uint64_t at)
{
    deliver(from, (cl_message){.kind = kind, .attempt = attempt, .step = at});
}

static void hear_committed(uint64_t attempt)
{
    deliver(0, (cl_message){.kind = CL_MSG_COMMITTED, .attempt = attempt, .committed = attempt});
}

static void hear_abandon(uint32_t from, uint64_t attempt, cl_reason reason)
{
    deliver(from, (cl_message){.kind = CL_MSG_ABANDON, .reason = reason, .attempt = attempt});
}

static bool is_quiet(void)
{
    return got.send_count == 0 && got.ended == 0 && !got.record && !got.complete && !got.commit;
}

static const cl_message *sent(uint32_t to, cl_message_kind kind)
{
    for (uint32_t i = 0; i < got.send_count; i++) {
        if (got.sends[i].to == to && got.sends[i].message.kind == (uint32_t)kind) {
            return &got.sends[i].message;
        }
    }
    return NULL;
}

static bool sent_step(uint32_t to, cl_message_kind kind, uint64_t at)
{
    return sent(to, kind) != NULL && sent(to, kind)->step == at;
}

static bool recorded(uint64_t attempt, uint64_t at)
{
    return got.record && got.attempt == attempt && got.cut_step == at && got.marker.attempt == attempt &&
           got.marker.step == at;
}

static bool abandoned(uint64_t attempt, cl_reason reason)
{
    return got.ended == attempt && !got.committed && got.reason == reason;
}

/* The peers, as bits. */
static uint32_t open_channels(void)
{
    uint32_t peers = 0;

    for (const cl_channel *c = cl_open_channels(core); c != NULL; c = c->next_open) {
        peers |= 1U << c->peer;
    }
    return peers;
}

/* A child of the root, without children and open channels, up to its PART. */
static void report_part(uint64_t attempt)
{
    hear(0, CL_MSG_GO, attempt, CL_NO_STEP);
    hear(0, CL_MSG_COMPLETE, attempt, 0);
    written(CL_PART_DURABLE, attempt);
    CU_ASSERT_PTR_NOT_NULL(sent(0, CL_MSG_PART));
}

/* The root of two processes, up to its commit. */
static void gather_parts(uint64_t attempt)
{
    happen(CL_INITIATE);
    hear(1, CL_MSG_RECORDED, attempt, CL_NO_STEP);
    written(CL_PART_DURABLE, attempt);
    CU_ASSERT(is_quiet());
    hear(1, CL_MSG_PART, attempt, 0);
    CU_ASSERT(got.commit && got.attempt == attempt);
}

/* ---------------------------------------------------------------- markers */

static void marker_holds_its_channel_until_the_safe_point(void)
{
    start(4, 1);
    cl_passed(core, CL_NO_STEP);
    hear(2, CL_MSG_MARKER, 8, CL_NO_STEP);
    CU_ASSERT(!got.record && got.send_count == 1 && sent(2, CL_MSG_ACK) != NULL);
    CU_ASSERT(cl_holds(core, &channels[2]) && !cl_holds(core, &channels[3]) && !cl_recording(core, &channels[3]));
    CU_ASSERT_EQUAL(cl_get_standing(core), CL_AWAITED);
    arrive(CL_NO_STEP);
    CU_ASSERT(recorded(8, CL_NO_STEP) && !got.complete);
    CU_ASSERT(!cl_holds(core, &channels[2]) && !cl_recording(core, &channels[2]) && cl_recording(core, &channels[3]));
    hear(3, CL_MSG_LATE_MARKER, 8, CL_NO_STEP);
    CU_ASSERT(is_quiet() && !cl_recording(core, &channels[3]) && cl_recording(core, &channels[0]));
    hear(0, CL_MSG_COMPLETE, 8, 0);
    CU_ASSERT(got.complete && !cl_recording(core, &channels[0]));
    CU_ASSERT_EQUAL(cl_get_standing(core), CL_ALL_RECORDED);
}

static void channel_closes_when_its_markers_are_acknowledged(void)
{
    start(4, 1);
    send_to(2);
    send_to(3);
    arrive(CL_NO_STEP);
    hear(0, CL_MSG_GO, 8, CL_NO_STEP);
    CU_ASSERT(got.record && got.send_count == 0 && open_channels() == 0xc);
    hear(2, CL_MSG_ACK, 8, 0);
    hear_abandon(0, 8, CL_REASON_FAILED);
    hear(0, CL_MSG_GO, 9, CL_NO_STEP);
    CU_ASSERT(got.record && open_channels() == 0xc);
    send_to(3);
    CU_ASSERT(is_quiet());
    hear(3, CL_MSG_ACK, 8, 0);
    hear(2, CL_MSG_ACK, 9, 0);
    CU_ASSERT(is_quiet());
    hear(3, CL_MSG_ACK, 9, 0);
    CU_ASSERT(sent(0, CL_MSG_RECORDED) != NULL && open_channels() == 0x8);
}

static void late_markers_are_sent_until_the_commit(void)
{
    start(5, 1);
    arrive(CL_NO_STEP);
    report_part(8);
    send_to(2);
    CU_ASSERT(got.send_count == 1 && sent_step(2, CL_MSG_LATE_MARKER, CL_NO_STEP));
    send_to(2);
    CU_ASSERT(is_quiet());
    hear_committed(8);
    send_to(3);
    CU_ASSERT(is_quiet() && open_channels() == 0xc);
}

static void inner_process_passes_go_on_before_it_records(void)
{
    start(21, 1);
    arrive(CL_NO_STEP);
    hear(2, CL_MSG_RECORDED, 8, CL_NO_STEP);
    CU_ASSERT(recorded(8, CL_NO_STEP) && got.early_count == 4 && sent(5, CL_MSG_GO) != NULL);
    hear(0, CL_MSG_GO, 8, CL_NO_STEP);
    hear(3, CL_MSG_RECORDED, 8, CL_NO_STEP);
    hear(4, CL_MSG_RECORDED, 8, CL_NO_STEP);
    CU_ASSERT(is_quiet());
    hear(5, CL_MSG_RECORDED, 8, CL_NO_STEP);
    CU_ASSERT(got.send_count == 1 && sent(0, CL_MSG_RECORDED) != NULL);
}

static void process_alone_needs_no_messages(void)
{
    start(1, 0);
    arrive(CL_NO_STEP);
    happen(CL_INITIATE);
    CU_ASSERT(recorded(8, CL_NO_STEP) && got.complete && got.send_count == 0);
    happen(CL_INITIATE);
    written(CL_PART_DURABLE, 8);
    CU_ASSERT(got.commit && got.attempt == 8);
    written(CL_COMMIT_DURABLE, 8);
    CU_ASSERT(got.committed && got.ended == 8 && recorded(9, CL_NO_STEP));

    start(1, 0);
    cl_passed(core, 3);
    happen(CL_INITIATE);
    arrive(4);
    CU_ASSERT(is_quiet() && !cl_must_stay(core));
    happen(CL_LEAVE);
    arrive(5);
    CU_ASSERT(recorded(8, 5) && got.complete);
}

/* ---------------------------------------------------------------- choosing the step */

static void root_decides_on_the_highest_pledge(void)
{
    start(3, 0);
    cl_passed(core, 10);
    happen(CL_INITIATE);
    CU_ASSERT(got.send_count == 2 && sent(2, CL_MSG_QUERY) != NULL);
    hear(2, CL_MSG_PROGRESS, 8, 14);
    CU_ASSERT(is_quiet());
    hear(1, CL_MSG_PROGRESS, 8, 12);
    CU_ASSERT(sent_step(1, CL_MSG_AT, 15));
    arrive(15);
    CU_ASSERT(cl_must_stay(core));
    hear(1, CL_MSG_PLEDGE, 8, 17);
    hear(2, CL_MSG_PLEDGE, 8, 15);
    CU_ASSERT(sent_step(2, CL_MSG_GO, 17) && !got.record && !cl_must_stay(core));
    happen(CL_LEAVE);
    arrive(17);
    CU_ASSERT(recorded(8, 17));
}

static void process_reports_and_pledges_what_it_has_not_passed(void)
{
    start(2, 1);
    hear(0, CL_MSG_QUERY, 8, 0);
    CU_ASSERT(sent_step(0, CL_MSG_PROGRESS, 0));
    arrive(4);
    hear(0, CL_MSG_QUERY, 9, 0);
    CU_ASSERT(abandoned(8, CL_REASON_SUPERSEDED) && sent_step(0, CL_MSG_PROGRESS, 4));
    happen(CL_LEAVE);
    hear(0, CL_MSG_AT, 9, 4);
    CU_ASSERT(sent_step(0, CL_MSG_PLEDGE, 5));
    arrive(10); /* steps may have gaps */
    happen(CL_LEAVE);
    CU_ASSERT(is_quiet() && cl_must_stay(core));
    hear(0, CL_MSG_GO, 9, 7);
    CU_ASSERT(recorded(9, 7) && !cl_must_stay(core));
    CU_ASSERT(got.early_count == 0 && sent_step(0, CL_MSG_RECORDED, 7));
}

static void marker_stands_in_for_go(void)
{
    start(3, 1);
    cl_passed(core, 3);
    hear(0, CL_MSG_QUERY, 8, 0);
    hear(0, CL_MSG_AT, 8, 5);
    hear(2, CL_MSG_MARKER, 8, 5);
    arrive(4);
    CU_ASSERT(is_quiet() && cl_holds(core, &channels[2]));
    happen(CL_LEAVE);
    arrive(5);
    CU_ASSERT(recorded(8, 5));
    hear(0, CL_MSG_GO, 8, 5);
    CU_ASSERT(is_quiet());
}

static void one_process_without_steps_makes_the_attempt_unaligned(void)
{
    start(3, 0);
    arrive(10);
    happen(CL_INITIATE);
    hear(1, CL_MSG_PROGRESS, 8, CL_NO_STEP);
    hear(2, CL_MSG_PROGRESS, 8, 4);
    CU_ASSERT(recorded(8, CL_NO_STEP) && sent_step(2, CL_MSG_GO, CL_NO_STEP));
}

/* The lead of one attempt of a root with one child, which pledges `excess` steps more than
 * proposed. */
static uint64_t lead_of_attempt(uint64_t excess)
{
    happen(CL_INITIATE);
    hear(1, CL_MSG_PROGRESS, cl_latest(core), 10);
    const uint64_t proposal = got.sends[0].message.step;

    hear(1, CL_MSG_PLEDGE, cl_latest(core), proposal + excess);
    hear_abandon(1, cl_latest(core), CL_REASON_FAILED);
    return proposal - 10;
}

static void lead_doubles_when_it_was_too_short_and_shrinks_again(void)
{
    uint64_t lead = 0;

    start(2, 0);
    arrive(10);
    CU_ASSERT_EQUAL(lead_of_attempt(0), 1);
    for (int i = 0; i <= 4; i++) {
        CU_ASSERT_EQUAL(lead_of_attempt(5), 1U << i);
    }
    CU_ASSERT_EQUAL(lead_of_attempt(0), 32);
    CU_ASSERT_EQUAL(lead_of_attempt(0), 28);
    for (int i = 0; i < 20; i++) {
        lead = lead_of_attempt(0);
    }
    CU_ASSERT_EQUAL(lead, 1);
}

static uint64_t lead_in_a_tree(uint64_t steps_during_query)
{
    start(21, 0);
    cl_passed(core, 9);
    happen(CL_INITIATE);
    cl_passed(core, 9 + steps_during_query);
    for (uint32_t child = 1; child < 21; child += 5) {
        hear(child, CL_MSG_PROGRESS, 8, 0);
    }
    return got.sends[0].message.step - 10 - steps_during_query;
}

static void lead_allows_for_the_height_of_the_tree(void)
{
    CU_ASSERT_EQUAL(lead_in_a_tree(0), 1);
    CU_ASSERT_EQUAL(lead_in_a_tree(1), 3);
    CU_ASSERT_EQUAL(lead_in_a_tree(1000), 4);
}

static void hurry_replaces_an_attempt_that_aims_beyond_the_next_step(void)
{
    start(2, 0);
    cl_passed(core, 10);
    happen(CL_INITIATE);
    hear(1, CL_MSG_PROGRESS, 8, 11);
    hear(1, CL_MSG_PLEDGE, 8, 12);
    happen(CL_HURRY);
    CU_ASSERT(abandoned(8, CL_REASON_REPLACED) && sent(1, CL_MSG_ABANDON) != NULL && cl_attempt(core) == 9);
    hear(1, CL_MSG_PROGRESS, 9, 11);
    CU_ASSERT(sent_step(1, CL_MSG_AT, 11));
    happen(CL_HURRY); /* no earlier step can be reached */
    CU_ASSERT(is_quiet());
    hear(1, CL_MSG_PLEDGE, 9, 13);
    hear(1, CL_MSG_MARKER, 9, 13);
    happen(CL_HURRY); /* nor now, since the child has recorded */
    CU_ASSERT(is_quiet() && cl_attempt(core) == 9);
}

/* ---------------------------------------------------------------- requests */

static void requests_are_merged_on_the_way_up(void)
{
    start(21, 1);
    arrive(CL_NO_STEP);
    hear(2, CL_MSG_REQUEST, 8, 0);
    CU_ASSERT(sent(0, CL_MSG_REQUEST) != NULL && sent(0, CL_MSG_REQUEST)->attempt == 8 && cl_idle(core));
    hear(3, CL_MSG_REQUEST, 8, 0);
    CU_ASSERT(is_quiet());
    happen(CL_INITIATE);
    CU_ASSERT(is_quiet());
    hear(0, CL_MSG_GO, 8, CL_NO_STEP);
    written(CL_INITIATE, 8);
    CU_ASSERT(is_quiet());
    happen(CL_INITIATE); /* 8 is recorded here */
    CU_ASSERT(sent(0, CL_MSG_REQUEST) != NULL && sent(0, CL_MSG_REQUEST)->attempt == 9);
}

static void root_begins_at_its_first_safe_point(void)
{
    start(2, 0);
    hear(1, CL_MSG_REQUEST, 12, 0);
    CU_ASSERT(is_quiet() && !cl_idle(core) && cl_attempt(core) == 0);
    cl_skip(core, 11);
    arrive(0);
    CU_ASSERT(sent(1, CL_MSG_QUERY) != NULL && cl_attempt(core) == 12);
    cl_skip(core, 20);
    CU_ASSERT_EQUAL(cl_latest(core), 12);
}

static void restart_forgets_the_attempt_but_not_its_number(void)
{
    start(2, 0);
    send_to(1);
    arrive(CL_NO_STEP);
    happen(CL_INITIATE);
    happen(CL_INITIATE);
    cl_restart(core);
    CU_ASSERT(cl_idle(core) && !cl_seen(core));
    send_to(1);
    CU_ASSERT(is_quiet());
    arrive(CL_NO_STEP);
    happen(CL_INITIATE);
    CU_ASSERT(recorded(9, CL_NO_STEP) && open_channels() == 0x2);
}

/* ---------------------------------------------------------------- endings */

static void root_commits_once_when_all_parts_are_durable(void)
{
    start(2, 0);
    arrive(CL_NO_STEP);
    gather_parts(8);
    written(CL_PART_DURABLE, 8);
    CU_ASSERT(is_quiet());
    written(CL_COMMIT_DURABLE, 8);
    CU_ASSERT(got.committed && got.ended == 8 && sent(1, CL_MSG_COMMITTED) != NULL && cl_idle(core));
    written(CL_COMMIT_DURABLE, 8);
    CU_ASSERT(is_quiet());
    gather_parts(9);
    written(CL_NO_SPACE, 9);
    CU_ASSERT(abandoned(9, CL_REASON_NO_SPACE) && sent(1, CL_MSG_ABANDON) != NULL && cl_idle(core));
}

static void marker_of_the_next_attempt_tells_how_this_one_ended(void)
{
    start(3, 1);
    arrive(CL_NO_STEP);
    report_part(8);
    deliver(2, (cl_message){.kind = CL_MSG_MARKER, .attempt = 9, .step = CL_NO_STEP, .committed = 8});
    CU_ASSERT(got.committed && got.ended == 8 && recorded(9, CL_NO_STEP));
    hear_committed(8);
    CU_ASSERT(is_quiet());
    report_part(9);
    deliver(2, (cl_message){.kind = CL_MSG_MARKER, .attempt = 10, .step = CL_NO_STEP, .committed = 8});
    CU_ASSERT(abandoned(9, CL_REASON_SUPERSEDED) && recorded(10, CL_NO_STEP));
}

static void failed_write_abandons_only_before_part(void)
{
    start(2, 1);
    arrive(CL_NO_STEP);
    hear(0, CL_MSG_GO, 8, CL_NO_STEP);
    hear(0, CL_MSG_COMPLETE, 8, 0);
    written(CL_FAILED, 7);
    CU_ASSERT(is_quiet());
    written(CL_FAILED, 8);
    CU_ASSERT(abandoned(8, CL_REASON_FAILED) && sent(0, CL_MSG_ABANDON) != NULL);
    report_part(9);
    written(CL_FAILED, 9);
    CU_ASSERT(is_quiet() && cl_attempt(core) == 9);
}

static void abandon_is_passed_on_once(void)
{
    start(21, 1);
    hear_abandon(2, 8, CL_REASON_HELD);
    CU_ASSERT(got.send_count == 4 && sent(0, CL_MSG_ABANDON) != NULL && sent(2, CL_MSG_ABANDON) == NULL);
    for (uint32_t kind = CL_MSG_MARKER; kind <= CL_MSG_ABANDON + 1; kind++) {
        if (kind != CL_MSG_REQUEST) {
            deliver(3, (cl_message){.kind = kind, .attempt = 8});
            CU_ASSERT(is_quiet() && cl_idle(core) && cl_latest(core) == 8);
        }
    }
}

static void waiting_for_a_held_message_abandons(void)
{
    start(3, 1);
    hear(0, CL_MSG_GO, 8, CL_NO_STEP);
    happen(CL_HELD_WAIT); /* nothing is held */
    CU_ASSERT(is_quiet());
    hear(2, CL_MSG_MARKER, 8, CL_NO_STEP);
    happen(CL_HELD_WAIT);
    CU_ASSERT(abandoned(8, CL_REASON_HELD) && got.send_count == 1 && !cl_holds(core, &channels[2]));
}

static void root_repeats_a_held_attempt_sixteen_times(void)
{
    start(2, 0);
    arrive(CL_NO_STEP);
    happen(CL_INITIATE);
    for (uint64_t number = 8; number < 24; number++) {
        hear_abandon(1, number, CL_REASON_HELD);
        CU_ASSERT(abandoned(number, CL_REASON_HELD) && recorded(number + 1, CL_NO_STEP));
    }
    hear_abandon(1, 24, CL_REASON_HELD);
    CU_ASSERT(abandoned(24, CL_REASON_HELD) && cl_idle(core));
    happen(CL_INITIATE);
    hear_abandon(1, 25, CL_REASON_FINISHED);
    happen(CL_INITIATE); /* no attempt can succeed any more */
    CU_ASSERT(is_quiet() && cl_idle(core));
}

static void finished_process_completes_only_what_it_has_recorded(void)
{
    start(2, 1);
    arrive(CL_NO_STEP);
    hear(0, CL_MSG_GO, 8, CL_NO_STEP);
    happen(CL_FINISHED);
    CU_ASSERT(is_quiet());
    report_part(8);
    hear_committed(8);
    hear(0, CL_MSG_QUERY, 9, 0);
    CU_ASSERT(got.send_count == 1 && got.sends[0].message.reason == CL_REASON_FINISHED && cl_idle(core));

    start(2, 1);
    hear(0, CL_MSG_QUERY, 8, 0);
    happen(CL_FINISHED);
    CU_ASSERT(abandoned(8, CL_REASON_FINISHED) && sent(0, CL_MSG_ABANDON) != NULL);
}

static void loss_ends_all_attempts(void)
{
    start(2, 0);
    cl_passed(core, 5);
    happen(CL_INITIATE);
    hear(1, CL_MSG_PROGRESS, 8, 6);
    arrive(7);
    CU_ASSERT(cl_must_stay(core));
    happen(CL_LOST);
    CU_ASSERT(abandoned(8, CL_REASON_LOST) && got.send_count == 0 && !cl_must_stay(core));
    happen(CL_INITIATE);
    CU_ASSERT(is_quiet() && cl_idle(core));

    start(2, 1);
    happen(CL_LOST);
    hear(0, CL_MSG_MARKER, 8, CL_NO_STEP);
    CU_ASSERT(is_quiet() && cl_idle(core) && !cl_holds(core, &channels[0]));
}

static void commit_that_was_under_way_at_a_loss_counts(void)
{
    start(2, 0);
    arrive(CL_NO_STEP);
    gather_parts(8);
    happen(CL_LOST);
    written(CL_COMMIT_DURABLE, 8);
    CU_ASSERT(got.committed && got.ended == 8 && sent(1, CL_MSG_COMMITTED) != NULL);

    start(3, 1);
    arrive(CL_NO_STEP);
    report_part(8);
    happen(CL_LOST);
    send_to(2);
    CU_ASSERT_PTR_NOT_NULL(sent(2, CL_MSG_LATE_MARKER));
    hear_committed(8);
    CU_ASSERT(got.committed && got.ended == 8);
    hear_committed(8);
    CU_ASSERT(is_quiet());
}

static void illegal_events_change_nothing(void)
{
    static const cl_event_kind kinds[] = {CL_LEAVE, CL_HELD_WAIT, CL_PART_DURABLE, CL_COMMIT_DURABLE, CL_FAILED};

    start(2, 1);
    cl_passed(core, 5);
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        written(kinds[i], FIRST);
        CU_ASSERT(is_quiet() && cl_idle(core));
    }
    arrive(5); /* steps must rise */
    hear(0, CL_MSG_QUERY, 8, 0);
    CU_ASSERT(sent_step(0, CL_MSG_PROGRESS, 6));
    hear_committed(8); /* not without this process's part */
    CU_ASSERT(is_quiet() && cl_attempt(core) == 8);
}

UNIT_MAIN(
    "chandy_lamport", {"marker_holds_its_channel_until_the_safe_point", marker_holds_its_channel_until_the_safe_point},
    {"channel_closes_when_its_markers_are_acknowledged", channel_closes_when_its_markers_are_acknowledged},
    {"late_markers_are_sent_until_the_commit", late_markers_are_sent_until_the_commit},
    {"inner_process_passes_go_on_before_it_records", inner_process_passes_go_on_before_it_records},
    {"process_alone_needs_no_messages", process_alone_needs_no_messages},
    {"root_decides_on_the_highest_pledge", root_decides_on_the_highest_pledge},
    {"process_reports_and_pledges_what_it_has_not_passed", process_reports_and_pledges_what_it_has_not_passed},
    {"marker_stands_in_for_go", marker_stands_in_for_go},
    {"one_process_without_steps_makes_the_attempt_unaligned", one_process_without_steps_makes_the_attempt_unaligned},
    {"lead_doubles_when_it_was_too_short_and_shrinks_again", lead_doubles_when_it_was_too_short_and_shrinks_again},
    {"lead_allows_for_the_height_of_the_tree", lead_allows_for_the_height_of_the_tree},
    {"hurry_replaces_an_attempt_that_aims_beyond_the_next_step",
     hurry_replaces_an_attempt_that_aims_beyond_the_next_step},
    {"requests_are_merged_on_the_way_up", requests_are_merged_on_the_way_up},
    {"root_begins_at_its_first_safe_point", root_begins_at_its_first_safe_point},
    {"restart_forgets_the_attempt_but_not_its_number", restart_forgets_the_attempt_but_not_its_number},
    {"root_commits_once_when_all_parts_are_durable", root_commits_once_when_all_parts_are_durable},
    {"marker_of_the_next_attempt_tells_how_this_one_ended", marker_of_the_next_attempt_tells_how_this_one_ended},
    {"failed_write_abandons_only_before_part", failed_write_abandons_only_before_part},
    {"abandon_is_passed_on_once", abandon_is_passed_on_once},
    {"waiting_for_a_held_message_abandons", waiting_for_a_held_message_abandons},
    {"root_repeats_a_held_attempt_sixteen_times", root_repeats_a_held_attempt_sixteen_times},
    {"finished_process_completes_only_what_it_has_recorded", finished_process_completes_only_what_it_has_recorded},
    {"loss_ends_all_attempts", loss_ends_all_attempts},
    {"commit_that_was_under_way_at_a_loss_counts", commit_that_was_under_way_at_a_loss_counts},
    {"illegal_events_change_nothing", illegal_events_change_nothing})
