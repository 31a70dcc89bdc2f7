/* Calls that race for names take turns. */
#include "support/journal_bed.h"
#include "transparent/journal/state.h"
#include "transparent/journal/store/cells.h"

#define SETUP "mkdir d; echo old >d/f; echo older >f; ln -s d link"

static void write_file(const char *path, int flags, size_t bytes)
{
    const int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | flags, 0600);

    MUST(fd < 0 || (cairn_write_all(fd, "123456789", bytes) && close(fd) == 0));
}

static void make_random_call(unsigned *seed)
{
    static const char *const files[] = {"f", "g", "d/f", "e/f", "link/f"};
    const char *file = files[rand_r(seed) % 5];
    const char *directory = rand_r(seed) % 2 == 0 ? "d" : "e";
    const int choice = rand_r(seed) % 10;

    if (choice < 3) {
        write_file(file, choice == 0 ? O_EXCL : O_TRUNC, 1 + ((size_t)rand_r(seed) % 9));
    } else if (choice < 5) {
        (void)rename(file, files[rand_r(seed) % 5]);
    } else if (choice == 5) {
        (void)unlink(file);
    } else if (choice == 6) {
        (void)mkdir(directory, 0700);
    } else if (choice == 7) {
        (void)rmdir(directory);
    } else if (choice == 8) {
        (void)rename(directory, directory[0] == 'd' ? "e" : "d");
    } else if (symlink(directory, "link") != 0) {
        (void)unlink("link");
    }
}

/* Returns while three children are still racing. */
static void race(void)
{
    unsigned seed = (unsigned)getpid();

    for (int i = 0; i < 3; i++) {
        if (cairn_fork(SIGKILL) == 0) {
            for (seed = (unsigned)getpid();;) {
                make_random_call(&seed);
            }
        }
    }
    for (int i = 0; i < 100; i++) {
        make_random_call(&seed);
    }
}

static void racing_job(void)
{
    bed_resume(START);
    CALL(race);
}

static void killed_races(void)
{
    for (unsigned flags = 0; flags <= (BED_TRACER | BED_APART); flags++) {
        bed_begin(flags, SETUP);
        char *picture = bed_picture();

        bed_kill_job(racing_job);
        bed_resume(START);
        CU_ASSERT_TRUE(bed_shows(picture));
        CU_ASSERT_STRING_EQUAL(bed.warning, "");
        free(picture);
        bed_end();
    }
}

/* After its failed call the child makes none that the journal sees, and never sleeps. */
static void lose_and_compute(void)
{
    int ends[2];

    MUST(pipe(ends) == 0);
    const pid_t child = cairn_fork(SIGKILL);

    if (child == 0) {
        MUST(rmdir("d") != 0 && close(ends[1]) == 0);
        while (access("d", F_OK) == 0) {
        }
        _exit(0);
    }
    MUST(close(ends[1]) == 0 && read(ends[0], &(char){0}, 1) == 0);
    MUST(unlink("d/f") == 0 && rmdir("d") == 0 && cairn_child_wait(child) == 0);
}

/* The child sleeps in another call with the number of its failed one. */
static void lose_and_sleep(void)
{
    int ends[2];

    MUST(mkfifo("fifo", 0600) == 0 && pipe(ends) == 0);
    const pid_t child = cairn_fork(SIGKILL);

    if (child == 0) {
        MUST(open("f", O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) < 0 && close(ends[1]) == 0);
        _exit(open("fifo", O_RDONLY | O_CLOEXEC) < 0);
    }
    MUST(close(ends[1]) == 0 && read(ends[0], &(char){0}, 1) == 0);
    MUST(unlink("f") == 0 && close(open("fifo", O_WRONLY | O_CLOEXEC)) == 0 && cairn_child_wait(child) == 0);
}

static void callers_that_do_not_return(void)
{
    bed_begin(0, SETUP);
    char *picture = bed_picture();

    bed_resume(START);
    CALL(lose_and_compute);
    CALL(lose_and_sleep);
    SHELL("mkfifo pipe; echo 1 >pipe & mkdir a; mv a b; read line <pipe; wait");
    bed_resume(START);
    CU_ASSERT_TRUE(bed_shows(picture));
    free(picture);
    bed_end();
}

static void cells_of_ranks(void)
{
    const jn_needs shared = {.items = {{7, 1, false}}, .count = 1};
    const jn_needs exclusive = {.items = {{3, 1, true}, {7, 1, true}}, .count = 2};
    const jn_needs elsewhere = {.items = {{3, 1, true}}, .count = 1};
    jn_cells spinner = {.fd = -1};
    jn_cells owner = {.fd = -1};
    jn_cells third = {.fd = -1};

    bed_begin(0, "");
    CU_ASSERT_EQUAL(jn_cells_lock(&spinner, "turns", &shared), 0);
    CU_ASSERT_EQUAL(jn_cells_lock(&owner, "turns", &exclusive), EAGAIN);
    CU_ASSERT_EQUAL(jn_cells_lock(&third, "turns", &elsewhere), 0); /* a waiter holds nothing */
    jn_cells_unlock(&third);
    jn_cells_unlock(&spinner);
    CU_ASSERT_EQUAL(jn_cells_lock(&spinner, "turns", &shared), EAGAIN); /* it yields to the wish */
    CU_ASSERT_EQUAL(jn_cells_lock(&owner, "turns", &exclusive), 0);
    CU_ASSERT_EQUAL(jn_cells_write_clock(&owner, &exclusive, 42), 0);
    jn_cells_unlock(&owner);
    CU_ASSERT_EQUAL(jn_cells_lock(&spinner, "turns", &shared), 0);
    CU_ASSERT_EQUAL(jn_cells_read_clock(&spinner, "turns", &shared), 42);
    jn_cells_unlock(&spinner);
    /* The removal of a directory follows that of its last name, which has only shared its cell. */
    const jn_needs inside = {.items = {{JN_CELLS - 1, 1, true}, {7, 1, false}}, .count = 2};

    CU_ASSERT_EQUAL(jn_cells_lock(&third, "turns", &inside), 0);
    CU_ASSERT_EQUAL(jn_cells_write_clock(&third, &inside, 43), 0);
    jn_cells_unlock(&third);
    CU_ASSERT_EQUAL(jn_cells_lock(&owner, "turns", &exclusive), 0);
    CU_ASSERT_EQUAL(jn_cells_read_clock(&owner, "turns", &exclusive), 43);
    jn_cells_unlock(&owner);
    bed_end();
}

/* Takes a turn, writes `clock` unless it is 0, and returns the one before. */
static uint64_t exchange_clock(const char *path, uint32_t mode, jn_effect effect, uint64_t clock)
{
    jn_cells cells = {.fd = -1};
    jn_needs needs = {0};

    jn_need_name(&needs, &bed.journal->disk.files, 0, &(jn_spot){.path = path, .state.mode = mode}, effect);
    CU_ASSERT_EQUAL(jn_cells_lock(&cells, "turns", &needs), 0);
    const uint64_t found = jn_cells_read_clock(&cells, "turns", &needs);

    CU_ASSERT_TRUE(clock == 0 || jn_cells_write_clock(&cells, &needs, clock) == 0);
    jn_cells_unlock(&cells);
    return found;
}

static void clocks_of_groups(void)
{
    char path[32];

    bed_begin(0, "");
    for (unsigned i = 0; i < 256; i++) { /* creations, which every later turn on their names follows */
        (void)snprintf(path, sizeof path, "/w/out.%u", i);
        (void)exchange_clock(path, 0, JN_EFFECT_REPLACES, 10 + i);
        CU_ASSERT_EQUAL(exchange_clock(path, S_IFREG, JN_EFFECT_NONE, 0), 10 + i);
    }
    USER("test ! -s turns && test $(find . -name 'turns-*' -size +0 | wc -l) = 32");
    /* Any creation may get the inode that a removal has freed. */
    (void)exchange_clock("/w/first", S_IFREG, JN_EFFECT_REPLACES, 1000);
    for (unsigned i = 0; i < 256; i++) {
        (void)snprintf(path, sizeof path, "/w/new.%u", i);
        CU_ASSERT_EQUAL(exchange_clock(path, 0, JN_EFFECT_REPLACES, 0), 1000);
    }
    bed_end();
}

static void steps_that_hold_cells(void)
{
    const jn_needs shared = {.items = {{7, 1, false}}, .count = 1};
    const jn_needs exclusive = {.items = {{7, 1, true}}, .count = 1};
    jn_cells holders[] = {{.fd = -1, .step = 9}, {.fd = -1, .step = 2}};
    jn_cells waiter = {.fd = -1, .step = 1};

    bed_begin(0, "");
    CU_ASSERT_EQUAL(jn_cells_lock(&holders[0], "turns", &shared), 0);
    CU_ASSERT_EQUAL(jn_cells_lock(&holders[1], "turns", &shared), 0);
    CU_ASSERT_EQUAL(jn_cells_lock(&waiter, "turns", &exclusive), EAGAIN);
    CU_ASSERT_EQUAL(jn_cells_next_holder(&waiter, 1), 2);
    CU_ASSERT_EQUAL(jn_cells_next_holder(&waiter, 3), 9);
    CU_ASSERT_EQUAL(jn_cells_next_holder(&waiter, 10), JN_NO_HOLDER);
    USER("rm turns");
    CU_ASSERT_EQUAL(jn_cells_lock(&waiter, "turns", &exclusive), 0); /* in the new file */
    jn_cells_unlock(&holders[0]);
    jn_cells_unlock(&holders[1]);
    jn_cells_unlock(&waiter);
    bed_end();
}

/* The undo of a step finds the locks of its own lost rank, and leaves those of a live step alone. */
static void turns_of_lost_steps(void)
{
    jn_cells holder = {.fd = -1, .step = 2};

    bed_begin(0, "");
    CU_ASSERT_EQUAL(jn_cells_lock(&holder, "../journal/turns", &(jn_needs){.items = {{7, 1, true}}, .count = 1}), 0);
    bed.journal->options.step = 1;
    jn_reset_turns(bed.journal);
    CU_ASSERT_TRUE(jn_cells_are_at(&holder, "../journal/turns"));
    bed.journal->options.step = 2;
    jn_reset_turns(bed.journal);
    CU_ASSERT_FALSE(jn_cells_are_at(&holder, "../journal/turns"));
    CU_ASSERT_TRUE(bed_contains(bed.warning, "a lost rank has left locks behind"));
    jn_cells_unlock(&holder);
    bed_end();
}

static void ranks_without_locks(void)
{
    bed_begin(0, SETUP "; mkdir -p $JOURNAL/turns");
    char *picture = bed_picture();

    bed.journal->options.ranks = 2;
    bed_resume(START);
    SHELL("mv f g");
    CU_ASSERT_TRUE(bed_contains(bed.warning, "cannot be locked"));
    bed.warning[0] = '\0';
    bed_resume(START);
    CU_ASSERT_TRUE(bed_shows(picture));
    SHELL("mv f g");
    CU_ASSERT_STRING_EQUAL(bed.warning, "");
    free(picture);
    bed_end();
}

UNIT_MAIN("journal_turns", {"killed races", killed_races}, {"callers that do not return", callers_that_do_not_return},
          {"the cells of ranks", cells_of_ranks}, {"the clocks of groups", clocks_of_groups},
          {"steps that hold cells", steps_that_hold_cells}, {"the turns of lost steps", turns_of_lost_steps},
          {"ranks without locks", ranks_without_locks})
