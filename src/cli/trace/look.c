/* cairn trace check, why and list. */
#include "cli/cli.h"
#include "cli/common.h"
#include "cli/trace/parts.h"
#include "trace/analysis/gaps.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define VIOLATIONS_SHOWN 20
#define RACES_SHOWN      10
#define OPEN_SHOWN       5

/* ---------------------------------------------------------------- check */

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
    uint32_t *keys = cairn_trace_keys(set);
    bool good = keys != NULL && cairn_past_races(h, keys, TRACE_LABELS, all, races, tell_race, &t);

    free(keys);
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

    if (!cairn_past_check(h, &found, tell_violation, &t)) {
        return cairn_cli_fail("trace", &(cairn_error){.status = CAIRN_E_NOMEM, .text = "out of memory"});
    }
    for (uint32_t i = 0; i < h->line_count; i++) {
        dropped += h->lines[i].dropped;
        cut_off += h->lines[i].cut_off;
    }
    bool whole = count_missing(h, true) == 0 && dropped == 0;

    if (whole && !look_for_races(set, h, o->races, &races)) {
        return cairn_cli_fail("trace", &(cairn_error){.status = CAIRN_E_NOMEM, .text = "out of memory"});
    }
    if (t.told > VIOLATIONS_SHOWN) {
        printf("... and %" PRIu64 " more\n", t.told - VIOLATIONS_SHOWN);
    }
    tell_open(set, h, found.open);
    printf("%s: %" PRIu64 " event%s of %" PRIu32 " %s\n", dir, h->events, cairn_plural(h->events), h->count,
           cairn_plural_of(h->count, "process", "processes"));
    if (dropped > 0) {
        printf("older ones: %" PRIu64 " were overwritten\n", dropped);
    }
    if (cut_off > 0) {
        printf("cut off: %" PRIu32 " trace%s, by a kill or a full disk: the last events may be missing there\n",
               cut_off, cairn_plural(cut_off));
    }
    printf("messages: %" PRIu64 " received, %" PRIu64 " on their way\n", found.messages, found.open);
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

/* ---------------------------------------------------------------- why */

static void print_event(const cairn_trace_set *set, const cairn_past *h, uint64_t id)
{
    const cairn_trace_event *e = cairn_past_event(h, id);
    char name[TRACE_NAME_BYTES];
    char text[TRACE_TEXT_BYTES];

    cairn_trace_name(h, id, name);
    cairn_trace_describe(set, h, id, text);
    printf("%-12s %8" PRIu64 " %12.6f  %s\n", name, e->lamport, (double)(int64_t)(e->time - h->began) * 1e-9, text);
}

static void print_path(const cairn_trace_set *set, const cairn_past *h, const uint64_t *path, size_t length)
{
    char from[TRACE_NAME_BYTES];
    char to[TRACE_NAME_BYTES];
    size_t messages = 0;

    for (size_t i = 1; i < length; i++) {
        messages += cairn_past_is_message(h, path[i - 1], path[i]);
    }
    cairn_trace_name(h, path[0], from);
    cairn_trace_name(h, path[length - 1], to);
    if (messages == 0) {
        printf("%s is before %s, in the same process\n", from, to);
    } else {
        printf("%s is before %s, by %zu message%s:\n", from, to, messages, cairn_plural(messages));
    }
    for (size_t i = 0; i < length; i++) {
        print_event(set, h, path[i]);
    }
}

static void print_concurrent(const cairn_trace_set *set, const cairn_past *h, uint64_t a, uint64_t b)
{
    char names[2][TRACE_NAME_BYTES];
    const uint64_t both[2] = {a, b};

    cairn_trace_name(h, a, names[0]);
    cairn_trace_name(h, b, names[1]);
    printf("%s and %s are concurrent: no chain of messages leads from one to the other\n", names[0], names[1]);
    for (int i = 0; i < 2; i++) {
        print_event(set, h, both[i]);
    }
    for (int i = 0; i < 2; i++) {
        if (cairn_past_undone(h, both[i])) {
            printf("%s was undone by a recovery\n", names[i]);
        }
    }
    bool whole = count_missing(h, false) == 0;
    for (uint32_t i = 0; i < h->line_count && whole; i++) {
        whole = h->lines[i].dropped == 0;
    }
    if (!whole) {
        printf("A part of the trace is missing: there may be a chain through it\n");
    }
}

int cairn_trace_cli_why(const cairn_trace_set *set, const cairn_past *h, char *const names[2])
{
    uint64_t ids[2];
    char fault[TRACE_TEXT_BYTES];
    uint64_t *path = NULL;
    size_t length = 0;

    for (int i = 0; i < 2; i++) {
        if (!cairn_trace_named(h, names[i], &ids[i], fault)) {
            return cairn_cli_usage_error("trace", "why: %s: %s", names[i], fault);
        }
    }
    if (ids[0] == ids[1]) {
        printf("%s is one event\n", names[0]);
        return CAIRN_EXIT_OK;
    }
    bool good = cairn_past_path(h, ids[0], ids[1], &path, &length) &&
                (length > 0 || cairn_past_path(h, ids[1], ids[0], &path, &length));
    if (!good) {
        return cairn_cli_fail("trace", &(cairn_error){.status = CAIRN_E_NOMEM, .text = "out of memory"});
    }
    if (length > 0) {
        print_path(set, h, path, length);
    } else {
        print_concurrent(set, h, ids[0], ids[1]);
    }
    free(path);
    return CAIRN_EXIT_OK;
}

/* ---------------------------------------------------------------- list */

static bool is_traced(const cairn_past *h, uint64_t process)
{
    uint32_t line = 0;

    while (line < h->line_count && h->lines[line].process != process) {
        line++;
    }
    return line < h->line_count;
}

/* One object a line. false: out of memory. */
static bool print_json(const cairn_trace_set *set, const cairn_past *h, uint64_t id)
{
    uint32_t line = cairn_past_line(h, id);
    const cairn_trace_event *e = cairn_past_event(h, id);
    char name[TRACE_NAME_BYTES];

    cairn_trace_name(h, id, name);
    json_t *label = e->kind == TRACE_LOCAL     ? cairn_json_text(set->labels[line][e->number])
                    : cairn_trace_is_access(e) ? cairn_json_text(set->labels[line][e->peer])
                                               : json_null();
    json_t *object = json_pack("{s:s, s:I, s:I, s:I, s:s, s:i, s:i, s:I, s:o}", "event", name, "process",
                               (json_int_t)h->lines[line].process, "clock", (json_int_t)e->lamport, "time",
                               (json_int_t)e->time, "kind", cairn_trace_kind_name(e->kind), "peer", (int)e->peer,
                               "stream", (int)e->stream, "number", (json_int_t)e->number, "label", label);
    bool good = object != NULL && json_dumpf(object, stdout, JSON_COMPACT) == 0;

    (void)putchar('\n');
    json_decref(object);
    return good;
}

/* The next event of each line is merged by clock, then by process: Lamport's total order. */
int cairn_trace_cli_list(const char *dir, const cairn_trace_set *set, const cairn_past *h, const trace_options *o)
{
    uint64_t *next = malloc(((size_t)h->line_count + 1) * sizeof *next);
    bool good = next != NULL;

    if (!good) {
        return cairn_cli_fail("trace", &(cairn_error){.status = CAIRN_E_NOMEM, .text = "out of memory"});
    }
    if (o->process != UINT64_MAX && !is_traced(h, o->process)) {
        free(next);
        fprintf(stderr, "cairn: trace: list: %s: there is no trace of process %" PRIu64 "\n", dir, o->process);
        return CAIRN_EXIT_FAILURE;
    }
    memcpy(next, h->first, h->line_count * sizeof *next);
    if (!o->json) {
        printf("%-12s %8s %12s  %s\n", "event", "clock", "seconds", "what");
    }
    while (good) {
        uint32_t best = UINT32_MAX;
        uint64_t clock = UINT64_MAX;

        for (uint32_t line = 0; line < h->line_count; line++) {
            if (next[line] < h->first[line + 1] && (o->process == UINT64_MAX || o->process == h->lines[line].process) &&
                cairn_past_event(h, next[line])->lamport < clock) {
                best = line;
                clock = cairn_past_event(h, next[line])->lamport;
            }
        }
        if (best == UINT32_MAX) {
            break;
        }
        if (o->json) {
            good = print_json(set, h, next[best]);
        } else {
            print_event(set, h, next[best]);
        }
        next[best]++;
    }
    free(next);
    return good ? CAIRN_EXIT_OK
                : cairn_cli_fail("trace",
                                 &(cairn_error){.status = CAIRN_E_IO, .text = "list: a line cannot be written"});
}
