/* A file gets the output exactly once, wherever the supervisor is killed or its host loses power.
 * The test replaces the calls that change files: from a chosen one on they do nothing. */
#include "command/supervisor/output.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/line_log.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/paths.h"
#include "support/snapshots.h"
#include "support/unit.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#define RANKS   2
#define ROUNDS  4
#define NEVER   INT_MAX
#define FOREIGN "slurmstepd: error: *** JOB 7 CANCELLED ***\n"

enum { LOG, BATCH, SHOWN, FILES, PIECES = FILES };

static char directory[CAIRN_PATH_BYTES];
static char paths[FILES + 1][CAIRN_PATH_BYTES];
static cairn_pack on_disk[FILES + 1]; /* as at their last sync; no data: the file is missing */
static bool is_supervisor;            /* its calls are counted */
static int calls_left = NEVER;
static bool tears; /* the last write gets half way */
static bool has_died_in_write;
static bool is_binary, is_interrupted;
static bool is_step;    /* its file is never corrected */
static bool has_warned; /* any supervisor of the case */
static bool may_double; /* one has said so */
static bool has_twin;   /* another job prints the same lines */
static int twin_rounds; /* that it has printed */
static bool is_forced;
static int boots;
static int extra_lines; /* in each round */
static int early_syncs; /* of a record in DIR, while the log had bytes that were not durable */

/* ---------------------------------------------------------------- the disk */

static cairn_pack contents_of(const char *path)
{
    char *data = NULL;
    size_t bytes = 0;

    (void)cairn_file_read(path, SIZE_MAX, &data, &bytes, NULL);
    return (cairn_pack){.data = (uint8_t *)data, .bytes = data != NULL ? bytes : 0};
}

static void append(const char *path, int flags, const void *data, size_t bytes)
{
    const int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | flags, 0600);

    CU_ASSERT_EQUAL(syscall(SYS_write, fd, data, bytes), (long)bytes);
    (void)close(fd);
}

static bool is_dead(void)
{
    errno = EIO;
    return is_supervisor && calls_left-- <= 0;
}

static bool is_torn(void)
{
    has_died_in_write = has_died_in_write || calls_left == -1;
    return tears && calls_left == -1;
}

static int sync_file(int fd)
{
    char path[CAIRN_PATH_BYTES];

    if (is_dead() || !cairn_proc_fd_path(fd, path)) {
        return -1;
    }
    struct stat log;

    if ((strcmp(path, paths[BATCH]) == 0 || strcmp(path, paths[SHOWN]) == 0) && stat(paths[LOG], &log) == 0) {
        early_syncs += (size_t)log.st_size != on_disk[LOG].bytes;
    }
    for (int i = 0; i <= PIECES; i++) {
        if (strcmp(path, paths[i]) == 0 || (strcmp(path, directory) == 0 && access(paths[i], F_OK) != 0)) {
            free(on_disk[i].data);
            on_disk[i] = contents_of(paths[i]);
        }
    }
    return 0;
}

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): the C library's are reserved */
ssize_t write(int fd, const void *data, size_t bytes)
{
    if (is_dead()) {
        (void)syscall(SYS_write, fd, data, is_torn() ? bytes / 2 : 0);
        return -1;
    }
    return syscall(SYS_write, fd, data, bytes);
}

ssize_t pwrite(int fd, const void *data, size_t bytes, off_t offset)
{
    if (is_dead()) {
        (void)syscall(SYS_pwrite64, fd, data, is_torn() ? bytes / 2 : 0, offset);
        return -1;
    }
    return syscall(SYS_pwrite64, fd, data, bytes, offset);
}

int fsync(int fd)
{
    return sync_file(fd);
}

/* Another process appends while a batch is being recorded. */
int fdatasync(int fd)
{
    char path[CAIRN_PATH_BYTES];

    if (is_interrupted && calls_left > 0 && cairn_proc_fd_path(fd, path) && strcmp(path, paths[BATCH]) == 0) {
        append(paths[LOG], 0, FOREIGN, strlen(FOREIGN));
    }
    return sync_file(fd);
}

int ftruncate(int fd, off_t size)
{
    return is_dead() ? -1 : (int)syscall(SYS_ftruncate, fd, size);
}

int unlink(const char *path)
{
    return is_dead() ? -1 : unlinkat(AT_FDCWD, path, 0);
}

int gethostname(char *name, size_t capacity)
{
    return snprintf(name, capacity, "boot-%d", boots) > 0 ? 0 : -1;
}
/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */

/* Bit i of `lost`: file i is as at its last sync, and the pieces are if SHOWN is. The next bit: the log has its size, with
 * zeros. */
static void lose_power(unsigned lost)
{
    struct stat before;

    CU_ASSERT_EQUAL(stat(paths[LOG], &before), 0);
    for (int i = 0; i <= PIECES; i++) {
        const bool is_lost = (lost >> (i == PIECES ? SHOWN : i) & 1) != 0;

        if (is_lost && on_disk[i].data != NULL) {
            append(paths[i], O_TRUNC, on_disk[i].data, on_disk[i].bytes);
        } else if (is_lost) {
            (void)(i == LOG ? truncate(paths[i], 0) : unlink(paths[i]));
        }
    }
    if ((lost >> FILES & 1) != 0) {
        CU_ASSERT_EQUAL(truncate(paths[LOG], before.st_size), 0);
    }
    boots++;
}

/* ---------------------------------------------------------------- a job */

/* The times differ in each start. The rounds have different lengths, to move the batches'
 * bodies. */
static void add_round(cairn_pack *text, int round, int start)
{
    for (int line = 0; line < 3 + (round % 3 * 40) + extra_lines; line++) {
        cairn_pack_printf(text, "step %d.%d took %d s", round, line, is_binary || has_twin ? 0 : 100 + start);
        cairn_pack_bytes(text, is_binary ? "\0\1\n" : "\n", is_binary ? 3 : 1);
    }
}

static void print_round(cairn_job_output *output, int round, int start)
{
    char path[CAIRN_PATH_BYTES];
    char notice[40];
    cairn_pack text = {0};

    add_round(&text, round, start);
    (void)cairn_rundir_child(path, directory, RUNDIR_RANK_OUTPUT, (uint64_t)round % RANKS, NULL);
    append(path, 0, text.data, text.bytes);
    (void)snprintf(notice, sizeof notice, CAIRN_OUTPUT_NOTICE "%d\n", round % RANKS);
    cairn_output_take_notices(output, notice, strlen(notice));
    free(text.data);
}

/* It runs on another host, so what it appends is durable at once. */
static void let_twin_print(int rounds)
{
    for (; has_twin && twin_rounds < rounds; twin_rounds++) {
        cairn_pack text = {0};

        add_round(&text, twin_rounds, 0);
        append(paths[LOG], 0, text.data, text.bytes);
        free(text.data);
        free(on_disk[LOG].data);
        on_disk[LOG] = contents_of(paths[LOG]);
    }
}

static bool has_said(int fd, const char *text)
{
    char said[4096] = "";

    return cairn_pread_all(fd, said, sizeof said - 1, 0) > 0 && strstr(said, text) != NULL;
}

/* Runs the job from its beginning. Returns whether the supervisor has lived to the end. */
static bool supervise(int start, int calls)
{
    const cairn_run_options options = {.ranks = RANKS,
                                       .kind = is_step ? cairn_script_step : cairn_transparent_run,
                                       .step = is_step,
                                       .dir = directory,
                                       .force = is_forced};
    char path[CAIRN_PATH_BYTES];
    const int log = open(paths[LOG], O_WRONLY | O_CREAT | O_APPEND, 0600);
    const int messages = memfd_create("", 0);
    cairn_console console = {.out = log, .err = is_step ? log : messages}; /* a step then has one stream */
    struct pollfd events[CAIRN_OUTPUT_STREAMS];
    cairn_job_output *output = NULL;
    uint64_t epoch;

    for (uint32_t rank = 0; rank < RANKS; rank++) {
        (void)cairn_rundir_child(path, directory, RUNDIR_RANK_OUTPUT, rank, NULL);
        append(path, O_TRUNC, "", 0);
        (void)cairn_output_write_rollback(directory, rank, (cairn_output_position){0}, &epoch, NULL);
    }
    is_supervisor = true;
    calls_left = calls;
    bool lives = cairn_output_open(&output, directory, &options, &console, NULL) == CAIRN_OK;

    console.err = messages;
    for (int round = 0; lives && round < ROUNDS; round++) {
        print_round(output, round, start);
        while (lives && cairn_output_watch(output, 0, events)) {
            lives = cairn_output_show(output, 0, NULL) == CAIRN_OK && cairn_output_wait(output, NULL) == CAIRN_OK &&
                    calls_left >= 0;
        }
        let_twin_print(lives ? round + 1 : 0);
    }
    if (lives && !is_step) {
        cairn_output_check_end(output, true);
    }
    lives = lives && cairn_output_sync(output, &console, NULL) == CAIRN_OK && calls_left >= 0;
    cairn_output_close(output);
    is_supervisor = false;
    if (!lives) { /* it has taken its death for a full disk, and `open` still works for it */
        (void)cairn_rundir_child(path, directory, RUNDIR_SHOWN_STALE, 0, NULL);
        (void)unlink(path);
    }
    CU_ASSERT(!is_step || !lives || lseek(console.err, 0, SEEK_END) == 0);
    has_warned = has_warned || lseek(console.err, 0, SEEK_END) > 0;
    may_double = may_double || has_said(console.err, "twice") || has_said(console.err, "came out differently");
    cairn_close(&console.out);
    cairn_close(&console.err);
    return lives;
}

/* A line that was torn, and that another's line has ended, comes again as a whole. */
static bool has_each_line_once(cairn_pack log)
{
    cairn_pack expected = {0};
    size_t at = 0;

    for (int round = 0; round < ROUNDS; round++) {
        add_round(&expected, round, 0);
    }
    for (uint8_t *line = log.data, *end = NULL; line < log.data + log.bytes && at <= expected.bytes; line = end) {
        end = memchr(line, '\n', (size_t)(log.data + log.bytes - line));
        end = end != NULL ? end + 1 : log.data + log.bytes;

        const size_t bytes = (size_t)(end - line);
        uint8_t *const time = memmem(line, bytes, "took 10", strlen("took 10"));

        if (time != NULL) {
            time[strlen("took 10")] = '0';
        }
        const bool is_repeat = may_double && memmem(expected.data, at, line, bytes) != NULL;

        if (!is_repeat && memmem(line, bytes, FOREIGN, strlen(FOREIGN)) == NULL) {
            at = at + bytes <= expected.bytes && memcmp(line, expected.data + at, bytes) == 0 ? at + bytes : SIZE_MAX;
        }
    }
    free(expected.data);
    return at == expected.bytes;
}

static void begin_case(void)
{
    has_warned = may_double = false;
    twin_rounds = 0;
    for (int i = 0; i <= PIECES; i++) {
        (void)unlink(paths[i]);
        free(on_disk[i].data);
        on_disk[i] = (cairn_pack){0};
    }
}

/* `lost` is as for lose_power; -1: only the supervisor dies. The second supervisor dies too, early
 * in its recovery or after it. Returns whether the first has lived. */
static bool try_case(int calls, int lost, bool has_foreign_end)
{
    static int second_calls;

    begin_case();
    const bool has_lived = supervise(0, calls);
    const bool may_tear = has_died_in_write;
    cairn_pack read = contents_of(paths[LOG]);

    if (lost >= 0) {
        lose_power((unsigned)lost);
    }
    if (has_foreign_end) {
        append(paths[LOG], 0, FOREIGN, strlen(FOREIGN));
    }
    is_interrupted = false;
    (void)supervise(1, second_calls++ % 23);
    if (lost >= 0) {
        lose_power((unsigned)lost);
    }
    if (!supervise(2, NEVER)) { /* it refuses a log whose correction was cut short, see below */
        CU_ASSERT(!is_step && has_foreign_end);
        is_forced = true;
        CU_ASSERT(supervise(2, NEVER));
        is_forced = false;
    }
    has_died_in_write = may_tear;

    cairn_pack log = contents_of(paths[LOG]);
    const bool is_alone = memmem(read.data, read.bytes, FOREIGN, strlen(FOREIGN)) == NULL && !has_foreign_end;
    const bool has_kept = !is_alone || (log.bytes >= read.bytes && memcmp(log.data, read.data, read.bytes) == 0);
    const bool is_corrected = memmem(log.data, log.bytes, "took 101", strlen("took 101")) == NULL &&
                              (is_binary || memmem(log.data, log.bytes, "took 100", strlen("took 100")) == NULL);
    const bool may_warn = lost >= 0 || !is_alone || may_double;
    const bool is_right = is_step ? has_kept : has_warned ? may_warn : is_corrected;

    /* A correction that moves the lines of others may be cut short, which is reported. */
    const bool may_be_torn = !is_step && has_warned && has_foreign_end;

    if (!is_right || (!may_be_torn && !has_each_line_once(log))) {
        printf("\n  step %d, call %d, tears %d, lost %d, foreign end %d, warned %d", is_step, calls, tears, lost,
               has_foreign_end, has_warned);
        CU_FAIL("the log is wrong");
    }
    free(read.data);
    free(log.data);
    return has_lived;
}

static void make_directory(void)
{
    sample_memory_directory(paths[LOG]);
    CU_ASSERT_PTR_NOT_NULL_FATAL(realpath(paths[LOG], directory));
    (void)cairn_path_join(paths[LOG], directory, "log");
    (void)cairn_rundir_child(paths[BATCH], directory, RUNDIR_BATCH, 0, NULL);
    (void)cairn_rundir_child(paths[SHOWN], directory, RUNDIR_SHOWN, 0, NULL);
    (void)cairn_rundir_child(paths[PIECES], directory, RUNDIR_PIECES, 0, NULL);
}

/* Each call gets every third kind of loss, in turn. The sanitized build tries all of them. */
static bool is_tried(int call, size_t kind)
{
#ifdef __SANITIZE_ADDRESS__
    const size_t stride = 1;
#else
    const size_t stride = 3;
#endif

    return ((size_t)call + kind) % stride == 0;
}

static void at_every_call(const int *losses, size_t count, bool has_foreign_lines)
{
    bool has_lived = false;
    int calls = 0;

    make_directory();
    for (; !has_lived; calls++) {
        for (size_t i = 0; i < 2 * (count + 2); i++) {
            if (!is_tried(calls, i / 2)) {
                continue;
            }
            tears = i % 2 != 0;
            if (tears && !has_died_in_write) { /* it would be the last case again */
                continue;
            }
            has_died_in_write = false;
            is_step = i < 2 * count; /* another file is tried with the first and the last loss */
            is_interrupted = has_foreign_lines;
            has_lived = try_case(calls, losses[is_step ? i / 2 : (i / 2 - count) * (count - 1)], has_foreign_lines);
        }
    }
    CU_ASSERT(calls > ROUNDS * 8);
    CU_ASSERT_EQUAL(cairn_remove_tree(directory, NULL), CAIRN_OK);
}

/* The last three leave zeros. */
static const int all_losses[] = {-1, 0, 1, 2, 3, 4, 6, 7, 9, 11, 15};

static void text(void)
{
    is_binary = false;
    at_every_call(all_losses, sizeof all_losses / sizeof all_losses[0], false);
}

static void among_other_lines(void)
{
    is_binary = false;
    at_every_call(all_losses, (sizeof all_losses / sizeof all_losses[0]) - 3, true);
}

static void binary(void)
{
    is_binary = true;
    at_every_call((const int[]){-1, 7, 15}, 3, false);
}

/* The least and the greatest number of times that a line of the job is in the log. */
static void count_copies(int *least, int *most)
{
    cairn_pack log = contents_of(paths[LOG]);
    cairn_pack text = {0};

    for (int round = 0; round < ROUNDS; round++) {
        add_round(&text, round, 0);
    }
    *least = INT_MAX;
    *most = 0;
    for (cairn_lines lines = {.data = (char *)text.data, .bytes = text.bytes}; cairn_lines_next(&lines);) {
        const uint8_t *at = log.data;
        int copies = 0;

        while (
            (at = memmem(at, (size_t)(log.data + log.bytes - at), lines.data + lines.begin, lines.end - lines.begin))) {
            copies++;
            at++;
        }
        *least = copies < *least ? copies : *least;
        *most = copies > *most ? copies : *most;
    }
    free(log.data);
    free(text.data);
}

/* While the job is down, its twin appends the very text that is in doubt. */
static void beside_a_twin(void)
{
    static const int losses[] = {-1, 0, 1, 7};
    bool has_lived = false;
    int doubled = 0;
    int calls = 0;

    has_twin = true;
    is_binary = is_step = is_interrupted = tears = false;
    make_directory();
    for (; !has_lived; calls++) {
        for (size_t i = 0; i < sizeof losses / sizeof *losses; i++) {
            int least = 0;
            int most = 0;

            begin_case();
            has_lived = supervise(0, calls);
            if (losses[i] >= 0) {
                lose_power((unsigned)losses[i]);
            }
            let_twin_print(ROUNDS);
            CU_ASSERT(supervise(1, NEVER));
            count_copies(&least, &most);
            doubled += losses[i] < 0 && may_double;
            if (least < 2 || (most > 2 && !may_double) || has_warned != may_double) {
                printf("\n  call %d, lost %d: %d to %d copies, warned %d", calls, losses[i], least, most, has_warned);
                CU_FAIL("the log is wrong");
            }
        }
    }
    CU_ASSERT(doubled <= 2 * ROUNDS); /* a kill leaves a doubt only just before and after the write */
    has_twin = false;
    CU_ASSERT_EQUAL(cairn_remove_tree(directory, NULL), CAIRN_OK);
}

/* The sync of a full batch is put off, but not beyond the next record. */
static void full_batches(void)
{
    is_binary = is_interrupted = tears = false;
    is_step = true;
    extra_lines = 190000;
    early_syncs = 0;
    make_directory();
    begin_case();
    CU_ASSERT(supervise(0, NEVER));
    CU_ASSERT_EQUAL(early_syncs, 0);
    CU_ASSERT(has_each_line_once(on_disk[LOG]));
    extra_lines = 0;
    CU_ASSERT_EQUAL(cairn_remove_tree(directory, NULL), CAIRN_OK);
}

UNIT_MAIN("output_crash", {"text", text}, {"among other lines", among_other_lines}, {"binary data", binary},
          {"beside a twin", beside_a_twin}, {"full batches", full_batches})
