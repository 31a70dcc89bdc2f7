/* Before Linux 5.19 a signal cancels a call that waits for the journal. Here one comes during each
 * recording of a call, as it does with a fast timer and a slow file system. */
#include "support/journal_bed.h"

#include <setjmp.h>
#include <sys/mman.h>

#define SETUP "mkdir d e; echo old >f; echo older >g; head -c 8000000 /dev/zero | tr '\\0' x >large; : >log"

#define WAIT_KILLABLE (1U << 5)
#define STARVED       20 /* signals during one call */

typedef enum reaction { RETURNS, WRITES_TO_PIPE, WRITES_TO_FILE, JUMPS, WAITS } reaction;

/* The journal's thread and the program share this. */
static struct {
    _Atomic int signals_left, handled;
    _Atomic reaction reaction;
    atomic_bool may_return;
} * timer;

/* Of the program. */
static sigjmp_buf exit_of_call;
static int pipe_ends[2];
static int log_file;
static char name[8];

static void interrupt(void *context, const char *path, cairn_change_kind kind, uint64_t end)
{
    const int handled = timer->handled;

    (void)context, (void)kind, (void)end;
    if (timer->signals_left > 0 && strcmp(strrchr(path, '/'), "/log") != 0) {
        timer->signals_left--;
        MUST(kill(bed.program, SIGALRM) == 0);
        while (timer->handled == handled) {
            (void)usleep(100);
        }
    }
}

static void tick(int signal)
{
    const reaction now = timer->reaction;

    (void)signal;
    timer->handled++;
    if (now == JUMPS) {
        siglongjmp(exit_of_call, 1);
    }
    if (now == WRITES_TO_PIPE || now == WRITES_TO_FILE) {
        MUST(write(now == WRITES_TO_PIPE ? pipe_ends[1] : log_file, "t", 1) == 1);
    }
    while (now == WAITS && !timer->may_return) {
        (void)usleep(100);
    }
}

/* A rename brings two signals, and the first handler may be waiting for the journal. */
static void install_handler(void)
{
    const struct sigaction action = {.sa_handler = tick, .sa_flags = SA_RESTART | SA_NODEFER};

    MUST(pipe(pipe_ends) == 0 && (log_file = open("log", O_WRONLY | O_CLOEXEC)) >= 0);
    MUST(sigaction(SIGALRM, &action, NULL) == 0);
    timer->signals_left = 1;
    MUST(mkdir("first", 0700) == 0);
}

static char *begin(void)
{
    if (timer == NULL) {
        timer = mmap(NULL, sizeof *timer, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
        bed_forbid(SYS_seccomp, 1, WAIT_KILLABLE, EINVAL);
    }
    timer->reaction = RETURNS;
    timer->may_return = false;
    bed_begin(0, SETUP);
    bed_close();
    bed.options.before_change = interrupt;
    bed_open();
    char *picture = bed_picture();

    bed_resume(START);
    CALL(install_handler);
    return picture;
}

static void end(char *picture, cairn_journal_position position)
{
    bed_resume(position);
    CU_ASSERT_TRUE(bed_shows(picture));
    CU_ASSERT_STRING_EQUAL(bed.warning, "");
    free(picture);
    bed_end();
}

/* Returns whether the last call was interrupted and has ended all the same. */
static bool has_come_through(void)
{
    const int left = atomic_exchange(&timer->signals_left, STARVED);

    return left > 0 && left < STARVED;
}

static void change_files(void)
{
    const int large = open("large", O_WRONLY | O_CLOEXEC);

    timer->signals_left = STARVED;
    const int made = open("new", O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    MUST(made >= 0 && has_come_through());
    MUST(write(made, "one", 3) == 3 && has_come_through());
    MUST(write(large, "two", 3) == 3 && has_come_through());
    MUST(open("f", O_WRONLY | O_TRUNC | O_CLOEXEC) >= 0 && has_come_through());
    MUST(rename("new", "d/new") == 0 && has_come_through());
    MUST(unlink("g") == 0 && has_come_through());
    timer->signals_left = 0;
}

static void calls_come_through(void)
{
    for (reaction each = RETURNS; each <= WRITES_TO_FILE; each++) {
        char *picture = begin();

        timer->reaction = each;
        CALL(change_files);
        USER("test $(cat d/new) = one; test $(head -c 4 large) = twox; test ! -s f; test ! -e g");
        end(picture, START);
    }
}

/* All six arguments are the same in each of these calls. */
static void create(void)
{
    MUST(syscall(SYS_openat, (long)AT_FDCWD, name, (long)(O_WRONLY | O_CREAT | O_CLOEXEC), 0600L, -1L, -1L) >= 0);
}

static void write_name(int fd)
{
    MUST(syscall(SYS_write, (long)fd, name, sizeof name, -1L, -1L, -1L) == sizeof name);
}

static void leave_creation(void)
{
    timer->reaction = JUMPS;
    timer->signals_left = 1;
    if (sigsetjmp(exit_of_call, 1) == 0) {
        create();
        MUST(false);
    }
}

static void jump_to_other_name(void)
{
    name[0] = 'a';
    leave_creation();
    name[0] = 'b';
    create();
}

static void jump_to_other_directory(void)
{
    name[0] = 'a';
    leave_creation();
    MUST(chdir("e") == 0);
    create();
}

static void jump_to_other_position(void)
{
    const int fd = open("large", O_WRONLY | O_CLOEXEC);

    timer->reaction = JUMPS;
    timer->signals_left = 1;
    if (sigsetjmp(exit_of_call, 1) == 0) {
        write_name(fd);
        MUST(false);
    }
    MUST(lseek(fd, 7000000, SEEK_SET) > 0);
    write_name(fd);
}

/* The parent makes no call that the journal sees until the child has had the name's turn. */
static void jump_and_leave_turn(void)
{
    name[0] = 'a';
    leave_creation();
    const pid_t child = cairn_fork(SIGKILL);

    if (child == 0) {
        create();
        _exit(0);
    }
    MUST(cairn_child_wait(child) == 0);
}

static void other_calls_are_recorded(void)
{
    void (*const programs[])(void) = {jump_to_other_name, jump_to_other_directory, jump_to_other_position,
                                      jump_and_leave_turn};

    for (size_t i = 0; i < sizeof programs / sizeof *programs; i++) {
        char *picture = begin();

        CALL(programs[i]);
        end(picture, START);
    }
}

static void create_across_snapshot(void)
{
    name[0] = 'a';
    timer->reaction = WAITS;
    timer->signals_left = 1;
    create();
}

static void a_cut_in_the_handler(void)
{
    free(begin());
    const int handled = timer->handled;

    bed_send(create_across_snapshot, NULL);
    while (timer->handled == handled) {
        (void)usleep(100);
    }
    const cairn_journal_position position = bed_snapshot();
    char *picture = bed_picture();

    timer->may_return = true;
    CU_ASSERT_TRUE(bed_await() && access("a", F_OK) == 0);
    end(picture, position);
}

UNIT_MAIN("journal_restarts", {"calls come through", calls_come_through},
          {"other calls are recorded", other_calls_are_recorded}, {"a cut in the handler", a_cut_in_the_handler})
