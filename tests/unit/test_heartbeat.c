#include "foundation/os/host.h"
#include "foundation/rundir/heartbeat.h"
#include "foundation/rundir/paths.h"
#include "support/snapshots.h"
#include "support/unit.h"

static char folder[PATH_ROOM];
static char path[CAIRN_PATH_BYTES];

static void begin(void)
{
    char status[PATH_ROOM + 8];

    sample_folder(folder);
    (void)snprintf(status, sizeof status, "%s/status", folder);
    (void)mkdir(status, 0777);
    CU_ASSERT_EQUAL(cairn_rundir_numbered(path, folder, RUNDIR_HEARTBEATS, UINT64_MAX, NULL), CAIRN_OK);
}

/* Whether the launch has exactly one heartbeat. */
static bool read_one(uint32_t launch, cairn_heartbeat *heartbeat)
{
    const cairn_heartbeats list = cairn_heartbeats_read(folder, launch);

    *heartbeat = list.count > 0 ? list.of[0] : (cairn_heartbeat){0};
    free(list.of);
    return list.count == 1;
}

/* As a new process does it. */
static void write_first(cairn_heartbeat heartbeat)
{
    CU_ASSERT_EQUAL(cairn_heartbeat_write(folder, &heartbeat, &(int64_t){CAIRN_NO_SLOT}), CAIRN_OK);
}

static const cairn_heartbeat full = {.launch = UINT32_MAX,
                                     .process = UINT32_MAX,
                                     .view = UINT32_MAX,
                                     .pid = INT64_MAX,
                                     .host = "a-host-with-a-name-of-sixty-four-characters-that-nobody-ever-has",
                                     .place = UINT64_MAX,
                                     .phase = CAIRN_PHASE_FINISHING,
                                     .activity = UINT64_MAX,
                                     .step = UINT64_MAX - 1,
                                     .done = UINT64_MAX,
                                     .total = UINT64_MAX,
                                     .attempt = UINT64_MAX,
                                     .lost = UINT32_MAX,
                                     .held = UINT64_MAX,
                                     .vote = CAIRN_VOTE_LEARNS,
                                     .result = 73,
                                     .messages = UINT64_MAX,
                                     .bytes = UINT64_MAX,
                                     .took = UINT64_MAX,
                                     .rank = INT32_MAX,
                                     .wrapper = INT32_MAX,
                                     .early = CAIRN_EARLY_TOLD,
                                     .exit = 255};

static bool same(const cairn_heartbeat *a, const cairn_heartbeat *b)
{
    return a->launch == b->launch && a->pid == b->pid && strcmp(a->host, b->host) == 0 && a->phase == b->phase &&
           a->activity == b->activity && a->step == b->step && a->done == b->done && a->total == b->total &&
           a->attempt == b->attempt && a->lost == b->lost && a->held == b->held && a->exit == b->exit &&
           a->place == b->place && a->vote == b->vote && a->result == b->result && a->messages == b->messages &&
           a->bytes == b->bytes && a->took == b->took && a->rank == b->rank && a->wrapper == b->wrapper &&
           a->early == b->early && a->process == b->process && a->view == b->view;
}

static void round_trip(void)
{
    cairn_heartbeat beats[3] = {
        full,
        {.launch = 0,
         .pid = 1,
         .host = "n",
         .phase = CAIRN_PHASE_STARTING,
         .step = UINT64_MAX,
         .result = -1,
         .rank = -1,
         .exit = -1},
        {.launch = 2, .pid = 99, .host = "node-7", .phase = CAIRN_PHASE_RUNNING, .step = 0, .exit = 0}};
    int64_t slot = CAIRN_NO_SLOT;
    struct stat found;

    begin();
    for (int i = 0; i < 3; i++) {
        cairn_heartbeat back;

        beats[i].place = full.place;
        CU_ASSERT_EQUAL(cairn_heartbeat_write(folder, &beats[i], &slot), CAIRN_OK);
        CU_ASSERT_EQUAL(stat(path, &found), 0);
        CU_ASSERT_EQUAL(found.st_size, CAIRN_HEARTBEAT_BYTES); /* in place, of one length */
        CU_ASSERT_FATAL(read_one(beats[i].launch, &back));
        CU_ASSERT_TRUE(same(&back, &beats[i]));
        CU_ASSERT_FALSE(read_one(beats[i].launch + 1, &back));
    }
    sample_remove(folder);
}

static void odd_host_stays_one_word(void)
{
    cairn_heartbeat beat = {.launch = 1, .pid = 5, .host = "two words\n", .step = 1, .exit = -1};
    cairn_heartbeat back;

    begin();
    write_first(beat);
    CU_ASSERT(read_one(1, &back));
    CU_ASSERT_STRING_EQUAL(back.host, "two?words?");
    beat.host[0] = '\0';
    write_first(beat);
    CU_ASSERT(read_one(1, &back));
    CU_ASSERT_STRING_EQUAL(back.host, "-");
    sample_remove(folder);
}

/* Torn lines of every length, and lines with a word changed, are no sign of life. */
static void torn_and_wrong_lines(void)
{
    static const char *const wrong[][2] = {{"cairn-beat 8", "cairn-beat 7"},
                                           {"done 18", "done 17"},
                                           {"view 4", "view 3"},
                                           {"early 2", "early 3"},
                                           {"messages 1", "messages -"},
                                           {"took 1", "took x"},
                                           {"rank 2", "rank x"},
                                           {"place f", "place -"},
                                           {"vote l", "vote x"},
                                           {"result 7", "result x"},
                                           {"pid ", "pyd "},
                                           {"phase f", "phase x"},
                                           {"step ", "stop "},
                                           {"total 1", "total -"},
                                           {"lost 4", "lost 5"},
                                           {"held 1", "held -"},
                                           {"exit ", "exit x"}};
    cairn_heartbeat back;
    char line[CAIRN_HEARTBEAT_BYTES];
    int fd;

    begin();
    write_first(full);
    fd = open(path, O_RDONLY);
    CU_ASSERT_EQUAL(pread(fd, line, sizeof line, 0), CAIRN_HEARTBEAT_BYTES);
    (void)close(fd);
    for (size_t length = 0; length < sizeof line; length++) {
        sample_save(path, line, length);
        CU_ASSERT_FALSE(read_one(full.launch, &back));
    }
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        char changed[CAIRN_HEARTBEAT_BYTES];
        char *at;

        memcpy(changed, line, sizeof line);
        at = memmem(changed, sizeof changed, wrong[i][0], strlen(wrong[i][0]));
        CU_ASSERT_PTR_NOT_NULL_FATAL(at);
        memcpy(at, wrong[i][1], strlen(wrong[i][1]));
        sample_save(path, changed, sizeof changed);
        CU_ASSERT_FALSE(read_one(full.launch, &back));
    }
    (void)unlink(path);
    CU_ASSERT_FALSE(read_one(full.launch, &back));
    sample_remove(folder);
}

static void hosts_have_a_file_each(void)
{
    struct stat found;

    begin();
    write_first((cairn_heartbeat){.launch = 1, .process = 2, .rank = 2, .pid = 12, .place = cairn_place()});
    write_first((cairn_heartbeat){.launch = 1, .process = 0, .rank = 3, .pid = 13, .place = cairn_place(), .view = 1});
    write_first((cairn_heartbeat){.launch = 1, .process = 0, .rank = 0, .pid = 10, .place = UINT64_MAX});
    write_first((cairn_heartbeat){.launch = 0, .process = 1, .rank = 1, .pid = 1, .place = UINT64_MAX});
    write_first((cairn_heartbeat){.launch = 1, .process = 1, .rank = 1, .pid = 11, .place = UINT64_MAX});
    /* A relaunch needs no more space. */
    CU_ASSERT(stat(path, &found) == 0 && found.st_size == (off_t)2 * CAIRN_HEARTBEAT_BYTES);

    const cairn_heartbeats all = cairn_heartbeats_read(folder, 1);
    CU_ASSERT_FATAL(all.count == 4 && all.hosts == 2);
    CU_ASSERT(all.of[0].pid == 10 && all.of[1].pid == 13 && all.of[2].pid == 11 && all.of[3].pid == 12);
    for (size_t i = 0; i < all.count; i++) {
        CU_ASSERT_EQUAL(cairn_heartbeats_is_replaced(&all, i), i == 0);
    }
    const cairn_heartbeats near = cairn_heartbeats_read_near(folder, 1);
    CU_ASSERT(near.count == 2 && near.of[0].pid == 13 && near.of[1].pid == 12);
    free(all.of);
    free(near.of);
    sample_remove(folder);
}

static void a_removed_file_is_made_again(void)
{
    int64_t slot = CAIRN_NO_SLOT;
    cairn_heartbeat back;

    begin();
    write_first((cairn_heartbeat){.place = full.place});
    CU_ASSERT_EQUAL(cairn_heartbeat_write(folder, &full, &slot), CAIRN_OK);
    CU_ASSERT_EQUAL(unlink(path), 0);
    CU_ASSERT_EQUAL(cairn_heartbeat_write(folder, &full, &slot), CAIRN_OK);
    CU_ASSERT(read_one(full.launch, &back) && same(&back, &full));
    sample_remove(folder);
}

static void who_succeeded(void)
{
    static const struct {
        int result, exit;
        bool succeeded;
    } words[] = {{-1, -1, false}, {-1, 0, true},  {0, -1, true},   {0, 1, false},
                 {0, 75, true},   {1, -1, false}, {-1, 75, false}, {73, 73, false}};

    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        cairn_heartbeat beat = {.result = words[i].result, .exit = words[i].exit};

        CU_ASSERT_EQUAL(cairn_heartbeat_succeeded(&beat), words[i].succeeded);
    }
}

/* A process of another container, of the same host name and with an id that is somebody's here, is not taken for that. */
static void only_near_ones_have_ids_here(void)
{
    cairn_heartbeat beat = {.pid = getpid(), .place = cairn_place()};

    CU_ASSERT_TRUE(cairn_heartbeat_is_near(&beat));
    beat.place++;
    CU_ASSERT_FALSE(cairn_heartbeat_is_near(&beat));
}

UNIT_MAIN("heartbeat", {"round trip", round_trip}, {"odd host", odd_host_stays_one_word},
          {"torn and wrong lines", torn_and_wrong_lines}, {"a file a host", hosts_have_a_file_each},
          {"removed file", a_removed_file_is_made_again}, {"who succeeded", who_succeeded},
          {"near ones", only_near_ones_have_ids_here})
