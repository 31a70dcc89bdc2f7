#include "foundation/base/array.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/input_files/changes.h"
#include "foundation/rundir/input_files/compact.h"
#include "foundation/rundir/input_files/listings.h"
#include "foundation/rundir/input_files/manifest.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/run_record.h"
#include "released/input_notes.h"
#include "support/unit.h"

#include <fcntl.h>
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
    const cairn_input_note items[] = {
        {CAIRN_NOTED_READ, {5, 7, 9, digest, false, CAIRN_FACTS_FILE, 0}, ODD_NAME, NULL, {0}},
        {CAIRN_NOTED_READ, {5, 7, 0, digest, false, CAIRN_FACTS_FILE, 0}, "link", "/scratch/out/state", {0}},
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
    const int bytes = snprintf(text, sizeof text, "4 new #%08x\n", (unsigned)cairn_digest_of("4 new", 5).low);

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
        CU_ASSERT(changes.count == 1 && (changes.items[0].consequence < CAIRN_RESUME_ASKS_ALONE) == !has_ended);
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
        CU_ASSERT(changes.count == 1 &&
                  (changes.items[0].consequence == CAIRN_RESUME_ASKS_ALONE) == cases[i].has_grown);
        cairn_input_changes_free(&changes);
        end();
    }
}

static void reads_the_rows_of_an_output(void)
{
    char data[20000];

    begin();
    for (size_t i = 0; i < sizeof data; i++) {
        data[i] = (char)(i % 251);
    }
    put(notes.path, released_output_rows, strlen(released_output_rows));
    for (int changes = 0; changes < 2; changes++) {
        put("out", data, sizeof data);
        CU_ASSERT_EQUAL(count_changes(CAIRN_OK), changes);
        data[sizeof data - 1]++;
    }
    put(notes.path, released_name_rows, strlen(released_name_rows));
    CU_ASSERT_EQUAL(count_changes(CAIRN_OK), 2);
    CU_ASSERT(mkdir("made", 0700) == 0 && mkdir("made/empty", 0700) == 0 && symlink("nowhere", "made/link") == 0);
    CU_ASSERT_EQUAL(count_changes(CAIRN_OK), 0);
    end();
}

static void reads_a_counted_row(void)
{
    begin();
    put(notes.path, released_counted_row, strlen(released_counted_row));
    put("case.dat", "300\n", 4);
    CU_ASSERT_EQUAL(count_changes(CAIRN_OK), 0);
    put("case.dat", "400\n", 4);
    CU_ASSERT_EQUAL(count_changes(CAIRN_OK), 1);
    end();
}

static void reads_the_row_of_a_link(void)
{
    begin();
    put(notes.path, released_link_row, strlen(released_link_row));
    CU_ASSERT_EQUAL(symlink("c1", "current"), 0);
    CU_ASSERT_EQUAL(count_changes(CAIRN_OK), 0);
    CU_ASSERT(unlink("current") == 0 && symlink("c2", "current") == 0);
    CU_ASSERT_EQUAL(count_changes(CAIRN_OK), 1);
    end();
}

static void an_identity_counts_only_in_its_own_directory(void)
{
    const struct timespec times[] = {{.tv_sec = 1000}, {.tv_sec = 1000}};
    cairn_input_note row = {.kind = CAIRN_NOTED_READ, .name = "big"};

    begin();
    put("big", "", 0);
    CU_ASSERT(truncate("big", 300 << 20) == 0 && utimensat(AT_FDCWD, "big", times, 0) == 0);
    put(notes.path, released_identity_row, strlen(released_identity_row));
    CU_ASSERT_EQUAL(count_changes(CAIRN_OK), 0);
    CU_ASSERT(cairn_input_describe(&notes, "big", &row));
    cairn_input_notes_add(&notes, &row);
    CU_ASSERT_EQUAL(cairn_input_notes_flush(&notes, NULL), CAIRN_OK);
    CU_ASSERT_EQUAL(count_changes(CAIRN_OK), 0);
    put("twin", "", 0);
    CU_ASSERT(truncate("twin", 300 << 20) == 0 && utimensat(AT_FDCWD, "twin", times, 0) == 0);
    CU_ASSERT_EQUAL(rename("twin", "big"), 0);
    CU_ASSERT_EQUAL(count_changes(CAIRN_OK), 1);
    CU_ASSERT_EQUAL(link("big", "shared"), 0);
    CU_ASSERT_EQUAL(count_changes(CAIRN_OK), 0);
    end();
}

static void renames_and_ends_concern_only_repeated_work(void)
{
    begin();
    put(notes.path, released_use_rows, strlen(released_use_rows));
    put("in", "two\n", 4);
    put("cases", "one\ntwo\n", 8);
    CU_ASSERT_EQUAL(count_changes(CAIRN_OK), 0);
    end();
}

/* One rank closes a file at the cut in second 10, and renames it in second 20. */
static bool is_rename_compared(uint64_t changed_second)
{
    const uint64_t second = 1000000000;
    const cairn_file_facts facts = {.size = 5, .modified_ns = 1, .changed_ns = changed_second * second};
    const cairn_input_note rename = {
        CAIRN_NOTED_RENAMED, facts, "token>", "token", {.writer = 9, .attempt = 1, .time_ns = 20 * second}};
    const cairn_input_note rows[] = {
        {CAIRN_NOTED_MARK, {0}, "token", NULL, {.writer = 1, .time_ns = 1 * second}},
        {CAIRN_NOTED_MARK, {0}, "token", NULL, {.writer = 2, .time_ns = 2 * second}},
        {CAIRN_NOTED_CLOSED, facts, "token", NULL, {.writer = 1, .attempt = 1, .time_ns = 10 * second}},
        {CAIRN_NOTED_MARK, {0}, "token", NULL, {.writer = 1, .attempt = 1, .time_ns = 21 * second}}};
    cairn_input_list list = {0};

    begin();
    for (size_t i = 0; i < CAIRN_COUNT_OF(rows); i++) {
        cairn_input_notes_add(&notes, &rows[i]);
    }
    CU_ASSERT_EQUAL(cairn_input_notes_flush(&notes, NULL), CAIRN_OK);
    CU_ASSERT_EQUAL(cairn_input_list_read("dir", RUN, &list, NULL), CAIRN_OK);
    const bool is_compared = cairn_manifest_was_so_at(&list, &rename, 1);

    cairn_input_list_free(&list);
    end();
    return is_compared;
}

static void a_change_after_the_cut_is_no_edit_of_a_renamed_file(void)
{
    CU_ASSERT_TRUE(is_rename_compared(3));
    CU_ASSERT_FALSE(is_rename_compared(11));
    CU_ASSERT_FALSE(is_rename_compared(0)); /* too recent to be noted */
}

static void finds_the_copy_of_a_released_listing(void)
{
    cairn_input_note row = {.kind = CAIRN_NOTED_LISTING};
    cairn_input_list list;
    cairn_strings entries;

    begin();
    cairn_listing_keep(&notes, &row,
                       &(cairn_strings){.items = (char *[]){(char[]){"a.dat"}, (char[]){"big"}}, .count = 2});
    put(notes.path, released_listing_row, strlen(released_listing_row));
    CU_ASSERT_FATAL(cairn_input_list_read("dir", RUN, &list, NULL) == CAIRN_OK && list.count == 1);
    CU_ASSERT(cairn_listing_recall(&notes, list.items, &entries));
    CU_ASSERT(entries.count == 2 && cairn_listing_has(&entries, "big"));
    cairn_strings_free(&entries);
    cairn_input_list_free(&list);
    end();
}

/* The file is gone all along, and is named whenever the rows rely on it. */
static void only_a_closed_output_is_compared(void)
{
    static const struct {
        const char *name;
        uint64_t host, writer, second, size;
        cairn_input_kind kind;
        int changes;
    } rows[] = {
        {"a", 0, 0, 0, 0, CAIRN_NOTED_WRITTEN, 0},
        {"a/b", 1, 1, 1, 0, CAIRN_NOTED_MARK, 0},
        {"a/b", 1, 2, 2, 0, CAIRN_NOTED_MARK, 0},
        {"a/b", 1, 1, 3, 5, CAIRN_NOTED_CLOSED, 0},
        {CAIRN_NO_NAME, 1, 2, 2, 0, CAIRN_NOTED_RETIRED, 1},
        {"a/b", 1, 1, 4, 0, CAIRN_NOTED_MARK, 0},
        {"a/b", 1, 1, 5, 5, CAIRN_NOTED_CLOSED, 1},
        {"a", 1, 1, 6, 0, CAIRN_NOTED_MOVED, 0},
        {"a/b", 1, 1, 50, 5, CAIRN_NOTED_CLOSED, 1},
        {"a/b", 2, 3, 40, 0, CAIRN_NOTED_CLOSED, 0}, /* a host whose clock lags has removed it */
        {"a/b", 1, 1, 200, 5, CAIRN_NOTED_CLOSED, 1},
        {"a/b", 0, 0, 0, 0, CAIRN_NOTED_STREAM, 0},
    };

    begin();
    for (size_t i = 0; i < CAIRN_COUNT_OF(rows); i++) {
        const cairn_note_origin origin = {
            .host = rows[i].host, .writer = rows[i].writer, .time_ns = rows[i].second * 1000000000};

        cairn_input_notes_add(&notes,
                              &(cairn_input_note){rows[i].kind, {.size = rows[i].size}, rows[i].name, NULL, origin});
        CU_ASSERT_EQUAL(cairn_input_notes_flush(&notes, NULL), CAIRN_OK);
        CU_ASSERT_EQUAL(count_changes(CAIRN_OK), rows[i].changes);
    }
    end();
}

static void reads_the_released_list_of_outputs(void)
{
    begin();
    (void)cairn_path_join(notes.path, notes.directory, "outputs");
    cairn_input_notes_add(&notes, &(cairn_input_note){.kind = CAIRN_NOTED_LEFT, .name = "old"});
    cairn_input_notes_add(&notes, &(cairn_input_note){.kind = CAIRN_NOTED_LEFT, .name = ODD_NAME});
    cairn_input_notes_add(
        &notes, &(cairn_input_note){.kind = CAIRN_NOTED_LEFT, .facts.modified_ns = INT64_MAX, .name = "young"});
    CU_ASSERT_EQUAL(cairn_input_notes_flush(&notes, NULL), CAIRN_OK);
    CU_ASSERT_EQUAL(count_changes(CAIRN_OK), 1);
    end();
}

/* What a comparison and a rollback learn from the rows of "a/b". */
typedef struct meaning {
    uint64_t state, size;
    uint64_t first[2], last[2]; /* attempts, by step */
} meaning;

static meaning read_meaning(size_t *count)
{
    meaning found = {.first = {UINT64_MAX, UINT64_MAX}};
    cairn_file_facts facts = {0};
    cairn_input_list list;

    CU_ASSERT_EQUAL(cairn_input_list_read("dir", RUN, &list, NULL), CAIRN_OK);
    const cairn_manifest_rows rows = cairn_manifest_find(&list, "a/b");

    found.state = cairn_manifest_output(&list, rows, &facts);
    found.size = facts.size;
    for (const cairn_input_note *row = rows.begin; row != rows.end; row++) {
        const cairn_note_origin *const by = &row->origin;

        found.first[by->step] = by->attempt < found.first[by->step] ? by->attempt : found.first[by->step];
        found.last[by->step] = by->attempt > found.last[by->step] ? by->attempt : found.last[by->step];
    }
    *count = list.count;
    cairn_input_list_free(&list);
    return found;
}

static void add_random_row(unsigned *seed, uint64_t index)
{
    static const char kinds[] = "ccccccccmmmwwd";
    const uint64_t writer = 1 + ((uint64_t)rand_r(seed) % 4);
    cairn_input_note row = {
        .kind = (cairn_input_kind)kinds[(size_t)rand_r(seed) % strlen(kinds)],
        .facts.size = (uint64_t)rand_r(seed) % 9,
        .name = "a/b",
        .origin = {
            1 + (writer % 2), writer, writer / 3, (uint64_t)rand_r(seed) % 99, (index + 1) * 25000000000, 0, 0, {0}}};

    if (index == 50) {
        row = (cairn_input_note){.kind = CAIRN_NOTED_RETIRED, .name = CAIRN_NO_NAME, .origin = row.origin};
    } else if (row.kind == CAIRN_NOTED_WRITTEN) {
        row = (cairn_input_note){.kind = row.kind, .name = "a"};
    } else if (row.kind == CAIRN_NOTED_MOVED) {
        row.name = "a";
    }
    cairn_input_notes_add(&notes, &row);
}

static void compaction_keeps_the_meaning(void)
{
    for (unsigned round = 0, seed = 1; round < 40; round++) {
        size_t count = 0;

        begin();
        (void)cairn_rundir_child(notes.path, notes.directory, RUNDIR_HOST_INPUT_NOTES, 7, NULL);
        for (uint64_t i = 0; i < 200; i++) {
            add_random_row(&seed, i);
        }
        CU_ASSERT_EQUAL(cairn_input_notes_flush(&notes, NULL), CAIRN_OK);
        const meaning before = read_meaning(&count);

        cairn_manifest_compact("dir", RUN);
        const meaning after = read_meaning(&count);

        CU_ASSERT_EQUAL(memcmp(&before, &after, sizeof before), 0);
        CU_ASSERT(count < 30);
        end();
    }
}

UNIT_MAIN("input_notes", {"compaction keeps the meaning", compaction_keeps_the_meaning},
          {"reads the rows of an output", reads_the_rows_of_an_output}, {"reads a counted row", reads_a_counted_row},
          {"finds the copy of a released listing", finds_the_copy_of_a_released_listing},
          {"only a closed output is compared", only_a_closed_output_is_compared},
          {"an identity counts only in its own directory", an_identity_counts_only_in_its_own_directory},
          {"renames and ends concern only repeated work", renames_and_ends_concern_only_repeated_work},
          {"a change after the cut is no edit of a renamed file", a_change_after_the_cut_is_no_edit_of_a_renamed_file},
          {"reads the row of a link", reads_the_row_of_a_link},
          {"reads the released list of outputs", reads_the_released_list_of_outputs},
          {"writes and reads the released notes", writes_and_reads_the_released_notes},
          {"a torn line spoils no other", a_torn_line_spoils_no_other},
          {"growth is told from an edit", growth_is_told_from_an_edit}, {"damage is reported", damage_is_reported},
          {"an argument is the user's change only after a known end",
           an_argument_is_the_users_change_only_after_a_known_end})
