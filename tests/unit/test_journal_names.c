/* New names that the journal does not sync: in new directories, and of numbered series. A power cut
 * is imitated by cutting the segment back to what was synced. */
#include "foundation/os/path.h"
#include "support/journal_bed.h"
#include "transparent/journal/store/segment.h"

#define SETUP "mkdir old gone; echo a >old/a; echo b >old/b; echo 300 >old/cell-300; echo x >gone/x"

static const char *segment_path(char path[static CAIRN_PATH_BYTES])
{
    return jn_path(path, bed.directory, (jn_name){"segment", 1, 0, 0});
}

static jn_header read_header(void)
{
    jn_header header;
    int64_t mtime;

    MUST(jn_read_header(bed.directory, (jn_name){"segment", 1, 0, 0}, &header, &mtime, NULL) == CAIRN_OK);
    return header;
}

static void lose_power(void)
{
    char path[CAIRN_PATH_BYTES];
    jn_header header = read_header();
    const int fd = open(segment_path(path), O_WRONLY | O_CLOEXEC);

    header.boot++;
    header.check = jn_header_check(&header);
    MUST(lseek(fd, 0, SEEK_END) > (off_t)header.durable);
    MUST(ftruncate(fd, (off_t)header.durable) == 0 && pwrite(fd, &header, sizeof header, 0) > 0 && close(fd) == 0);
}

static void fill_new_directories(void)
{
    bed_resume(START);
    SHELL("rm -r gone; mkdir new; echo 1 >new/first; mv new/first old/out; mv old/a new/a");
    SHELL("mkdir -p new/x/y; for name in one two three; do echo $name >new/x/y/$name; done");
    SHELL("mv new/x/y/one new/one; ln -s one new/link; rm new/x/y/two; mkdir new/z; rmdir new/z");
}

static void make_series(void)
{
    bed_resume(START);
    SHELL("for i in $(seq 10 10 250); do echo $i >old/cell-$i; done");
}

static void expect_start(const char *picture)
{
    CU_ASSERT_TRUE(bed_undo(START) == CAIRN_OK && bed_shows(picture));
    CU_ASSERT_TRUE(bed_contains(bed.warning, "has no record in the journal"));
}

static void new_directories(void)
{
    bed_begin(0, SETUP);
    char *picture = bed_picture();

    bed_kill_job(fill_new_directories);
    USER("echo mine >new/x/mine");
    CU_ASSERT_TRUE(bed_refuses(START, CAIRN_E_MISMATCH, "new/x/mine is not the job's"));
    lose_power();
    USER("touch -d '10 minutes ago' new/x/mine");
    CU_ASSERT_TRUE(bed_refuses(START, CAIRN_E_MISMATCH, "new/x/mine is not the job's"));
    USER("touch -d '10 minutes' new/x/mine");
    CU_ASSERT_TRUE(bed_refuses(START, CAIRN_E_MISMATCH, "new/x/mine is not the job's"));
    USER("touch new/x/mine");
    expect_start(picture);
    USER("grep -qx mine $JOURNAL/*$PWD/new/x/mine && test -L $JOURNAL/*$PWD/new/link");
    free(picture);
    bed_end();
}

/* The rank has reserved up to cell-290. A foreign file stays, or is saved if it fits. */
static void series(void)
{
    bed_begin(BED_APART, SETUP);
    char *picture = bed_picture();

    bed_kill_job(make_series);
    lose_power();
    USER("echo mine >old/cell-280");
    USER("cd old; touch cell-255 cell-310 other; touch -d '10 minutes' cell-260; touch -d yesterday cell-270");
    CU_ASSERT_EQUAL(bed_undo(START), CAIRN_OK);
    USER("cd old; rm cell-255 cell-310 other cell-260 cell-270");
    USER("grep -qx mine $JOURNAL/*$PWD/old/cell-280");
    expect_start(picture);
    free(picture);

    bed_end();
    bed_begin(0, SETUP);
    bed_kill_job(make_series);
    USER("touch old/cell-260");
    CU_ASSERT_EQUAL(bed_undo(START), CAIRN_OK);
    USER("test -e old/cell-260 && test ! -e old/cell-250");
    bed_end();
}

static void make_and_remove(void)
{
    MUST(mkdir("5/part", 0755) == 0 && remove("5/part") == 0 && mkdir("5.5/other", 0755) == 0);
}

static void write_times(void)
{
    bed_resume(START);
    SHELL("mkdir 4.25 4.5 4.75");
    const uint64_t durable = read_header().durable;

    SHELL("mkdir 5 5.25 5.5");
    CALL(make_and_remove);
    CU_ASSERT_EQUAL(read_header().durable, durable);
}

static void fractions(void)
{
    bed_begin(0, SETUP);
    char *picture = bed_picture();

    bed_kill_job(write_times);
    lose_power();
    expect_start(picture);
    free(picture);
    bed_end();
}

static void unpack_old_file(void)
{
    bed_resume(START);
    SHELL("mkdir new; echo 1 >new/file; touch -d yesterday new/file; mv new/file new/unpacked");
}

static void old_times(void)
{
    bed_begin(0, SETUP);
    char *picture = bed_picture();

    bed_kill_job(unpack_old_file);
    lose_power();
    expect_start(picture);
    free(picture);
    bed_end();
}

/* The journal remembers where a path has led. */
static void paths_that_change(void)
{
    bed_begin(0, SETUP "; mkdir -p one/in two/in; echo 1 >one/in/f; echo 2 >two/in/f; ln -s ../../old/a two/in/link");
    char *picture = bed_picture();

    bed_resume(START);
    SHELL("cd one; echo x >in/g; cd ../two; echo y >in/f; echo z >in/link; cd ../one; echo w >in/f");
    SHELL("echo 1 >old/c; mv old moved; mkdir old; echo 2 >old/b; echo 3 >moved/b");
    SHELL("echo 1 >gone/y; mv gone away; ln -s away gone; echo 2 >gone/x");
    CU_ASSERT_TRUE(bed_undo(START) == CAIRN_OK && bed_shows(picture) && bed.warning[0] == '\0');
    free(picture);
    bed_end();
}

static void fail_to_replace(void)
{
    MUST(rename("gone", "old/a") != 0 && chmod("old/a", 0600) == 0 && unlink("old/a") == 0);
}

/* A copy could bring the name back, but the other link would keep the new mode. */
static void mode_after_failed_removal(void)
{
    bed_begin(BED_APART, SETUP "; ln old/a link");
    bed_resume(START);
    CALL(fail_to_replace);
    CU_ASSERT_TRUE(bed_refuses(START, CAIRN_E_MISMATCH, "has another hard link"));
    bed_end();
}

/* The files on the disk are synced with their file system, and those in /dev/shm by threads. */
static void many_files(void)
{
    bed_begin(BED_APART, "mkdir $(dirname $JOURNAL)/shared");
    bed_resume(START);
    SHELL("mkdir new; for i in $(seq 300); do echo $i >new/$i; echo $i >$JOURNAL/../shared/$i; done; rm new/7");
    const cairn_journal_position position = bed_snapshot();
    char *picture = bed_picture();

    SHELL("for i in $(seq 290 310); do echo again >new/$i; done");
    CU_ASSERT_TRUE(bed_undo(position) == CAIRN_OK && bed_shows(picture));
    free(picture);
    bed_end();
}

UNIT_MAIN("journal_names", {"new directories", new_directories}, {"series", series}, {"fractions", fractions},
          {"old times", old_times}, {"paths that change", paths_that_change},
          {"a mode after a failed removal", mode_after_failed_removal}, {"many files", many_files})
