/* The line accounting of --transparent: the supervisor's reader, against ranks that this test
 * plays. */
#include "command/supervisor/output.h"
#include "command/supervisor/output/neighbours.h"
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
#include <sys/stat.h>

#define RANKS 3
#define MIB   ((size_t)1 << 20)

static char directory[PATH_ROOM];
static cairn_console console;
static cairn_job_output *output;
static cairn_output_position written[RANKS];
static double now;
static cairn_run_options options;
static int reader = -1; /* of standard output, if that is a pipe */
static cairn_pack piped;
static char log_path[CAIRN_PATH_BYTES]; /* if it is a file */

static void open_output(void)
{
    CU_ASSERT_EQUAL_FATAL(cairn_output_open(&output, directory, &options, &console, NULL), CAIRN_OK);
}

static void begin_on(int out)
{
    sample_memory_directory(directory);
    console = (cairn_console){.out = out, .err = memfd_create("err", 0)};
    options = (cairn_run_options){.ranks = RANKS};
    memset(written, 0, sizeof written);
    open_output();
}

static void begin(void)
{
    int ends[2];

    CU_ASSERT_EQUAL_FATAL(pipe(ends), 0);
    CU_ASSERT_EQUAL(fcntl(ends[0], F_SETFL, O_NONBLOCK), 0);
    reader = ends[0];
    piped.bytes = 0;
    begin_on(ends[1]);
}

static void end(void)
{
    cairn_output_close(output);
    cairn_close(&console.out);
    cairn_close(&console.err);
    cairn_close(&reader);
    CU_ASSERT_EQUAL(cairn_remove_tree(directory, NULL), CAIRN_OK);
}

static void replace_supervisor(void)
{
    cairn_output_close(output);
    open_output();
}

/* A new supervisor, with `> NAME` or `>> NAME`. */
static void redirect(const char *name, int flag)
{
    cairn_output_close(output);
    cairn_close(&console.out);
    console.out = open(cairn_path_join(log_path, directory, name), O_WRONLY | O_CREAT | flag, 0600);
    open_output();
}

static void begin_file(void)
{
    begin();
    redirect("log", O_TRUNC);
}

static void append_foreign(const char *text)
{
    int fd = open(log_path, O_WRONLY | O_APPEND);

    CU_ASSERT(cairn_write_all(fd, text, strlen(text)));
    cairn_close(&fd);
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

/* Rank 0 is on the supervisor's host, so its files stay open. */
static void print(uint32_t rank, const char *text)
{
    char notice[40];

    print_unnoticed(rank, text);
    (void)snprintf(notice, sizeof notice, CAIRN_OUTPUT_NOTICE "%u%s\n", rank, rank == 0 ? CAIRN_OUTPUT_IS_NEAR : "");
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
    print(rank, "");
}

static bool is_pending(void)
{
    struct pollfd events[CAIRN_OUTPUT_STREAMS];

    return cairn_output_watch(output, now, events);
}

static void show(void)
{
    char chunk[4096];

    do {
        CU_ASSERT_EQUAL_FATAL(cairn_output_show(output, now, NULL), CAIRN_OK);
        CU_ASSERT_EQUAL_FATAL(cairn_output_wait(output, NULL), CAIRN_OK);
        for (ssize_t got; (got = read(reader, chunk, sizeof chunk)) > 0;) {
            cairn_pack_bytes(&piped, chunk, (size_t)got);
        }
    } while (is_pending());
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
    const size_t bytes = piped.bytes;

    piped.bytes = 0;
    return bytes == strlen(expected) && (bytes == 0 || memcmp(piped.data, expected, bytes) == 0);
}

static bool file_has(const char *name, const char *expected)
{
    char path[CAIRN_PATH_BYTES];
    char text[200];

    show();
    return cairn_file_read_start(cairn_path_join(path, directory, name), text, sizeof text) >= 0 &&
           strcmp(text, expected) == 0;
}

/* Ends the run, and returns what the supervisor has said. */
static const char *last_words(void)
{
    show_rest(CAIRN_OUTPUT_PAUSED);
    show_rest(CAIRN_OUTPUT_ENDED);
    cairn_output_check_end(output, false);
    return take(console.err);
}

static bool ends_with_warning(const char *exact)
{
    const char *const words = last_words();

    return strstr(words, "came out differently") != NULL && strstr(words, exact) != NULL &&
           strchr(words + 1, '\n') == words + strlen(words) - 1;
}

static bool has_warned(const char *text)
{
    return strstr(take(console.err), text) != NULL;
}

/* A new supervisor, with `>>` and the same file. It leaves no output open. */
static bool refuses_to_append(void)
{
    cairn_output_close(output);
    cairn_close(&console.out);
    console.out = open(log_path, O_WRONLY | O_APPEND);
    output = NULL;
    return cairn_output_open(&output, directory, &options, &console, NULL) == CAIRN_E_CORRUPT;
}

static void a_pipe_is_told_of_a_difference_once_at_the_end(void)
{
    begin();
    print(0, "start\n");
    const cairn_output_position snapshot = written[0];
    print(0, "count 40\n");
    CU_ASSERT(shows("start\ncount 40\n"));
    roll_back(0, snapshot);
    print(0, "count 40\n");
    CU_ASSERT(shows(""));
    CU_ASSERT_STRING_EQUAL(last_words(), "");

    for (int i = 0; i < 2; i++) {
        roll_back(0, snapshot);
        print(0, i == 0 ? "count 41\nnext\n" : "count 100\nnext\n");
        CU_ASSERT(shows(i == 0 ? "next\n" : ""));
    }
    CU_ASSERT_STRING_EQUAL(take(console.err), "");
    replace_supervisor();
    CU_ASSERT(ends_with_warning("/rank-000000"));
    end();

    begin();
    print(1, "one\ntwo\n");
    print(2, "other\n");
    show();
    roll_back(1, (cairn_output_position){0});
    print(1, "one\n");
    CU_ASSERT(ends_with_warning("/rank-*"));
    end();
}

static void a_file_is_corrected(void)
{
    begin_file();
    print(0, "start\n");
    show();
    const cairn_output_position snapshot = written[0];
    print(0, "count 40\n");
    print(1, "other\n");
    print(2, "third\n");
    show();
    print(0, "Killed\n");
    CU_ASSERT(file_has("log", "start\ncount 40\nother\nthird\nKilled\n"));
    roll_back(0, snapshot);
    print(0, "count 100\nnext\nmore\n");
    CU_ASSERT(file_has("log", "start\ncount 100\nother\nthird\nnext\nmore\n"));

    redirect("log", O_APPEND);
    roll_back(0, snapshot);
    print(0, "fewer\n");
    CU_ASSERT_STRING_EQUAL(last_words(), "");
    CU_ASSERT(file_has("log", "start\nfewer\nother\nthird\n"));
    end();
}

static void text_of_others_is_never_lost(void)
{
    begin();
    redirect("log", O_APPEND);
    append_foreign("header\n");
    print(0, "took 1 s\n");
    show();
    append_foreign("slurmstepd: requeued\n");
    redirect("log", O_APPEND);
    roll_back(0, (cairn_output_position){0});
    print(0, "took 2 s\n");
    CU_ASSERT(file_has("log", "header\nslurmstepd: requeued\ntook 2 s\n"));

    append_foreign("another task\n"); /* it may write again at any moment */
    roll_back(0, (cairn_output_position){0});
    print(0, "took 3 s\nend\n");
    CU_ASSERT(ends_with_warning("/rank-000000"));
    CU_ASSERT(file_has("log", "header\nslurmstepd: requeued\ntook 2 s\nanother task\ntook 3 s\nend\n"));
    end();

    begin_file();
    print(0, "took 1 s\n");
    show();
    CU_ASSERT_EQUAL(pwrite(console.out, "mine", 4, 0), 4);
    roll_back(0, (cairn_output_position){0});
    print(0, "took 2 s\n");
    CU_ASSERT(ends_with_warning("/rank-000000"));
    CU_ASSERT(file_has("log", "mine 1 s\n"));
    CU_ASSERT(refuses_to_append());
    CU_ASSERT_EQUAL(setenv("SLURM_JOB_ID", "7", 1), 0);
    open_output();
    CU_ASSERT_EQUAL(unsetenv("SLURM_JOB_ID"), 0);
    CU_ASSERT(has_warned("NOT EXACT"));
    print(0, "end\n");
    CU_ASSERT(file_has("log", "mine 1 s\nend\n"));
    end();
}

/* The rank prints "took 1 s", and after `disturb` and a rollback "took 2 s". */
static void expect_both_versions(void (*disturb)(void), const char *expected)
{
    begin();
    redirect("log", O_APPEND);
    print(0, "same\ntook 1 s\nsame\n");
    show();
    disturb();
    roll_back(0, (cairn_output_position){0});
    print(0, "same\nsame\ntook 2 s\n");
    CU_ASSERT(ends_with_warning("/rank-000000"));
    CU_ASSERT(file_has("log", expected));
    end();
}

static void append_during_stop(void)
{
    append_foreign("same\n");
    redirect("log", O_APPEND);
}

static int neighbour = -1;

static void open_for_neighbour(void)
{
    neighbour = open(log_path, O_WRONLY | O_APPEND);
}

static void a_file_that_others_append_to_is_not_shortened(void)
{
    expect_both_versions(append_during_stop, "same\ntook 1 s\nsame\nsame\ntook 2 s\n");
    expect_both_versions(open_for_neighbour, "same\ntook 1 s\nsame\ntook 2 s\n"); /* it has yet to write */
    cairn_close(&neighbour);

    begin();
    redirect("log", O_APPEND);
    print(0, "took 10 s\n");
    show();
    neighbour = open(log_path, O_RDONLY); /* a viewer is no obstacle */
    roll_back(0, (cairn_output_position){0});
    print(0, "took 2 s\n");
    CU_ASSERT(file_has("log", "took 2 s\n"));
    cairn_close(&neighbour);
    end();
}

static void a_log_is_known_by_the_id_in_its_name(void)
{
    static const char *const shared[] = {"all.log", "all-70.log", "task-3.log", "run-700_3"};
    static const char *const own[] = {"slurm-70_3.out", "70-003"};

    begin();
    CU_ASSERT(setenv("SLURM_JOB_ID", "70", 1) == 0 && setenv("SLURM_ARRAY_JOB_ID", "70", 1) == 0 &&
              setenv("SLURM_ARRAY_TASK_ID", "3", 1) == 0);
    for (size_t i = 0; i < sizeof shared / sizeof *shared; i++) {
        redirect(shared[i], O_APPEND);
        CU_ASSERT(cairn_neighbours_may_append(console.out));
        redirect(own[i % 2], O_APPEND);
        CU_ASSERT_FALSE(cairn_neighbours_may_append(console.out));
    }
    CU_ASSERT(unsetenv("SLURM_JOB_ID") == 0 && unsetenv("SLURM_ARRAY_JOB_ID") == 0 &&
              unsetenv("SLURM_ARRAY_TASK_ID") == 0);
    end();
}

static void any_file_gets_all_output_in_its_order(void)
{
    static const char all[] = "b\na\nbb\nc\naa\n";

    begin();
    print(1, "b\n");
    print(0, "a\n");
    CU_ASSERT(shows("b\na\n"));
    redirect("log", O_TRUNC);
    print(1, "bb\n");
    print(2, "c\n");
    show();
    print(0, "aa\n");
    CU_ASSERT(file_has("log", all));
    for (int i = 0; i < 4; i++) {
        const char *const name = i < 2 ? "log" : "other";

        redirect(name, i % 2 == 0 ? O_TRUNC : O_APPEND);
        print(2, "");
        CU_ASSERT(file_has(name, all));
    }
    CU_ASSERT_EQUAL(truncate(log_path, strlen("b\na\n")), 0);
    redirect("other", O_APPEND);
    CU_ASSERT_STRING_EQUAL(last_words(), "");
    CU_ASSERT(file_has("other", all));

    print(1, "later\n");
    show();
    redirect("log", O_APPEND); /* it has all but that line */
    CU_ASSERT_STRING_EQUAL(last_words(), "");
    CU_ASSERT(file_has("log", "b\na\nbb\nc\naa\nlater\n"));
    end();
}

static void a_failed_attempt_stays_only_without_a_snapshot(void)
{
    for (int is_other = 0; is_other < 2; is_other++) {
        begin_file();
        print(0, "ERROR\n");
        show();
        cairn_output_allow_repeats(output, is_other);
        redirect("log", O_APPEND);
        roll_back(0, (cairn_output_position){0});
        print(0, "result\n");
        CU_ASSERT(file_has("log", is_other ? "ERROR\nresult\n" : "result\n"));
        CU_ASSERT_STRING_EQUAL(last_words(), "");
        end();
    }
}

static void incomplete_lines_come_last(void)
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

static void incomplete_lines_wait_for_a_moment(void)
{
    begin();
    print(0, "working");
    CU_ASSERT(shows(""));
    now += 1;
    CU_ASSERT(shows("working"));
    print(1, "one\n");
    for (int i = 0; i < 2; i++) {
        now += 1.5;
        print(0, ".");
        CU_ASSERT(shows(i == 0 ? "." : ".one\n"));
    }
    end();

    begin();
    options.ranks = 1;
    replace_supervisor();
    print(0, "a\nvalue? ");
    CU_ASSERT(shows("a\nvalue? "));
    end();
}

static void a_shared_file_gets_whole_lines(void)
{
    char buffer[4097] = "";

    begin();
    redirect("log", O_APPEND);
    print(1, memset(buffer, 'x', sizeof buffer - 1));
    print(0, "alone");
    show();
    now += 60;
    CU_ASSERT(file_has("log", "alone"));
    print(0, "\n");
    show();
    append_foreign("other\n");
    print(0, "half");
    show();
    now += 60;
    CU_ASSERT(file_has("log", "alone\nother\n"));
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
    cairn_output_allow_repeats(output, false);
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
    CU_ASSERT(shows("d\n"));

    damage(RUNDIR_PIECES);
    redirect("log", O_TRUNC);
    CU_ASSERT_STRING_EQUAL(last_words(), "");
    CU_ASSERT(file_has("log", "a\nb\nc\nd\n"));
    end();
}

/* Prints a line while no record of it can be written. */
static void print_on_full_disk(void)
{
    static const cairn_rundir_entry records[] = {RUNDIR_SHOWN, RUNDIR_BATCH};
    char paths[2][CAIRN_PATH_BYTES];

    for (size_t i = 0; i < 2; i++) {
        (void)cairn_rundir_child(paths[i], directory, records[i], 0, NULL);
        (void)unlink(paths[i]);
        CU_ASSERT_EQUAL(symlink("/dev/full", paths[i]), 0);
    }
    print(0, "a\n");
    show();
    (void)unlink(paths[0]);
    (void)unlink(paths[1]);
}

static void output_without_a_record_is_not_repeated_in_silence(void)
{
    begin();
    print_on_full_disk();
    replace_supervisor();
    CU_ASSERT(has_warned("NOT EXACT"));
    end();

    begin_file();
    print_on_full_disk();
    CU_ASSERT(refuses_to_append());
    redirect("log", O_TRUNC);
    CU_ASSERT(strstr(last_words(), "NOT EXACT") == NULL);
    CU_ASSERT(file_has("log", "a\n"));
    redirect("log", O_APPEND);
    end();
}

static void damage_to_durable_output_is_reported(void)
{
    cairn_output_file file = {0};

    begin_file();
    print(0, "a line that is longer than the place of the damage\n");
    show();
    (void)cairn_path_format(file.directory, NULL, "%s", directory);
    cairn_output_note_synced(&file, written[0]);
    print(0, "not yet durable\n");
    CU_ASSERT_EQUAL(cairn_output_check_ranks(directory, NULL), CAIRN_OK);
    damage(RUNDIR_RANK_OUTPUT);
    CU_ASSERT_EQUAL(cairn_output_check_ranks(directory, NULL), CAIRN_E_CORRUPT);
    redirect("log", O_TRUNC);
    CU_ASSERT(has_warned("rank-000000, the output of rank 0 so far, is missing, shortened or damaged"));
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

/* Like another host's change on NFS, this shows only when the file is opened. */
static void replace_rank_file(uint32_t rank, const char *text)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, directory, RUNDIR_RANK_OUTPUT, rank, NULL);
    CU_ASSERT_EQUAL(unlink(path), 0);
    print(rank, text);
}

static void only_the_file_of_a_near_rank_stays_open(void)
{
    const char far[] = CAIRN_OUTPUT_NOTICE "0\n";

    begin();
    print(0, "a\n");
    print(1, "b\n");
    CU_ASSERT(shows("a\nb\n"));
    replace_rank_file(0, "c\n");
    replace_rank_file(1, "d\n");
    CU_ASSERT(shows("d\n"));
    cairn_output_take_notices(output, far, strlen(far));
    CU_ASSERT(shows("c\n"));
    print(0, "e\n");
    CU_ASSERT(shows("e\n"));
    replace_rank_file(0, "f\n");
    CU_ASSERT_EQUAL(cairn_output_enter(output, CAIRN_OUTPUT_PAUSED, NULL), CAIRN_OK); /* the launch has ended */
    CU_ASSERT(shows("f\n"));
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
    CU_ASSERT_EQUAL_FATAL(pipe2(ends, O_NONBLOCK), 0);
    reader = ends[0];
    console.out = ends[1];
    options.is_resume = true;
    replace_supervisor();
    show_rest(CAIRN_OUTPUT_PAUSED);
    CU_ASSERT(shows((const char *)all.data + bytes));
    free(first);
    free(all.data);
    end();
}

static void binary_data_that_differs_is_inexact(void)
{
    begin();
    print(0, "\1\n5;\n");
    CU_ASSERT(shows("\1\n5;\n"));
    roll_back(0, (cairn_output_position){0});
    print(0, "\1\n6;\n");
    CU_ASSERT(shows(""));
    CU_ASSERT_EQUAL(cairn_output_sync(output, &console, NULL), CAIRN_OK);
    replace_supervisor();
    CU_ASSERT(ends_with_warning("/rank-000000"));
    redirect("log", O_TRUNC);
    CU_ASSERT_STRING_EQUAL(last_words(), "");
    CU_ASSERT(file_has("log", "\1\n6;\n"));
    end();
}

/* A program may be linked with the libcairn of such a release. */
static void positions_of_earlier_releases_are_no_difference(void)
{
    const cairn_output_position old = {.bytes = 2, .lines = 1, .hash = 'a'};

    begin();
    print(0, "a\nb\n");
    CU_ASSERT(shows("a\nb\n"));
    roll_back(0, old);
    print(0, "b\nc\n");
    CU_ASSERT(shows("c\n"));
    CU_ASSERT_STRING_EQUAL(last_words(), "");
    roll_back(0, old);
    print(0, "b\nd\n");
    CU_ASSERT(ends_with_warning("/rank-000000"));
    end();
}

static void the_hash_does_not_depend_on_the_pieces(void)
{
    char text[1500];
    cairn_output_position whole = {0};

    for (size_t i = 0; i < sizeof text; i++) {
        text[i] = (char)(i < 500 ? '\n' : i < 1000 ? 0xff : i * 37);
        cairn_output_advance(&whole, &text[i], 1);
    }
    for (size_t at = 0; at <= sizeof text; at++) {
        cairn_output_position split = {0};

        cairn_output_advance(&split, text, at);
        cairn_output_advance(&split, text + at, sizeof text - at);
        CU_ASSERT_EQUAL(memcmp(&split, &whole, sizeof whole), 0);
    }
}

/* Both streams have one destination, so there is nothing beside `directory`. */
static void begin_step(cairn_stream_options streams)
{
    begin();
    cairn_close(&console.err);
    console.err = dup(console.out);
    options =
        (cairn_run_options){.ranks = RANKS, .kind = cairn_script_step, .step = 1, .dir = directory, .streams = streams};
    replace_supervisor();
    cairn_close(&console.err);
    console.err = memfd_create("err", 0);
}

static void a_step_keeps_its_exact_output(void)
{
    begin_step((cairn_stream_options){.label = {"%t: "}});
    print(1, "took 1 s\n");
    print(0, "zero\n");
    CU_ASSERT(shows("1: took 1 s\n0: zero\n"));
    roll_back(1, (cairn_output_position){0});
    print(1, "took 10 s\nhalf");
    CU_ASSERT_STRING_EQUAL(last_words(), ""); /* the script's supervisor reports it */
    CU_ASSERT(file_has("exact-stdout", "1: took 10 s\n0: zero\n1: half"));
    end();
}

static void a_step_shows_prompts_while_its_input_is_open(void)
{
    begin_step((cairn_stream_options){.label = {"%2t%%: "}});
    print(1, "a\nvalue? ");
    CU_ASSERT(shows(" 1%: a\n 1%: value? "));
    (void)close(open_file(RUNDIR_STEP_INPUT_END, 0));
    print(1, "ok\n1 of 2");
    CU_ASSERT(shows("ok\n"));
    const cairn_output_position snapshot = written[1];
    print(1, "; 2 of 2, 9.5 s");
    show_rest(CAIRN_OUTPUT_PAUSED);
    roll_back(1, snapshot);
    print(1, "; 2 of 2, 10.5 s");
    show_rest(CAIRN_OUTPUT_ENDED);
    CU_ASSERT(shows(" 1%: 1 of 2; 2 of 2, 10.5 s"));
    CU_ASSERT_STRING_EQUAL(take(console.err), "");
    end();
}

static void a_bar_is_shown_and_holds_up_nobody(void)
{
    begin_step((cairn_stream_options){0});
    (void)close(open_file(RUNDIR_STEP_INPUT_END, 0));
    print(1, "a line of DOS\r");
    CU_ASSERT(shows(""));
    print(1, "\n\r1 of 2");
    CU_ASSERT(shows("a line of DOS\r\n\r1 of 2"));
    print(0, "other\n");
    CU_ASSERT(shows("other\n"));
    print(1, "\r2 of 2");
    CU_ASSERT(shows("\r2 of 2"));
    end();
}

static void begin_with_files(const char *name)
{
    static char pattern[CAIRN_PATH_BYTES];

    begin();
    (void)cairn_path_join(pattern, directory, name);
    options = (cairn_run_options){
        .ranks = RANKS, .kind = cairn_script_step, .step = 1, .dir = directory, .streams.file = {pattern, pattern}};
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

/* The sample has no readers, so its pieces must stand in for them. */
static void stored_pieces_are_read(void)
{
    static const char sample[] = CAIRN_SAMPLES "/pieces/.";
    const cairn_child copy = {.argv = CAIRN_ARGV("cp", "-R", sample, directory)};
    char path[CAIRN_PATH_BYTES];
    cairn_output_file_record record;

    begin();
    CU_ASSERT_EQUAL_FATAL(cairn_child_run(&copy, true, 0, NULL, NULL), 0);
    CU_ASSERT_EQUAL(chmod(cairn_path_join(path, directory, "file.json"), 0600), 0);
    cairn_output_file_recall(path, &record);
    CU_ASSERT_STRING_EQUAL(record.path, "log");
    redirect("log", O_APPEND);
    print(0, "first\nsecond\n");
    CU_ASSERT(file_has("log", "first\nsecond\n"));
    CU_ASSERT_STRING_EQUAL(last_words(), "");
    CU_ASSERT_EQUAL(truncate(cairn_path_join(path, directory, "rank-000000"), 1), 0);
    CU_ASSERT_EQUAL(cairn_output_check_ranks(directory, NULL), CAIRN_E_CORRUPT);
    end();
}

static void a_stored_start_is_read(void)
{
    const cairn_output_position start = cairn_output_read_start(CAIRN_SAMPLES "/dropped", 0);

    CU_ASSERT_EQUAL(start.bytes, 1757184);
    CU_ASSERT_EQUAL(cairn_output_lines(&start), 1757184 / 2);
    CU_ASSERT_EQUAL(cairn_output_read_start(CAIRN_SAMPLES "/pieces", 0).bytes, 0);
}

static void a_stored_direct_record_is_read(void)
{
    static const char sample[] = CAIRN_SAMPLES "/direct";
    const cairn_child copy = {.argv = CAIRN_ARGV("cp", sample, directory)};
    const cairn_direct_event message = {CAIRN_DIRECT_MESSAGE, .message = {10, 5}};
    cairn_direct record;

    begin();
    CU_ASSERT_EQUAL_FATAL(cairn_child_run(&copy, true, 0, NULL, NULL), 0);
    CU_ASSERT_EQUAL(cairn_direct_open(&record, directory, false, NULL), CAIRN_OK);
    CU_ASSERT(record.file.base == 2 && record.has[CAIRN_DIRECT_TAKEN_OVER]);
    CU_ASSERT_EQUAL(cairn_direct_add(&record, message, NULL), CAIRN_OK);
    CU_ASSERT(cairn_direct_locate(&record, 9).bytes == 1 && cairn_direct_locate(&record, 10).offset == 15);
    CU_ASSERT(cairn_direct_place_of(&record, 12) == 10 && cairn_direct_place_of(&record, 16) == 11);
    CU_ASSERT_EQUAL(cairn_direct_add(&record, (cairn_direct_event){.kind = CAIRN_DIRECT_OFFERED}, NULL), CAIRN_OK);
    CU_ASSERT(cairn_direct_is_on(&record) && !cairn_direct_is_first(&record) && record.message_count == 1);
    CU_ASSERT_EQUAL(cairn_direct_add(&record, (cairn_direct_event){CAIRN_DIRECT_SHORTENED, .cut = {10, 10}}, NULL),
                    CAIRN_OK);
    CU_ASSERT_EQUAL(record.message_count, 0);
    cairn_direct_close(&record);
    damage(RUNDIR_DIRECT);
    CU_ASSERT_EQUAL(cairn_direct_open(&record, directory, false, NULL), CAIRN_E_CORRUPT);
    cairn_direct_close(&record);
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
        (void)snprintf(text, sizeof text, "%u %llu ", rank, (unsigned long long)cairn_output_lines(&written[rank]));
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
    return lines[0] >= cairn_output_lines(&written[0]) && lines[1] >= cairn_output_lines(&written[1]) &&
           lines[2] >= cairn_output_lines(&written[2]);
}

/* Whether the file has the lines of each rank's file, and no others. */
static bool is_exact(void)
{
    char *text = NULL;
    cairn_output_position found[RANKS] = {{0}};
    bool is_same = cairn_file_read(log_path, SIZE_MAX, &text, NULL, NULL) == CAIRN_OK;

    for (const char *line = text; is_same && *line != '\0'; line = strchr(line, '\n') + 1) {
        cairn_output_advance(&found[(unsigned)(*line - '0') % RANKS], line, strcspn(line, "\n") + 1);
    }
    for (uint32_t rank = 0; rank < RANKS; rank++) {
        is_same = is_same && cairn_output_is_same(&found[rank], &written[rank]);
    }
    free(text);
    return is_same;
}

/* The supervisor looks rarely, so it misses rollbacks, also those to older snapshots. */
static void play_history(bool is_file)
{
    cairn_output_position snapshots[200][RANKS] = {{{0}}};
    unsigned newest = 0;

    for (int step = 0; step < 199; step++) {
        const unsigned choice = below(100);

        if (choice < 72) {
            print_half(below(RANKS));
        } else if (choice < 82) {
            memcpy(snapshots[++newest], written, sizeof written);
        } else if (choice < 88) {
            newest -= newest > 0 && below(2) == 0;
            for (uint32_t rank = 0; rank < RANKS; rank++) {
                roll_back(rank, snapshots[newest][rank]);
            }
        } else if (choice < 97) {
            show();
        } else if (is_file) {
            redirect(below(3) == 0 ? "other" : "log", below(3) == 0 ? O_TRUNC : O_APPEND);
        } else {
            replace_supervisor();
        }
    }
}

static void random_histories(void)
{
    for (int round = 0; round < unit_rounds(100); round++) {
        begin();
        play_history(false);
        show_rest(CAIRN_OUTPUT_PAUSED);
        CU_ASSERT(has_each_line_once(cairn_pack_string(&piped)));
        CU_ASSERT_STRING_EQUAL(take(console.err), "");
        end();

        begin_file();
        play_history(true);
        for (uint32_t rank = 0; rank < RANKS; rank++) {
            if (written[rank].column > 0) {
                print_half(rank);
            }
        }
        CU_ASSERT_STRING_EQUAL(last_words(), "");
        CU_ASSERT(is_exact());
        end();
    }
}

UNIT_MAIN("output", {"a difference in a pipe", a_pipe_is_told_of_a_difference_once_at_the_end},
          {"a difference in a file", a_file_is_corrected}, {"text of others", text_of_others_is_never_lost},
          {"a shared file", a_file_that_others_append_to_is_not_shortened},
          {"a job's own log", a_log_is_known_by_the_id_in_its_name},
          {"another file", any_file_gets_all_output_in_its_order},
          {"a failed attempt", a_failed_attempt_stays_only_without_a_snapshot},
          {"incomplete lines", incomplete_lines_come_last}, {"prompts and dots", incomplete_lines_wait_for_a_moment},
          {"whole lines in a shared file", a_shared_file_gets_whole_lines},
          {"a long line", a_long_line_holds_other_ranks_back_for_a_while},
          {"a line shown in part", a_line_that_was_shown_in_part_continues},
          {"a failed program", a_failed_program_repeats_its_message}, {"damaged records", damaged_records_lose_nothing},
          {"damaged output", damage_to_durable_output_is_reported},
          {"the launcher's output", other_output_of_the_launcher_is_passed_on},
          {"a near rank", only_the_file_of_a_near_rank_stays_open},
          {"a slow or lost reader", a_slow_or_lost_reader_loses_nothing},
          {"no record", output_without_a_record_is_not_repeated_in_silence},
          {"binary data", binary_data_that_differs_is_inexact},
          {"old positions", positions_of_earlier_releases_are_no_difference},
          {"the hash", the_hash_does_not_depend_on_the_pieces},
          {"a step's exact output", a_step_keeps_its_exact_output},
          {"prompts and labels", a_step_shows_prompts_while_its_input_is_open},
          {"a progress bar", a_bar_is_shown_and_holds_up_nobody}, {"files of a step", a_step_may_have_files_of_its_own},
          {"stored formats", stored_formats_are_read}, {"stored pieces", stored_pieces_are_read},
          {"a stored start", a_stored_start_is_read},
          {"a stored record of direct output", a_stored_direct_record_is_read}, {"random histories", random_histories})
