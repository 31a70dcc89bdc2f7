/* The small files of DIR that have checksums: no flipped bit and no truncation changes what is read
 * from their samples. */
#include "command/cli/sbatch/fields.h"
#include "command/supervisor/check/parts.h"
#include "foundation/os/child.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/rundir/steps/step.h"
#include "foundation/rundir/steps/streams.h"
#include "foundation/rundir/steps/task.h"
#include "foundation/rundir/sums.h"
#include "foundation/rundir/workdir.h"
#include "support/unit.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

typedef enum outcome { RIGHT, REFUSED, WRONG } outcome;

static const char samples[] = CAIRN_SAMPLES "/checked/.";
static char dir[CAIRN_PATH_BYTES];

static outcome judge(cairn_status status, bool is_right)
{
    return status != CAIRN_OK ? REFUSED : is_right ? RIGHT : WRONG;
}

static outcome read_record(void)
{
    cairn_run_record *r = NULL;
    const cairn_status status = cairn_run_record_read(dir, &r, NULL);
    const bool is_right = r != NULL && strcmp(r->run, "0123456789abcdef") == 0 && !r->finished && r->launches == 2 &&
                          r->transparent == 1 && r->script && r->argument_count == 1 &&
                          strcmp(r->arguments[0], "job.sh") == 0;

    cairn_run_record_free(r);
    return judge(status, is_right);
}

static outcome read_result(void)
{
    int value = 0;
    const cairn_status status = cairn_step_result_read(dir, &value, NULL);

    return judge(status, value == 3);
}

static outcome read_signal(void)
{
    int value = 0;
    const cairn_status status = cairn_step_signal_read(dir, 1, &value, NULL);

    return judge(status, value == SIGTERM);
}

static outcome read_layout(void)
{
    cairn_stream_layout layout = {0};
    const cairn_status status = cairn_stream_layout_read(dir, &layout, NULL);

    return judge(status,
                 layout.errors == CAIRN_ERRORS_APART && layout.input == CAIRN_INPUT_ONE && layout.input_rank == 12);
}

static outcome read_tasks(void)
{
    char path[CAIRN_PATH_BYTES];
    cairn_step_task both = {0};
    uint32_t count = 0;
    cairn_status status = cairn_task_read(cairn_path_join(path, dir, "table"), 0, &both, &count, NULL);

    status = status == CAIRN_OK ? cairn_task_read(path, 1, &both, NULL, NULL) : status;
    const bool is_right = count == 2 && both.count == 3 && strcmp(both.items[0], "hstone") == 0 &&
                          strcmp(both.items[1], "hmoss") == 0 && strcmp(both.items[2], "asolver") == 0;

    cairn_strings_free(&both);
    return judge(status, is_right);
}

static outcome read_workdir(void)
{
    cairn_workdir w;
    const cairn_status status = cairn_workdir_read(dir, &w, NULL);
    const bool is_right = strcmp(w.place, "/scratch/case") == 0 && strcmp(w.dir, "/scratch/case/D") == 0 &&
                          strcmp(w.original, "/home/case/D") == 0 && w.id.inode == 12 && w.id.born_ns == 34 &&
                          w.moves == 1 && w.copy == 56 && w.twin_launch == 0 && w.names.count == 1 &&
                          strcmp(cairn_workdir_name(&w), "/home/case") == 0;

    cairn_workdir_free(&w);
    return judge(status, is_right);
}

static outcome read_submission(void)
{
    batch_submission submission = {0};
    const cairn_status status = FIELDS_READ(dir, &submission, NULL);
    const bool is_right = fields_equal(cairn_strings_find(&submission.common.unknown, "job"), "job=41") &&
                          submission.script.count == 1 && strcmp(submission.script.items[0], "mpirun solver") == 0;

    FIELDS_FREE(&submission);
    return judge(status, is_right);
}

/* The script has read the first of the two lines of its step. */
static outcome read_output(void)
{
    const cairn_run_record record = {.run = "0123456789abcdef", .launches = 2};
    checked_part script = {.dir = dir, .record = &record};
    cairn_check check = {.dir = dir};
    char path[CAIRN_PATH_BYTES];
    char *state = NULL;
    size_t bytes = 0;
    char text[16] = "";

    CU_ASSERT_EQUAL(cairn_file_read(CAIRN_SAMPLES "/checked/awaited", SIZE_MAX, &state, &bytes, NULL), CAIRN_OK);
    CU_ASSERT(cairn_awaited_unpack(state, bytes, &script.awaited) && script.awaited.step_count == 3);
    const cairn_awaited_step *const step = cairn_awaited_find(&script.awaited, 2);

    CU_ASSERT(step != NULL && step->is_requested == 1 && step->offsets[0] == 4 && step->offsets[1] == 0);
    CU_ASSERT(check_inventory(&check, &script));
    (void)cairn_file_read_start(cairn_path_join(path, dir, "stdout"), text, sizeof text);
    const outcome result = judge(check.status, strcmp(text + 4, "two\n") == 0);

    cairn_check_free(&check);
    free(script.awaited.steps);
    free(state);
    return result;
}

/* The same after a kill, which leaves no inventory. */
static outcome read_summed_output(void)
{
    char path[CAIRN_PATH_BYTES];
    char text[16] = "";

    (void)cairn_file_read_start(cairn_path_join(path, dir, "stdout"), text, sizeof text);
    return judge(cairn_sums_check(path, 4, NULL), strcmp(text + 4, "two\n") == 0);
}

/* Damage to the checksums themselves must not cost the run. */
static outcome read_sums(void)
{
    return read_summed_output() == RIGHT ? RIGHT : WRONG;
}

static void damage(const char *name, outcome (*read_it)(void))
{
    char path[CAIRN_PATH_BYTES];
    char *data = NULL;
    size_t bytes = 0;

    (void)cairn_path_join(dir, getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/tmp", "cairn-checked-XXXXXX");
    CU_ASSERT_PTR_NOT_NULL_FATAL(mkdtemp(dir));
    const cairn_child copy = {.argv = CAIRN_ARGV("cp", "-R", samples, dir)};

    CU_ASSERT_EQUAL_FATAL(cairn_child_run(&copy, true, 0, NULL, NULL), 0);
    CU_ASSERT_EQUAL(read_it(), RIGHT);
    CU_ASSERT_EQUAL(cairn_file_read(cairn_path_join(path, dir, name), SIZE_MAX, &data, &bytes, NULL), CAIRN_OK);
    int fd = open(path, O_WRONLY | O_CLOEXEC);

    for (size_t at = bytes; at-- > 0;) {
        for (int bit = 0; bit <= 8; bit++) { /* the last round restores the byte */
            const uint8_t byte = (uint8_t)((uint8_t)data[at] ^ 1U << bit);

            CU_ASSERT(pwrite(fd, &byte, 1, (off_t)at) == 1 && read_it() != WRONG);
        }
    }
    for (size_t size = bytes; size-- > 0;) {
        CU_ASSERT(ftruncate(fd, (off_t)size) == 0 && read_it() != WRONG);
    }
    cairn_close(&fd);
    free(data);
    (void)cairn_remove_tree(dir, NULL);
}

static void survives_damage(void)
{
    (void)umask(S_IWGRP | S_IWOTH); /* a submission that others can write is refused */
    damage("batch/submission", read_submission);
    damage("run.json", read_record);
    damage("result", read_result);
    damage("signal-1", read_signal);
    damage("streams", read_layout);
    damage("table", read_tasks);
    damage("workdir", read_workdir);
    damage("stdout", read_output);
    damage("stdout", read_summed_output);
    damage("stdout.sums", read_sums);
}

/* Each writer continues the records of the one before. */
static void sums_of_a_growing_file(void)
{
    const off_t piece = 50000;
    char path[CAIRN_PATH_BYTES];
    cairn_sums sums = {0};

    (void)cairn_path_join(dir, getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/tmp", "cairn-checked-XXXXXX");
    CU_ASSERT_PTR_NOT_NULL_FATAL(mkdtemp(dir));
    int fd = open(cairn_path_join(path, dir, "stdout"), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    for (off_t end = piece; end <= 6 * piece; end += piece) {
        CU_ASSERT_EQUAL(pwrite(fd, "x", 1, end - 1), 1);
        cairn_sums_extend(&sums, fd, (uint64_t)end);
        CU_ASSERT_EQUAL(cairn_sums_check(path, 0, NULL), CAIRN_OK);
        if (end == 3 * piece) {
            cairn_sums_close(&sums);
        }
    }
    cairn_sums_close(&sums);
    for (off_t end = piece; end <= 6 * piece; end += piece) { /* the earlier damage has been read */
        CU_ASSERT_EQUAL(pwrite(fd, "y", 1, end - 1), 1);
        CU_ASSERT_EQUAL(cairn_sums_check(path, (uint64_t)end - 1, NULL), CAIRN_E_CORRUPT);
        CU_ASSERT_EQUAL(cairn_sums_check(path, (uint64_t)end + CAIRN_SUMS_BLOCK_BYTES, NULL), CAIRN_OK);
    }
    CU_ASSERT(unlink(path) == 0 && cairn_sums_check(path, 0, NULL) == CAIRN_E_CORRUPT);
    CU_ASSERT(cairn_sums_remove(path, NULL) == CAIRN_OK && cairn_sums_check(path, 0, NULL) == CAIRN_OK);
    cairn_close(&fd);
    (void)cairn_remove_tree(dir, NULL);
}

UNIT_MAIN("checked", {"no damage changes what is read", survives_damage},
          {"the checksums of a growing file", sums_of_a_growing_file})
