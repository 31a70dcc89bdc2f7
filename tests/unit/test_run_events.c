/* The record of a run's events, and what `cairn status` makes of it. */
#include "command/client/run_status.h"
#include "foundation/base/duration.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"
#include "foundation/rundir/event_log.h"
#include "foundation/rundir/paths.h"
#include "support/unit.h"

#include <math.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#define RUN   "0123456789abcdef"
#define BEGIN 4e9 /* the real heartbeat at the opening is outdated */

#define EVENT(kind_, seconds, ...)                                                                                     \
    (&(cairn_run_event){.kind = RUN_EVENT_##kind_, .time = BEGIN + (seconds), __VA_ARGS__})
#define ADD(...)                 cairn_event_log_add(&writer, EVENT(__VA_ARGS__))
#define ASSERT_NEAR(got, wanted) CU_ASSERT_DOUBLE_EQUAL(got, wanted, 0.01)

static char dir[CAIRN_PATH_BYTES];
static char path[CAIRN_PATH_BYTES];
static cairn_event_log writer;
static cairn_run_status status;

static void set_launches(uint32_t launches)
{
    const cairn_run_record record = {.run = RUN, .launches = launches};

    CU_ASSERT_EQUAL(cairn_run_record_write(dir, &record, NULL), CAIRN_OK);
}

static void reopen(void)
{
    cairn_event_log_close(&writer);
    CU_ASSERT_EQUAL(cairn_event_log_open(&writer, dir, RUN, NULL, NULL), CAIRN_OK);
}

static void begin(void)
{
    const char *const parent = getenv("TMPDIR");

    (void)cairn_path_format(dir, NULL, "%s/cairn-events-XXXXXX", parent != NULL ? parent : "/tmp");
    CU_ASSERT_PTR_NOT_NULL_FATAL(mkdtemp(dir));
    (void)cairn_rundir_path(path, dir, RUNDIR_LOG, NULL);
    CU_ASSERT_EQUAL(mkdir(path, 0700), 0);
    (void)cairn_rundir_path(path, dir, RUNDIR_EVENTS, NULL);
    set_launches(1);
    reopen();
    ADD(START, 0, .text = "process 7 on stone");
    ADD(LAUNCH, 1, .ranks = 4);
    ADD(COMPUTING, 10, .hosts = 2);
}

static void end(void)
{
    cairn_event_log_close(&writer);
    cairn_run_status_free(&status);
    CU_ASSERT_EQUAL(cairn_remove_tree(dir, NULL), CAIRN_OK);
}

static const cairn_run_account *read_status(void)
{
    cairn_run_status_free(&status);
    CU_ASSERT_EQUAL_FATAL(cairn_run_status_read(dir, RUN_STATUS_WAITS | RUN_STATUS_CHECKS_PARTS, &status, NULL),
                          CAIRN_OK);
    json_t *const json = cairn_run_status_json(&status);
    CU_ASSERT_STRING_EQUAL(json_string_value(json_object_get(json, "state")), cairn_run_state_names[status.state]);
    json_decref(json);
    return &status.account;
}

static off_t file_bytes(void)
{
    struct stat file;

    return stat(path, &file) == 0 ? file.st_size : -1;
}

static void write_file(const char *mode, const char *text, size_t bytes)
{
    FILE *const file = fopen(path, mode);

    CU_ASSERT_PTR_NOT_NULL_FATAL(file);
    CU_ASSERT_EQUAL(fwrite(text, 1, bytes, file), bytes);
    CU_ASSERT_EQUAL(fclose(file), 0);
}

#define WRITE(mode, text) write_file(mode, text, sizeof(text) - 1)

static void costs_of_failures(void)
{
    begin();
    ADD(SNAPSHOT, 115, .snapshot = 1, .count = 1, .duration = 5, .pause = 2); /* recorded at 110 */
    ADD(FAILURE, 152, .recovery = RUN_RECOVERY_RELAUNCH, .text = "killed");
    ADD(FAILURE, 155, .recovery = RUN_RECOVERY_RELAUNCH, .text = "while starting");
    ADD(COMPUTING, 160, .snapshot = 1);
    ADD(SNAPSHOT, 260, .snapshot = 2, .count = 1);
    ADD(FAILURE, 270, .recovery = RUN_RECOVERY_SURVIVED);
    ADD(FAILURE, 280, .recovery = RUN_RECOVERY_IN_PLACE);
    ADD(COMPUTING, 281, .snapshot = 1); /* the newest one was of no use */
    ADD(STOP, 380, .text = "requested");
    ADD(SNAPSHOT, 382, .snapshot = 3, .count = 1, .duration = 1, .level = RUN_LEVEL_LOCAL);
    ADD(END, 384, .state = RUN_STOPPED, .exit_status = 85);
    const cairn_run_account *account = read_status();

    CU_ASSERT(status.state == RUN_STOPPED && status.exit_status == 85 && status.is_resumable);
    CU_ASSERT(status.snapshot.number == 3 && status.shared_snapshot.number == 0);
    CU_ASSERT_EQUAL_FATAL(account->failure_count, 4);
    ASSERT_NEAR(account->failures[0].lost, 40);
    ASSERT_NEAR(account->failures[0].down, 3);
    ASSERT_NEAR(account->failures[1].lost, 0);
    CU_ASSERT(account->failures[2].lost < 0);
    ASSERT_NEAR(account->failures[3].lost, 120);
    ASSERT_NEAR(account->lost, 160);
    ASSERT_NEAR(account->computing, 200);
    ASSERT_NEAR(account->paused, 2);
    ASSERT_NEAR(account->overhead, 22);
    ASSERT_NEAR(account->availability, 200.0 / 384);

    /* Neither the time in a queue nor the user's choice of an older snapshot is a loss. */
    ADD(START, 1384, .job = 12);
    ADD(WENT_BACK, 1384, .snapshot = 1);
    ADD(COMPUTING, 1390, .snapshot = 1);
    ADD(END, 1490, .state = RUN_FINISHED);
    account = read_status();
    CU_ASSERT(status.state == RUN_FINISHED && status.slurm_job == 12 && !status.is_resumable);
    ASSERT_NEAR(account->idle, 1000);
    ASSERT_NEAR(account->lost, 160);
    ASSERT_NEAR(account->computing, 300);
    end();
}

static void killed_supervisor(void)
{
    const double before = (double)cairn_wall_ms() / 1000;

    begin();
    cairn_event_log_close(&writer);
    CU_ASSERT_EQUAL(unlink(path), 0);
    reopen();
    ADD(START, before - 100 - BEGIN, .text = "process 7 on stone");
    writer.pulsed_at = 0;
    cairn_event_log_pulse(&writer, EVENT(PROGRESS, 0, .done = 3, .total = 4));
    const double after = (double)cairn_wall_ms() / 1000;

    for (int supervisors = 1; supervisors <= 2; supervisors++) { /* the second enters it in the record */
        const cairn_run_account *const account = read_status();

        CU_ASSERT(status.state == RUN_FAILED && status.exit_status < 0 && status.done == 3);
        CU_ASSERT_EQUAL_FATAL(account->failure_count, 1);
        CU_ASSERT(status.ended > before - 0.01 && status.ended < after + 0.01);
        CU_ASSERT_PTR_NOT_NULL(strstr(status.reason, "(process 7 on stone) was killed"));
        CU_ASSERT_EQUAL(status.events.stored == status.events.count, supervisors == 2);
        cairn_run_events_free(&writer.events);
        reopen();
        cairn_event_log_close(&writer); /* or its own heartbeat would be that of another killed one */
    }
    end();
}

/* A plain mpirun has continued the run, so the record's end is not the run's. */
static void outdated_record(void)
{
    begin();
    ADD(END, 20, .state = RUN_FAILED, .exit_status = 69, .count = 1);
    set_launches(2);
    CU_ASSERT(read_status()->availability < 0 && status.exit_status < 0 && status.note[0] != '\0');
    end();
}

/* Three weeks with a snapshot every 5 s. The supervisor may find several in one tick. */
static void weeks_stay_small(void)
{
    enum { EVENTS = 3 * 7 * 24 * 12, EACH = 60, FAILURES = 6 };
    const double seconds = 5.0 * EACH;
    off_t largest = 0;

    begin();
    for (uint64_t i = 1; i <= EVENTS; i++) {
        const double time = 10 + ((double)i * seconds);

        ADD(SNAPSHOT, time, .snapshot = i * EACH, .count = EACH, .duration = EACH * 0.5, .pause = EACH * 0.5);
        if (i % (EVENTS / FAILURES) == 0) {
            ADD(FAILURE, time, .recovery = RUN_RECOVERY_RELAUNCH);
            ADD(COMPUTING, time, .snapshot = (i - 2) * EACH);
        }
        largest = file_bytes() > largest ? file_bytes() : largest;
    }
    ADD(END, 10 + (EVENTS * seconds), .state = RUN_FINISHED);
    const cairn_run_account *const account = read_status();

    CU_ASSERT(largest < 200000);
    CU_ASSERT_EQUAL(account->snapshots, (uint64_t)EVENTS * EACH);
    ASSERT_NEAR(account->paused, EVENTS * EACH * 0.5);
    CU_ASSERT_EQUAL_FATAL(account->failure_count, FAILURES);
    for (int i = 0; i < FAILURES; i++) {
        ASSERT_NEAR(account->failures[i].lost, 2 * EACH * 4.5);
    }
    end();
}

static void stale_progress(void)
{
    begin();
    ADD(PROGRESS, 20, .steps = 68);
    ADD(SNAPSHOT, 21, .snapshot = 3, .steps = 91, .count = 1, .level = RUN_LEVEL_LOCAL);
    (void)read_status();
    CU_ASSERT(status.snapshot.steps == 91 && status.steps == 91);
    end();
}

static cairn_lock *begin_running(void)
{
    char lock_path[CAIRN_PATH_BYTES];
    cairn_lock *lock = NULL;

    begin();
    (void)cairn_rundir_path(lock_path, dir, RUNDIR_LOCK, NULL);
    CU_ASSERT_EQUAL_FATAL(cairn_lock_take(&lock, lock_path, CAIRN_LOCK_DIR_TIMEOUT, NULL), CAIRN_OK);
    return lock;
}

static void stale_transfer(void)
{
    cairn_lock *const lock = begin_running();

    ADD(SNAPSHOT, 21, .snapshot = 3, .count = 1, .level = RUN_LEVEL_LOCAL);
    ADD(PROGRESS, 22, .ranks = 4, .transfer = {RUN_TRANSFER_SAVING, 3, 9, 9, 0});
    (void)read_status();
    CU_ASSERT_EQUAL(status.transfer.kind, RUN_TRANSFER_NONE);
    ADD(PROGRESS, 23, .ranks = 4, .transfer = {RUN_TRANSFER_SAVING, 4, 1, 9, 0});
    (void)read_status();
    CU_ASSERT_EQUAL(status.transfer.kind, RUN_TRANSFER_SAVING);
    cairn_lock_release(lock);
    end();
}

static void overdue_snapshot(void)
{
    cairn_lock *const lock = begin_running();

    ADD(PROGRESS, 700, .ranks = 4, .duration = 60);
    (void)read_status();
    CU_ASSERT_STRING_EQUAL(status.warning, "");
    ADD(PROGRESS, 800, .ranks = 4, .duration = 60);
    (void)read_status();
    CU_ASSERT_PTR_NOT_NULL(strstr(status.warning, "no snapshot has reached DIR for 13 min 10 s"));
    ADD(PROGRESS, 900, .ranks = 4); /* --interval off */
    (void)read_status();
    CU_ASSERT_STRING_EQUAL(status.warning, "");
    cairn_lock_release(lock);
    end();
}

static void full_disk(void)
{
    struct rlimit usual;

    begin();
    CU_ASSERT_EQUAL_FATAL(getrlimit(RLIMIT_FSIZE, &usual), 0);
    (void)signal(SIGXFSZ, SIG_IGN);
    for (uint64_t i = 1; i <= 100; i++) { /* RUNDIR_ALIVE must be within the limit */
        ADD(SNAPSHOT, 20, .snapshot = i, .count = 1);
    }
    const struct rlimit full = {(rlim_t)file_bytes() + 9, usual.rlim_max};

    CU_ASSERT_EQUAL(setrlimit(RLIMIT_FSIZE, &full), 0);
    ADD(SNAPSHOT, 30, .snapshot = 101, .count = 1);
    ADD(SNAPSHOT, 31, .snapshot = 102, .count = 1);
    CU_ASSERT_EQUAL(setrlimit(RLIMIT_FSIZE, &usual), 0);
    CU_ASSERT_EQUAL(read_status()->snapshots, 100);
    ADD(SNAPSHOT, 32, .snapshot = 103, .count = 1);
    CU_ASSERT_EQUAL(read_status()->snapshots, 103);

    CU_ASSERT_EQUAL(setrlimit(RLIMIT_FSIZE, &full), 0);
    ADD(END, 40, .state = RUN_STOPPED, .exit_status = 85);
    cairn_event_log_close(&writer);
    CU_ASSERT_EQUAL(setrlimit(RLIMIT_FSIZE, &usual), 0);
    CU_ASSERT(read_status()->failure_count == 0 && status.state == RUN_STOPPED);
    end();
}

static void damage(void)
{
    begin();
    WRITE("a", "[]\n{\"event\":\"of a later release\",\"time\":1700000011}\n"
               "{\"event\":\"snapshot\",\"time\":1e300}\n{\"event\":\"snapshot\",\"time\":1700000011,\"count\":-1}\n"
               "\0\0\0{\"event\":\"failure\",\"time\":1700000012,\"text\":\"\\u001b[2J\"}\n"
               "{\"event\":\"snapshot\",\"time\":17000");
    ADD(SNAPSHOT, 20, .snapshot = 1, .count = 1);
    ADD(END, 30, .state = RUN_FAILED, .exit_status = 3, .text = "caf\xe9");
    CU_ASSERT_EQUAL(read_status()->snapshots, 1);
    CU_ASSERT_EQUAL_FATAL(status.account.failure_count, 1);
    CU_ASSERT_STRING_EQUAL(status.account.failures[0].event->text, "?[2J");
    CU_ASSERT_STRING_EQUAL(status.reason, "caf?");

    CU_ASSERT_EQUAL(unlink(path), 0); /* the supervisor still has all events */
    ADD(END, 30, .state = RUN_FAILED, .exit_status = 3);
    CU_ASSERT_EQUAL(read_status()->snapshots, 1);

    WRITE("w", "rubbish");
    (void)read_status();
    CU_ASSERT_PTR_NOT_NULL(strstr(status.note, "damaged"));
    end();
}

static void other_records(void)
{
    begin();
    cairn_event_log_close(&writer);
    WRITE("w", "{\"format\":2}\n");
    CU_ASSERT_EQUAL(cairn_event_log_open(&writer, dir, RUN, NULL, NULL), CAIRN_E_VERSION);
    ADD(START, 0, .job = 1);
    CU_ASSERT_EQUAL(file_bytes(), 13);
    (void)read_status();
    CU_ASSERT_PTR_NOT_NULL(strstr(status.note, "newer Cairn"));

    WRITE("w", "{\"format\":1,\"run\":\"ffffffffffffffff\"}\n{\"event\":\"failure\",\"time\":1}\n");
    CU_ASSERT_EQUAL(read_status()->failure_count, 0);
    reopen();
    ADD(END, 5, .state = RUN_STOPPED);
    CU_ASSERT(read_status()->failure_count == 0 && status.events.count == 1);
    end();
}

static void durations(void)
{
    static const struct {
        double seconds;
        const char *text;
    } cases[] = {{0, "0 s"},      {0.0004, "0.4 ms"},  {0.25, "250 ms"},    {2.54, "2.5 s"},     {42, "42 s"},
                 {59.7, "1 min"}, {310, "5 min 10 s"}, {7260, "2 h 1 min"}, {273600, "3 d 4 h"}, {NAN, "0 s"}};
    char text[CAIRN_DURATION_BYTES];

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        CU_ASSERT_STRING_EQUAL(cairn_format_duration(text, cases[i].seconds), cases[i].text);
    }
}

UNIT_MAIN("run_events", {"costs of failures", costs_of_failures}, {"a killed supervisor", killed_supervisor},
          {"an outdated record", outdated_record}, {"weeks stay small", weeks_stay_small}, {"a full disk", full_disk},
          {"stale progress", stale_progress}, {"a stale transfer", stale_transfer},
          {"an overdue snapshot", overdue_snapshot}, {"damage", damage}, {"other records", other_records},
          {"durations", durations})
