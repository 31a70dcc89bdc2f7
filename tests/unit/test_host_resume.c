/* A real tree resumes after its executable and its library have changed, and with its open
 * files. */
#include "foundation/base/array.h"
#include "support/saved_tree.h"

#include <dlfcn.h>
#include <math.h>
#include <sys/file.h>

/* It calls into pages of its library that it has not touched before. */
static int run_program(void)
{
    char own[CAIRN_PATH_BYTES];
    char later[CAIRN_PATH_BYTES];
    void *library = dlopen("./library.so", RTLD_LAZY);

    MUST(library != NULL && cairn_proc_program(0, own) && takes(1, "ready\n"));
    for (int round = 0; round < 2; round++) {
        double (*function)(double) = NULL;

        MUST(read(0, &(char){0}, 1) == 1);
        *(void **)&function = dlsym(library, round == 0 ? "tgamma" : "cbrt");
        MUST(function != NULL && fabs(function(round == 0 ? 5 : 13824) - 24) < 1e-9 && takes(1, "right\n"));
    }
    MUST(cairn_proc_program(0, later) && strcmp(own, later) == 0);
    return 0;
}

static void start_from_copies(saved_tree *t)
{
    Dl_info math;

    (void)unlink("executable");
    (void)unlink("library.so");
    MUST(dladdr(dlsym(dlopen("libm.so.6", RTLD_LAZY), "tgamma"), &math) != 0);
    copy_from(open(math.dli_fname, O_RDONLY | O_CLOEXEC), "library.so");
    copy_from(open("program", O_RDONLY | O_CLOEXEC), "executable");
    tree_start(t, CAIRN_ARGV("./executable", "program"));
    tree_expect(t, "ready\n");
}

static void resume_twice(void)
{
    saved_tree t;

    tree_restore(&t);
    MUST(takes(t.input, "x"));
    tree_expect(&t, "right\n");
    tree_save(&t);
    tree_restore(&t);
    MUST(takes(t.input, "x"));
    tree_expect(&t, "right\n");
    tree_expect_success(&t);
}

static void save_and_update(void)
{
    saved_tree t;

    start_from_copies(&t);
    tree_save(&t);
    make_file("library.so", "overwritten in place");
    MUST(unlink("executable") == 0);
}

static void update_and_save(void)
{
    saved_tree t;

    start_from_copies(&t);
    make_file("new", "replaced");
    MUST(rename("new", "library.so") == 0 && unlink("executable") == 0);
    tree_save(&t);
}

static void updated_after_the_snapshot(void)
{
    CU_ASSERT(in_child(save_and_update) && in_child(resume_twice));
}

static void updated_before_the_snapshot(void)
{
    CU_ASSERT(in_child(update_and_save) && in_child(resume_twice));
}

/* Two shells share a position, a pipe between them holds a line, and a deleted file is locked. */
static const char SCRIPT[] = "exec 3<lines 4>&1 5<&0 6>scratch 7<scratch 8>lock; rm scratch; flock 8\n"
                             "read a <&3; echo saved >&6\n"
                             "{ echo piped; echo ready >&4; read go <&5; read b <&3; echo $b; } |\n"
                             "    { read go <fifo; read c; read d; read e <&3; read f <&7; echo $a $c $d $e $f; }";

static void run_script(void)
{
    saved_tree t;

    make_file("lines", "one\ntwo\nthree\n");
    MUST(mkfifo("fifo", 0600) == 0 || errno == EEXIST);
    tree_start(&t, CAIRN_ARGV("/bin/sh", "-c", SCRIPT));
    tree_expect(&t, "ready\n");
    tree_save(&t);
    const int lock = open("lock", O_RDONLY | O_CLOEXEC);
    MUST(flock(lock, LOCK_SH | LOCK_NB) == 0 && flock(lock, LOCK_UN) == 0);
    tree_restore(&t);
    MUST(flock(lock, LOCK_SH | LOCK_NB) == -1 && takes(t.input, "\n"));
    make_file("fifo", "\n");
    tree_expect(&t, "one piped two three saved\n");
    tree_expect_success(&t);
}

static void run_script_on_old_kernel(void)
{
    bed_imitate_old_kernel();
    run_script();
}

static void open_files_of_a_script(void)
{
    CU_ASSERT(in_child(run_script));
    CU_ASSERT(in_child(run_script_on_old_kernel));
}

int main(int argc, char **argv)
{
    static const unit_test tests[] = {{"begin", tree_bed_enter},
                                      {"updated after the snapshot", updated_after_the_snapshot},
                                      {"updated before the snapshot", updated_before_the_snapshot},
                                      {"the open files of a script", open_files_of_a_script}};

    (void)argv;
    return argc > 1 ? run_program() : unit_main("host resume", tests, CAIRN_COUNT_OF(tests));
}
