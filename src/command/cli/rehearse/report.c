/* The result of a rehearsal, as text or JSON. */
#include "command/cli/rehearse/rehearse.h"

#include <inttypes.h>
#include <math.h>

/* Which names a list has. */
typedef enum selection { SELECT_CHANGING, SELECT_CONSTANT, SELECT_SKIPPED } selection;

static bool is_selected(const state_result *state, selection which)
{
    if (state->is_skipped) {
        return which == SELECT_SKIPPED;
    }
    return which == (state->ranks > 0 ? SELECT_CHANGING : SELECT_CONSTANT);
}

/* ---------------------------------------------------------------- text */

static void print_names(const rehearsal *r, const char *heading, selection which)
{
    const char *separator = heading;

    for (size_t i = 0; i < r->changes.count; i++) {
        if (is_selected(&r->changes.items[i], which)) {
            printf("%s%s", separator, r->changes.items[i].name);
            separator = ", ";
        }
    }
    printf("%s", separator == heading ? "" : "\n");
}

static void print_difference(const rehearsal *r, const state_result *d)
{
    printf("  %s, ", d->name);
    if (d->step == NO_STEP) {
        printf("at the end: ");
    } else if (d->from_step == NO_STEP) {
        printf("at step %" PRIu64 ": ", d->step);
    } else {
        printf("at step %" PRIu64 " after a restart from step %" PRIu64 ": ", d->step, d->from_step);
    }
    if (d->differing > 0) {
        printf("%" PRIu64 " of %" PRIu64 " %s%s, ", d->differing, d->elements, d->is_bytes ? "byte" : "element",
               cairn_plural(d->elements));
    }
    printf("on %" PRIu32 " of %" PRIu32 " rank%s\n", d->ranks, r->ranks, cairn_plural(r->ranks));
    printf("    rank %" PRIu32 ": %s%s is %s instead of %s\n", d->rank, d->name, d->element, d->found, d->expected);
    if (d->largest > 0.0) {
        printf("    the largest difference is %.3g\n", d->largest);
    }
}

static bool has_only_scalars(const rehearsal *r)
{
    for (size_t i = 0; i < r->changes.count; i++) {
        if (is_selected(&r->changes.items[i], SELECT_CHANGING) && !r->changes.items[i].is_scalar) {
            return false;
        }
    }
    return true;
}

static void print_exact(const rehearsal *r)
{
    printf("the restart is exact\n  restarted from ");
    if (r->until == NO_STEP) {
        printf("%" PRIu32 " snapshot%s", r->restart_count, cairn_plural(r->restart_count));
    }
    for (uint32_t i = 0; r->until != NO_STEP && i < r->restart_count; i++) {
        printf("%sstep %" PRIu64, i > 0 ? " and from " : "", r->restarts[i]);
    }
    if (r->settings->restart_ranks > 0) {
        printf(", on %" PRIu32 " rank%s instead of %" PRIu32, r->settings->restart_ranks,
               cairn_plural(r->settings->restart_ranks), r->ranks);
    }
    if (r->until == NO_STEP) {
        printf("; compared at the end\n");
    } else {
        printf("; compared up to step %" PRIu64 "\n", r->until);
    }
    print_names(r, "  equal: ", SELECT_CHANGING);
    print_names(r, "  equal, but constant in these steps: ", SELECT_CONSTANT);
    print_names(r, "  NOT compared: ", SELECT_SKIPPED);
    printf("This cannot show a variable that is not named and has not affected these in that time.\n");
    if (has_only_scalars(r)) {
        printf("Only scalars have changed: check that the program's arrays are protected at all.\n");
    }
}

static void print_text(const rehearsal *r)
{
    if (r->verdict == VERDICT_EXACT) {
        print_exact(r);
        return;
    }
    printf("%s\n", r->verdict == VERDICT_DIFFERS ? "the restart differs from an undisturbed run"
                                                 : "two undisturbed runs differ already");
    if (r->reason.text[0] != '\0') {
        printf("  %s\n", r->reason.text);
    }
    for (size_t i = 0; i < r->differences.count; i++) {
        print_difference(r, &r->differences.items[i]);
    }
    if (r->verdict == VERDICT_UNREPEATABLE) {
        printf("No restart was tried. Look for uninitialized memory or padding in the state, seeds, and the order\n"
               "of sums. --ignore leaves out timers.\n");
    } else if (r->differences.count > 0) {
        printf("What differs first depends on something that is not restored. Look for an array or a random\n"
               "generator that is not protected, buffers swapped without cairn_region_move, or a faulty `load`.\n%s",
               r->settings->restart_ranks > 0 ? "On another number of ranks, sums may also round differently.\n" : "");
    }
}

/* ---------------------------------------------------------------- JSON */

static json_t *json_names(const rehearsal *r, selection which)
{
    json_t *const names = json_array();

    for (size_t i = 0; i < r->changes.count; i++) {
        if (is_selected(&r->changes.items[i], which)) {
            (void)json_array_append_new(names, json_string(r->changes.items[i].name));
        }
    }
    return names;
}

static json_t *json_difference(const state_result *d)
{
    const bool has_largest = d->largest > 0.0 && isfinite(d->largest);

    return json_pack("{s:s, s:o, s:o, s:I, s:I, s:I, s:I, s:s, s:s, s:s, s:o}", "name", d->name, "step",
                     cairn_cli_json_step(d->step), "from_step", cairn_cli_json_step(d->from_step), "elements",
                     (json_int_t)d->elements, "differing", (json_int_t)d->differing, "ranks", (json_int_t)d->ranks,
                     "rank", (json_int_t)d->rank, "element", d->element, "expected", d->expected, "found", d->found,
                     "largest", has_largest ? json_real(d->largest) : json_null());
}

const char *rehearse_verdict_name(verdict result)
{
    static const char *const names[] = {
        [VERDICT_EXACT] = "exact",     [VERDICT_DIFFERS] = "differs",       [VERDICT_UNREPEATABLE] = "nondeterministic",
        [VERDICT_UNKNOWN] = "unknown", [VERDICT_UNFINISHED] = "unfinished", [VERDICT_UNRESTORED] = "unrestored"};

    return names[result];
}

static json_t *json_result(const rehearsal *r)
{
    json_t *const restarts = json_array();
    json_t *const differences = json_array();

    for (uint32_t i = 0; i < r->restart_count; i++) {
        (void)json_array_append_new(restarts, cairn_cli_json_step(r->restarts[i]));
    }
    for (size_t i = 0; i < r->differences.count; i++) {
        (void)json_array_append_new(differences, json_difference(&r->differences.items[i]));
    }
    return json_pack("{s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "result", rehearse_verdict_name(r->verdict), "reason",
                     r->reason.text[0] != '\0' ? cairn_json_text(r->reason.text) : json_null(), "restarts", restarts,
                     "until", cairn_cli_json_step(r->until), "changing", json_names(r, SELECT_CHANGING), "constant",
                     json_names(r, SELECT_CONSTANT), "not_compared", json_names(r, SELECT_SKIPPED), "differences",
                     differences);
}

int rehearse_report(const rehearsal *r)
{
    if (r->verdict == VERDICT_UNKNOWN) {
        fprintf(stderr, "cairn: rehearse: no result: %s\n", r->reason.text);
    }
    if (r->settings->json) {
        return cairn_cli_print_json("rehearse", json_result(r)) == CAIRN_EXIT_OK ? (int)r->verdict : VERDICT_UNKNOWN;
    }
    if (r->verdict != VERDICT_UNKNOWN) {
        print_text(r);
    }
    return (int)r->verdict;
}
