/* The temporary files of a program, or of a job script and its steps. The real journal runs on real
 * files. A seed chooses the program's calls, the snapshots, the cleaning of the disk, new hosts,
 * and the kills: right after a call, or before any write of the journal, of a cut or of a resume.
 * Threads decide the order of some of these writes, so a replay may kill a little earlier or later.
 *
 *   resume     a resume is refused only if another job's file is in the way
 *   exact      it brings back the names, modes, contents and times of the snapshot, and no others
 *   foreign    another job's file stays as it is
 *   untouched  neither a refused resume nor `cairn verify` changes a file
 *   verify     `cairn verify` predicts the resume */
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/steps/session.h"
#include "world.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

sim_world *world;
static bool is_on_disk, has_crossings, prefers_links, has_undecided;

void fail(const char *property, const char *format, ...)
{
    va_list arguments;

    if (world->outcome.broken == NULL) {
        world->outcome.broken = property;
        va_start(arguments, format);
        (void)vsnprintf(world->outcome.detail, sizeof world->outcome.detail, format, arguments);
        va_end(arguments);
    }
}

void note(const char *format, ...)
{
    char text[1000];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    const size_t bytes = strlen(text);
    const size_t at = atomic_fetch_add(&world->note_bytes, bytes);

    if (at + bytes > TRACE_BYTES) {
        abort();
    }
    memcpy(world->notes + at, text, bytes);
}

void print_notes(void)
{
    if (world->trace != NULL) {
        (void)fwrite(world->notes, 1, world->note_bytes, world->trace);
    }
    world->note_bytes = 0;
}

/* NOLINTNEXTLINE(misc-no-recursion): the trees are shallow */
static void clean_inner(const char *directory)
{
    char path[CAIRN_PATH_BYTES];

    CAIRN_DIR_EACH(entry, directory) {
        (void)cairn_path_join(path, directory, entry.name);
        if (strcmp(cairn_path_base(directory), "tmp") == 0) {
            (void)cairn_remove_tree(path, NULL);
        } else if (cairn_dir_is_own(path)) {
            clean_inner(path);
        }
    }
}

static void clean_disk(void)
{
    char path[CAIRN_PATH_BYTES];

    clean_inner(world->work);
    (void)cairn_remove_tree(world->scratch, NULL);
    (void)mkdir(world->scratch, S_IRWXU);
    put_text(cairn_path_join(path, world->scratch, THEIRS), THEIRS);
}

/* Another job's FIFO takes a name of the snapshot, on a disk that has just been cleaned. */
static void obstruct(bool is_same_host)
{
    char path[CAIRN_PATH_BYTES];
    char before[PICTURE_BYTES];
    cairn_error error;

    (void)cairn_path_format(path, NULL, "%.*s", (int)strcspn(world->picture, " "), world->picture);
    if (!cairn_path_is_within(path, world->scratch) || mkfifo(path, S_IRWXU) != 0) {
        return;
    }
    note("another job makes %s\n", path);
    take_picture(before);
    if (is_same_host && verify(0, &error) == CAIRN_OK && verify(world->part, &error) == CAIRN_OK) {
        fail("verify", "it has not found %s", path);
    }
    launch(0, LAUNCH_REFUSED, 0);
    expect_picture("untouched", before);
    world->counts[REFUSALS]++;
    (void)unlink(path);
}

static void begin_session(chance *dice)
{
    const bool cleans = chance_one_in(dice, 3) && !world->has_large;
    char before[PICTURE_BYTES];
    cairn_error error;

    world->host += cleans && world->is_private && !has_crossings && chance_one_in(dice, 3);
    world->is_rebuilt = false;
    note("a session begins on host %u%s\n", world->host, cleans ? ", whose disk was cleaned" : "");
    (void)cairn_session_begin(world->dir, RUN, NULL);
    if (world->part != 0) {
        set_target(world->part);
    }
    if (cleans) {
        clean_disk();
        world->counts[CLEANINGS]++;
    }
    if (cleans && chance_one_in(dice, 3) && world->undecided.attempt == 0) { /* or only the step refuses */
        obstruct(world->host == 0);
    }
    take_picture(before);
    if (verify(0, &error) != CAIRN_OK || verify(world->part, &error) != CAIRN_OK) {
        fail("verify", "%s", error.text);
    }
    expect_picture("untouched", before);
}

static void play_round(chance *dice)
{
    char path[CAIRN_PATH_BYTES];
    char text[sizeof THEIRS + 1] = "";

    if (!world->is_rebuilt || !chance_one_in(dice, 3)) {
        begin_session(dice);
    }
    if (world->outcome.broken != NULL) { /* a resume would remove the entries that explain it */
        return;
    }
    if (world->part != 0 && !world->is_rebuilt) {
        launch(0, LAUNCH_WAITS, chance_draw(dice));
    }
    if (world->part == 0 || world->is_rebuilt) {
        launch(world->part, LAUNCH_WORKS, chance_draw(dice));
    }
    (void)cairn_file_read_start(cairn_path_join(path, world->scratch, THEIRS), text, sizeof text);
    if (strcmp(text, THEIRS) != 0) {
        fail("foreign", "%s has changed", path);
    }
}

static void run(uint64_t seed, FILE *trace, void *totals, seeds_outcome *outcome)
{
    char memory[] = "/dev/shm/cairn-sim-XXXXXX";
    char disk[] = "/tmp/cairn-sim-XXXXXX";
    chance dice = chance_begin(seed);

    *world = (sim_world){.trace = trace, .is_script = seed % 3 != 0, .is_private = seed % 2 != 0};
    world->notes = (char *)(world + 1);
    world->has_crossings = has_crossings;
    world->prefers_links = prefers_links;
    world->has_undecided = has_undecided;
    world->has_inner_tmp = has_crossings && (seed % 5 == 1 || seed % 5 == 4);
    world->has_large = has_crossings && (seed % 5 == 2 || seed % 5 == 4);
    (void)snprintf(world->outcome.world, sizeof world->outcome.world, "a %s, %s",
                   world->is_script ? "script" : "program", world->is_private ? "two disks" : "one disk");
    if (mkdtemp(memory) == NULL || mkdtemp(disk) == NULL) {
        abort();
    }
    const char *top = world->is_private != is_on_disk ? disk : memory;
    const char *own = is_on_disk ? disk : memory;

    (void)cairn_path_join(world->scratch, own, "tmp");
    (void)mkdir(cairn_path_join(world->dir, top, "dir"), S_IRWXU);
    (void)mkdir(cairn_path_join(world->work, has_crossings ? own : top, "work"), S_IRWXU);
    if (chdir(world->work) != 0) {
        abort();
    }
    clean_disk();
    for (int round = 0; round < ROUNDS && world->outcome.broken == NULL; round++) {
        play_round(&dice);
    }
    *outcome = world->outcome;
    memcpy(totals, world->counts, sizeof world->counts);
    if (outcome->broken != NULL && trace != NULL) {
        note("the files stay in %s and %s\n", memory, disk);
        return;
    }
    (void)cairn_remove_tree(memory, NULL);
    (void)cairn_remove_tree(disk, NULL);
}

static void add(void *sum, const void *one)
{
    for (size_t i = 0; i < COUNTERS; i++) {
        ((uint64_t *)sum)[i] += ((const uint64_t *)one)[i];
    }
}

static void print(const void *sum)
{
    static const char *const names[COUNTERS] = {
        "resumes", "kills after a call", "kills within Cairn", "cleaned disks", "steps", "refusals"};

    for (size_t i = 0; i < COUNTERS; i++) {
        (void)printf("%" PRIu64 " %s\n", ((const uint64_t *)sum)[i], names[i]);
    }
}

/* Each process of --jobs needs a world of its own. */
static void run_in_new_world(uint64_t seed, FILE *trace, void *totals, seeds_outcome *outcome)
{
    world = mmap(NULL, sizeof *world + TRACE_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (world == MAP_FAILED || prctl(PR_SET_CHILD_SUBREAPER, 1) != 0) {
        abort();
    }
    run(seed, trace, totals, outcome);
    print_notes();
    (void)munmap(world, sizeof *world + TRACE_BYTES);
}

static const char *take(int letter, const char *value)
{
    (void)value;
    is_on_disk |= letter == 'd';
    has_crossings |= letter == 'x';
    prefers_links |= letter == 'l';
    has_undecided |= letter == 'u';
    return NULL;
}

int main(int argc, char **argv)
{
    static const struct option options[] = {{"disk", no_argument, NULL, 'd'},
                                            {"crossing", no_argument, NULL, 'x'},
                                            {"links", no_argument, NULL, 'l'},
                                            {"undecided", no_argument, NULL, 'u'},
                                            {0}};
    static const seeds_kind kind = {.name = "sim_temporary",
                                    .help = "  --disk       temporary files are in /tmp, which may reuse inodes\n"
                                            "  --crossing   files move between temporary and other directories\n"
                                            "  --links      most files have several names\n"
                                            "  --undecided  steps go back further than their hosts have expected\n",
                                    .options = options,
                                    .take = take,
                                    .totals_bytes = sizeof world->counts,
                                    .run = run_in_new_world,
                                    .add = add,
                                    .print = print};

    /* CTest leaks its log, which the journal would take for a file of the simulated job. */
    for (int fd = STDERR_FILENO + 1; fd < 64; fd++) {
        (void)close(fd);
    }
    return seeds_main(&kind, argc, argv);
}
