/* The line accounting of --transparent: the supervisor's reader, against ranks that this test
 * plays. */
#include "command/supervisor/output.h"
#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/rundir/output.h"
#include "foundation/rundir/paths.h"
#include "support/snapshots.h"
#include "support/unit.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>

#define RANKS 3
#define MIB   ((size_t)1 << 20)

static char directory[PATH_ROOM];
static cairn_console console;
static cairn_output *output;
static cairn_output_position written[RANKS];
static double now;
static cairn_run_options options;

static void open_output(void)
{
    CU_ASSERT_EQUAL_FATAL(cairn_output_open(&output, directory, &options, &console, NULL), CAIRN_OK);
}

static void begin_on(int out)
{
    (void)setenv("TMPDIR", "/dev/shm", 0); /* every batch is synced */
    sample_folder(directory);
    console = (cairn_console){.out = out, .err = memfd_create("err", 0)};
    options = (cairn_run_options){.ranks = RANKS};
    memset(written, 0, sizeof written);
    open_output();
}

static void begin(void)
{
    begin_on(memfd_create("out", 0));
}

static void end(void)
{
    cairn_output_close(output);
    cairn_close(&console.out);
    cairn_close(&console.err);
    CU_ASSERT_EQUAL(cairn_remove_tree(directory, NULL), CAIRN_OK);
}

static void replace_supervisor(void)
{
    cairn_output_close(output);
    open_output();
}

static int open_file(cairn_rundir_entry entry, uint32_t rank)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, directory, entry, rank, NULL);
    return open(path, O_WRONLY | O_CREAT, 0600);
}

static void print_unnoticed(uint32_t rank, const char *text)
{
    int fd = open_file(RUNDIR_RANK_OUTPUT, rank);

    CU_ASSERT_EQUAL(pwrite(fd, text, strlen(text), (off_t)written[rank].bytes), (ssize_t)strlen(text));
    cairn_output_advance(&written[rank], text, strlen(text));
    cairn_close(&fd);
}

static void print(uint32_t rank, const char *text)
{
    char notice[40];

    print_unnoticed(rank, text);
    (void)snprintf(notice, sizeof notice, CAIRN_OUTPUT_NOTICE "%u\n", rank);
    cairn_output_take_notices(output, notice, strlen(notice));
}

static void roll_back(uint32_t rank, cairn_output_position to)
{
    int fd = open_file(RUNDIR_RANK_OUTPUT, rank);
    uint64_t epoch;

    CU_ASSERT_EQUAL(ftruncate(fd, (off_t)to.bytes), 0);
    CU_ASSERT_EQUAL(cairn_output_write_rollback(directory, rank, to, &epoch, NULL), CAIRN_OK);
    written[rank] = to;
    cairn_close(&fd);
}

static bool is_pending(void)
{
    struct pollfd events[CAIRN_OUTPUT_STREAMS];

    return cairn_output_watch(output, now, events);
}

static void show(void)
{
    while (is_pending()) {
        CU_ASSERT_EQUAL_FATAL(cairn_output_show(output, now, NULL), CAIRN_OK);
        CU_ASSERT_EQUAL_FATAL(cairn_output_wait(output, NULL), CAIRN_OK);
    }
}

static void show_rest(cairn_output_phase phase)
{
    CU_ASSERT_EQUAL(cairn_output_enter(output, phase, NULL), CAIRN_OK);
    show();
    CU_ASSERT_EQUAL(cairn_output_enter(output, CAIRN_OUTPUT_RUNNING, NULL), CAIRN_OK);
}

/* Returns what was written to a file in memory since the last call. It is valid until the next
 * one. */
static const char *take(int fd)
{
    static char *text;

    free(text);
    CU_ASSERT_EQUAL(lseek(fd, 0, SEEK_SET), 0);
    CU_ASSERT_EQUAL_FATAL(cairn_file_read_fd(fd, "", SIZE_MAX, &text, NULL, NULL), CAIRN_OK);
    CU_ASSERT(ftruncate(fd, 0) == 0 && lseek(fd, 0, SEEK_SET) == 0);
    return text;
}

static bool shows(const char *expected)
{
    show();
    return strcmp(take(console.out), expected) == 0;
}

static bool has_warned(const char *text)
{
    return strstr(take(console.err), text) != NULL;
}

static void repeated_lines_may_differ_in_numbers(void)
{
    begin();
    print(0, "step 1 took 0.5 s\n");
    const cairn_output_position snapshot = written[0];
    print(0, "step 2 took 10.25 s\nstep 3 took");
    CU_ASSERT(shows("step 1 took 0.5 s\nstep 2 took 10.25 s\n"));
    roll_back(0, snapshot);
    print(0, "step 2 took  9 s\nstep 3 took 1 s\n");
    CU_ASSERT(shows("step 3 took 1 s\n"));
    CU_ASSERT_STRING_EQUAL(take(console.err), "");
    end();
}

static void other_words_or_fewer_lines_are_reported(void)
{
    begin();
    print(1, "working\nworking\n");
    CU_ASSERT(shows("working\nworking\n"));
    roll_back(1, (cairn_output_position){0});
    print(1, "working\nresult 7\nbye\n");
    CU_ASSERT(shows("bye\n"));
    CU_ASSERT(has_warned("rank 1 printed other words"));

    replace_supervisor();
    roll_back(1, (cairn_output_position){0});
    print(1, "result 7\n");
    show_rest(CAIRN_OUTPUT_ENDED);
    CU_ASSERT_EQUAL(cairn_output_check_end(output, NULL), CAIRN_OK);
    CU_ASSERT(has_warned("/rank-000001"));
    end();
}

static void incomplete_lines_wait_for_the_end(void)
{
    begin();
    print(2, "two\nhalf");
    print(0, "zero\n");
    print_unnoticed(1, "one\n");
    CU_ASSERT(shows("two\nzero\n"));
    show_rest(CAIRN_OUTPUT_PAUSED);
    CU_ASSERT(shows("one\n"));
    show_rest(CAIRN_OUTPUT_ENDED);
    CU_ASSERT(shows("half"));
    end();
}

static void a_long_line_holds_other_ranks_back_for_a_while(void)
{
    char *const text = calloc(2 * MIB, 1);

    begin();
    print(0, memset(text, 'x', MIB + 5));
    show();
    print(1, "one\n");
    CU_ASSERT(shows(text));
    print(0, "y\n");
    CU_ASSERT(shows("y\none\n"));

    print(0, text);
    CU_ASSERT(shows(text));
    print(1, "one\n");
    CU_ASSERT(shows(""));
    now += 60;
    CU_ASSERT(shows("one\n"));
    free(text);
    end();
}

static void a_line_that_was_shown_in_part_continues(void)
{
    cairn_output_position shown = {0};
    cairn_output_position position = {0};

    cairn_output_advance(&shown, "a\n....", 6);
    CU_ASSERT_EQUAL(cairn_output_skip(&position, &shown, "a\n..", 4), 4);
    CU_ASSERT_EQUAL(cairn_output_skip(&position, &shown, "....\n", 5), 2);
    CU_ASSERT_EQUAL(cairn_output_skip(&position, &shown, "..\n", 3), 0);

    position = (cairn_output_position){0};
    CU_ASSERT_EQUAL(cairn_output_skip(&position, &shown, "a\n.\nnext\n", 9), 3);
    CU_ASSERT_FALSE(cairn_output_is_before(&position, &shown));
}

static void a_failed_program_repeats_its_message(void)
{
    begin();
    print(0, "step 1\n");
    const cairn_output_position snapshot = written[0];
    print(0, "ERROR\n");
    CU_ASSERT(shows("step 1\nERROR\n"));
    cairn_output_allow_repeats(output);
    replace_supervisor();
    roll_back(0, snapshot);
    print(0, "step 2\n");
    CU_ASSERT(shows("step 2\n"));
    roll_back(0, snapshot);
    print(0, "step 2\nstep 3\n");
    CU_ASSERT(shows("step 3\n"));
    end();
}

static void damage(cairn_rundir_entry entry)
{
    int fd = open_file(entry, 0);

    CU_ASSERT_EQUAL(pwrite(fd, "\x7f", 1, 26), 1);
    cairn_close(&fd);
}

static void damaged_records_lose_nothing(void)
{
    begin();
    print(0, "a\n");
    const cairn_output_position snapshot = written[0];
    print(0, "b\n");
    CU_ASSERT(shows("a\nb\n"));
    roll_back(0, snapshot);
    damage(RUNDIR_ROLLBACK);
    print(0, "b\nc\n");
    CU_ASSERT(shows("c\n"));
    CU_ASSERT_EQUAL(cairn_output_sync(output, &console, NULL), CAIRN_OK);
    damage(RUNDIR_SHOWN);
    replace_supervisor();
    print(0, "d\n");
    CU_ASSERT(shows("a\nb\nc\nd\n"));
    end();
}

static void other_output_of_the_launcher_is_passed_on(void)
{
    const char lines[] = "JOB MAP\ncairn-output 3\ncairn-output x\n[1,0]<stdout>:cairn-output 2\n";

    begin();
    print_unnoticed(2, "two\n");
    for (size_t i = 0; i < strlen(lines); i++) {
        cairn_output_take_notices(output, lines + i, 1);
    }
    CU_ASSERT(shows("two\n"));
    CU_ASSERT_STRING_EQUAL(take(console.err), "JOB MAP\n");
    end();
}

static void a_slow_or_lost_reader_loses_nothing(void)
{
    cairn_pack all = {0};
    cairn_error error;
    int ends[2];

    (void)signal(SIGPIPE, SIG_IGN);
    CU_ASSERT_EQUAL_FATAL(pipe(ends), 0);
    begin_on(ends[1]);
    for (int i = 0; i < 100000; i++) {
        cairn_pack_printf(&all, "line %d\n", i);
    }
    print(0, cairn_pack_string(&all));
    CU_ASSERT_EQUAL(cairn_output_show(output, now, NULL), CAIRN_OK); /* it returns although the pipe is full */
    CU_ASSERT_TRUE(is_pending());

    char *const first = malloc(all.bytes);
    const size_t bytes = (size_t)read(ends[0], first, all.bytes);
    CU_ASSERT(bytes < all.bytes && memcmp(first, all.data, bytes) == 0 && first[bytes - 1] == '\n');
    cairn_close(&ends[0]);
    CU_ASSERT_EQUAL(cairn_output_show(output, now, &error), CAIRN_E_IO);
    CU_ASSERT_STRING_EQUAL(error.text, "standard output: Broken pipe");

    cairn_close(&console.out);
    console.out = memfd_create("out", 0);
    replace_supervisor();
    show_rest(CAIRN_OUTPUT_PAUSED);
    CU_ASSERT(shows((const char *)all.data + bytes));
    free(first);
    free(all.data);
    end();
}

static void exponents_are_numbers(void)
{
    begin();
    print(0, "took 1e-05 s\n");
    CU_ASSERT(shows("took 1e-05 s\n"));
    roll_back(0, (cairn_output_position){0});
    print(0, "took 0.0001 s\nnext\n");
    CU_ASSERT(shows("next\n"));
    CU_ASSERT_STRING_EQUAL(take(console.err), "");
    end();
}

static void binary_data_may_not_differ_in_any_byte(void)
{
    begin();
    print(0, "\1\n5;\n");
    CU_ASSERT(shows("\1\n5;\n"));
    roll_back(0, (cairn_output_position){0});
    print(0, "\1\n5;\n");
    CU_ASSERT(shows(""));
    CU_ASSERT_STRING_EQUAL(take(console.err), "");
    roll_back(0, (cairn_output_position){0});
    print(0, "\1\n6;\n");
    CU_ASSERT(shows(""));
    CU_ASSERT(has_warned("other binary data"));
    replace_supervisor();
    CU_ASSERT_EQUAL(cairn_output_check_end(output, NULL), CAIRN_E_MISMATCH);
    end();

    char log[1000] = "";
    begin();
    for (int time = 1; time <= 2; time++) { /* a stray byte does not make a log binary */
        (void)snprintf(log, sizeof log, "\1 took %d s%900s\n", time, "");
        roll_back(0, (cairn_output_position){0});
        print(0, log);
        show();
    }
    CU_ASSERT_EQUAL(cairn_output_check_end(output, NULL), CAIRN_OK);
    end();
}

static bool file_has(const char *name, const char *expected)
{
    char path[CAIRN_PATH_BYTES];
    char text[100];

    return cairn_file_read_start(cairn_path_join(path, directory, name), text, sizeof text) >= 0 &&
           strcmp(text, expected) == 0;
}

static void hashes_of_the_last_release_cause_no_failure(void)
{
    begin();
    print(0, "\1\n\2");
    CU_ASSERT(shows("\1\n"));
    roll_back(0, (cairn_output_position){.bytes = 3, .lines = 1, .column = 1}); /* it has no letters */
    const cairn_output_position snapshot = written[0];
    for (int i = 0; i < 2; i++) {
        print(0, "\3\n");
        show();
        roll_back(0, snapshot);
    }
    CU_ASSERT_STRING_EQUAL(take(console.err), "");
    end();
}

/* Both streams have one destination, so there is nothing beside `directory`. */
static void begin_step(cairn_stream_options streams)
{
    begin();
    cairn_close(&console.err);
    console.err = dup(console.out);
    options = (cairn_run_options){.ranks = RANKS, .step = 1, .dir = directory, .streams = streams};
    replace_supervisor();
    cairn_close(&console.err);
    console.err = memfd_create("err", 0);
}

static void lines_in_place_of_a_failure_are_shown(void)
{
    begin_step((cairn_stream_options){0});
    print(0, "step 1\nKilled\nstep 2\n");
    CU_ASSERT(shows("step 1\nKilled\nstep 2\n"));
    roll_back(0, (cairn_output_position){0});
    print(0, "step 1\nstep 2\nstep 3\nstep 4\n");
    CU_ASSERT(shows("step 2\nstep 3\nstep 4\n"));
    CU_ASSERT(has_warned("both versions are shown"));
    CU_ASSERT(file_has("exact-stdout-0", "step 1\nstep 2\nstep 3\nstep 4\n"));

    print(1, "Traceback\n  here\n  there\n");
    CU_ASSERT(shows("Traceback\n  here\n  there\n"));
    roll_back(1, (cairn_output_position){0});
    print(1, "result 7\n");
    show_rest(CAIRN_OUTPUT_ENDED);
    CU_ASSERT(shows("result 7\n"));

    print(2, "Monday\na\nb\nc\n");
    CU_ASSERT(shows("Monday\na\nb\nc\n"));
    roll_back(2, (cairn_output_position){0});
    print(2, "Tuesday\na\nb\nc\nd\n");
    CU_ASSERT(shows("d\n"));
    end();
}

static void other_words_in_a_header_or_another_order_are_no_warning(void)
{
    begin_step((cairn_stream_options){0});
    print(0, "Monday on alpha\nstep 1\nstep 2\nstep 3\n");
    print(1, "a begins\nb begins\nc begins\n");
    show();
    (void)take(console.out);
    replace_supervisor();
    roll_back(0, (cairn_output_position){0});
    roll_back(1, (cairn_output_position){0});
    print(0, "Tuesday on beta\nstep 1\nstep 2\nstep 3\nstep 4\n");
    print(1, "c begins\na begins\nb begins\nend\n");
    CU_ASSERT(shows("step 4\nend\n"));
    CU_ASSERT_FALSE(has_warned("warning"));
    end();
}

static void a_script_may_repeat_its_lines_in_any_order(void)
{
    begin_step((cairn_stream_options){0});
    options = (cairn_run_options){.ranks = 1, .script = true};
    replace_supervisor();
    print(0, "start\n");
    const cairn_output_position snapshot = written[0];
    print(0, "step 11\nstep 21\ntook 5 s\nstep 12\nstep 22\nKilled\n");
    CU_ASSERT(shows("start\nstep 11\nstep 21\ntook 5 s\nstep 12\nstep 22\nKilled\n"));

    replace_supervisor();
    roll_back(0, snapshot);
    print(0, "step 21\nstep 22\nstep 23\ntook 10 s\nstep 24\n");
    CU_ASSERT(shows(""));
    print(0, "step 11\nstep 12\nstep 13\n");
    now += 2;
    CU_ASSERT(shows("step 23\nstep 24\nstep 13\n"));

    roll_back(0, snapshot);
    print(0, "step 11\nstep 12\nstep 13\nstep 14\nstep 21\nstep 22\nstep 23\nstep 24\ntook 7 s\nmore\nhalf");
    show_rest(CAIRN_OUTPUT_PAUSED);
    CU_ASSERT(shows("step 14\nmore\n"));

    CU_ASSERT_EQUAL(cairn_output_sync(output, &console, NULL), CAIRN_OK);
    replace_supervisor();
    roll_back(0, written[0]);
    print(0, " a line\nend");
    show_rest(CAIRN_OUTPUT_ENDED);
    CU_ASSERT(shows("half a line\nend"));
    CU_ASSERT_EQUAL(cairn_output_check_end(output, NULL), CAIRN_OK);
    end();
}

static void a_step_shows_prompts_while_its_input_is_open(void)
{
    begin_step((cairn_stream_options){.label = {"%2t%%: "}});
    print(1, "a\nvalue? ");
    CU_ASSERT(shows(" 1%: a\n 1%: value? "));
    (void)close(open_file(RUNDIR_STEP_INPUT_END, 0));
    print(1, "ok\n\r1 of 2");
    CU_ASSERT(shows("ok\n"));
    const cairn_output_position snapshot = written[1];
    print(1, "\r2 of 2, 9.5 s");
    show_rest(CAIRN_OUTPUT_PAUSED);
    roll_back(1, snapshot);
    print(1, "\r2 of 2, 10.5 s");
    show_rest(CAIRN_OUTPUT_ENDED);
    CU_ASSERT(shows(" 1%: \r1 of 2\r2 of 2, 10.5 s"));
    CU_ASSERT_STRING_EQUAL(take(console.err), "");
    end();
}

static void a_prompt_may_differ_in_numbers(void)
{
    static const char *const repeats[] = {"\r1000.25 s left:yes\n", "\r5 s left:yes\n"};
    static const char *const rests[] = {":yes\n", "yes\n"};

    for (int i = 0; i < 2; i++) {
        begin_step((cairn_stream_options){0});
        print(0, "\r10.5 s left:");
        CU_ASSERT(shows("\r10.5 s left:"));
        roll_back(0, (cairn_output_position){0});
        print(0, repeats[i]);
        CU_ASSERT(shows(rests[i]));
        CU_ASSERT_STRING_EQUAL(take(console.err), "");
        end();
    }
}

static void begin_with_files(const char *name)
{
    static char pattern[CAIRN_PATH_BYTES];

    begin();
    (void)cairn_path_join(pattern, directory, name);
    options = (cairn_run_options){.ranks = RANKS, .step = 1, .dir = directory, .streams.file = {pattern, pattern}};
    replace_supervisor();
    print(0, "zero\n");
    print(1, "one\n");
    show();
    replace_supervisor();
    roll_back(1, (cairn_output_position){0});
    print(1, "one\nmore\n");
    show_rest(CAIRN_OUTPUT_ENDED);
    CU_ASSERT(shows(""));
}

static void a_step_may_have_files_of_its_own(void)
{
    begin_with_files("logs/all");
    CU_ASSERT(file_has("logs/all", "zero\none\nmore\n"));
    end();
    begin_with_files("logs/out.%2t");
    CU_ASSERT(file_has("logs/out.00", "zero\n") && file_has("logs/out.01", "one\nmore\n") &&
              file_has("logs/out.02", ""));
    end();
}

/* The sample is that of a supervisor which was killed before it wrote its batch. */
static void stored_formats_are_read(void)
{
    static const char sample[] = CAIRN_SAMPLES "/output/.";
    const cairn_child copy = {.argv = CAIRN_ARGV("cp", "-R", sample, directory)};
    cairn_stream_layout layout = {0};

    begin();
    CU_ASSERT_EQUAL_FATAL(cairn_child_run(&copy, true, 0, NULL, NULL), 0);
    CU_ASSERT_EQUAL(cairn_stream_layout_read(directory, &layout, NULL), CAIRN_OK);
    CU_ASSERT(layout.errors == CAIRN_ERRORS_APART && layout.input == CAIRN_INPUT_ONE && layout.input_rank == 1);
    replace_supervisor();
    CU_ASSERT(shows("first\n"));
    print(0, "first\nsecond\n");
    CU_ASSERT(shows("second\n"));
    end();
}

static unsigned below(unsigned limit)
{
    static uint64_t state = 1;

    state = (state * 6364136223846793005U) + 1442695040888963407U;
    return (unsigned)(state >> 33) % limit;
}

/* Prints the first or the second half of a line, whose length varies each time. */
static void print_half(uint32_t rank)
{
    char text[64];

    if (written[rank].column == 0) {
        (void)snprintf(text, sizeof text, "%u %llu ", rank, (unsigned long long)written[rank].lines);
    } else {
        (void)snprintf(text, sizeof text, "took %*u\n", (int)below(20), below(1000));
    }
    print(rank, text);
}

/* Returns whether the text has, for each rank, lines from 0 on in their order, and all that it has
 * written. */
static bool has_each_line_once(const char *text)
{
    uint64_t lines[RANKS] = {0};
    char start[64];

    for (; *text != '\0'; text = strchr(text, '\n') + 1) {
        const unsigned rank = (unsigned)(*text - '0') % RANKS;

        (void)snprintf(start, sizeof start, "%u %llu took ", rank, (unsigned long long)lines[rank]++);
        if (!cairn_starts_with(text, start) ||
            text[strlen(start) + strspn(text + strlen(start), " 0123456789")] != '\n') {
            return false;
        }
    }
    return lines[0] >= written[0].lines && lines[1] >= written[1].lines && lines[2] >= written[2].lines;
}

/* The supervisor looks rarely, so it misses rollbacks, also those to older snapshots. */
static void random_histories(void)
{
    for (int round = 0; round < unit_rounds(100); round++) {
        cairn_output_position snapshots[200][RANKS] = {{{0}}};
        unsigned newest = 0;

        begin();
        for (int step = 0; step < 199; step++) {
            const unsigned choice = below(100);

            if (choice < 76) {
                print_half(below(RANKS));
            } else if (choice < 86) {
                memcpy(snapshots[++newest], written, sizeof written);
            } else if (choice < 94) {
                newest -= newest > 0 && below(2) == 0;
                for (uint32_t rank = 0; rank < RANKS; rank++) {
                    roll_back(rank, snapshots[newest][rank]);
                }
            } else if (choice < 98) {
                show();
            } else {
                replace_supervisor();
            }
        }
        show_rest(CAIRN_OUTPUT_PAUSED);
        CU_ASSERT(has_each_line_once(take(console.out)));
        CU_ASSERT_STRING_EQUAL(take(console.err), "");
        end();
    }
}

UNIT_MAIN("output", {"numbers may differ", repeated_lines_may_differ_in_numbers},
          {"other differences", other_words_or_fewer_lines_are_reported},
          {"incomplete lines", incomplete_lines_wait_for_the_end},
          {"a long line", a_long_line_holds_other_ranks_back_for_a_while},
          {"a line shown in part", a_line_that_was_shown_in_part_continues},
          {"a failed program", a_failed_program_repeats_its_message}, {"damaged records", damaged_records_lose_nothing},
          {"the launcher's output", other_output_of_the_launcher_is_passed_on},
          {"a slow or lost reader", a_slow_or_lost_reader_loses_nothing}, {"exponents", exponents_are_numbers},
          {"binary data", binary_data_may_not_differ_in_any_byte},
          {"old hashes", hashes_of_the_last_release_cause_no_failure},
          {"lines of a failure", lines_in_place_of_a_failure_are_shown},
          {"headers and order", other_words_in_a_header_or_another_order_are_no_warning},
          {"any order", a_script_may_repeat_its_lines_in_any_order},
          {"prompts and labels", a_step_shows_prompts_while_its_input_is_open},
          {"numbers in a prompt", a_prompt_may_differ_in_numbers},
          {"files of a step", a_step_may_have_files_of_its_own}, {"stored formats", stored_formats_are_read},
          {"random histories", random_histories})
