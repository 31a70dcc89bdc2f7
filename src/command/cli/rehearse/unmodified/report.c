/* The result of the rehearsal of an unmodified job, as text or JSON. */
#include "command/cli/rehearse/unmodified/unmodified.h"

#include "foundation/base/duration.h"
#include "foundation/base/text.h"

#include <inttypes.h>

#define LISTED_MAX 8 /* results with one outcome; JSON has them all */

static bool is_unsaved(const job_rehearsal *r)
{
    return r->verdict == VERDICT_DIFFERS && r->obstacle[0] != '\0';
}

/* ---------------------------------------------------------------- text */

static bool is_shown(outcome of, version v)
{
    if (of == OUTCOME_EQUIVALENT) {
        return v == VERSION_KILLED;
    }
    return of != OUTCOME_DIFFERS || v != VERSION_SECOND;
}

static void print_examples(const comparison *found)
{
    for (size_t i = 0; i < found->example_count; i++) {
        const example *const e = &found->examples[i];

        for (version v = 0; v < VERSIONS; v++) {
            if (!is_shown(found->outcome, v) || e->line[v] == 0) {
                continue;
            }
            const int indent = printf("    %-6s run, line %" PRIu64 ": ", version_names[v], e->line[v]);

            printf("%s\n", e->text[v]);
            if (v == VERSION_KILLED && e->marks[0] != '\0') {
                printf("%*s%s\n", indent, "", e->marks);
            }
        }
    }
}

static void print_results(const job_rehearsal *r, outcome which)
{
    static const char *const labels[OUTCOMES] = {"equal", "equal", "NOT compared", "NOT judged", "DIFFERS"};
    size_t count = 0;

    for (size_t i = 0; i < r->result_count; i++) {
        const job_result *const result = &r->results[i];
        const char *const name = result->path != NULL ? job_shown_path(r, result->path) : "standard output";

        if (result->found.outcome != which || ++count > LISTED_MAX) {
            continue;
        }
        if (which == OUTCOME_EQUAL) {
            printf("%s%s", count == 1 ? "  equal: " : ", ", name);
        } else {
            printf("  %s: %s (%s)\n", labels[which], name, result->found.detail);
            print_examples(&result->found);
        }
    }
    if (which == OUTCOME_EQUAL && count > 0) {
        printf("\n");
    }
    if (count > LISTED_MAX) {
        printf("  %s: %zu more, which --json lists\n", labels[which], count - LISTED_MAX);
    }
}

static void print_amount(const job_rehearsal *r)
{
    char size[CAIRN_SIZE_TEXT_BYTES];
    uint64_t bytes = 0;
    uint64_t left_out = 0;

    for (size_t i = 0; i < r->result_count; i++) {
        bytes += r->results[i].found.bytes;
        left_out += r->results[i].found.left_out;
    }
    printf("  compared: %s", cairn_format_bytes(size, bytes));
    if (left_out > 0) {
        printf(", without %" PRIu64 " timing%s (^)", left_out, cairn_plural(left_out));
    }
    printf("\n");
}

static void print_text(const job_rehearsal *r)
{
    static const char *const headings[] = {
        [VERDICT_EXACT] = "the resumed job gives the same results",
        [VERDICT_DIFFERS] = "the resumed job differs from an undisturbed one",
        [VERDICT_UNREPEATABLE] = "the job resumes, but not all of its results can be judged",
        [VERDICT_UNFINISHED] = "the job resumes, and its results are the same as far as they were compared"};
    const job_run *const first = &r->runs[VERSION_FIRST];
    char time[CAIRN_DURATION_BYTES];

    printf("%s\n", is_unsaved(r) ? "the job cannot be saved" : headings[r->verdict]);
    if (r->reason.text[0] != '\0') {
        printf("  %s\n", r->reason.text);
        return;
    }
    printf("  killed and resumed %s in %s %s\n", r->resumes == 1 ? "once" : "twice",
           first->is_cut ? "its first" : "a run of", cairn_format_duration(time, first->seconds));
    print_amount(r);
    for (outcome which = 0; which < OUTCOMES; which++) {
        print_results(r, which);
    }
    if (r->verdict == VERDICT_UNREPEATABLE) {
        printf(
            "If these are results, fix the program's seeds. If not, leave them out with --ignore or --ignore-lines.\n");
    } else if (r->verdict == VERDICT_UNFINISHED) {
        printf("The job has not ended. To compare its final results, give a smaller case or a longer --time.\n");
    }
}

/* ---------------------------------------------------------------- JSON */

static json_t *text_or_null(const char *text)
{
    return text != NULL && text[0] != '\0' ? cairn_json_text(text) : json_null();
}

static json_t *json_result(const job_result *result)
{
    static const char *const names[OUTCOMES] = {"equal", "equivalent", "not_compared", "not_judged", "differs"};
    json_t *const examples = json_array();

    for (size_t i = 0; i < result->found.example_count; i++) {
        const example *const e = &result->found.examples[i];
        json_t *const lines = json_object();

        for (version v = 0; v < VERSIONS; v++) {
            (void)json_object_set_new(lines, version_names[v],
                                      e->line[v] > 0
                                          ? json_pack("{s:I, s:s}", "line", (json_int_t)e->line[v], "text", e->text[v])
                                          : json_null());
        }
        (void)json_array_append_new(examples, lines);
    }
    return json_pack("{s:o, s:s, s:o, s:I, s:I, s:o}", "path", text_or_null(result->path), "result",
                     names[result->found.outcome], "detail", text_or_null(result->found.detail), "bytes",
                     (json_int_t)result->found.bytes, "left_out", (json_int_t)result->found.left_out, "examples",
                     examples);
}

static json_t *json_rehearsal(const job_rehearsal *r)
{
    json_t *const outputs = json_array();

    for (size_t i = 0; i < r->result_count; i++) {
        (void)json_array_append_new(outputs, json_result(&r->results[i]));
    }
    return json_pack("{s:s, s:o, s:i, s:f, s:o, s:o}", "result",
                     is_unsaved(r) ? "unsaved" : rehearse_verdict_name(r->verdict), "reason",
                     text_or_null(r->reason.text), "resumes", (int)r->resumes, "seconds",
                     r->runs[VERSION_FIRST].seconds, "outputs", outputs, "kept", text_or_null(r->kept));
}

int job_report(const job_rehearsal *r)
{
    if (r->verdict == VERDICT_UNKNOWN || r->verdict == VERDICT_UNRESTORED) {
        fprintf(stderr, "cairn: rehearse: no result: %s\n", r->reason.text);
    } else if (!r->settings->json) {
        print_text(r);
    }
    if (r->settings->json && cairn_cli_print_json("rehearse", json_rehearsal(r)) != CAIRN_EXIT_OK &&
        r->verdict != VERDICT_UNRESTORED) {
        return VERDICT_UNKNOWN;
    }
    return (int)r->verdict;
}
