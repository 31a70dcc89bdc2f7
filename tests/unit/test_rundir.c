/* The paths of DIR, its holder, requests to stop, and reading the heartbeats of a launch. */
#include "foundation/base/array.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/rundir/heartbeat.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/stop_request.h"
#include "foundation/rundir/state.h"
#include "support/snapshots.h"
#include "support/unit.h"

#include <errno.h>

static char dir[CAIRN_PATH_BYTES];
static char path[CAIRN_PATH_BYTES];

static void begin(void)
{
    sample_folder(dir);
    CU_ASSERT_EQUAL(cairn_make_directories(cairn_path_join(path, dir, "status"), NULL), CAIRN_OK);
}

static void put(const char *name, const char *text)
{
    CU_ASSERT_EQUAL(cairn_replace_file(cairn_path_join(path, dir, name), text, strlen(text), NULL), CAIRN_OK);
}

static bool exists(const char *name)
{
    return access(cairn_path_join(path, dir, name), F_OK) == 0;
}

static void numbers_are_padded(void)
{
    CU_ASSERT_EQUAL(cairn_rundir_path(path, "D", RUNDIR_RECORD, NULL), CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(path, "D/run.json");
    CU_ASSERT_EQUAL(cairn_rundir_numbered(path, "D", RUNDIR_KILLED, 0, NULL), CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(path, "D/status/killed-0");
    CU_ASSERT_EQUAL(cairn_rundir_numbered(path, "D", RUNDIR_SNAPSHOT, 1234567, NULL), CAIRN_OK);
    CU_ASSERT_EQUAL(cairn_rundir_child(path, path, RUNDIR_PART, 3, NULL), CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(path, "D/snapshots/1234567/process-000003.h5");
}

/* The buffers of paths.c hold every row of the table with the largest number. */
static void every_name_fits_and_matches(void)
{
    static const char *const patterns[] = {
#define ENTRY(id, pattern)     [id] = (pattern),
#define TRANSIENT(id, pattern) [id] = (pattern),
#include "foundation/rundir/paths.def"
    };

    for (cairn_rundir_entry entry = 0; entry < CAIRN_COUNT_OF(patterns); entry++) {
        char name[CAIRN_RUNDIR_NAME_BYTES];
        const char *last = cairn_path_base(patterns[entry]);
        uint64_t number = 1;

        CU_ASSERT_TRUE(strlen(last) + 20 < sizeof name && strlen(patterns[entry]) + 20 < 2 * sizeof name);
        CU_ASSERT_TRUE(cairn_rundir_match(cairn_rundir_name(name, entry, UINT64_MAX), entry, &number));
        CU_ASSERT_EQUAL(number, strchr(last, '#') != NULL ? UINT64_MAX : 0);
        for (cairn_rundir_entry other = 0; other < entry; other++) {
            CU_ASSERT_STRING_NOT_EQUAL(patterns[entry], patterns[other]);
        }
    }
}

static void only_exact_names_match(void)
{
    static const char *const others[] = {"",
                                         "process-",
                                         "process-3.h5",
                                         "process-0000003.h5",
                                         "process-+00003.h5",
                                         "process-000003.h5.tmp",
                                         "process-18446744073709551616.h5"};

    for (size_t i = 0; i < CAIRN_COUNT_OF(others); i++) {
        CU_ASSERT_FALSE(cairn_rundir_match(others[i], RUNDIR_PART, NULL));
    }
}

static void a_long_path_names_no_file(void)
{
    char long_dir[CAIRN_PATH_BYTES - 5] = "";
    cairn_error error = {0};

    memset(long_dir, '/', sizeof long_dir - 1); /* any cut of this exists */
    CU_ASSERT_EQUAL(cairn_rundir_path(path, long_dir, RUNDIR_LOCK, NULL), CAIRN_OK);
    CU_ASSERT_EQUAL(cairn_rundir_path(path, long_dir, RUNDIR_STATUS, &error), CAIRN_E_INVALID);
    CU_ASSERT_PTR_NOT_NULL(strstr(error.text, "too long"));
    CU_ASSERT_TRUE(access(path, F_OK) != 0 && errno == ENAMETOOLONG);
    (void)cairn_rundir_child(path, path, RUNDIR_HEARTBEATS, 0, NULL);
    CU_ASSERT_TRUE(access(path, F_OK) != 0 && errno == ENAMETOOLONG);
}

static void entries_are_listed_highest_first(void)
{
    uint64_t *numbers;
    size_t count;

    begin();
    put("coord-000002.sock", "");
    put("coord-1000000.sock", "");
    put("coord-000000.sock", "");
    put("coord-7.sock", "");
    CU_ASSERT_EQUAL(cairn_rundir_list(dir, RUNDIR_SOCKET, &numbers, &count, NULL), CAIRN_OK);
    CU_ASSERT_TRUE(count == 3 && numbers[0] == 1000000 && numbers[1] == 2 && numbers[2] == 0);
    free(numbers);
    CU_ASSERT_NOT_EQUAL(cairn_rundir_list(path, RUNDIR_SOCKET, &numbers, &count, NULL), CAIRN_OK); /* a file */
    sample_remove(dir);
    CU_ASSERT_TRUE(cairn_rundir_list(dir, RUNDIR_SOCKET, &numbers, &count, NULL) == CAIRN_OK && count == 0);
}

static void only_transient_files_are_cleared(void)
{
    begin();
    put("status/process-000001", "");
    put("status/wish", "");
    put("status/start-000001", "");
    put("status/process-notes", "");
    CU_ASSERT_TRUE(cairn_rundir_has(dir, RUNDIR_REQUEST));
    cairn_rundir_clear_status(dir);
    CU_ASSERT_FALSE(exists("status/process-000001") || cairn_rundir_has(dir, RUNDIR_REQUEST));
    CU_ASSERT_TRUE(exists("status/start-000001") && exists("status/process-notes"));
    sample_remove(dir);
}

static void the_holder_is_named_while_it_holds(void)
{
    cairn_rundir_holder holder;
    cairn_lock *lock = NULL;

    begin();
    CU_ASSERT_FALSE(cairn_rundir_is_held(dir, false, NULL) || exists("lock"));
    CU_ASSERT_EQUAL(cairn_lock_take(&lock, path, CAIRN_LOCK_DIR_TIMEOUT, NULL), CAIRN_OK);
    CU_ASSERT_TRUE(cairn_rundir_is_held(dir, false, &holder) && holder.pid == getpid() && holder.is_local);
    cairn_lock_release(lock);
    CU_ASSERT_FALSE(cairn_rundir_is_held(dir, false, &holder) || holder.pid != 0);
    sample_remove(dir);

    holder = cairn_rundir_holder_of("process 12 on another.host\nslurm job 7\n");
    CU_ASSERT_TRUE(holder.pid == 12 && !holder.is_local);
    CU_ASSERT_STRING_EQUAL(holder.text, "process 12 on another.host");
    CU_ASSERT_EQUAL(cairn_rundir_holder_of("process -1 on here").pid, 0);
    CU_ASSERT_EQUAL(cairn_rundir_holder_of("process 4294967295 on here").pid, 0);
}

static void requests_to_stop(void)
{
    char by[128];

    begin();
    CU_ASSERT_EQUAL(cairn_stop_read(dir, by, sizeof by), CAIRN_STOP_NONE);
    CU_ASSERT_EQUAL(cairn_stop_write(dir, CAIRN_STOP_YIELD, NULL), CAIRN_OK);
    CU_ASSERT_EQUAL(cairn_stop_read(dir, by, sizeof by), CAIRN_STOP_YIELD);
    CU_ASSERT_EQUAL(cairn_rundir_holder_of(by).pid, getpid());
    put("stop", "cairn-stop 1 stop by process 12 on stone at 2024-05-17T09:30:00Z\n");
    CU_ASSERT_EQUAL(cairn_stop_read(dir, by, sizeof by), CAIRN_STOP_FOR_GOOD);
    CU_ASSERT_STRING_EQUAL(by, "process 12 on stone");
    put("stop", "");
    CU_ASSERT_EQUAL(cairn_stop_read(dir, by, sizeof by), CAIRN_STOP_FOR_GOOD);
    CU_ASSERT_TRUE(cairn_stop_clear(dir) && !exists("stop"));
    put("stop", "the user's own file");
    CU_ASSERT_EQUAL(cairn_stop_read(dir, by, sizeof by), CAIRN_STOP_NONE);
    CU_ASSERT_TRUE(cairn_stop_clear(dir) && exists("stop"));
    sample_remove(dir);
}

static void probing_leaves_no_file(void)
{
    begin();
    CU_ASSERT_TRUE(cairn_heartbeat_probe(dir) == CAIRN_OK && !cairn_rundir_has(dir, RUNDIR_PROBE));
    sample_remove(dir);
    CU_ASSERT_EQUAL(cairn_heartbeat_probe(dir), CAIRN_E_NOT_FOUND);
}

UNIT_MAIN("rundir", {"padding", numbers_are_padded}, {"all names", every_name_fits_and_matches},
          {"exact names", only_exact_names_match}, {"long path", a_long_path_names_no_file},
          {"listing", entries_are_listed_highest_first}, {"clearing", only_transient_files_are_cleared},
          {"holder", the_holder_is_named_while_it_holds}, {"stop", requests_to_stop}, {"probe", probing_leaves_no_file})
