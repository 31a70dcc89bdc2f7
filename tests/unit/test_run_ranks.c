/* What the supervisor reads of a launch on many hosts, and concludes, on a simulated clock. */
#include "command/supervisor/monitor/ranks.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"
#include "support/snapshots.h"
#include "support/unit.h"

enum { COUNT = 400, LAUNCH = 3 };

static char dir[PATH_ROOM];
static cairn_ranks ranks;
static double now;

/* Each rank is alone on a host, which is not the supervisor's. */
static cairn_heartbeat heartbeat_of(uint32_t process, uint64_t step)
{
    return (cairn_heartbeat){.launch = LAUNCH,
                             .process = process,
                             .rank = (int32_t)process,
                             .pid = 1,
                             .place = process + 1,
                             .host = "far",
                             .phase = CAIRN_PHASE_RUNNING,
                             .step = step,
                             .result = -1,
                             .exit = -1};
}

static void record(cairn_heartbeat heartbeat)
{
    CU_ASSERT_EQUAL(cairn_heartbeat_write(dir, &heartbeat, &(int64_t){CAIRN_NO_SLOT}), CAIRN_OK);
}

/* The report of the ranks from `begin` up to `end`, which have just reached `step`. */
static beat_publication publication_of(uint32_t begin, uint32_t end, uint64_t step)
{
    beat_publication publication = {.launch = LAUNCH, .count = COUNT};

    for (uint32_t i = end; i-- > begin;) {
        const cairn_heartbeat heartbeat = heartbeat_of(i, step);

        publication.report.own = beat_summary_of(&heartbeat, 0, false);
        beat_summary_merge(&publication.report.all, &publication.report.own);
    }
    return publication;
}

static void publish(uint32_t file, beat_publication publication)
{
    beat_file_write(dir, file, &publication);
}

static void tick(cairn_ranks_interest interest, double seconds)
{
    now += seconds;
    cairn_ranks_update(&ranks, dir, interest, now);
}

static void begin(void)
{
    char status[CAIRN_PATH_BYTES];

    sample_folder(dir);
    (void)cairn_rundir_path(status, dir, RUNDIR_STATUS, NULL);
    CU_ASSERT_FATAL(mkdir(status, 0777) == 0 && cairn_ranks_init(&ranks, LAUNCH, COUNT, 0, 0));
    now = cairn_monotonic();
    for (uint32_t i = 0; i < COUNT; i++) {
        record(heartbeat_of(i, 0));
    }
    publish(BEAT_ROOT, publication_of(0, COUNT, 1));
    tick(CAIRN_RANKS_IF_AMISS, 0.2);
}

static void end(void)
{
    cairn_ranks_free(&ranks);
    sample_remove(dir);
}

static void a_healthy_job_needs_only_the_summary(void)
{
    begin();
    for (uint64_t step = 2; step < 50; step++) {
        publish(BEAT_ROOT, publication_of(0, COUNT, step));
        tick(CAIRN_RANKS_IF_AMISS, 0.2);
    }
    CU_ASSERT(ranks.read == 0 && ranks.joined == COUNT && ranks.summary.most_steps == 50);
    CU_ASSERT(cairn_ranks_are_listening(&ranks) && !cairn_ranks_any_blocked(&ranks));
    CU_ASSERT(ranks.active_at > now - 0.01);
    end();
}

/* Heartbeats that are read late show no new activity. */
static void an_exit_is_found_when_the_summary_stops(void)
{
    cairn_heartbeat failed = heartbeat_of(7, 1);

    begin();
    const double active_at = ranks.active_at;
    tick(CAIRN_RANKS_SUMMARY, 3);
    CU_ASSERT_EQUAL(ranks.read, 0);
    tick(CAIRN_RANKS_IF_AMISS, 3);
    CU_ASSERT(ranks.read == COUNT && ranks.ended == 0);

    failed.exit = 3;
    record(failed);
    tick(CAIRN_RANKS_IF_AMISS, 1); /* at most 200 files a second */
    CU_ASSERT_EQUAL(ranks.ended, 0);
    tick(CAIRN_RANKS_IF_AMISS, 1.1);
    CU_ASSERT(ranks.ended == 1 && ranks.of[7].exit == 3 && ranks.active_at < active_at + 0.01);
    end();
}

static void a_loss_is_looked_into_at_once(void)
{
    beat_publication publication = publication_of(1, COUNT, 2);

    begin();
    publication.report.all.lost = 1;
    publish(BEAT_ROOT, publication);
    tick(CAIRN_RANKS_IF_AMISS, 0.2);
    CU_ASSERT(ranks.read == COUNT && cairn_ranks_unheard(&ranks) == 0 && cairn_ranks_are_listening(&ranks));
    end();
}

static void a_silent_root_hides_nobody(void)
{
    begin();
    for (uint64_t step = 2; step < 12; step++) {
        publish(1, publication_of(1, 100, step));
        publish(100, publication_of(100, COUNT, step));
        tick(CAIRN_RANKS_SUMMARY, 2);
    }
    CU_ASSERT(ranks.active_at > now - 0.01 && ranks.summary.ranks == COUNT && cairn_ranks_unheard(&ranks) == 1);
    CU_ASSERT(ranks.summary.behind == 1 && ranks.summary.slowest[0].process == 0);

    /* The files of the detached ranks do not count once the root has all ranks again. */
    publish(BEAT_ROOT, publication_of(0, COUNT, 20));
    tick(CAIRN_RANKS_SUMMARY, 2);
    CU_ASSERT(ranks.summary.ranks == COUNT && ranks.summary.silent == 0 && ranks.summary.fewest_steps == 21);
    end();
}

static void a_replacement_supersedes_its_predecessor(void)
{
    cairn_heartbeat predecessor = heartbeat_of(5, 1);
    cairn_heartbeat replacement = heartbeat_of(COUNT, 2);

    begin();
    predecessor.messages = 9;
    replacement.process = 5;
    replacement.view = 1;
    record(predecessor);
    record(replacement);
    cairn_ranks_read_all(&ranks, dir, now);
    cairn_ranks_read_all(&ranks, dir, now);
    CU_ASSERT(ranks.read == COUNT && ranks.of[5].rank == COUNT && ranks.replaced_messages == 9);
    end();
}

static void a_damaged_or_foreign_summary_is_ignored(void)
{
    beat_publication publication = publication_of(0, COUNT, 5);
    char path[CAIRN_PATH_BYTES];

    begin();
    CU_ASSERT(beat_file_read(dir, BEAT_ROOT, LAUNCH, &publication));
    CU_ASSERT_FALSE(beat_file_read(dir, BEAT_ROOT, LAUNCH + 1, &publication));

    (void)cairn_rundir_path(path, dir, RUNDIR_SUMMARY, NULL);
    const int fd = open(path, O_WRONLY);
    CU_ASSERT(pwrite(fd, "x", 1, 100) == 1 && close(fd) == 0);
    CU_ASSERT_FALSE(beat_file_read(dir, BEAT_ROOT, LAUNCH, &publication));

    memset(publication.report.all.slowest[2].host, 'x', sizeof publication.report.all.slowest[2].host);
    publish(BEAT_ROOT, publication);
    CU_ASSERT_FALSE(beat_file_read(dir, BEAT_ROOT, LAUNCH, &publication));
    tick(CAIRN_RANKS_SUMMARY, 0.2);
    CU_ASSERT_EQUAL(ranks.summary.most_steps, 2);
    end();
}

/* Released versions write the first 1144 or 1288 bytes of the file. */
static void a_released_summary_lacks_only_the_new_fields(void)
{
    beat_publication written = publication_of(0, COUNT, 5);
    beat_publication found;
    char path[CAIRN_PATH_BYTES];

    begin();
    written.report.all.transfer = (beat_transfer){.snapshot = 3, .kind = BEAT_SAVING, .done = 1, .total = 2};
    written.history = (launch_history){.period = 30, .schedule = {.due_at = 9}, .written_bytes = 7};
    written.shortage.number = 4;
    publish(BEAT_ROOT, written);
    CU_ASSERT(beat_file_read(dir, BEAT_ROOT, LAUNCH, &found) && found.report.all.transfer.total == 2);
    CU_ASSERT(found.history.schedule.due_at > 0 && found.history.written_bytes == 7);

    (void)cairn_rundir_path(path, dir, RUNDIR_SUMMARY, NULL);
    CU_ASSERT(truncate(path, 1288) == 0 && beat_file_read(dir, BEAT_ROOT, LAUNCH, &found));
    CU_ASSERT(found.report.all.transfer.total == 0 && found.history.written_bytes == 0 && found.shortage.number == 4);
    CU_ASSERT(truncate(path, 1144) == 0 && beat_file_read(dir, BEAT_ROOT, LAUNCH, &found));
    CU_ASSERT(found.report.all.most_steps == 6 && found.history.period > 0 && found.shortage.number == 0);
    end();
}

UNIT_MAIN("run_ranks", {"a healthy job", a_healthy_job_needs_only_the_summary},
          {"an exit", an_exit_is_found_when_the_summary_stops}, {"a loss", a_loss_is_looked_into_at_once},
          {"a silent root", a_silent_root_hides_nobody}, {"a replacement", a_replacement_supersedes_its_predecessor},
          {"a damaged summary", a_damaged_or_foreign_summary_is_ignored},
          {"a released summary", a_released_summary_lacks_only_the_new_fields})
