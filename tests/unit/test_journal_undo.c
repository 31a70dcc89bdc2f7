/* The undo on real processes: after SIGKILL, beside a user who changes files, interrupted at every
 * step, and with a damaged journal. */

#include "foundation/arch/arch.h"
#include "foundation/os/path.h"
#include "support/journal_bed.h"
#include "transparent/journal/state.h"

#include <sched.h>
#include <sys/mman.h>
#include <sys/ptrace.h>
#include <sys/un.h>

#define SETUP              "mkdir d; for f in log state old d/f; do seq -f \"$f %g\" 300 >$f; done"
#define FIRST              ((cairn_journal_position){.attempt = 1, .generation = 1})
#define EDIT(file, offset) "printf X | dd of=" file " bs=1 seek=" offset " conv=notrunc status=none"

static int log_fd;

static void open_log(void)
{
    MUST((log_fd = open("log", O_WRONLY | O_APPEND | O_CLOEXEC)) >= 0);
}

static void append(void)
{
    MUST(write(log_fd, "a line of the job\n", 18) == 18);
}

static void snapshot_and_change(void)
{
    bed_resume(START);
    CALL(open_log);
    (void)bed_snapshot();
    SHELL("echo overwritten 1<>state; mkdir made; echo new >made/new; rm old; mv d/f d/g");
    CALL(append);
    CALL(append);
}

static void append_and_remove(void)
{
    bed_resume(START);
    CALL(open_log);
    (void)bed_snapshot();
    CALL(append);
    SHELL("rm old");
}

static void changes_after_a_kill(void)
{
    static const char *const cases[][2] = {
        {"echo mine >>state", "work/state has another size"},
        {EDIT("log", "3"), "work/log has other contents"},
        {EDIT("log", "$(($(wc -c <log) - 30))"), "work/log has other contents"},
        {EDIT("state", "2"), "work/state has other contents"},
        {"echo mine >>made/new", "work/made/new has another size"},
        {": >log", "work/log was shortened"},
        {"sed -i s/1/2/ log", "work/log was replaced by a file with other contents"},
        {"rm made/new; echo own >made/new", "work/made/new "},
        {"echo mine >old", "work/old "},
        {"rm d/g", "work/d/f was removed"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        bed_begin(i % 2 == 0 ? 0 : BED_APART, SETUP);
        bed_kill_job(snapshot_and_change);
        USER(cases[i][0]);
        CU_ASSERT_TRUE(bed_refuses(FIRST, CAIRN_E_MISMATCH, cases[i][1]) && bed_contains(bed.error.text, "--force"));
        bed_end();
    }
}

static void append_for_ever(void)
{
    for (int i = 0;; i++) {
        append();
        (void)(i == 50 && send(bed.socket, "", 1, 0));
    }
}

static void kill_while_writing(void)
{
    bed_resume(START);
    CALL(open_log);
    CALL(append_for_ever);
}

static void kills_in_a_write(void)
{
    for (unsigned flags = 0; flags <= BED_TRACER; flags++) {
        bed_begin(flags, SETUP);
        char *picture = bed_picture();

        for (int i = 0; i < 3; i++) {
            bed_kill_job(kill_while_writing);
            CU_ASSERT_TRUE(bed_undo(START) == CAIRN_OK && bed_shows(picture));
        }
        /* An append within a tick of the clock leaves the file's time as it was. */
        bed_kill_job(kill_while_writing);
        USER("touch -r log ../time; echo mine >>log; touch -r ../time log; cp log ..");
        CU_ASSERT_EQUAL(bed_undo(START), CAIRN_OK);
        USER("cmp log ../log");
        free(picture);
        bed_end();
    }
}

static void changes_while_it_runs(void)
{
    static const char *const changes[] = {EDIT("log", "3"), EDIT("log", "$(($(wc -c <log) - 3))")};

    for (size_t i = 0; i < sizeof changes / sizeof changes[0]; i++) {
        bed_begin(0, SETUP);
        snapshot_and_change();
        USER(changes[i]);
        CALL(append);
        CU_ASSERT_TRUE(bed_refuses(FIRST, CAIRN_E_MISMATCH, "work/log has "));
        bed_end();
    }
}

/* The file is too large for its digest to cover the edit. */
static void changes_after_a_stop(void)
{
    bed_begin(0, "seq 400000 >log; touch -d yesterday log; echo >closed");
    bed_resume(START);
    CALL(open_log);
    SHELL("echo done >>closed");
    const cairn_journal_position position = bed_snapshot();

    for (int i = 0; i < 2; i++) { /* and again after a resumed program that has written nothing */
        USER("cp -p log ../saved; echo mine >>closed; " EDIT("log", "1000000"));
        CU_ASSERT_TRUE(bed_refuses(position, CAIRN_E_MISMATCH, "work/log was modified"));
        USER("cp -p ../saved log");
        bed_resume(position);
    }
    bed_end();
}

static void append_and_stop(void)
{
    bed_resume(START);
    CALL(open_log);
    (void)bed_snapshot();
    SHELL("echo overwritten 1<>state");
    CALL(append);
    CALL(append);
    bed_close();
}

/* The storage has dropped writes, and is still mounted. A user's change has a later time. */
static void dropped_writes(void)
{
    static const char *const cases[][2] = {
        {"touch -r log ../time; truncate -s -18 log; touch -r ../time log", NULL},
        {"cp -p ../state state", NULL},
        {"truncate -s -20 log; touch -d '+1 sec' log", "work/log has another size"},
        {"touch -r log ../time; truncate -s -9 log; " EDIT("log", "$(($(wc -c <log) - 15))") "; touch -r ../time log",
         "work/log has "},
        {"cp -p ../state state; " EDIT("state", "1000") "; touch -r ../state state", "work/state has other contents"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        bed_begin(0, SETUP "; touch -d yesterday state; cp -p state ..");
        char *picture = bed_picture();

        append_and_stop();
        USER(cases[i][0]);
        bed_open();
        if (cases[i][1] != NULL) {
            CU_ASSERT_TRUE(bed_refuses(FIRST, CAIRN_E_MISMATCH, cases[i][1]));
        } else {
            CU_ASSERT_TRUE(bed_undo(FIRST) == CAIRN_OK && bed_shows(picture));
            CU_ASSERT_STRING_EQUAL(bed.warning, "");
        }
        free(picture);
        bed_end();
    }
}

static void harmless_changes(void)
{
    bed_begin(0, SETUP);
    char *picture = bed_picture();

    bed_kill_job(snapshot_and_change);
    USER("touch log; mv made/new ..");
    CU_ASSERT_TRUE(bed_undo(FIRST) == CAIRN_OK && bed_shows(picture));
    free(picture);
    bed_end();
}

static void force(void)
{
    bed_begin(0, SETUP "; cp state ..");
    bed_kill_job(snapshot_and_change);
    USER("echo mine >>state; echo mine >made/mine; echo mine >old; touch $JOURNAL/force");
    CU_ASSERT_TRUE(bed_undo(FIRST) == CAIRN_OK && bed_contains(bed.warning, "--force rolls it back"));
    USER("grep -qx mine $JOURNAL/2*$PWD/state/from-*; grep -qx mine state.cairn-aside-*; grep -q overwritten "
         "state.cairn-aside-*");
    USER("cmp state ../state; grep -q 'old 300' old; grep -q mine old.cairn-aside-*; grep -q mine made/mine; "
         "test ! -e made/new; test ! -e $JOURNAL/force");
    bed_end();
}

static void open_state(void)
{
    MUST(open("state", O_WRONLY | O_CLOEXEC) >= 0);
}

static void stop_with_open_file(void)
{
    bed_resume(START);
    CALL(open_state);
    (void)bed_snapshot();
    bed_kill();
}

/* The job has written nothing since its snapshot. Only an edit at the end can be taken back. */
static void force_after_a_stop(void)
{
    static const char *const cases[][2] = {{"echo mine >>state", "cmp state ../state"},
                                           {"sed -i '$a mine' state", "cmp state ../state"},
                                           {"sed -i '1i mine' state", "cmp state ../edited"},
                                           {"echo mine >state", "cmp state ../edited"}};

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        bed_begin(0, SETUP "; cp state ..");
        stop_with_open_file();
        USER(cases[i][0]);
        USER("cp state ../edited");
        CU_ASSERT_TRUE(bed_refuses(FIRST, CAIRN_E_MISMATCH, "work/state "));
        USER("touch $JOURNAL/force");
        CU_ASSERT_TRUE(bed_undo(FIRST) == CAIRN_OK && bed_contains(bed.warning, "work/state "));
        USER(cases[i][1]);
        USER("cmp ../edited state.cairn-aside-*");
        bed_end();
    }
}

/* The journal has a digest of both ends of a large file, so its time must vouch for the rest. */
static void same_bytes_in_another_inode(void)
{
    static const struct {
        const char *setup, *change;
        bool is_accepted;
    } cases[] = {{"seq 9 >state", "sed -i s/x/y/ state", true},
                 {"seq 9 >state", "sed -i s/5/6/ state", false},
                 {"seq 900000 >state", "cp -p state copy; mv copy state", true},
                 {"seq 900000 >state", "sed -i s/^450000$/450001/ state", false}};

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        bed_begin(0, cases[i].setup);
        stop_with_open_file();
        USER(cases[i].change);
        if (cases[i].is_accepted) {
            CU_ASSERT_TRUE(bed_undo(FIRST) == CAIRN_OK && bed.warning[0] == '\0');
            CU_ASSERT_EQUAL(bed_undo(FIRST), CAIRN_OK);
        } else {
            CU_ASSERT_TRUE(bed_refuses(FIRST, CAIRN_E_MISMATCH, "work/state was replaced"));
        }
        bed_end();
    }
    bed_begin(0, SETUP);
    char *picture = bed_picture();

    bed_kill_job(append_and_remove);
    USER("sed -i s/x/y/ log");
    CU_ASSERT_TRUE(bed_undo(FIRST) == CAIRN_OK && bed_shows(picture));
    free(picture);
    bed_end();
}

/* As after a restore from a backup: the names and contents are the same, and the inodes are not. */
static void force_with_copies(void)
{
    static const char *const copies[] = {"cp -a ../work ../copy; mv ../work ../before; mv ../copy ../work",
                                         "for f in log $JOURNAL/kept*/*; do cp -a $f copy; mv copy $f; done"};

    for (size_t i = 0; i < sizeof copies / sizeof copies[0]; i++) {
        bed_begin(0, SETUP);
        char *picture = bed_picture();

        bed_kill_job(append_and_remove);
        USER(copies[i]);
        MUST(chdir("../work") == 0);
        CU_ASSERT_TRUE(bed_refuses(FIRST, CAIRN_E_MISMATCH, "no harm to an exact copy"));
        USER("touch $JOURNAL/force");
        CU_ASSERT_TRUE(bed_undo(FIRST) == CAIRN_OK && bed_shows(picture));
        free(picture);
        bed_end();
    }
    bed_begin(0, SETUP);
    bed_kill_job(append_and_remove);
    USER("sed -i s/1/2/ log; cp log ..; touch $JOURNAL/force");
    CU_ASSERT_TRUE(bed_undo(FIRST) == CAIRN_OK && bed_contains(bed.warning, "work/log was replaced") &&
                   bed_contains(bed.warning, "may be wrong"));
    USER("cmp log ../log; test -s old");
    bed_end();
}

static bool is_change(const cairn_arch_call *call)
{
    static const long calls[] = {SYS_write,    SYS_pwritev,  SYS_ftruncate, SYS_renameat2, SYS_linkat,
                                 SYS_unlinkat, SYS_fchmodat, SYS_mkdirat,   SYS_symlinkat, SYS_utimensat};
    bool found = call->number == SYS_openat && (call->arguments[2] & O_CREAT) != 0;

    for (size_t i = 0; i < sizeof calls / sizeof calls[0]; i++) {
        found |= call->number == calls[i];
    }
    return found;
}

/* Kills an undo just before its change number `count`. Returns false if it has made fewer. */
static bool interrupt_undo(int count)
{
    const pid_t pid = cairn_fork(SIGKILL);
    cairn_arch_traced traced;
    int status;

    if (pid == 0) {
        MUST(ptrace(PTRACE_TRACEME, 0, NULL, NULL) == 0 && raise(SIGSTOP) == 0);
        _exit(bed_undo(FIRST) != CAIRN_OK && puts(bed.error.text) >= 0 && fflush(stdout) == 0);
    }
    /* After the signal, it stops before and after each call. */
    for (int stop = 0; waitpid(pid, &status, 0) == pid && WIFSTOPPED(status);
         stop += stop == 0 || WSTOPSIG(status) == SIGTRAP) {
        MUST(cairn_arch_read_traced(pid, &traced));
        MUST((stop % 2 == 1 && is_change(&traced.call) && --count == 0 ? kill(pid, SIGKILL)
                                                                       : ptrace(PTRACE_SYSCALL, pid, NULL, NULL)) == 0);
    }
    CU_ASSERT_TRUE(WIFSIGNALED(status) || status == 0);
    return WIFSIGNALED(status);
}

static void change_much(void)
{
    snapshot_and_change();
    SHELL("mv log t; mv state log; mv t state; chmod 444 log; rm -r d link; echo file >d");
}

static void kills_during_the_undo(void)
{
    int count = 0;

    for (bool is_killed = true; is_killed;) {
        bed_begin(++count % 3 == 0 ? 0 : BED_APART, SETUP "; ln -s log link");
        char *picture = bed_picture();

        bed_kill_job(change_much);
        is_killed = interrupt_undo(count) || count % 3 == 0;
        (void)interrupt_undo(count / 2 + 4);
        CU_ASSERT_TRUE(bed_undo(START) == CAIRN_OK && bed_shows(picture));
        free(picture);
        bed_end();
    }
    CU_ASSERT_TRUE(count > 30);
}

static void kills_during_a_forced_undo(void)
{
    bool is_killed = true;

    for (int count = 1; is_killed; count += 2) {
        bed_begin(0, SETUP);
        char *picture = bed_picture();

        bed_kill_job(append_and_remove);
        USER("for f in log $JOURNAL/kept*/*; do cp -a $f copy; mv copy $f; done; touch $JOURNAL/force");
        is_killed = interrupt_undo(count);
        CU_ASSERT_TRUE(bed_undo(FIRST) == CAIRN_OK && bed_shows(picture));
        free(picture);
        bed_end();
    }
}

static void older_snapshots(void)
{
    cairn_journal_position positions[4];
    char *pictures[4];

    bed_begin(BED_APART, SETUP);
    bed_resume(START);
    for (size_t i = 0; i < 4; i++) {
        SHELL("echo line >>log; mv d e; cp -r e d; rm -r e; echo $$ 1<>d/f");
        positions[i] = bed_snapshot();
        pictures[i] = bed_picture();
    }
    SHELL("rm -r d log");
    cairn_journal_prune(bed.journal, positions[1].attempt);
    USER("test $(ls $JOURNAL | grep -c segment) = 3");
    CU_ASSERT_TRUE(bed_refuses(positions[0], CAIRN_E_MISMATCH, "no longer reaches back"));
    CU_ASSERT_EQUAL(cairn_journal_verify(bed.directory, positions[0], NULL), CAIRN_E_MISMATCH);
    for (size_t i = 4; i-- > 1;) {
        CU_ASSERT_EQUAL(cairn_journal_verify(bed.directory, positions[i], NULL), CAIRN_OK);
        bed_resume(positions[i]);
        CU_ASSERT_TRUE(bed_shows(pictures[i]));
        SHELL("echo again >>d/f");
    }
    CU_ASSERT_TRUE(bed_refuses(positions[2], CAIRN_E_MISMATCH, "rolled back to an older snapshot before"));
    USER("rm -r $JOURNAL/* $JOURNAL-index/*");
    CU_ASSERT_TRUE(bed_refuses(positions[1], CAIRN_E_MISMATCH, "no longer reaches back"));
    for (size_t i = 0; i < 4; i++) {
        free(pictures[i]);
    }
    bed_end();
}

/* Whether a writer of this generation, on a host that was cut off, would stop. */
static bool is_fenced(uint64_t generation)
{
    jn_writer writer = *bed.journal->writer;

    writer.name.generation = generation;
    return jn_writer_check_fence(&writer) == ECANCELED;
}

/* Each undo makes the files anew, so the older of the two snapshots needs the logs of later undos. */
static void older_generations(void)
{
    cairn_journal_position positions[2] = {0};
    char *pictures[2] = {0};

    bed_begin(BED_APART, SETUP);
    bed_resume(START);
    for (size_t i = 0; i < 6; i++) {
        free(pictures[0]);
        pictures[0] = pictures[1];
        positions[0] = positions[1];
        SHELL("echo line >>log; echo $$ 1<>d/f");
        positions[1] = bed_snapshot();
        pictures[1] = bed_picture();
        SHELL("rm -r d log");
        bed_resume(positions[1]);
        cairn_journal_prune(bed.journal, positions[0].attempt);
    }
    USER("test $(ls $JOURNAL | grep -c ^undo) = 3 && test $(ls $JOURNAL | grep -c ^fence-) = 3");
    for (uint64_t generation = 1; generation <= positions[1].generation + 1; generation++) {
        CU_ASSERT_EQUAL(is_fenced(generation), generation <= positions[1].generation);
    }
    bed_resume(positions[0]);
    CU_ASSERT_TRUE(bed_shows(pictures[0]));
    free(pictures[0]);
    free(pictures[1]);
    bed_end();
}

static void write_to_a_pipe(void)
{
    int ends[2];

    MUST(pipe(ends) == 0 && write(ends[1], "x", 1) == 1);
}

static bool is_in_call(long number)
{
    char path[64];
    char text[16];

    (void)snprintf(path, sizeof path, "/proc/%d/syscall", bed.program);
    return cairn_file_read_start(path, text, sizeof text) > 0 && text[0] != 'r' && strtol(text, NULL, 10) == number;
}

static void calls_wait_after_a_cut(void)
{
    cairn_journal_position position;

    bed_begin(0, SETUP);
    char *picture = bed_picture();
    bed_resume(START);
    CALL(open_log);
    CU_ASSERT_EQUAL(cairn_journal_cut(bed.journal, 1, &position, NULL), CAIRN_OK);
    CALL(write_to_a_pipe);
    bed_send(append, NULL);
    while (!is_in_call(SYS_write) && bed_shows(picture)) {
        (void)sched_yield();
    }
    USER("! ls $JOURNAL | grep -q segment");
    CU_ASSERT_TRUE(bed_shows(picture));
    cairn_journal_release(bed.journal);
    CU_ASSERT_TRUE(bed_await());
    USER("grep -q 'a line' log");
    CU_ASSERT_TRUE(bed_undo(position) == CAIRN_OK && bed_shows(picture));
    free(picture);
    bed_end();
}

/* The user stands for a rank that has yet to record. */
static void renamed_between_cuts(void)
{
    cairn_journal_position position;

    bed_begin(0, SETUP);
    bed_close();
    bed.options.ranks = 2;
    bed_open();
    bed_resume(START);
    CALL(open_log);
    CU_ASSERT_EQUAL(cairn_journal_cut(bed.journal, ++bed.attempt, &position, NULL), CAIRN_OK);
    USER("mv log rotated");
    cairn_journal_release(bed.journal);
    CU_ASSERT_EQUAL(cairn_journal_confirm(bed.journal, NULL), CAIRN_E_AGAIN);
    (void)bed_snapshot();
    CU_ASSERT_EQUAL(cairn_journal_confirm(bed.journal, NULL), CAIRN_OK);
    bed_end();
}

static bool refuses_cut(const char *part)
{
    cairn_journal_position position;

    return cairn_journal_cut(bed.journal, ++bed.attempt, &position, &bed.error) == CAIRN_E_STATE &&
           bed_contains(bed.error.text, part);
}

static void map_or_unmap(void)
{
    static char *memory;

    MUST(memory != NULL ? munmap(memory, 100) == 0
                        : (memory = mmap(NULL, 100, PROT_WRITE, MAP_SHARED, open("state", O_RDWR), 0)) != MAP_FAILED &&
                              (*memory = '!'));
}

static void use_io_uring(void)
{
    (void)syscall(426, 0, 0, 0, 0, NULL, 0); /* as on a ring that is older than the filter */
}

static void use_x32(void)
{
    (void)syscall(0x40000000 | SYS_getpid);
}

/* A container's filter may refuse a call before the journal's filter can report it. */
static bool may_be_called(long number, const char *name)
{
    if (prctl(PR_GET_SECCOMP) != 0 && syscall(number, -1, 0, 0, 0, NULL, 0) < 0 &&
        (errno == EPERM || errno == ENOSYS)) {
        (void)printf("\nSKIPPED: journal_undo: calls of %s are refused under this system's seccomp filter\n", name);
        return false;
    }
    return true;
}

static void what_cannot_be_undone(void)
{
    bed_begin(0, SETUP);
    char *picture = bed_picture();
    bed_resume(START);
    CALL(map_or_unmap);
    (void)bed_snapshot();
    CU_ASSERT_TRUE(cairn_journal_has_mapped(bed.journal) && cairn_journal_save_mapped(bed.journal));
    CALL(map_or_unmap);
    (void)bed_snapshot();
    CU_ASSERT_FALSE(cairn_journal_has_mapped(bed.journal));
    bed_resume(START);
    CU_ASSERT_TRUE(bed_shows(picture));

    if (may_be_called(426, "io_uring")) {
        CALL(use_io_uring);
        SHELL("echo on >>log");
        CU_ASSERT_TRUE(refuses_cut("io_uring") && bed_contains(bed.warning, "cannot be rolled back any more"));
        CU_ASSERT_TRUE(bed_refuses(START, CAIRN_E_MISMATCH, "io_uring"));
        USER("touch $JOURNAL/force");
        bed_resume(START);
    }
    if (may_be_called(0x40000000 | SYS_getpid, "x32")) {
        CALL(use_x32);
        CU_ASSERT_TRUE(bed_contains(bed.warning, "cannot be rolled back until the next snapshot"));
        (void)bed_snapshot();
        CU_ASSERT_TRUE(bed_refuses(START, CAIRN_E_MISMATCH, "32-bit"));
    }
    free(picture);
    bed_end();
}

/* As under WSL, or in some containers. */
static void under_a_listener(void)
{
    struct sock_filter allow = BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW);

    MUST(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0);
    const int listener = (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, 1 << 3, &(struct sock_fprog){1, &allow});
    MUST(listener >= 0 || errno == EINVAL);
    snapshot_and_change();
    SHELL("grep -q '^TracerPid:.[1-9]' /proc/self/status");
}

static void without_ptrace(void)
{
    bed_forbid(SYS_ptrace, 0, UINT32_MAX, EPERM);
    bed.flags = BED_TRACER;
    bed.attempt = FIRST.attempt;
    bed_resume(FIRST);
    SHELL("echo unseen >>log");
    CU_ASSERT_TRUE(refuses_cut("neither a seccomp listener nor ptrace (Operation not permitted)"));
}

static void fallbacks(void)
{
    bed_begin(0, SETUP);
    char *picture = bed_picture();

    bed_kill_job(under_a_listener);
    CU_ASSERT_TRUE(bed_undo(FIRST) == CAIRN_OK && bed_shows(picture));
    bed_kill_job(without_ptrace);
    CU_ASSERT_TRUE(bed_refuses(FIRST, CAIRN_E_MISMATCH, "neither a seccomp listener nor ptrace"));
    free(picture);
    bed_end();
}

static void moved_and_copied(void)
{
    bed_begin(0, SETUP);
    char *picture = bed_picture();

    bed_kill_job(snapshot_and_change);
    bed_close();
    USER("cp -a ../journal ../copy");
    strcpy(strrchr(bed.directory, '/'), "/copy");
    bed_open();
    CU_ASSERT_TRUE(bed_refuses(FIRST, CAIRN_E_MISMATCH, "is a copy of"));
    bed_close();
    USER("mv ../journal ../moved; mv ../work ../elsewhere");
    strcpy(strrchr(bed.directory, '/'), "/moved");
    bed_open();
    CU_ASSERT_TRUE(bed_refuses(FIRST, CAIRN_E_MISMATCH, "/work is gone"));
    CU_ASSERT_TRUE(bed_contains(bed.error.text, "Move that directory back"));
    USER("mv ../elsewhere ../work");
    CU_ASSERT_TRUE(bed_undo(FIRST) == CAIRN_OK && bed_shows(picture));
    free(picture);
    bed_end();
}

static void overwrite(void)
{
    MUST(pwrite(open("state", O_WRONLY), "new", 3, 1) == 3);
}

static void change_little(void)
{
    bed_resume(START);
    CALL(overwrite);
}

/* No flipped bit is applied. One that is not reported lies in padding. */
static void damage(void)
{
    char path[CAIRN_PATH_BYTES];
    char *data;
    size_t bytes;
    size_t unreported = 0;

    bed_begin(BED_APART, "seq 40 >state");
    char *picture = bed_picture();
    bed_kill_job(change_little);
    MUST(cairn_file_read(cairn_path_join(path, bed.directory, "segment-1-0-0"), SIZE_MAX, &data, &bytes, NULL) ==
         CAIRN_OK);
    int fd = open(path, O_WRONLY | O_CLOEXEC);

    for (size_t at = 0; at < bytes; at++) {
        MUST(pwrite(fd, &(char){(char)(data[at] ^ (1 << (at % 8)))}, 1, (off_t)at) == 1);
        if (cairn_journal_verify(bed.directory, START, NULL) != CAIRN_E_CORRUPT) {
            CU_ASSERT_EQUAL(data[at], 0);
            unreported++;
        } else if (at % 97 == 0) {
            CU_ASSERT_TRUE(bed_refuses(START, CAIRN_E_CORRUPT, "segment-1-0-0: damaged"));
        }
        MUST(pwrite(fd, data + at, 1, (off_t)at) == 1);
    }
    CU_ASSERT_TRUE(unreported < bytes / 2);
    MUST(ftruncate(fd, (off_t)bytes - 200) == 0);
    CU_ASSERT_TRUE(bed_refuses(START, CAIRN_E_CORRUPT, "damaged"));
    MUST(pwrite(fd, data, bytes, 0) == (ssize_t)bytes && pwrite(fd, data + 512, 70, (off_t)bytes) == 70);
    CU_ASSERT_TRUE(bed_undo(START) == CAIRN_OK && bed_shows(picture)); /* a torn record is no damage */
    cairn_close(&fd);
    free(picture);
    free(data);
    bed_end();
}

static void missing_files(void)
{
    static const char *const losses[] = {"rm $JOURNAL/segment-1-1-0", ": >$JOURNAL/segment-1-1-0", "rm $JOURNAL/undo-*",
                                         "rm -r $JOURNAL/*"};

    for (size_t i = 0; i < 2 * sizeof losses / sizeof losses[0]; i++) {
        const cairn_journal_position position = i % 2 == 0 ? FIRST : START;

        bed_begin(0, SETUP);
        bed_kill_job(append_and_remove);
        USER(losses[i / 2]);
        CU_ASSERT_EQUAL(cairn_journal_verify(bed.directory, position, NULL), CAIRN_E_CORRUPT);
        CU_ASSERT_TRUE(bed_refuses(position, CAIRN_E_CORRUPT, "-0 is missing or empty"));

        /* After `force` the journal works again. */
        USER("touch $JOURNAL/force");
        bed_resume(position);
        char *picture = bed_picture();

        SHELL("echo more >>log");
        CU_ASSERT_TRUE(bed_undo(position) == CAIRN_OK && bed_shows(picture));
        free(picture);
        bed_end();
    }
}

static void damaged_links(void)
{
    static const char *const cases[][2] = {
        {"seq 40 >old", "cp -p $f ../saved; " EDIT("$f", "3") "; touch -r ../saved $f"},
        {"seq 40 >old", ": >$f"},
        {"seq 40 >old", "rm $f"},
        {"seq 400000 >old; touch -d yesterday old", EDIT("$f", "1000000")}};
    char command[200];

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        bed_begin(0, SETUP);
        USER(cases[i][0]);
        bed_kill_job(append_and_remove);
        CU_ASSERT_EQUAL(cairn_journal_verify(bed.directory, FIRST, NULL), CAIRN_OK);
        (void)snprintf(command, sizeof command, "f=$(echo $JOURNAL/kept*/*); %s", cases[i][1]);
        USER(command);
        CU_ASSERT_EQUAL(cairn_journal_verify(bed.directory, FIRST, NULL), CAIRN_E_CORRUPT);
        CU_ASSERT_TRUE(bed_refuses(FIRST, CAIRN_E_MISMATCH, "work/old was removed by the job, and"));
        bed_end();
    }

    /* The job itself may write to a file that it has removed. */
    bed_begin(0, SETUP);
    char *picture = bed_picture();

    bed_resume(START);
    CALL(open_log);
    SHELL("rm log");
    CALL(append);
    CU_ASSERT_EQUAL(cairn_journal_verify(bed.directory, START, NULL), CAIRN_OK);
    CU_ASSERT_TRUE(bed_undo(START) == CAIRN_OK && bed_shows(picture));
    free(picture);
    bed_end();
}

static int bind_to(struct sockaddr_un address)
{
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

    MUST(bind(fd, (const struct sockaddr *)&address, sizeof address) == 0);
    return fd;
}

static void bind_two(void)
{
    (void)bind_to((struct sockaddr_un){AF_UNIX, "stale"});
    (void)bind_to((struct sockaddr_un){AF_UNIX, "taken"});
}

static void a_foreign_socket(void)
{
    bed_begin(0, ":");
    bed_resume(START);
    CALL(bind_two);
    bed_kill();
    USER("rm taken");
    int server = bind_to((struct sockaddr_un){AF_UNIX, "taken"});

    CU_ASSERT_EQUAL(bed_undo(START), CAIRN_OK);
    USER("test ! -e stale; test -S taken");
    cairn_close(&server);
    bed_end();
}

static void bind_stale(void)
{
    (void)bind_to((struct sockaddr_un){AF_UNIX, "stale"});
}

static void removed_sockets(void)
{
    static const char *const names[] = {"removed", "renamed", "replaced", "stale", "d/inside"};

    bed_begin(0, "mkdir d");
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        MUST(mknod(names[i], S_IFSOCK | 0600, 0) == 0);
    }
    for (int round = 0; round < 2; round++) {
        bed_resume(START);
        SHELL("rm -r removed stale d; mv renamed new; echo text >file; mv file replaced");
        CALL(bind_stale);
        bed_kill();
        CU_ASSERT_EQUAL(bed_undo(START), CAIRN_OK);
        USER("test \"$(find . -type s -perm 600 ! -name stale | wc -l)\" = 4; test -S stale; test ! -e new; test ! -e "
             "file");
    }
    bed_end();
}

static void begin_temporary(void)
{
    bed_begin(0, "mkdir tmp");
    bed_close();
    bed.options.saves_temporary = true;
    bed.options.temporary_bytes = 1 << 20;
    bed_open();
    bed_resume(START);
}

/* The image must then find the change, as it does in any other input. */
static void an_edited_temporary_file(void)
{
    char path[CAIRN_PATH_BYTES];

    begin_temporary();
    SHELL("echo one >tmp/input");
    const cairn_journal_position position = bed_snapshot();

    MUST(realpath("tmp/input", path) != NULL);
    SHELL("echo two >>tmp/input; rm tmp/input");
    CU_ASSERT_TRUE(bed_undo(position) == CAIRN_OK && cairn_journal_restores(bed.journal, path));
    USER("echo mine >>tmp/input");
    CU_ASSERT_TRUE(bed_undo(position) == CAIRN_OK && !cairn_journal_restores(bed.journal, path));
    USER("grep -q mine tmp/input");
    bed_end();
}

UNIT_MAIN("journal_undo", {"changes after a kill", changes_after_a_kill}, {"kills in a write", kills_in_a_write},
          {"changes while it runs", changes_while_it_runs}, {"changes after a stop", changes_after_a_stop},
          {"dropped writes", dropped_writes}, {"harmless changes", harmless_changes}, {"force", force},
          {"kills during the undo", kills_during_the_undo}, {"older snapshots", older_snapshots},
          {"older generations", older_generations}, {"calls wait after a cut", calls_wait_after_a_cut},
          {"what cannot be undone", what_cannot_be_undone}, {"fallbacks", fallbacks},
          {"moved and copied", moved_and_copied}, {"damage", damage}, {"missing files", missing_files},
          {"damaged links", damaged_links}, {"force with copies", force_with_copies},
          {"force after a stop", force_after_a_stop}, {"removed sockets", removed_sockets},
          {"the same bytes in another inode", same_bytes_in_another_inode},
          {"kills during a forced undo", kills_during_a_forced_undo}, {"a foreign socket", a_foreign_socket},
          {"an edited temporary file", an_edited_temporary_file}, {"renamed between cuts", renamed_between_cuts})
