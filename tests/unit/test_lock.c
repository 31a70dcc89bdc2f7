/* os/lock.h on a file system whose flock does not exclude other hosts: both are made up here, in
 * place of the C library's functions. */
#include "foundation/os/lock_reach.h"
#include "foundation/rundir/state.h"
#include "support/snapshots.h"
#include "support/unit.h"

#include <sys/file.h>
#include <sys/vfs.h>
#include <time.h>

#define PATIENCE 1.0

static const char *host = "a";
static char folder[PATH_ROOM];
static char path[PATH_ROOM + 16];
static char lease[PATH_ROOM + 32];

int gethostname(char *name, size_t bytes)
{
    (void)snprintf(name, bytes, "%s", host);
    return 0;
}

int fstatfs(int fd, struct statfs *out)
{
    (void)fd;
    memset(out, 0, sizeof *out);
    out->f_type = 0x19830326; /* BeeGFS */
    return 0;
}

int flock(int fd, int how)
{
    (void)fd;
    (void)how;
    return 0;
}

static void pause_shortly(void)
{
    (void)nanosleep(&(struct timespec){.tv_nsec = 20000000}, NULL);
}

static void begin(void)
{
    sample_folder(folder);
    (void)snprintf(path, sizeof path, "%s/lock", folder);
    (void)snprintf(lease, sizeof lease, "%s.lease", path);
    host = "a";
}

static cairn_lock *take(const char *on, cairn_status expected)
{
    cairn_lock *lock = NULL;
    cairn_error error = {0};

    host = on;
    CU_ASSERT_EQUAL(cairn_lock_take(&lock, path, PATIENCE, &error), expected);
    return lock;
}

/* What the first answer is that says it for sure. */
static cairn_status take_at_last(const char *on, cairn_lock **lock, cairn_error *error)
{
    cairn_status status;

    host = on;
    while ((status = cairn_lock_take(lock, path, PATIENCE, error)) == CAIRN_E_AGAIN) {
        pause_shortly();
    }
    return status;
}

static void held_by_another_host(void)
{
    cairn_lock *first;
    cairn_lock *second = NULL;
    cairn_error error = {0};
    cairn_rundir_holder holder;

    begin();
    first = take("a", CAIRN_OK);
    CU_ASSERT_EQUAL(take_at_last("b", &second, &error), CAIRN_E_BUSY);
    CU_ASSERT_PTR_NOT_NULL(strstr(error.text, " on a"));
    CU_ASSERT_TRUE(cairn_rundir_is_held(folder, true, &holder));
    CU_ASSERT_PTR_NOT_NULL(strstr(holder.text, " on a"));
    CU_ASSERT_FALSE(cairn_lock_is_lost(first));
    cairn_lock_release(first);
    second = take("b", CAIRN_OK); /* at once */
    cairn_lock_release(second);
    CU_ASSERT_NOT_EQUAL(access(lease, F_OK), 0);
    CU_ASSERT_FALSE(cairn_rundir_is_held(folder, false, NULL));
    sample_remove(folder);
}

/* The lease stays as it was, with nobody who renews it. */
static void leave_behind(const char *on)
{
    char line[256];
    cairn_lock *lock = take(on, CAIRN_OK);
    int fd = open(lease, O_RDONLY);

    CU_ASSERT_EQUAL(pread(fd, line, sizeof line, 0), sizeof line);
    (void)close(fd);
    cairn_lock_release(lock);
    sample_save(lease, line, sizeof line);
}

static void holder_died(void)
{
    cairn_lock *lock = NULL;
    cairn_error error = {0};

    begin();
    leave_behind("a");
    cairn_lock_release(take("a", CAIRN_OK)); /* on its own host the flock tells */
    leave_behind("a");
    lock = take("b", CAIRN_E_AGAIN);
    CU_ASSERT_EQUAL(take_at_last("b", &lock, &error), CAIRN_OK);
    CU_ASSERT_PTR_NOT_NULL_FATAL(lock);
    CU_ASSERT_FALSE(cairn_lock_is_lost(lock));
    cairn_lock_release(lock);
    sample_remove(folder);
}

/* A server looks at more leases than a run does, and waits for none. */
static void many_leases_expire(void)
{
    enum { LEASES = 40 };
    char paths[LEASES][PATH_ROOM + 48];
    char holder[CAIRN_LOCK_TEXT_BYTES];

    begin();
    leave_behind("a");
    host = "b";
    for (int i = 0; i < LEASES; i++) {
        (void)snprintf(paths[i], sizeof paths[i], "%s-%d.lease", path, i);
        CU_ASSERT_EQUAL(link(lease, paths[i]), 0);
        *strrchr(paths[i], '.') = '\0';
        sample_save(paths[i], "\n", 1);
        CU_ASSERT_EQUAL_FATAL(cairn_lock_probe(paths[i], PATIENCE, holder, sizeof holder), CAIRN_E_AGAIN);
    }
    for (int i = 0; i < LEASES; i++) {
        while (cairn_lock_probe(paths[i], PATIENCE, holder, sizeof holder) != CAIRN_OK) {
            pause_shortly();
        }
    }
    sample_remove(folder);
}

static void newer_lease_is_respected(void)
{
    begin();
    sample_save(lease, "cairn-lease 2 one", 17);
    (void)take("b", CAIRN_E_AGAIN);
    sample_save(lease, "cairn-lease 2 two", 17);
    (void)take("b", CAIRN_E_BUSY);
    sample_remove(folder);
}

static void taken_over(void)
{
    static const char text[] = "cairn-lease 1 id 1 host 2 count 3 process 4 on b";
    char line[256];
    cairn_lock *lock;

    begin();
    lock = take("a", CAIRN_OK);
    memset(line, ' ', sizeof line);
    memcpy(line, text, sizeof text - 1);
    line[sizeof line - 1] = '\n';
    sample_save(lease, line, sizeof line);
    while (!cairn_lock_is_lost(lock)) {
        pause_shortly();
    }
    cairn_lock_release(lock);
    CU_ASSERT_EQUAL(access(lease, F_OK), 0); /* it is the other one's */
    sample_remove(folder);
}

static void which_file_systems(void)
{
    static const struct {
        unsigned long type;
        const char *options;
        bool reaches;
    } systems[] = {{0xef53, "rw", true},
                   {0x01021994, "rw,size=6m", true},
                   {0x6969, "rw,vers=4.2,local_lock=none,addr=10.0.0.1", true},
                   {0x6969, "rw,vers=3,local_lock=flock", false},
                   {0x6969, "rw,vers=3,nolock,local_lock=all", false},
                   {0x0bd00bd0, "rw,flock,lazystatfs", true},
                   {0x0bd00bd0, "rw,localflock,lazystatfs", false},
                   {0x0bd00bd0, "rw,lazystatfs", false},
                   {0x19830326, "rw", false},
                   {0x65735546, "rw,user_id=0", false}};

    for (size_t i = 0; i < sizeof systems / sizeof systems[0]; i++) {
        CU_ASSERT_EQUAL(cairn_lock_reach_of(systems[i].type, systems[i].options), systems[i].reaches);
    }
}

UNIT_MAIN("lock", {"held by another host", held_by_another_host}, {"its holder died", holder_died},
          {"many leases expire", many_leases_expire}, {"a newer lease", newer_lease_is_respected},
          {"taken over", taken_over}, {"which file systems", which_file_systems})
