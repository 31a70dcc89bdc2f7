/* cairn trace check. */
#include "command/cli/common.h"
#include "extras/viewers/analysis/gaps.h"
#include "extras/viewers/cli/trace/parts.h"

#include <inttypes.h>

#define VIOLATIONS_SHOWN 20
#define RACES_SHOWN      10
#define OPEN_SHOWN       5

typedef struct telling {
    const cairn_trace_set *set;
    const cairn_past *h;
    uint64_t told;
} telling;

static void tell_violation(void *context, const cairn_violation *v)
{
    telling *t = context;
    char name[TRACE_NAME_BYTES];
    char text[TRACE_TEXT_BYTES];
    char why[2 * TRACE_TEXT_BYTES];

    if (t->told++ >= VIOLATIONS_SHOWN) {
        return;
    }
    cairn_trace_name(t->h, v->at, name);
    cairn_trace_describe(t->set, t->h, v->at, text);
    cairn_trace_blame(t->h, v, why);
    printf("%s %s: %s\n", name, text, why);
}

static void tell_race(void *context, const cairn_race *race)
{
    telling *t = context;
    char names[2][TRACE_NAME_BYTES];
    char texts[2][TRACE_TEXT_BYTES];
    cairn_trace_kind kind = cairn_past_event(t->h, race->at)->kind;
    /* In the order in which they happened. */
    const uint64_t ids[2] = {kind == TRACE_WRITE ? race->with : race->at, kind == TRACE_WRITE ? race->at : race->with};

    if (t->told++ >= RACES_SHOWN) {
        return;
    }
    for (int i = 0; i < 2; i++) {
        cairn_trace_name(t->h, ids[i], names[i]);
        cairn_trace_describe(t->set, t->h, ids[i], texts[i]);
    }
    printf("race: %s %s, and %s %s: %s\n", names[0], texts[0], names[1], texts[1],
           kind == TRACE_RECEIVE || kind == TRACE_MATCH ? "the other one could have come first"
                                                        : "they are concurrent");
}

/* false: out of memory. */
static bool look_for_races(const cairn_trace_set *set, const cairn_past *h, bool all, cairn_races *races)
{
    telling t = {.set = set, .h = h};
    const bool good = cairn_past_races(h, all, races, tell_race, &t);

    if (t.told > RACES_SHOWN) {
        printf("... and %" PRIu64 " more\n", t.told - RACES_SHOWN);
    }
    return good;
}

static void tell_races(const cairn_races *races, bool all, bool known)
{
    if (!known) {
        printf("races: not looked for, since a part of the trace is missing\n");
        return;
    }
    if (races->writes > 0) {
        printf("shared keys: %" PRIu64 " writes, %" PRIu64 " concurrent with the one before\n", races->writes,
               races->concurrent);
    }
    if (all && races->writes > 0) {
        printf("shared keys: %" PRIu64 " reads, %" PRIu64 " concurrent with the next write\n", races->reads,
               races->overtaken);
    }
    if (all) {
        printf("receives from anybody: %" PRIu64 ", of which %" PRIu64 " could have taken another message\n",
               races->receives, races->raced);
    }
}

/* Messages that were sent and not received. */
static void tell_open(const cairn_trace_set *set, const cairn_past *h, uint64_t count)
{
    uint64_t id = cairn_past_open(h, 0);

    for (int i = 0; i < OPEN_SHOWN && id != TRACE_NOWHERE; i++) {
        char name[TRACE_NAME_BYTES];
        char text[TRACE_TEXT_BYTES];

        cairn_trace_name(h, id, name);
        cairn_trace_describe(set, h, id, text);
        printf("on its way: %s %s\n", name, text);
        id = cairn_past_open(h, id + 1);
    }
    if (count > OPEN_SHOWN) {
        printf("... and %" PRIu64 " more\n", count - OPEN_SHOWN);
    }
}

/* MPI messages that have left their channels, and that no receive has matched. */
static void tell_unreceived(const cairn_past *h, uint64_t count)
{
    uint64_t told = 0;

    for (uint32_t line = 0; line < h->programs && told < count; line++) {
        const cairn_trace_line *l = &h->lines[line];

        for (uint64_t i = 0; i + 1 < l->event_count && h->first[line] + i < h->alive[line] && told < OPEN_SHOWN; i++) {
            const cairn_trace_event *e = &l->events[i];
            char name[TRACE_NAME_BYTES];

            if (e->kind != TRACE_UNRECEIVED) {
                continue;
            }
            const uint64_t send = cairn_past_send(h, line, e->peer, 0, e->number);

            cairn_trace_name(h, send != TRACE_NOWHERE ? send : h->first[line] + i, name);
            printf("not received: %s, message %" PRIu32 " from %u to %" PRIu32 " with tag %" PRIu32
                   ": it has arrived, and no receive has matched it\n",
                   name, e->number, e->peer, l->process, e[1].number);
            told++;
        }
    }
    if (count > told) {
        printf("... and %" PRIu64 " more\n", count - told);
    }
}

/* Processes of which the newest incarnation has no trace: how many. tell: name them. */
static uint32_t count_missing(const cairn_past *h, bool tell)
{
    const cairn_trace_line *newest = &h->lines[0];
    uint32_t missing = 0;

    for (uint32_t i = 1; i < h->line_count; i++) {
        newest = h->lines[i].incarnation > newest->incarnation ? &h->lines[i] : newest;
    }
    for (uint32_t process = 0; process < newest->count; process++) {
        if (cairn_past_find(h, process, newest->incarnation) == UINT32_MAX && missing++ < OPEN_SHOWN && tell) {
            printf("missing: the trace of process %" PRIu32 ": messages to it count as on their way\n", process);
        }
    }
    if (missing > OPEN_SHOWN && tell) {
        printf("... and %" PRIu32 " more\n", missing - OPEN_SHOWN);
    }
    return missing;
}

bool cairn_trace_cli_is_whole(const cairn_past *h)
{
    bool is_whole = count_missing(h, false) == 0;

    for (uint32_t i = 0; i < h->programs; i++) {
        is_whole = is_whole && h->lines[i].dropped == 0;
    }
    return is_whole;
}

/* By an example from the run. */
static void tell_gap(const cairn_past *h)
{
    cairn_gap gap;
    char names[4][TRACE_NAME_BYTES];

    if (!cairn_past_gap(h, &gap)) {
        return;
    }
    for (int i = 0; i < 4; i++) {
        cairn_trace_name(h, i < 2 ? gap.empty[i] : gap.full[i - 2], names[i]);
    }
    printf("gaps: clocks do not show them: %s and %s are %" PRIu64 " apart with nothing between, and %s and %s with "
           "%" PRIu64 " event%s\n",
           names[0], names[1], gap.apart, names[2], names[3], gap.between, cairn_plural(gap.between));
}

int cairn_trace_cli_check(const char *dir, const cairn_trace_set *set, const cairn_past *h, const trace_options *o)
{
    telling t = {.set = set, .h = h};
    cairn_check found;
    cairn_races races = {0};
    uint64_t dropped = 0;
    uint32_t cut_off = 0;
    uint32_t unfinished = 0;

    if (!cairn_past_check(h, &found, tell_violation, &t)) {
        return cairn_cli_fail("trace", &(cairn_error){.status = CAIRN_E_NOMEM, .text = "out of memory"});
    }
    for (uint32_t i = 0; i < h->line_count; i++) {
        dropped += h->lines[i].dropped;
        cut_off += h->lines[i].cut_off && !h->lines[i].has_tail;
        unfinished += h->lines[i].cut_off && h->lines[i].has_tail;
    }
    bool whole = count_missing(h, true) == 0 && dropped == 0;

    if (whole && !look_for_races(set, h, o->races, &races)) {
        return cairn_cli_fail("trace", &(cairn_error){.status = CAIRN_E_NOMEM, .text = "out of memory"});
    }
    if (t.told > VIOLATIONS_SHOWN) {
        printf("... and %" PRIu64 " more\n", t.told - VIOLATIONS_SHOWN);
    }
    tell_open(set, h, found.open);
    tell_unreceived(h, found.unreceived);
    printf("%s: %" PRIu64 " event%s of %" PRIu32 " %s\n", dir, h->events, cairn_plural(h->events), h->count,
           cairn_plural_of(h->count, "process", "processes"));
    if (dropped > 0) {
        printf("older ones: %" PRIu64 " were overwritten\n", dropped);
    }
    if (cut_off > 0) {
        printf("cut off: %" PRIu32 " trace%s, by a kill or a full disk: the last events may be missing there\n",
               cut_off, cairn_plural(cut_off));
    }
    if (unfinished > 0) {
        printf("unfinished: %" PRIu32
               " trace%s, by a kill or a crash, or since the job still runs: no event is missing\n",
               unfinished, cairn_plural(unfinished));
    }
    printf("messages: %" PRIu64 " received, %" PRIu64 " on their way\n", found.messages, found.open);
    if (found.unreceived > 0) {
        printf("unmatched: %" PRIu64 " of these reached MPI, but never the program\n", found.unreceived);
    }
    printf("clocks: %" PRIu64 " compared\n", found.clocks);
    tell_gap(h);
    if (found.vectors > 0) {
        printf("vectors: %" PRIu64 " compared\n", found.vectors);
    }
    printf("snapshots: %" PRIu64 " cut%s, crossed by %" PRIu64 " message%s\n", found.snapshots,
           cairn_plural(found.snapshots), found.crossing, cairn_plural(found.crossing));
    tell_races(&races, o->races, whole);
    if (found.slots > 0) {
        printf("consensus: %" PRIu64 " slot%s chosen\n", found.slots, cairn_plural(found.slots));
    }
    printf("broken rules: %" PRIu64 "\n", found.violations);
    return found.violations == 0 ? CAIRN_EXIT_OK : CAIRN_EXIT_DAMAGED;
}
