/* The journal on several hosts, and on a full disk. A host is a process with its own name and its
 * own disk, in a user namespace. Where the kernel allows none, only the fence on one host is
 * tested. */
#include "support/journal_bed.h"

#include <sched.h>
#include <sys/mount.h>

static int pair[2]; /* between two processes of a test */

static void write_map(const char *path, unsigned id)
{
    const int fd = open(path, O_WRONLY | O_CLOEXEC);

    MUST(dprintf(fd, id == UINT32_MAX ? "deny" : "%u %u 1", id, id) > 0 && close(fd) == 0);
}

static bool enter_namespaces(void)
{
    const uid_t user = geteuid();
    const gid_t group = getegid();

    if (unshare(CLONE_NEWUSER | CLONE_NEWNS | CLONE_NEWUTS) != 0) {
        return false;
    }
    write_map("/proc/self/setgroups", UINT32_MAX);
    write_map("/proc/self/uid_map", user);
    write_map("/proc/self/gid_map", group);
    return mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0;
}

/* Starts a process that runs `job` on a host with this name, or on this host. */
static pid_t start(const char *host, void (*job)(void))
{
    bed_close();
    const pid_t pid = cairn_fork(SIGKILL);

    if (pid == 0) {
        if (host != NULL && !enter_namespaces()) {
            printf("(skipped: no user namespaces) ");
            exit(0);
        }
        MUST(host == NULL || sethostname(host, strlen(host)) == 0);
        job();
        bed_kill();
        _exit(CU_get_number_of_failures() != 0);
    }
    return pid;
}

#define FILL "! head -c 1000000 /dev/zero >$JOURNAL/filler 2>/dev/null"

static void open_large(void)
{
    MUST(open("large", O_WRONLY | O_APPEND) >= 0);
}

static void empty_large(void)
{
    MUST(truncate("large", 0) == 0);
}

/* The call is not made, and no snapshot is taken after it. */
static void expect_halt(void)
{
    cairn_journal_position position;
    char *picture = bed_picture();
    char done;

    bed_send(empty_large, NULL);
    while (cairn_journal_check(bed.journal, &bed.error) == CAIRN_OK && recv(bed.socket, &done, 1, MSG_DONTWAIT) < 0) {
        (void)sched_yield();
    }
    CU_ASSERT_TRUE(bed.error.status == CAIRN_E_FULL && bed_shows(picture));
    CU_ASSERT_EQUAL(cairn_journal_cut(bed.journal, ++bed.attempt, &position, NULL), CAIRN_E_STATE);
    free(picture);
}

static void fill_the_disk(void)
{
    MUST(mount("none", bed.directory, "tmpfs", 0, "size=256k") == 0);
    bed_open();
    bed_resume(START);
    char *picture = bed_picture();
    const cairn_journal_position first = bed_snapshot();

    /* The old bytes do not fit. The space that they have taken is free again for the undo. */
    SHELL("echo more >>large");
    expect_halt();
    bed_resume(first);
    CU_ASSERT_TRUE(bed_shows(picture));

    /* A disk that is full only during a snapshot does no harm. */
    CALL(open_large);
    USER(FILL);
    const cairn_journal_position second = bed_snapshot();

    USER("rm $JOURNAL/filler");
    SHELL("echo more >>large");
    USER(FILL);
    CU_ASSERT_TRUE(bed_refuses(second, CAIRN_E_FULL, "No space left"));
    USER("rm $JOURNAL/filler");
    bed_resume(second);
    CU_ASSERT_TRUE(bed_shows(picture));

    MUST(mount("none", bed.directory, NULL, MS_REMOUNT, "nr_inodes=40") == 0);
    USER("i=0; while touch $JOURNAL/filler$i 2>/dev/null; do i=$((i + 1)); done");
    expect_halt();
    USER("rm $JOURNAL/filler*");
    CU_ASSERT_TRUE(bed_undo(first) == CAIRN_OK && bed_shows(picture));
    free(picture);
}

static void full_disk(void)
{
    bed_begin(0, "seq 100000 >large");
    CU_ASSERT_EQUAL(cairn_child_wait(start("full", fill_the_disk)), 0);
    bed_end();
}

static cairn_status maximum_of_two(void *context, uint64_t *values, size_t count, cairn_error *error)
{
    uint64_t others[8192];
    const int socket = pair[bed.options.rank];

    (void)context, (void)error;
    MUST(send(socket, values, count * sizeof *values, 0) > 0 && recv(socket, others, sizeof others, 0) > 0);
    for (size_t i = 0; i < count; i++) {
        values[i] = others[i] > values[i] ? others[i] : values[i];
    }
    return CAIRN_OK;
}

static void meet(void)
{
    (void)maximum_of_two(NULL, &(uint64_t){0}, 1, NULL);
}

/* Both hosts have a file own/scratch, with different contents. */
static void run_rank(void)
{
    const uint32_t rank = bed.options.rank;

    cairn_close(&pair[1 - rank]);
    MUST(mount("none", "own", "tmpfs", 0, "") == 0);
    USER("hostname >own/scratch");
    bed.options.ranks = 2;
    bed.options.maximum = maximum_of_two;
    bed_open();
    bed_resume(START);
    char *picture = bed_picture();

    meet();
    SHELL("echo line >>shared; echo overwritten >own/scratch; echo >own/new");
    meet();
    USER(rank == 1 ? "echo mine >>own/scratch" : "");
    CU_ASSERT_TRUE(bed_refuses(START, CAIRN_E_MISMATCH, rank == 1 ? "own/scratch has another size" : ""));
    CU_ASSERT_TRUE(rank == 1 || bed.error.text[0] == '\0');
    USER(rank == 1 ? "truncate -s -5 own/scratch; touch $JOURNAL/force" : "");
    meet();
    bed_resume(START);
    USER(rank == 1 ? "rm own/scratch.cairn-aside-*" : "");
    CU_ASSERT_TRUE(bed_shows(picture));
    meet();
    SHELL(rank == 1 ? "echo appended >>own/scratch; echo >own/new" : "");
    free(picture);
}

/* Rank 0 is on the host "first". */
static void run_pair(const char *other_host, void (*job)(void))
{
    pid_t ranks[2];

    MUST(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) == 0);
    for (uint32_t rank = 0; rank < 2; rank++) {
        bed.options.rank = rank;
        ranks[rank] = start(rank == 0 ? "first" : other_host, job);
    }
    cairn_close(&pair[0]);
    cairn_close(&pair[1]);
    CU_ASSERT_TRUE((cairn_child_wait(ranks[0]) | cairn_child_wait(ranks[1])) == 0);
}

static void own_disks(void)
{
    bed_begin(0, "mkdir own; echo >shared");
    run_pair("second", run_rank);
    if (bed_system("ls $JOURNAL | grep -q segment") == 0) {
        USER("echo 'another host has this name too' >own/scratch");
        bed.options.rank = 0;
        bed_open();
        CU_ASSERT_TRUE(bed_refuses(START, CAIRN_E_MISMATCH, "own/scratch is on the own disk of host second"));
    }
    bed_end();
}

/* Rank 1 moves to a host where the name of rank 0's temporary directory leads elsewhere. */
static void run_moving_rank(void)
{
    const uint32_t rank = bed.options.rank;

    cairn_close(&pair[1 - rank]);
    MUST(mount("none", "tmp", "tmpfs", 0, "") == 0);
    bed.options.ranks = 2;
    bed.options.maximum = maximum_of_two;
    bed.options.saves_temporary = true;
    bed.options.temporary_bytes = 1 << 20;
    bed_open();
    bed_resume(START);
    SHELL(rank == 0 ? "mkdir tmp/session; echo >tmp/session/file; echo >tmp/session.log" : "");
    const cairn_journal_position position = bed_snapshot();

    bed_kill();
    bed_close();
    MUST(rank == 0 || sethostname("second", strlen("second")) == 0);
    USER(rank == 1 ? "ln -s ../foreign tmp/session" : "");
    bed_open();
    CU_ASSERT_EQUAL(bed_undo(position), CAIRN_OK);
    USER("test -e tmp/session.log; test ! -e foreign/file");
}

static void foreign_link(void)
{
    bed_begin(0, "mkdir tmp foreign");
    run_pair("first", run_moving_rank);
    bed_end();
}

static void resume_on(const char *host, cairn_journal_position position)
{
    MUST(sethostname(host, strlen(host)) == 0);
    bed_open();
    bed_resume(position);
}

static void leave_host(void)
{
    bed_kill();
    bed_close();
}

/* The second host's disks are mounted over those of the first. Only `tmp` is temporary. */
static void leave_and_return(void)
{
    MUST(mount("none", "tmp", "tmpfs", 0, "") == 0 && mount("none", "own", "tmpfs", 0, "") == 0);
    bed.options.saves_temporary = true;
    bed.options.temporary_bytes = 1 << 20;
    resume_on("first", START);
    SHELL("echo >tmp/kept; echo >tmp/lock");
    const cairn_journal_position earlier = bed_snapshot();

    SHELL("mkdir tmp/a; echo >tmp/a/file; mv tmp/a tmp/b; echo >own/done");
    leave_host();
    USER("echo >tmp/foreign");
    MUST(mount("none", "tmp", "tmpfs", 0, "") == 0 && mount("none", "own", "tmpfs", 0, "") == 0);
    resume_on("second", earlier);
    CU_ASSERT_STRING_EQUAL(bed.warning, "");
    SHELL("rm tmp/lock");
    const cairn_journal_position later = bed_snapshot();

    leave_host();
    MUST(umount("tmp") == 0 && umount("own") == 0);
    resume_on("first", later);
    USER("test \"$(echo tmp/*)\" = 'tmp/foreign tmp/kept'");
    CU_ASSERT_TRUE(bed_contains(bed.warning, "NOT EXACT: ") && bed_contains(bed.warning, "own/done"));
}

static void return_to_host(void)
{
    bed_begin(0, "mkdir tmp own");
    CU_ASSERT_EQUAL(cairn_child_wait(start("first", leave_and_return)), 0);
    bed_end();
}

static void append_for_ever(void)
{
    const int fd = open("log", O_WRONLY | O_APPEND);

    for (int i = 0; write(fd, "line\n", 5) == 5; i++) {
        (void)(i == 3 && send(bed.socket, "", 1, 0));
    }
    _exit(1);
}

/* Its program writes until it is killed. */
static void run_forgotten_rank(void)
{
    bed_open();
    bed_resume(START);
    CALL(append_for_ever);
    MUST(send(pair[1], "", 1, 0) == 1);
    CU_ASSERT_EQUAL(cairn_child_wait(bed.program), 128 + SIGKILL);
    bed.program = 0;
}

static void fence_on(const char *host)
{
    char started;

    bed_begin(0, "echo first >log");
    char *picture = bed_picture();
    MUST(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) == 0);
    const pid_t rank = start(host, run_forgotten_rank);

    cairn_close(&pair[1]);
    if (recv(pair[0], &started, 1, 0) == 1) {
        MUST(host != NULL || kill(rank, SIGSTOP) == 0); /* here even a rank that hangs is fenced */
        bed_open();
        CU_ASSERT_TRUE(bed_undo(START) == CAIRN_OK || bed_contains("", bed.error.text));
        MUST(kill(rank, SIGCONT) == 0);
    }
    CU_ASSERT_TRUE(cairn_child_wait(rank) == 0 && bed_shows(picture));
    cairn_close(&pair[0]);
    free(picture);
    bed_end();
}

static void fence(void)
{
    fence_on(NULL);
    fence_on("other");
}

static void write_and_vanish(void)
{
    bed_open();
    bed_resume(START);
    SHELL("(read -r line <&1; echo one; echo two) 1<>log");
}

/* The host has written more to the file than to its journal, and a sector of that is zeros. */
static void lost_host(void)
{
    bed_begin(0, "echo first >log");
    char *picture = bed_picture();

    CU_ASSERT_EQUAL(cairn_child_wait(start("lost", write_and_vanish)), 0);
    if (bed_system("ls $JOURNAL | grep -q segment") == 0) {
        bed_open();
        USER("{ head -c 512 /dev/zero; seq 100; } >>$JOURNAL/segment-1-0-0; echo three >>log; touch -d '+5 min' log");
        CU_ASSERT_TRUE(bed_refuses(START, CAIRN_E_MISMATCH, "work/log has another size"));
        USER("touch log");
        CU_ASSERT_TRUE(bed_undo(START) == CAIRN_OK && bed_shows(picture));
        CU_ASSERT_TRUE(bed_contains(bed.warning, "work/log is not as the journal last saw it"));
    }
    free(picture);
    bed_end();
}

UNIT_MAIN("journal_hosts", {"a lost host", lost_host}, {"a full disk", full_disk}, {"the hosts' own disks", own_disks},
          {"a foreign link", foreign_link}, {"a return to a host", return_to_host}, {"the fence", fence})
