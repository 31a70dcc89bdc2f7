/* The slices of a trace for Chrome and Perfetto. tests/mpi/trace/exports.mjs checks those of a real job. */
#include "extras/viewers/export/chrome.h"
#include "support/unit.h"

#include <stdlib.h>
#include <string.h>

static char *export_line(const cairn_trace_event *events, uint64_t count)
{
    cairn_trace_line line = {.count = 1, .events = events, .event_count = count};
    cairn_trace_label_text *labels = calloc(TRACE_LABELS, sizeof *labels);
    const cairn_trace_set set = {.lines = &line, .labels = &labels, .line_count = 1};
    cairn_past h;
    cairn_error error;
    char *text = NULL;
    size_t bytes;
    const trace_export e = {.set = &set, .h = &h, .window = {.to = UINT64_MAX}, .out = open_memstream(&text, &bytes)};

    CU_ASSERT_PTR_NOT_NULL_FATAL(labels);
    CU_ASSERT_TRUE_FATAL(cairn_past_build(&h, &line, 1));
    CU_ASSERT_EQUAL(cairn_export_chrome(&e, &error), CAIRN_OK);
    (void)fclose(e.out);
    cairn_past_free(&h);
    free(labels);
    return text;
}

static void slices_do_not_overlap(void)
{
    static const cairn_trace_event events[] = {
        {.kind = TRACE_LOCAL, .lamport = 1, .time = 1000},
        {.kind = TRACE_LOCAL, .lamport = 2, .time = 6000},
        {.kind = TRACE_SEND, .lamport = 3, .time = 6000, .number = 1},
        {.kind = TRACE_RECEIVE, .lamport = 4, .time = 5000, .number = 1}, /* the clock was set back */
        {.kind = TRACE_LOCAL, .lamport = 5, .time = 6500},
    };
    char *text = export_line(events, sizeof events / sizeof *events);

    CU_ASSERT_PTR_NOT_NULL(strstr(text, "\"ts\":0.000,\"dur\":1.000"));
    CU_ASSERT_PTR_NOT_NULL(strstr(text, "\"ts\":5.000,\"dur\":0.001"));
    CU_ASSERT_PTR_NOT_NULL(strstr(text, "\"ts\":5.001,\"dur\":0.001"));
    CU_ASSERT_PTR_NOT_NULL(strstr(text, "\"ts\":5.002,\"dur\":0.498"));
    CU_ASSERT_PTR_NOT_NULL(strstr(text, "\"ts\":5.500,\"dur\":1.000"));
    /* The arrow begins and ends in its own slices. */
    CU_ASSERT_PTR_NOT_NULL(strstr(text, "\"s\",\"pid\":0,\"tid\":0,\"ts\":5.001,"));
    CU_ASSERT_PTR_NOT_NULL(strstr(text, "\"f\",\"pid\":0,\"tid\":0,\"ts\":5.002,"));
    free(text);
}

UNIT_MAIN("trace_export", {"slices do not overlap", slices_do_not_overlap})
