/* Goal: when a scan cannot go on, since its files are others than the snapshot's, the right file is
 * named, and what happened to it. Method: the plans of a folder before and after. */
#include "extras/scan/plan/plan.h"
#include "support/unit.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char folder[] = "/tmp/cairn-plan-XXXXXX";

static void write_file(const char *name, const char *text)
{
    char path[64];
    FILE *out;

    (void)snprintf(path, sizeof path, "%s/%s", folder, name);
    out = fopen(path, "w");
    CU_ASSERT_FATAL(out != NULL);
    CU_ASSERT(fputs(text, out) >= 0 && fclose(out) == 0);
}

static void remove_file(const char *name)
{
    char path[64];

    (void)snprintf(path, sizeof path, "%s/%s", folder, name);
    CU_ASSERT(unlink(path) == 0);
}

static void make(cairn_plan *plan)
{
    char *paths[] = {folder};
    cairn_error error = {CAIRN_OK, ""};

    CU_ASSERT_FATAL(cairn_plan_make(plan, paths, 1, &(cairn_plan_options){0}, &error) == CAIRN_OK);
}

static void expect(const cairn_plan *then, const char *name, const char *what)
{
    cairn_plan now;
    cairn_error error = {CAIRN_OK, ""};

    make(&now);
    CU_ASSERT(cairn_plan_compare(then, &now, &error) == CAIRN_E_MISMATCH);
    if (strstr(error.text, name) == NULL || strstr(error.text, what) == NULL) {
        fprintf(stderr, "%s\n", error.text);
        CU_FAIL("another message");
    }
    cairn_plan_free(&now);
}

static void files_that_come_and_go_are_named(void)
{
    cairn_plan then;

    CU_ASSERT_FATAL(mkdtemp(folder) != NULL);
    write_file("1.csv", "a,b\n1,2\n");
    write_file("3.csv", "a,b\n1,2\n");
    make(&then);
    write_file("0.csv", "a,b\n1,2\n");
    expect(&then, "/0.csv", "was added since");
    remove_file("0.csv");
    write_file("2.csv", "a,b\n1,2\n");
    expect(&then, "/2.csv", "was added since");
    remove_file("2.csv");
    write_file("4.CSV", "a,b\n1,2\n");
    expect(&then, "/4.CSV", "was added since");
    remove_file("4.CSV");
    remove_file("1.csv");
    expect(&then, "/1.csv", "was removed since");
    write_file("1.csv", "a,b\n1,2\n3,4\n");
    expect(&then, "/1.csv", "has 12 bytes, but had 8");
    remove_file("1.csv");
    remove_file("3.csv");
    cairn_plan_free(&then);
    CU_ASSERT(rmdir(folder) == 0);
}

/* What was said of a text is the same wherever the plan goes. */
static void forms_go_with_the_plan(void)
{
    char path[] = "/tmp/cairn-plan-XXXXXX";
    char *paths[] = {path};
    const cairn_plan_options options = {.text = {.encoding = "windows-1252"}};
    const cairn_plan_options plain = {.delimiter = ','};
    cairn_plan plan, again;
    cairn_pack pack = {0};
    cairn_error error = {CAIRN_OK, ""};
    int fd = mkstemp(path);

    CU_ASSERT_FATAL(fd >= 0 && write(fd, "a,b\nK\xf6ln,2\n", 11) == 11);
    CU_ASSERT_FATAL(cairn_plan_make(&plan, paths, 1, &options, &error) == CAIRN_OK);
    cairn_plan_pack(&plan, &pack);
    cairn_unpack unpack = {.data = pack.data, .bytes = pack.bytes};
    CU_ASSERT_FATAL(cairn_pack_ok(&pack) && cairn_plan_unpack(&again, &unpack) == CAIRN_OK);
    CU_ASSERT(again.files[0].form.charset == CAIRN_CHARSET_NAMED && strcmp(again.encoding, "windows-1252") == 0);
    CU_ASSERT(again.block_count == 1 && cairn_plan_compare(&plan, &again, &error) == CAIRN_OK);
    cairn_plan_free(&again);
    CU_ASSERT_FATAL(cairn_plan_make(&again, paths, 1, &plain, &error) == CAIRN_OK);
    CU_ASSERT(cairn_plan_compare(&plan, &again, &error) == CAIRN_E_MISMATCH);
    CU_ASSERT(again.remarks[PLAN_ENCODING] != NULL);
    free(pack.data);
    cairn_plan_free(&plan);
    cairn_plan_free(&again);
    (void)close(fd);
    (void)unlink(path);
}

UNIT_MAIN("plan_changes", {"files that come and go are named", files_that_come_and_go_are_named},
          {"forms go with the plan", forms_go_with_the_plan})
