#include "command/supervisor/mistakes.h"

#include "command/diagnosis/fold.h"
#include "command/symbols/symbols.h"
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/rundir/findings.h"
#include "foundation/rundir/paths.h"

#define SHOWN_MAX 20 /* mistakes */

typedef struct findings {
    cairn_finding *all;
    size_t count, capacity;
} findings;

static int compare_calls(const cairn_finding_call *a, const cairn_finding_call *b)
{
    const int order = strcmp(a->function, b->function);

    return order != 0 ? order : strcmp(a->site, b->site);
}

static int compare_mistakes(const cairn_finding *a, const cairn_finding *b)
{
    int order = a->is_warning != b->is_warning ? a->is_warning - b->is_warning : strcmp(a->kind, b->kind);

    for (int i = 0; i < 2 && order == 0; i++) {
        order = compare_calls(&a->calls[i], &b->calls[i]);
    }
    return order;
}

/* The order does not depend on which rank has written first. */
static int compare_findings(const void *left, const void *right)
{
    const cairn_finding *const a = left;
    const cairn_finding *const b = right;
    int order = compare_mistakes(a, b);

    for (int i = 0; i < 2 && order == 0; i++) {
        order = (a->calls[i].rank > b->calls[i].rank) - (a->calls[i].rank < b->calls[i].rank);
    }
    return order != 0 ? order : strcmp(a->text, b->text);
}

/* The ranks that make the first or the second call of one mistake, in rising order. */
static json_t *ranks_of(const findings *same, int side, uint32_t ranks)
{
    bool *const is_listed = calloc(ranks, sizeof *is_listed);
    json_t *const list = json_array();

    for (size_t i = 0; i < same->count && is_listed != NULL; i++) {
        if (same->all[i].calls[side].rank < ranks) {
            is_listed[same->all[i].calls[side].rank] = true;
        }
    }
    for (uint32_t i = 0; i < ranks && is_listed != NULL; i++) {
        if (is_listed[i]) {
            (void)json_array_append_new(list, json_integer(i));
        }
    }
    free(is_listed);
    return list;
}

/* An offset in a program without lines would tell its user nothing. */
static void print_place(const json_t *frames, cairn_pack *line)
{
    const json_t *const first = json_array_get(frames, 0);
    const char *const function = json_string_value(json_object_get(first, "function"));

    if (json_is_string(json_object_get(first, "file"))) {
        cairn_symbols_print(frames, 2, line);
    } else {
        cairn_pack_printf(line, "an unknown line%s%s", function != NULL ? " in " : "",
                          function != NULL ? function : "");
    }
}

static void print_call(const findings *same, int side, uint32_t ranks, cairn_symbols *symbols, cairn_console *console)
{
    const cairn_finding_call *const call = &same->all[0].calls[side];
    json_t *const list = ranks_of(same, side, ranks);
    cairn_pack line = {0};

    if (json_array_size(list) == 0) { /* a process has no number before MPI_Init */
        cairn_pack_printf(&line, "a rank");
    } else {
        cairn_pack_printf(&line, "rank%s ", cairn_plural(json_array_size(list)));
        fold_print_ranks(list, &line);
    }
    cairn_pack_printf(&line, ": %s", call->function);
    if (symbols != NULL && call->site[0] != '\0') {
        cairn_pack_printf(&line, " at ");
        print_place(json_object_get(cairn_symbols_resolve(symbols, call->site), "frames"), &line);
    }
    if (cairn_pack_string(&line) != NULL) {
        cairn_console_print(console, CAIRN_NOTE, "  %s", (const char *)line.data);
    }
    free(line.data);
    json_decref(list);
}

/* Returns the number of mistakes that decide the exit status. */
static size_t print_mistakes(const findings *found, uint32_t ranks, cairn_console *console)
{
    cairn_symbols *const symbols = cairn_symbols_new();
    size_t mistakes = 0;
    size_t count = 0;

    for (findings same = {.all = found->all}; same.all < found->all + found->count; same.all += same.count) {
        same.count = 1;
        while (same.all + same.count < found->all + found->count &&
               compare_mistakes(same.all, same.all + same.count) == 0) {
            same.count++;
        }
        mistakes += !same.all->is_warning && !same.all->keeps_status;
        if (++count > SHOWN_MAX) {
            continue;
        }
        cairn_console_print(console, CAIRN_NOTE, "%s (%s): %s", same.all->is_warning ? "warning" : "mistake",
                            same.all->kind, same.all->text);
        for (int side = 0; side < 2 && same.all->calls[side].function[0] != '\0'; side++) {
            print_call(&same, side, ranks, symbols, console);
        }
    }
    if (count > SHOWN_MAX) {
        cairn_console_print(console, CAIRN_NOTE, "and %zu more", count - SHOWN_MAX);
    }
    cairn_symbols_free(symbols);
    return mistakes;
}

cairn_verdict cairn_mistakes_report(const cairn_run_options *options, cairn_verdict verdict, cairn_console *console)
{
    char path[CAIRN_PATH_BYTES];
    findings found = {0};
    char *contents = NULL;
    size_t count = 0;
    cairn_finding one;

    (void)cairn_rundir_path(path, options->dir, RUNDIR_FINDINGS, NULL);
    (void)cairn_file_read(path, PTRDIFF_MAX, &contents, NULL, NULL);
    for (char *at = contents;
         cairn_findings_next(&at, &one) && CAIRN_RESERVE(found.all, found.capacity, found.count + 1);) {
        found.all[found.count++] = one;
    }
    if (found.count > 0) {
        qsort(found.all, found.count, sizeof *found.all, compare_findings);
        cairn_console_forget(console);
        count = print_mistakes(&found, options->ranks, console);
        cairn_console_release(console);
    }
    free(found.all);
    free(contents);

    const bool has_failed = verdict.outcome == CAIRN_OUTCOME_FAILED || verdict.outcome == CAIRN_OUTCOME_ENDED;
    if (count == 0 || (has_failed && verdict.exit_status != CAIRN_EXIT_MPI_MISTAKE)) {
        return verdict;
    }
    return cairn_verdict_failed(CAIRN_EXIT_MPI_MISTAKE, "%s%s%zu mistake%s in the use of MPI",
                                verdict.outcome == CAIRN_OUTCOME_RESTART ? verdict.text : "",
                                verdict.outcome == CAIRN_OUTCOME_RESTART ? ", after " : "", count, cairn_plural(count));
}
