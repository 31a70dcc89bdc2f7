/* The undo in a copy of a killed job's files and journal. The original is removed first, so that the
 * copy gets its inode numbers in another order. */

#include "foundation/base/array.h"
#include "support/journal_bed.h"

#define SETUP "mkdir d; for f in a b c log state old d/f; do seq -f \"$f %g\" 300 >$f; done; ln -s a link"
#define FIRST ((cairn_journal_position){.attempt = 1, .generation = 1})
/* `pack` makes the directory `copy` of `work` and `journal`. */
#define COPY(pack)                                                                                                     \
    "cd ..; mkdir copy; " pack "; rm -rf work journal; cd copy; "                                                      \
    "tar --format=posix --no-recursion -c $(find work journal -depth) | tar -x -C ..; cd ..; rm -rf copy"

static const char *const copies[] = {
    COPY("cp -a work journal copy"), COPY("cp -a --no-preserve=links work journal copy"),
    COPY("tar --format=gnu -c work journal | tar -x -C copy"), /* whole seconds */
};

static const char *changes;
static const char *log_path = "log";
static int log_fd;

static void open_log(void)
{
    MUST((log_fd = open(log_path, O_WRONLY | O_APPEND | O_CLOEXEC)) >= 0);
}

static void append(void)
{
    MUST(write(log_fd, "a line of the job\n", 18) == 18);
}

static void job(void)
{
    bed_resume(START);
    CALL(open_log);
    (void)bed_snapshot();
    CALL(append);
    SHELL(changes);
}

static void kill_and_copy(const char *setup, const char *copy)
{
    bed_begin(0, setup);
    USER("cp -a ../work ../expected");
    bed_kill_job(job);
    bed_close();
    USER(copy);
    MUST(chdir(bed.top) == 0 && chdir("work") == 0);
    bed_open();
}

static void exact_copies(void)
{
    static const char *const cases[] = {
        "echo overwritten 1<>state; mkdir made; echo new >made/new; rm old; mv d/f d/g",
        "mv c x; mv b c; mv a b; mv x a", /* only their names tell these apart */
        "for i in 1 2 3; do echo $i >new; mv new state; done; rm a; echo other >a",
        "mv d e; mkdir d; echo new >d/f; rm link; ln -s b link; mkfifo pipe",
        "ln a d/h; ln d/f h; ln b g; rm b; echo more >>a",
        "rm -r d; mkdir d; mv a d; mkdir full full/x; ! mv -T d full 2>/dev/null",
    };

    for (size_t i = 0; i < CAIRN_COUNT_OF(cases) * CAIRN_COUNT_OF(copies); i++) {
        changes = cases[i / CAIRN_COUNT_OF(copies)];
        kill_and_copy(SETUP, copies[i % CAIRN_COUNT_OF(copies)]);
        CU_ASSERT_TRUE(bed_undo(FIRST) == CAIRN_OK || bed_contains(bed.error.text, changes));
        CU_ASSERT_STRING_EQUAL(bed.warning, "");
        USER("diff -r --no-dereference . ../expected");
        /* The copy is an original from now on, but its older entries are of no use. */
        bed_resume(FIRST);
        SHELL(changes);
        bed_kill();
        CU_ASSERT_EQUAL(bed_undo(FIRST), CAIRN_OK);
        USER("diff -r --no-dereference . ../expected");
        CU_ASSERT_TRUE(bed_refuses(START, CAIRN_E_MISMATCH, "no longer reaches back"));
        bed_end();
    }
}

/* It has the size and the time of the original. */
#define EDIT(file, offset)                                                                                             \
    "touch -r " file " ../time; printf X | dd of=" file " bs=1 seek=" offset " conv=notrunc status=none; "             \
    "touch -r ../time " file

static void changed_copies(void)
{
    static const char *const cases[][2] = {
        {"echo mine >>made/new", "work/made/new has another size"},
        {EDIT("log", "3"), "work/log has other contents"},
        {EDIT("made/new", "1"), "work/made/new has other contents"},
        {EDIT("h", "1"), "work/h was created or replaced"},
        {"echo mine >old", "work/old "},
    };

    changes = "mkdir made; echo new >made/new; rm old; ln a h";
    for (size_t i = 0; i < CAIRN_COUNT_OF(cases); i++) {
        kill_and_copy(SETUP, copies[1]);
        USER(cases[i][0]);
        CU_ASSERT_TRUE(bed_refuses(FIRST, CAIRN_E_MISMATCH, cases[i][1]) && bed_contains(bed.error.text, "--force"));
        USER("touch $JOURNAL/force");
        CU_ASSERT_EQUAL(bed_undo(FIRST), CAIRN_OK);
        bed_end();
    }
}

static void lost_links(void)
{
    changes = "echo more >>a; echo more >>d/twin";
    kill_and_copy(SETUP "; ln a d/twin", copies[1]);
    CU_ASSERT_TRUE(bed_refuses(FIRST, CAIRN_E_MISMATCH, "hard link"));
    bed_end();
}

static void deleted_logs(void)
{
    static const char *const cases[][2] = {{"log", "rm log"}, {"d/f", "rm -r d"}};

    changes = "true";
    for (size_t i = 0; i < CAIRN_COUNT_OF(cases); i++) {
        log_path = cases[i][0];
        bed_begin(0, SETUP);
        bed_kill_job(job);
        USER(cases[i][1]);
        CU_ASSERT_TRUE(bed_refuses(FIRST, CAIRN_E_MISMATCH, "--force"));
        USER("touch $JOURNAL/force");
        CU_ASSERT_TRUE(bed_undo(FIRST) == CAIRN_OK && bed_contains(bed.warning, "it is made anew"));
        CU_ASSERT_EQUAL(access(log_path, W_OK), 0);
        CU_ASSERT_EQUAL(bed_undo(FIRST), CAIRN_OK);
        bed_end();
    }
}

UNIT_MAIN("journal_copies", {"exact copies", exact_copies}, {"changed copies", changed_copies},
          {"lost links", lost_links}, {"deleted logs", deleted_logs})
