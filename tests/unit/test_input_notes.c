#include "foundation/base/array.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/input_files/changes.h"
#include "foundation/rundir/run_record.h"
#include "released/input_notes.h"
#include "support/unit.h"

#include <unistd.h>

#define RUN          "0123456789abcdef"
#define ODD_NAME     "a b\n%41 #c"
#define SAMPLE_BYTES (sizeof released_input_notes - 1)

/* A working directory with a run in "dir". */
static char workdir[CAIRN_PATH_BYTES];
static cairn_input_notes notes;

static void put(const char *path, const char *data, size_t bytes)
{
    FILE *const file = fopen(path, "we");

    CU_ASSERT_FATAL(file != NULL && fwrite(data, 1, bytes, file) == bytes && fclose(file) == 0);
}

static void begin(void)
{
    const cairn_run_record record = {.run = RUN, .argument_count = 1, .arguments = (char *[]){(char[]){"job"}, NULL}};

    (void)cairn_path_join(workdir, getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/tmp", "cairn-notes-XXXXXX");
    CU_ASSERT_FATAL(mkdtemp(workdir) != NULL && chdir(workdir) == 0);
    CU_ASSERT_FATAL(cairn_run_record_write("dir", &record, NULL) == CAIRN_OK);
    CU_ASSERT_FATAL(cairn_input_notes_open(&notes, "dir", RUN, false, NULL) == CAIRN_OK);
    CU_ASSERT_FATAL(cairn_make_directories(notes.directory, NULL) == CAIRN_OK);
    put(ODD_NAME, "input", 5);
}

static void end(void)
{
    cairn_input_notes_close(&notes);
    CU_ASSERT(chdir("/") == 0 && cairn_remove_tree(workdir, NULL) == CAIRN_OK);
}

/* Returns the number of changed files, or -1 if the status is another. */
static int count_changes(cairn_status expected)
{
    cairn_input_changes changes;
    const int count = cairn_inputs_compare("dir", ".", &changes, NULL) == expected ? (int)changes.count : -1;

    cairn_input_changes_free(&changes);
    return count;
}

static void writes_and_reads_the_released_notes(void)
{
    const cairn_digest digest = cairn_digest_of("input", 5);
    const cairn_input_note items[] = {{CAIRN_NOTED_READ, 5, 7, 9, digest, ODD_NAME, NULL},
                                      {CAIRN_NOTED_READ, 5, 7, 0, digest, "link", "/scratch/out/state"},
                                      {.kind = CAIRN_NOTED_WRITTEN, .name = "/scratch/out"}};

    begin();
    for (size_t i = 0; i < CAIRN_COUNT_OF(items); i++) {
        cairn_input_notes_add(&notes, &items[i]);
    }
    CU_ASSERT(notes.lines.bytes == SAMPLE_BYTES && memcmp(notes.lines.data, released_input_notes, SAMPLE_BYTES) == 0);
    CU_ASSERT_EQUAL(count_changes(CAIRN_OK), 0); /* as in a run of an earlier release */
    put(notes.path, released_input_notes, SAMPLE_BYTES);
    CU_ASSERT_EQUAL(count_changes(CAIRN_OK), 0);
    put(ODD_NAME, "other", 5);
    CU_ASSERT_EQUAL(count_changes(CAIRN_OK), 1);
    end();
}

static void a_torn_line_spoils_no_other(void)
{
    begin();
    for (size_t bytes = 0; bytes < strcspn(released_input_notes + 1, "\n") + 1; bytes++) {
        put(notes.path, released_input_notes, bytes);
        cairn_input_notes_add(&notes, &(cairn_input_note){.kind = CAIRN_NOTED_READ, .name = "gone"});
        CU_ASSERT_EQUAL(cairn_input_notes_flush(&notes, NULL), CAIRN_OK);
        CU_ASSERT_EQUAL(count_changes(CAIRN_OK), 1);
    }
    end();
}

/* Only a seal that is no longer one looks like a torn line. */
static void damage_is_reported(void)
{
    const size_t seal = (size_t)(strstr(released_input_notes, " #") - released_input_notes);
    char text[sizeof released_input_notes];

    begin();
    for (size_t i = 0; i < strcspn(released_input_notes + 1, "\n") + 2; i++) {
        memcpy(text, released_input_notes, sizeof text);
        text[i] ^= 4;
        put(notes.path, text, SAMPLE_BYTES);
        CU_ASSERT(count_changes(CAIRN_E_CORRUPT) >= 0 || i == seal || i == seal + 1);
    }
    const int bytes = snprintf(text, sizeof text, "2 new #%08x\n", (unsigned)cairn_digest_of("2 new", 5).low);

    put(notes.path, text, (size_t)bytes);
    CU_ASSERT_EQUAL(count_changes(CAIRN_E_VERSION), 0);
    end();
}

static void an_argument_is_the_users_change_only_after_a_known_end(void)
{
    cairn_input_changes changes;

    begin();
    cairn_input_notes_add(&notes, &(cairn_input_note){.kind = CAIRN_NOTED_ARGUMENT, .name = ODD_NAME});
    for (int has_ended = 0; has_ended < 2; has_ended++) {
        CU_ASSERT_EQUAL(cairn_input_notes_flush(&notes, NULL), CAIRN_OK);
        CU_ASSERT_EQUAL(cairn_inputs_compare("dir", ".", &changes, NULL), CAIRN_OK);
        CU_ASSERT(changes.count == 1 && changes.items[0].may_be_own == !has_ended);
        cairn_input_changes_free(&changes);
        cairn_input_notes_add(&notes, &(cairn_input_note){.kind = CAIRN_NOTED_ENDED, .name = "."});
    }
    end();
}

static void growth_is_told_from_an_edit(void)
{
    static const struct {
        const char *contents;
        cairn_input_kind kind;
        bool has_grown;
    } cases[] = {{"input more", CAIRN_NOTED_READ, true},  {"Input more", CAIRN_NOTED_READ, false},
                 {"inpu", CAIRN_NOTED_READ, false},       {"input", CAIRN_NOTED_OVERTAKEN, true},
                 {"Input", CAIRN_NOTED_OVERTAKEN, false}, {"input more", CAIRN_NOTED_STANDARD, false}};

    for (size_t i = 0; i < CAIRN_COUNT_OF(cases); i++) {
        cairn_input_note note = {.kind = cases[i].kind, .name = ODD_NAME};
        cairn_input_changes changes;

        begin();
        CU_ASSERT(cairn_input_describe(&notes, ODD_NAME, &note));
        cairn_input_notes_add(&notes, &note);
        CU_ASSERT_EQUAL(cairn_input_notes_flush(&notes, NULL), CAIRN_OK);
        put(ODD_NAME, cases[i].contents, strlen(cases[i].contents));
        CU_ASSERT_EQUAL(cairn_inputs_compare("dir", ".", &changes, NULL), CAIRN_OK);
        CU_ASSERT(changes.count == 1 && changes.items[0].has_grown == cases[i].has_grown);
        cairn_input_changes_free(&changes);
        end();
    }
}

UNIT_MAIN("input_notes", {"writes and reads the released notes", writes_and_reads_the_released_notes},
          {"a torn line spoils no other", a_torn_line_spoils_no_other},
          {"growth is told from an edit", growth_is_told_from_an_edit}, {"damage is reported", damage_is_reported},
          {"an argument is the user's change only after a known end",
           an_argument_is_the_users_change_only_after_a_known_end})
