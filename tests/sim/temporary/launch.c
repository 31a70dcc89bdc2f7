/* One launch of a part: a process with the real journal, and a program under its filter. */
#include "foundation/os/child.h"
#include "foundation/os/durable.h"
#include "foundation/rundir/paths.h"
#include "transparent/journal/undo/dry_run.h"
#include "transparent/journal/undo/target.h"
#include "world.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

static cairn_error error;

static void must(const char *property, cairn_status status)
{
    if (status != CAIRN_OK) {
        fail(property, "%s", error.text);
        kill_launch();
    }
}

static const char *dir_of(char path[static CAIRN_PATH_BYTES], uint32_t part)
{
    (void)cairn_rundir_numbered(path, world->dir, RUNDIR_STEP, part, NULL);
    return part == 0 ? world->dir : path;
}

static const char *journal_of(char path[static CAIRN_PATH_BYTES], uint32_t part)
{
    char dir[CAIRN_PATH_BYTES];

    (void)cairn_rundir_of_run(path, dir_of(dir, part), RUN, RUNDIR_JOURNAL, NULL);
    return path;
}

/* NOLINTNEXTLINE(readability-non-const-parameter): the journal's options prescribe the type */
static cairn_status alone(void *context, uint64_t *values, size_t count, cairn_error *unused)
{
    (void)context, (void)values, (void)count, (void)unused;
    return CAIRN_OK;
}

static void warn(void *context, const char *text)
{
    (void)context;
    note("warning: %s\n", text);
}

cairn_status verify(uint32_t part, cairn_error *why)
{
    char own[CAIRN_PATH_BYTES];
    char script[CAIRN_PATH_BYTES];
    const cairn_dry_run run = {.directory = journal_of(own, part),
                               .position = world->positions[part],
                               .ranks = 1,
                               .workdir = &(cairn_workdir){.moves = 0},
                               .script_dir = world->is_script ? world->dir : NULL,
                               .script_journal = journal_of(script, 0),
                               .step = part,
                               .warn = warn};

    return cairn_journal_dry_run(&run, why);
}

void set_target(uint32_t step)
{
    char journal[CAIRN_PATH_BYTES];
    const bool is_committed = world->undecided.attempt == 0;
    const cairn_journal_target target = {is_committed ? world->positions[step] : world->undecided, is_committed};

    if (cairn_journal_set_target(journal_of(journal, step), &target, &error) != CAIRN_OK) {
        fail("setup", "%s", error.text);
    }
}

/* It asks for a snapshot after each burst of calls. The last call may be followed by a kill at
 * once, so that the journal never learns its result. */
static _Noreturn void run_program(cairn_journal *journal, int socket, chance dice)
{
    char word = 0;

    (void)kill_after(0);
    if (cairn_journal_attach(journal) != 0) {
        fail("setup", "the program cannot be watched");
        kill_launch();
    }
    do {
        for (uint64_t calls = chance_between(&dice, 1, world->has_crossings ? 30 : 12); calls > 0; calls--) {
            change_a_file(&dice);
        }
        if (chance_one_in(&dice, world->has_crossings && world->part == 0 ? 4 : 2)) {
            world->counts[KILLS_AFTER_CALL]++;
            kill_launch();
        }
        (void)send(socket, &word, 1, 0);
    } while (recv(socket, &word, 1, 0) == 1);
    _exit(0);
}

/* The record and the picture change together. */
static void commit(const char *record, cairn_journal_position position)
{
    char parent[CAIRN_PATH_BYTES];

    must("setup", cairn_make_directories(cairn_path_parent(parent, record), &error));
    put_text(record, "");
    take_picture(world->picture);
    world->positions[world->part] = position;
    world->undecided = (cairn_journal_position){0};
    note("committed %s\n", record);
}

static void take_snapshot(cairn_journal *journal, const char *dir)
{
    char record[CAIRN_PATH_BYTES];
    cairn_journal_position position;

    must("snapshot", cairn_journal_cut(journal, ++world->attempt, &position, &error));
    cairn_journal_release(journal);
    must("snapshot", cairn_journal_sync(journal, &error));
    const uint64_t calls = kill_after(0);

    if (world->has_undecided && world->part != 0 && position.attempt % 3 != 0) {
        note("the snapshot is written, but not committed\n");
        world->undecided = position;
        kill_launch();
    }
    (void)cairn_rundir_numbered(record, dir, RUNDIR_COMMIT, position.attempt, NULL);
    commit(record, position);
    (void)kill_after(calls);
    cairn_journal_prune(journal, position.attempt);
}

static void end_step(cairn_journal *journal, const char *dir)
{
    char result[CAIRN_PATH_BYTES];

    cairn_journal_unwatch(journal);
    must("snapshot", cairn_journal_save_last(journal, &error));
    (void)kill_after(0);
    (void)cairn_rundir_child(result, dir, RUNDIR_STEP_RESULT, 0, NULL);
    commit(result, (cairn_journal_position){0});
    world->part = 0;
}

/* A script is saved before a step gets its files, as the claims would ensure. */
static void work(cairn_journal *journal, const char *dir, chance *dice)
{
    const chance own = chance_draw(dice);
    char word = 0;
    int ends[2];

    must("setup", cairn_journal_watch(journal, &error));
    must("setup", socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0 ? CAIRN_OK : CAIRN_E_IO);
    if (cairn_fork(SIGKILL) == 0) {
        run_program(journal, ends[1], own);
    }
    (void)close(ends[1]);
    (void)kill_after(chance_scale(dice, 16, 400) * (world->has_crossings ? 4 : 1));
    while (recv(ends[0], &word, 1, 0) == 1) {
        if (world->part != 0 && chance_one_in(dice, 4)) {
            end_step(journal, dir);
            return;
        }
        take_snapshot(journal, dir);
        if (world->is_script && world->part == 0 && !chance_one_in(dice, 3)) {
            world->part = ++world->steps;
            world->counts[STEPS]++;
            return;
        }
        (void)send(ends[0], &word, 1, 0);
    }
}

static void run_part(uint32_t part, launch_kind kind, chance dice)
{
    static _Atomic uint64_t clock;
    char directory[CAIRN_PATH_BYTES];
    char buffer[CAIRN_PATH_BYTES];
    const char *dir = dir_of(buffer, part);
    const cairn_journal_options options = {.directory = journal_of(directory, part),
                                           .tools = CAIRN_TOOLS,
                                           .ranks = 1,
                                           .step = part,
                                           .clock = &clock,
                                           .maximum = alone,
                                           .warn = warn,
                                           .saves_temporary = true,
                                           .temporary_bytes = world->has_large ? LARGE_BYTES / 2 : 1 << 20};
    cairn_journal *journal = NULL;

    if (world->is_script) {
        (void)setenv("CAIRN_DIR", dir, 1);
        (void)setenv(part == 0 ? "CAIRN_SCRIPT" : "CAIRN_STEP", "1", 1);
        (void)setenv("CAIRN_TEMPORARY_SIZE", world->has_large ? "0.001" : "1", 1);
    }
    must("setup", cairn_journal_open(&journal, &options, &error));
    if (kind != LAUNCH_REFUSED && chance_one_in(&dice, 4)) {
        (void)kill_after(chance_between(&dice, 1, 70));
    }
    const cairn_status status = cairn_journal_undo(journal, world->positions[part], &error);

    (void)kill_after(0);
    if (kind == LAUNCH_REFUSED) {
        if (status != CAIRN_E_BUSY && status != CAIRN_E_MISMATCH) {
            fail("foreign", "another job's file was no obstacle");
        }
        return;
    }
    must("resume", status);
    world->is_rebuilt = true;
    if (kind == LAUNCH_WORKS) {
        world->counts[RESUMES]++;
        expect_picture("exact", world->picture);
    }
    if (kind == LAUNCH_WORKS && world->outcome.broken == NULL) {
        work(journal, dir, &dice);
    }
}

void launch(uint32_t part, launch_kind kind, uint64_t seed)
{
    note("part %u is launched\n", part);
    print_notes();
    const pid_t pid = cairn_fork(SIGKILL);

    if (pid == 0) {
        if (setpgid(0, 0) != 0) { /* kill_launch needs a group of its own */
            _exit(1);
        }
        run_part(part, kind, seed);
        kill_launch();
    }
    if (pid < 0 || cairn_child_wait(pid) != 128 + SIGKILL) {
        fail("crash", "part %u has ended by itself", part);
    }
    while (wait(NULL) > 0) { /* its program */
    }
}
