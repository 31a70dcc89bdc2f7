/* The page of a trace: whatever a label holds stays a text, and wrong orders are no fault of the
 * page. What the browser makes of it is tested by tests/mpi/trace/page.mjs. */
#include "extras/viewers/export/page.h"
#include "support/unit.h"

#include <stdlib.h>
#include <string.h>

static const cairn_trace_event events[] = {
    {.kind = TRACE_LOCAL, .lamport = 1, .time = 5, .number = 1},
    {.kind = TRACE_SEND, .lamport = 2, .time = 7, .peer = 0, .number = 1},
    {.kind = TRACE_RECEIVE, .lamport = 1, .time = 6, .peer = 0, .number = UINT32_MAX}, /* breaks all rules */
};

static char *draw(const char *title, const char *label)
{
    const cairn_trace_line line = {.count = 1, .events = events, .event_count = 3};
    cairn_trace_label_text *labels = calloc(TRACE_LABELS, sizeof *labels);
    cairn_trace_set set = {.lines = (cairn_trace_line *)(uintptr_t)&line, .labels = &labels, .line_count = 1};
    cairn_past h;
    cairn_error error;
    char *text = NULL;
    size_t bytes;
    FILE *out = open_memstream(&text, &bytes);

    CU_ASSERT_PTR_NOT_NULL_FATAL(labels);
    (void)snprintf(labels[1], TRACE_LABEL_BYTES, "%s", label);
    CU_ASSERT_TRUE_FATAL(cairn_past_build(&h, &line, 1));
    CU_ASSERT_EQUAL(cairn_trace_draw_page(&set, &h, title, NULL, out, &error), CAIRN_OK);
    (void)fclose(out);
    cairn_past_free(&h);
    free(labels);
    return text;
}

static size_t count(const char *text, const char *what)
{
    size_t found = 0;

    for (text = strstr(text, what); text != NULL; text = strstr(text + 1, what)) {
        found++;
    }
    return found;
}

static void texts_cannot_run(void)
{
    char *plain = draw("traced", "sorted");
    char *evil = draw("</script><script>alert(1)</script>", "<!--<script>\"\\\x01\xff</script>&\xc3\xa9");

    CU_ASSERT_EQUAL(count(plain, "\"labels\":[\"\",\"sorted\"]"), 1);
    CU_ASSERT_EQUAL(count(plain, "<script"), 3); /* events, what they are about, and the program */
    CU_ASSERT_EQUAL(count(evil, "<script"), 3);
    CU_ASSERT_EQUAL(count(evil, "</script"), 3);
    CU_ASSERT_EQUAL(count(evil, "<!--<"), 0);
    CU_ASSERT_EQUAL(count(evil, "\\u003c!--\\u003cscript\\u003e\\u0022\\u005c\\u003f\\u003f\\u003c/script\\u003e"
                                "\\u0026\xc3\xa9\"]"),
                    1);
    free(plain);
    free(evil);
}

UNIT_MAIN("trace_page", {"texts cannot run", texts_cannot_run})
