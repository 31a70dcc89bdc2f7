/* Call sites, from a stack to files and lines. */
#include "command/symbols/symbols.h"
#include "foundation/base/text.h"
#include "foundation/os/rank/site.h"
#include "support/unit.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static char site[CAIRN_SITE_BYTES];
static char text[2 * CAIRN_SITE_BYTES];
static int inner_line, outer_line;

/* Copies a message, and replaces each site in it by its frames. */
static void expand(const char *message, char *out, size_t capacity)
{
    cairn_symbols *const symbols = cairn_symbols_new();
    cairn_pack expanded = {0};
    const char *at = message;

    for (const char *begin; symbols != NULL && (begin = strstr(at, "[[")) != NULL && strstr(begin, "]]") != NULL;) {
        const char *const end = strstr(begin, "]]") + 2;
        char *const found = strndup(begin, (size_t)(end - begin));
        const json_t *const frames =
            found == NULL ? NULL : json_object_get(cairn_symbols_resolve(symbols, found), "frames");

        cairn_pack_printf(&expanded, "%.*s", (int)((json_array_size(frames) > 0 ? begin : end) - at), at);
        cairn_symbols_print(frames, 3, &expanded);
        free(found);
        at = end;
    }
    cairn_pack_printf(&expanded, "%s", at);
    (void)snprintf(out, capacity, "%s", cairn_pack_string(&expanded) != NULL ? (const char *)expanded.data : message);
    free(expanded.data);
    cairn_symbols_free(symbols);
}

static inline __attribute__((always_inline)) void inlined(size_t capacity)
{
    inner_line = __LINE__ + 1;
    cairn_site_stack(site, capacity);
}

static __attribute__((noinline)) void outer(size_t capacity)
{
    outer_line = __LINE__ + 1;
    inlined(capacity);
    expand(site, text, sizeof text);
}

static void a_stack_has_its_inlined_frames(void)
{
    char expected[200];

    outer(sizeof site);
    if (CAIRN_HAVE_LINES) {
        (void)snprintf(expected, sizeof expected, "test_symbols.c:%d in inlined, from test_symbols.c:%d in outer, from",
                       inner_line, outer_line);
    } else {
        (void)snprintf(expected, sizeof expected, " in outer, from");
    }
    CU_ASSERT_PTR_NOT_NULL(strstr(text, expected));
}

static void a_site_is_whole_or_empty(void)
{
    for (size_t capacity = 1; capacity < 200; capacity += 7) {
        outer(capacity);
        CU_ASSERT(strlen(site) < capacity);
        CU_ASSERT(site[0] == '\0' || strstr(text, " in outer") != NULL);
    }
}

static void a_rebuilt_file_gives_no_wrong_line(void)
{
    outer(sizeof site);
    char *const build = strchr(site, '#');

    if (build != NULL) {
        build[1] = build[1] == '0' ? '1' : '0';
        expand(site, text, sizeof text);
        CU_ASSERT_PTR_NOT_NULL(strstr(text, "(rebuilt since)"));
        CU_ASSERT_PTR_NULL(strstr(text, "outer"));
    }
}

static void other_text_is_kept(void)
{
    static const char *const cases[][2] = {
        {"at [[/no/such/file#00112233+0x1f|+0x20]].", "at file+0x1f, from file+0x20."},
        {"[[]] [[+0x1]] [[a+0xg]] [[<]] [[open", "[[]] [[+0x1]] [[a+0xg]] [[<]] [[open"},
        {"[[/dev/null+0x1]] and [[/+0x2]]", "null+0x1 and +0x2"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        expand(cases[i][0], text, sizeof text);
        CU_ASSERT_STRING_EQUAL(text, cases[i][1]);
    }
}

static void a_caller_survives_packing(void)
{
    const void *const caller = cairn_site_caller(NULL);

    cairn_site_text(caller, site, sizeof site);
    expand(site, text, sizeof text);
    CU_ASSERT_PTR_NOT_NULL(strstr(text, " in a_caller_survives_packing"));
    CU_ASSERT_PTR_EQUAL(cairn_site_unpack(cairn_site_pack(caller)), caller);
    CU_ASSERT_PTR_NULL(cairn_site_unpack(cairn_site_pack(NULL)));
    CU_ASSERT_PTR_NULL(cairn_site_unpack(cairn_site_pack(caller) ^ (UINT64_C(1) << 63U)));
}

UNIT_MAIN("symbols", {"a stack has its inlined frames", a_stack_has_its_inlined_frames},
          {"a site is whole or empty", a_site_is_whole_or_empty},
          {"a rebuilt file gives no wrong line", a_rebuilt_file_gives_no_wrong_line},
          {"other text is kept", other_text_is_kept}, {"a caller survives packing", a_caller_survives_packing})
