/* Temporary files beside those of other jobs. The user's commands stand for these jobs. */
#include "support/journal_bed.h"
#include "transparent/journal/state.h"

#include <sys/xattr.h>

static void begin(const char *setup)
{
    bed_begin(0, setup);
    bed_close();
    bed.options.saves_temporary = true;
    bed.options.temporary_bytes = 64 << 20;
    bed_open();
    bed_resume(START);
}

static const char *absolute(const char *name)
{
    static char path[CAIRN_PATH_BYTES];

    (void)cairn_path_format(path, NULL, "%s/%s/%s", bed.top, "work", name);
    return path;
}

static jn_found create(const char *path)
{
    jn_found found;
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    MUST(fd >= 0 && jn_find_node(bed.journal, path, &found) == 0);
    cairn_close(&fd);
    return found;
}

/* ext4 gives the next file the same inode, and within one tick the same time of birth. */
static void a_reused_inode(void)
{
    begin("mkdir tmp");
    const char *path = absolute("tmp/file");

    for (int round = 0; round < 100; round++) {
        const jn_found own = create(path);

        jn_add_made(bed.journal, path, false);
        MUST(unlink(path) == 0);
        const jn_found other = create(path);

        CU_ASSERT_TRUE(jn_is_made(bed.journal, &own));
        CU_ASSERT_FALSE(jn_is_made(bed.journal, &other));
        MUST(unlink(path) == 0);
    }
    bed_end();
}

/* It has stored the key of each node that it made, and nothing else. */
static void facts_of_an_earlier_release(void)
{
    char path[CAIRN_PATH_BYTES];

    begin("mkdir tmp");
    const jn_found own = create(absolute("tmp/file"));
    int fd = open(cairn_path_join(path, bed.directory, "made-0"), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    MUST(cairn_write_all(fd, &own.key, sizeof own.key));
    cairn_close(&fd);
    CU_ASSERT_EQUAL(jn_find_owner(bed.journal, &own), JN_OWNER_RUN);
    bed_end();
}

static void a_log_that_others_have_made_anew(void)
{
    begin("mkdir tmp");
    SHELL("echo done >>tmp/log; echo mine >>tmp/log");
    const cairn_journal_position position = bed_snapshot();

    SHELL("echo later >>tmp/log");
    USER("rm tmp/log; echo done >tmp/log"); /* probably with the same inode */
    bed_resume(position);
    CU_ASSERT_TRUE(bed_contains(bed.warning, "2 lines of the snapshot's copy are appended"));
    SHELL("echo later >>tmp/log");
    bed_resume(position);
    USER("printf 'done\\ndone\\nmine\\n' | cmp - tmp/log");
    bed_end();
}

static void a_log_that_the_snapshot_lacks(void)
{
    begin("mkdir tmp; echo theirs >tmp/log; : >tmp/lock");
    const cairn_journal_position position = bed_snapshot();

    SHELL("echo mine >>tmp/log; : >tmp/lock");
    USER("rm tmp/log tmp/lock");
    CU_ASSERT_EQUAL(bed_undo(position), CAIRN_OK);
    bed_end();
}

/* The file comes back from its copy first, so that the next resume would overwrite it. */
static void a_file_that_others_have_overwritten(void)
{
    begin("mkdir tmp");
    SHELL("mkdir tmp/user; echo mine >tmp/user/state");
    const cairn_journal_position position = bed_snapshot();

    USER("mv tmp/user tmp/cleaned");
    bed_resume(position);
    bed_resume(position);
    CU_ASSERT_STRING_EQUAL(bed.warning, "");
    USER("echo theirs >tmp/user/state; : >tmp/user/empty; chmod 710 tmp/user");
    bed_resume(position);
    CU_ASSERT_TRUE(bed_contains(bed.warning, absolute("tmp/user.cairn-aside-")));
    USER("grep -q mine tmp/user/state; grep -q theirs tmp/user.cairn-aside-*/user/state");
    USER("test -e tmp/user/empty; test $(stat -c %a tmp/user) = 710");
    bed_end();
}

static void a_name_that_another_job_has(void)
{
    begin("mkdir tmp");
    SHELL("echo same >tmp/cache; echo mine >tmp/state; echo more >>tmp/state");
    const cairn_journal_position position = bed_snapshot();

    USER("mv tmp cleaned; mkdir tmp; echo same >tmp/cache; touch -d yesterday tmp/cache; echo theirs >tmp/state");
    CU_ASSERT_TRUE(bed_refuses(position, CAIRN_E_BUSY, "tmp/state on "));
    USER("touch $JOURNAL/force");
    bed_resume(position);
    CU_ASSERT_TRUE(bed_contains(bed.warning, absolute("tmp/state.cairn-aside-")));
    USER("grep -q mine tmp/state; grep -q theirs tmp/state.cairn-aside-*/state; test ! -e tmp/cache.cairn-aside-*");
    bed_end();
}

/* All its lines are the job's, but the other job is about to write. */
static void a_log_that_another_job_has_open(void)
{
    jn_found found;

    begin("mkdir tmp");
    SHELL("echo mine >>tmp/log");
    (void)bed_snapshot();
    bed_kill();
    cairn_journal_unwatch(bed.journal);
    MUST(jn_find_node(bed.journal, absolute("tmp/log"), &found) == 0);
    CU_ASSERT_EQUAL(jn_find_owner(bed.journal, &found), JN_OWNER_RUN);
    int fd = open("tmp/log", O_WRONLY | O_APPEND | O_CLOEXEC);
    const pid_t other = cairn_fork(SIGKILL);

    if (other == 0) {
        _exit(pause());
    }
    cairn_close(&fd);
    jn_neighbours_forget(&bed.journal->neighbours);
    CU_ASSERT_EQUAL(jn_find_owner(bed.journal, &found), JN_OWNER_MIXED);
    MUST(other > 0 && kill(other, SIGKILL) == 0);
    (void)cairn_child_wait(other);
    bed_end();
}

/* The output must not roll back either. */
static void a_damaged_copy(void)
{
    begin("mkdir tmp");
    SHELL("echo one >tmp/state; echo one >output");
    const cairn_journal_position position = bed_snapshot();

    SHELL("echo two >>output");
    USER("rm tmp/state; truncate -s -1 $JOURNAL/temporary-*/pack-*");
    CU_ASSERT_EQUAL(cairn_journal_verify(bed.directory, position, NULL), CAIRN_E_CORRUPT);
    CU_ASSERT_TRUE(bed_refuses(position, CAIRN_E_CORRUPT, "the copy of the temporary file"));
    bed_end();
}

/* The writes begin within a chunk of the copy, and a block has changed since it was made. */
static void a_large_file_that_is_rewritten(void)
{
    begin("mkdir tmp");
    SHELL("seq 900000 >tmp/large");
    const cairn_journal_position position = bed_snapshot();

    USER("echo edited | dd of=tmp/large bs=1 seek=3000000 conv=notrunc status=none");
    char *picture = bed_picture();

    for (int round = 0; round < 2; round++) {
        SHELL("dd if=/dev/zero of=tmp/large bs=700000 seek=1 count=8 conv=notrunc status=none");
        USER("test $(du -sk $JOURNAL | cut -f1) -lt 9000");
        bed_resume(position);
        CU_ASSERT_TRUE(bed_shows(picture));
    }
    SHELL(": >tmp/large");
    USER("rm $JOURNAL/kept-*/*");
    CU_ASSERT_TRUE(bed_refuses(position, CAIRN_E_CORRUPT, "which has old bytes, is missing"));
    free(picture);
    bed_end();
}

static bool yes(void *context)
{
    (void)context;
    return true;
}

static void the_reserve(void)
{
    cairn_journal_position position;

    begin("mkdir tmp");
    SHELL("echo one >tmp/state");
    MUST(setenv("CAIRN_DISK_RESERVE", "1000000000", 1) == 0);
    CU_ASSERT_EQUAL(cairn_journal_cut(bed.journal, ++bed.attempt, &position, &bed.error), CAIRN_E_STATE);
    CU_ASSERT_TRUE(bed_contains(bed.error.text, "with a reserve of"));
    USER("test ! -e $JOURNAL/temporary-*");
    bed.journal->options.is_stopping = yes;
    position = bed_snapshot();
    MUST(unsetenv("CAIRN_DISK_RESERVE") == 0);
    USER("rm tmp/state");
    bed_resume(position);
    USER("grep -q one tmp/state");
    bed_end();
}

/* A cleaning, or the rebuild of a job script, removes its only name. */
static void an_output_that_is_moved_back(void)
{
    begin("mkdir tmp");
    SHELL("mkdir tmp/stage; echo one >tmp/stage/file");
    (void)bed_snapshot();
    SHELL("mv tmp/stage results");
    const cairn_journal_position position = bed_snapshot();

    SHELL("mv results tmp/old");
    USER("rm -r tmp/old");
    bed_resume(position);
    USER("grep -q one results/file");
    bed_end();
}

static jn_owner owner_of(const char *name)
{
    jn_found found;

    MUST(jn_find_node(bed.journal, absolute(name), &found) == 0);
    return jn_find_owner(bed.journal, &found);
}

/* The recorder knows them by paths that they no longer have at the cut. */
static void files_in_a_renamed_directory(void)
{
    begin("mkdir tmp");
    SHELL("mkdir tmp/old; echo one >tmp/old/log; echo one >tmp/old/common");
    (void)bed_snapshot();
    USER("echo theirs >>tmp/old/common");
    SHELL("echo two >>tmp/old/log; echo two >>tmp/old/common; echo two >tmp/old/part");
    SHELL("mv tmp/old tmp/new; mv tmp/new/part tmp/new/whole");
    (void)bed_snapshot();
    CU_ASSERT_EQUAL(owner_of("tmp/new/log"), JN_OWNER_RUN);
    CU_ASSERT_EQUAL(owner_of("tmp/new/whole"), JN_OWNER_RUN);
    CU_ASSERT_EQUAL(owner_of("tmp/new/common"), JN_OWNER_MIXED);
    bed_end();
}

static void mark_and_reserve(void)
{
    const int fd = open("tmp/new/file", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    MUST(fd >= 0 && fsetxattr(fd, "user.done", "1", 1, 0) == 0 && setxattr("tmp/new", "user.done", "22", 2, 0) == 0);
    MUST(fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, 1 << 20) == 0 && fchmod(fd, 0400) == 0 && close(fd) == 0);
}

static void attributes_of_copies(void)
{
    begin("mkdir tmp; : >probe");
    if (setxattr("probe", "user.done", "", 0, 0) != 0 || bed_system("fallocate -n -l 1 probe") != 0) {
        printf("SKIPPED: /tmp lacks extended attributes or reserved blocks\n");
        bed_end();
        return;
    }
    SHELL("mkdir tmp/new");
    CALL(mark_and_reserve);
    const cairn_journal_position position = bed_snapshot();

    USER("rm -rf tmp/new");
    CU_ASSERT_EQUAL(bed_undo(position), CAIRN_OK);
    CU_ASSERT_EQUAL(getxattr("tmp/new/file", "user.done", NULL, 0), 1);
    CU_ASSERT_EQUAL(getxattr("tmp/new", "user.done", NULL, 0), 2);
    USER("test $(stat -c %a tmp/new/file) = 400; test $(stat -c %b tmp/new/file) -ge 2048");
    bed_end();
}

UNIT_MAIN("journal_temporary", {"attributes of copies", attributes_of_copies},
          {"files in a renamed directory", files_in_a_renamed_directory},
          {"an output that is moved back", an_output_that_is_moved_back}, {"a damaged copy", a_damaged_copy},
          {"a large file that is rewritten", a_large_file_that_is_rewritten}, {"the reserve", the_reserve},
          {"a reused inode", a_reused_inode}, {"facts of an earlier release", facts_of_an_earlier_release},
          {"a log that others have made anew", a_log_that_others_have_made_anew},
          {"a log that the snapshot lacks", a_log_that_the_snapshot_lacks},
          {"a file that others have overwritten", a_file_that_others_have_overwritten},
          {"a name that another job has", a_name_that_another_job_has},
          {"a log that another job has open", a_log_that_another_job_has_open})
