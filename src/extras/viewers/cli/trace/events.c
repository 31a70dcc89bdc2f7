/* cairn trace list and why: events with their clocks. */
#include "command/cli/common.h"
#include "extras/viewers/analysis/path.h"
#include "extras/viewers/cli/trace/parts.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define VECTOR_RANKS_MAX 64 /* for list, unless the run had --clock vector */
#define VECTOR_COLUMNS   40 /* to which shorter vectors are padded, at most */

static int fail_for_memory(void)
{
    return cairn_cli_fail("trace", &(cairn_error){.status = CAIRN_E_NOMEM, .text = "out of memory"});
}

/* ---------------------------------------------------------------- an event */

/* Enough for the vectors of the programs. */
static int vector_columns(const cairn_past *h)
{
    const size_t columns = 1 + (h->count * ((size_t)snprintf(NULL, 0, "%" PRIu64, h->events) + 1));

    return columns < VECTOR_COLUMNS ? (int)columns : VECTOR_COLUMNS;
}

/* One word, such as [3,0,2] or [3,0,2|5,1,1]. Returns its length. */
static int print_vector(const cairn_past *h, const uint64_t *vector)
{
    const size_t used = cairn_vector_used(h, vector);
    int length = printf("[%" PRIu64, vector[0]);

    for (size_t i = 1; i < used; i++) {
        length += printf("%c%" PRIu64, i % h->count == 0 ? '|' : ',', vector[i]);
    }
    return length + printf("]");
}

/* vector: NULL leaves its column empty. */
static void print_event(const cairn_trace_set *set, const cairn_past *h, uint64_t id, const uint64_t *vector)
{
    char name[TRACE_NAME_BYTES];
    char text[TRACE_TEXT_BYTES];

    cairn_trace_name(h, id, name);
    cairn_trace_describe(set, h, id, text);
    printf("%-12s %8" PRIu64 " %12.6f  ", name, h->clocks[id],
           (double)(int64_t)(cairn_past_event(h, id)->time - h->began) * 1e-9);
    const int padding = vector_columns(h) - (vector != NULL ? print_vector(h, vector) : printf("-"));

    printf("%*s  %s\n", padding > 0 ? padding : 0, "", text);
}

/* ---------------------------------------------------------------- why */

typedef struct chain {
    const cairn_past *h;
    const uint64_t *ids; /* in the order of the walk */
    size_t count, found;
    uint64_t *vectors; /* [count][width] */
} chain;

static void keep_vector(void *context, uint32_t line, uint64_t id, uint64_t *vector)
{
    chain *c = context;
    const size_t width = cairn_vector_width(c->h);

    cairn_vector_tick(c->h, line, id, vector);
    if (c->found < c->count && c->ids[c->found] == id) {
        memcpy(c->vectors + (c->found++ * width), vector, width * sizeof *vector);
    }
}

/* ids: by clock, then by id. false: no memory. */
static bool print_events(const cairn_trace_set *set, const cairn_past *h, const uint64_t *ids, size_t count)
{
    const size_t width = cairn_vector_width(h);
    chain c = {.h = h, .ids = ids, .count = count, .vectors = calloc(count * width, sizeof *c.vectors)};
    const bool has_memory = c.vectors != NULL && cairn_past_walk(h, width, keep_vector, &c);

    for (size_t i = 0; i < count && has_memory; i++) {
        print_event(set, h, ids[i], i < c.found ? c.vectors + (i * width) : NULL);
    }
    free(c.vectors);
    return has_memory;
}

static bool print_path(const cairn_trace_set *set, const cairn_past *h, const uint64_t *path, size_t length)
{
    char from[TRACE_NAME_BYTES];
    char to[TRACE_NAME_BYTES];
    size_t counts[EDGE_KINDS + 1] = {0};
    bool has_edges = false;

    for (size_t i = 1; i < length; i++) {
        counts[cairn_past_edge_between(h, path[i - 1], path[i])]++;
    }
    cairn_trace_name(h, path[0], from);
    cairn_trace_name(h, path[length - 1], to);
    printf("%s is before %s,", from, to);
    for (int kind = EDGE_KINDS; kind-- > 0;) {
        if (counts[kind] > 0) {
            printf(" %s %zu %s%s", has_edges ? "and" : "by", counts[kind], cairn_edge_name((cairn_edge_kind)kind),
                   cairn_plural(counts[kind]));
            has_edges = true;
        }
    }
    printf("%s\n", has_edges ? ":" : " in the same process");
    return print_events(set, h, path, length);
}

static bool print_concurrent(const cairn_trace_set *set, const cairn_past *h, const uint64_t ids[2])
{
    const bool is_in_order =
        h->clocks[ids[0]] != h->clocks[ids[1]] ? h->clocks[ids[0]] < h->clocks[ids[1]] : ids[0] < ids[1];
    const uint64_t sorted[2] = {ids[!is_in_order], ids[is_in_order]};
    char names[2][TRACE_NAME_BYTES];
    int of_consensus = 0;

    cairn_trace_name(h, ids[0], names[0]);
    cairn_trace_name(h, ids[1], names[1]);
    printf("%s and %s are concurrent: no chain of messages, locks or values leads from one to the other\n", names[0],
           names[1]);
    if (!print_events(set, h, sorted, 2)) {
        return false;
    }
    for (int i = 0; i < 2; i++) {
        of_consensus += h->lines[cairn_past_line(h, ids[i])].role == ROLE_CONSENSUS;
        if (cairn_past_undone(h, ids[i])) {
            printf("%s was undone by a recovery\n", names[i]);
        }
    }
    if (of_consensus == 1) {
        printf("The consensus runs beside the program, and its messages order no event of the program\n");
    }
    if (!cairn_trace_cli_is_whole(h)) {
        printf("A part of the trace is missing: there may be a chain through it\n");
    }
    return true;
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
    const bool has_memory = cairn_past_path(h, ids[0], ids[1], &path, &length) &&
                            (length > 0 || cairn_past_path(h, ids[1], ids[0], &path, &length)) &&
                            (length > 0 ? print_path(set, h, path, length) : print_concurrent(set, h, ids));

    free(path);
    return has_memory ? CAIRN_EXIT_OK : fail_for_memory();
}

/* ---------------------------------------------------------------- list */

typedef struct listing {
    const cairn_trace_set *set;
    const cairn_past *h;
    const trace_options *options;
    bool has_vectors;
    bool has_failed;
} listing;

static json_t *json_label(const listing *l, uint32_t line, const cairn_trace_event *e)
{
    if (e->kind == TRACE_LOCAL || cairn_trace_is_access(e)) {
        return cairn_json_text(l->set->labels[line][e->kind == TRACE_LOCAL ? e->number : e->peer]);
    }
    return cairn_trace_is_paxos_message(e) ? json_string(cairn_trace_phase_name(e)) : json_null();
}

static json_t *json_vector(const cairn_past *h, const uint64_t *vector)
{
    json_t *array = json_array();
    const size_t used = cairn_vector_used(h, vector);

    for (size_t i = 0; i < used; i++) {
        if (json_array_append_new(array, json_integer((json_int_t)vector[i])) != 0) {
            json_decref(array);
            return NULL;
        }
    }
    return array;
}

/* One object a line. false: it cannot be made or written. */
static bool print_json(const listing *l, uint32_t line, uint64_t id, const uint64_t *vector)
{
    const cairn_past *h = l->h;
    const cairn_trace_event *e = cairn_past_event(h, id);
    char name[TRACE_NAME_BYTES];

    cairn_trace_name(h, id, name);
    json_t *object = json_pack("{s:s, s:I, s:I, s:I, s:s, s:i, s:i, s:I, s:o, s:s, s:o}", "event", name, "process",
                               (json_int_t)h->lines[line].process, "clock", (json_int_t)h->clocks[id], "time",
                               (json_int_t)e->time, "kind", cairn_trace_kind_name(e->kind), "peer", (int)e->peer,
                               "stream", (int)e->stream, "number", (json_int_t)e->number, "label",
                               json_label(l, line, e), "role", cairn_trace_role_name(h->lines[line].role), "vector",
                               vector != NULL ? json_vector(h, vector) : json_null());
    const bool is_written = object != NULL && json_dumpf(object, stdout, JSON_COMPACT) == 0;

    (void)putchar('\n');
    json_decref(object);
    return is_written;
}

static void list_event(void *context, uint32_t line, uint64_t id, uint64_t *vector)
{
    listing *l = context;

    if (l->has_vectors) {
        cairn_vector_tick(l->h, line, id, vector);
    }
    if (l->has_failed || (l->options->process != UINT64_MAX && l->options->process != l->h->lines[line].process)) {
        return;
    }
    if (l->options->json) {
        l->has_failed = !print_json(l, line, id, l->has_vectors ? vector : NULL);
    } else {
        print_event(l->set, l->h, id, l->has_vectors ? vector : NULL);
    }
}

/* By clock, then by process: Lamport's total order. */
int cairn_trace_cli_list(const char *dir, const cairn_trace_set *set, const cairn_past *h, const trace_options *o)
{
    listing l = {.set = set, .h = h, .options = o, .has_vectors = h->count <= VECTOR_RANKS_MAX};
    bool is_traced = o->process == UINT64_MAX;

    for (uint32_t line = 0; line < h->line_count; line++) {
        is_traced = is_traced || h->lines[line].process == o->process;
        l.has_vectors = l.has_vectors || h->lines[line].vectors != NULL;
    }
    if (!is_traced) {
        fprintf(stderr, "cairn: trace: list: %s: there is no trace of rank %" PRIu64 "\n", dir, o->process);
        return CAIRN_EXIT_FAILURE;
    }
    if (!o->json) {
        printf("%-12s %8s %12s  %-*s  %s\n", "event", "clock", "seconds", vector_columns(h), "vector", "what");
    }
    if (!cairn_past_walk(h, l.has_vectors ? cairn_vector_width(h) : 0, list_event, &l)) {
        return fail_for_memory();
    }
    return l.has_failed
               ? cairn_cli_fail("trace", &(cairn_error){.status = CAIRN_E_IO, .text = "list: a line cannot be written"})
               : CAIRN_EXIT_OK;
}
