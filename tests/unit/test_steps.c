/* The files between a job script and its steps. */
#include "foundation/os/child.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/floor.h"
#include "foundation/rundir/steps/step.h"
#include "support/unit.h"

#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#define PROCESSES 4
#define EACH      25

static char dir[CAIRN_PATH_BYTES];
static char step[CAIRN_PATH_BYTES];

static void make_dir(void)
{
    (void)cairn_path_join(dir, getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/tmp", "cairn-steps-XXXXXX");
    CU_ASSERT_PTR_NOT_NULL_FATAL(mkdtemp(dir));
    (void)cairn_rundir_numbered(step, dir, RUNDIR_STEP, 1, NULL);
}

static void copy_samples(void)
{
    make_dir();
    (void)umask(S_IWGRP | S_IWOTH); /* a request that others can write is refused */
    const cairn_child copy = {.argv = CAIRN_ARGV("cp", "-R", CAIRN_SAMPLES "/steps", CAIRN_SAMPLES "/floor", dir)};
    CU_ASSERT_EQUAL_FATAL(cairn_child_run(&copy, true, 0, NULL, NULL), 0);
}

static void replace(cairn_rundir_entry entry, const char *text)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, step, entry, 1, NULL);
    CU_ASSERT_EQUAL(cairn_replace_file(path, text, strlen(text), NULL), CAIRN_OK);
}

static void reads_the_samples(void)
{
    uint64_t number = 0;
    int value = 0;

    copy_samples();
    for (int round = 0; round < 2; round++) { /* the second time as it is written now */
        cairn_step_request request;

        CU_ASSERT_EQUAL_FATAL(cairn_step_request_read(step, &request, NULL), CAIRN_OK);
        CU_ASSERT(request.arguments.count == 5 && strcmp(request.arguments.items[4], "\377a") == 0);
        CU_ASSERT(request.environment.count == 2 && request.limits.count == 2 && request.umask == 022);
        CU_ASSERT(request.merges_errors == 1 && strcmp(request.workdir, "/scratch/case") == 0);
        CU_ASSERT_EQUAL(cairn_step_request_write(step, &request, NULL), CAIRN_OK);
        cairn_step_request_free(&request);
    }
    CU_ASSERT(cairn_step_result_read(step, &value, NULL) == CAIRN_OK && value == 3);
    CU_ASSERT(cairn_step_signal_read(step, 1, &value, NULL) == CAIRN_OK && value == SIGTERM);
    CU_ASSERT_EQUAL(cairn_step_signal_read(step, 2, &value, NULL), CAIRN_E_NOT_FOUND);
    CU_ASSERT(cairn_floor_read(dir, &number, NULL) == CAIRN_OK && number == 7);
    (void)cairn_remove_tree(dir, NULL);
}

static cairn_status read_request(const char *text)
{
    cairn_step_request request;

    replace(RUNDIR_STEP_REQUEST, text);
    const cairn_status status = cairn_step_request_read(step, &request, NULL);
    cairn_step_request_free(&request);
    return status;
}

static cairn_status read_result(const char *text)
{
    replace(RUNDIR_STEP_RESULT, text);
    return cairn_step_result_read(step, &(int){0}, NULL);
}

static void refuses_damage_and_newer_versions(void)
{
    copy_samples();
    CU_ASSERT_EQUAL(read_request("{\"format\":2}"), CAIRN_E_VERSION);
    CU_ASSERT_EQUAL(read_request("{\"format\":1}"), CAIRN_E_CORRUPT);
    CU_ASSERT_EQUAL(read_result("cairn-result 2 done\n"), CAIRN_E_VERSION);
    CU_ASSERT_EQUAL(read_result(""), CAIRN_E_CORRUPT);
    CU_ASSERT_EQUAL(read_result("cairn-result 1 status 1"), CAIRN_E_CORRUPT);
    CU_ASSERT_EQUAL(read_result("cairn-result 1 status 256\n"), CAIRN_E_CORRUPT);
    (void)cairn_remove_tree(dir, NULL);
}

static bool create_steps(void)
{
    uint64_t number = 0;
    bool is_ok = true;

    for (int i = 0; i < EACH && is_ok; i++) {
        is_ok = cairn_step_create(dir, &number, NULL) == CAIRN_OK && cairn_floor_raise(dir, number, NULL) == CAIRN_OK;
    }
    return is_ok;
}

static void serves_several_processes(void)
{
    pid_t children[PROCESSES];
    uint64_t number = 1;

    make_dir();
    CU_ASSERT(cairn_floor_read(dir, &number, NULL) == CAIRN_OK && number == 0);
    for (int i = 0; i < PROCESSES; i++) {
        if ((children[i] = cairn_fork(SIGKILL)) == 0) {
            _exit(create_steps() ? 0 : 1);
        }
    }
    for (int i = 0; i < PROCESSES; i++) {
        CU_ASSERT_EQUAL(cairn_child_wait(children[i]), 0);
    }
    CU_ASSERT_EQUAL(cairn_floor_raise(dir, 2, NULL), CAIRN_OK);
    CU_ASSERT(cairn_floor_read(dir, &number, NULL) == CAIRN_OK && number == (uint64_t)PROCESSES * EACH);
    CU_ASSERT(cairn_step_create(dir, &number, NULL) == CAIRN_OK && number == (PROCESSES * EACH) + 1);
    (void)cairn_remove_tree(dir, NULL);
}

UNIT_MAIN("steps", {"reads the samples", reads_the_samples},
          {"refuses damage and newer versions", refuses_damage_and_newer_versions},
          {"serves several processes", serves_several_processes})
