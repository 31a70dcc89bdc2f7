/* The start of a program, from MPI_Init to cairn_restore, for whoever takes a place.
 *
 * With spares each process notes what it receives there, in a file of DIR. A rank that takes its
 * place runs the program from the beginning, and alone: it receives what is noted, in the same
 * order, and what it sends goes nowhere. So communicators and all else that the start makes are as
 * in the process before.
 *
 * That holds if the start does the same again. Whether it does is seen by what it sends: a sum over
 * the digests of all messages to each process is noted as well. A program that polls may have sent
 * them in another order.
 *
 * The file:  head; for each message: back_message, bytes; the last one, whose `from` is BACK_ANY;
 *            sent[processes] */
#include "mpi/back/parts.h"

#include "base/checksum.h"
#include "base/parse.h"
#include "process/snapshot/checkpoint.h"
#include "rundir/config.h"
#include "rundir/paths.h"

#include <cairn/status.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdio_ext.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define MAGIC        UINT64_C(0x3174726174736d63) /* "cmstart1" */
#define NOTED_MAX    (UINT64_C(1) << 30)          /* bytes; more may be a program that never calls cairn_restore */
#define LOOK_SECONDS 10.0 /* of a program that looks for a message that did not come the first time */

typedef struct head {
    uint64_t magic, launch, count;
} head;

typedef struct sent {
    uint64_t messages, sum;
} sent;

start_phase start_at = START_OVER;
static const cairn_process *process;
static FILE *file;
static char path[CAIRN_PATH_BYTES];
static char unfinished[CAIRN_PATH_BYTES];
static sent *to_each;
static uint64_t noted;    /* bytes */
static back_message next; /* repeated: what comes next */
static double missed_at;  /* repeated: since when the program looks for more in vain; 0: it does not */
static int standard_output = -1;

static bool is_last(void)
{
    return next.from == BACK_ANY;
}

/* Only a callback of an attribute can get here, while MPI ends. */
static void refuse_when_left(void)
{
    if (start_at == START_LEFT) {
        fprintf(stderr, "cairn: MPI is called after the job has ended, for example by the delete callback of a "
                        "datatype attribute\n");
        exit(CAIRN_EXIT_JOB_USAGE);
    }
}

/* ---------------------------------------------------------------- noted */

/* The program goes on; only its place cannot be taken. */
static void stop_noting(void)
{
    if (file != NULL) {
        (void)fclose(file);
        file = NULL;
    }
    (void)unlink(unfinished);
    start_at = START_OVER;
}

static void give_up_noting(void)
{
    fprintf(stderr, "cairn: process %u: %s: %s: if this rank fails, the job is relaunched\n", process->self, unfinished,
            strerror(errno));
    stop_noting();
}

static void put(const void *data, size_t bytes)
{
    noted += bytes;
    if (start_at == START_NOTED && noted > NOTED_MAX) {
        stop_noting();
    }
    if (start_at == START_NOTED && bytes > 0 && fwrite(data, bytes, 1, file) != 1) {
        give_up_noting();
    }
}

void start_received(const back_message *message, const void *data)
{
    put(message, sizeof *message);
    put(data, (size_t)message->bytes);
}

void start_sent(uint32_t to, uint32_t word, const void *data, size_t bytes)
{
    const cairn_digest digest = cairn_digest_of(data, bytes);

    refuse_when_left();
    to_each[to].messages++;
    to_each[to].sum += (digest.low ^ word) * UINT64_C(0x9e3779b97f4a7c15) + digest.high;
}

/* ---------------------------------------------------------------- repeated */

_Noreturn static void refuse(const char *why)
{
    back_abort(CAIRN_EXIT_AGAIN, "cannot replace the failed rank: %s: the job is relaunched", why);
}

static void get(void *data, size_t bytes)
{
    if (bytes > 0 && fread(data, bytes, 1, file) != 1) {
        refuse("the messages that it received before cairn_restore cannot be read");
    }
}

bool start_receive(back_wait wait, void *data, size_t capacity, back_message *message)
{
    refuse_when_left();
    if (is_last()) {
        if (wait != BACK_POLL) {
            refuse("before cairn_restore this program waits for a message that it did not get the first time");
        }
        if (missed_at <= 0) {
            missed_at = cairn_monotonic();
        } else if (cairn_monotonic() - missed_at > LOOK_SECONDS) {
            refuse("before cairn_restore this program polls for a message that it did not get the first time");
        }
        return false;
    }
    *message = next;
    if (next.bytes <= capacity) {
        start_take(data);
    }
    return true;
}

const back_message *start_next(void)
{
    return is_last() ? NULL : &next;
}

void start_take(void *data)
{
    get(data, (size_t)next.bytes);
    get(&next, sizeof next);
}

/* What it prints has been printed. */
static void hide_output(void)
{
    const int nowhere = open("/dev/null", O_WRONLY | O_CLOEXEC);

    (void)fflush(stdout);
    standard_output = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 3);
    if (nowhere >= 0 && standard_output >= 0) {
        (void)dup2(nowhere, STDOUT_FILENO);
    }
    (void)close(nowhere);
}

/* "OFFSET:INODE:PATH", of supervisor/launcher/input.c. -1: that file is not there, as on another host. */
static int open_input(const char *name)
{
    int64_t from = 0;
    uint64_t inode = 0;
    const bool is_valid = cairn_take_i64(&name, &from) && cairn_take_text(&name, ":") &&
                          cairn_take_u64(&name, &inode) && cairn_take_text(&name, ":");
    const int input = is_valid ? open(name, O_RDONLY | O_CLOEXEC) : -1;
    struct stat status;

    if (input >= 0 && (fstat(input, &status) != 0 || status.st_ino != inode || lseek(input, from, SEEK_SET) < 0)) {
        (void)close(input);
        return -1;
    }
    return input;
}

/* mpirun has given it to the process before. */
static void take_input(void)
{
    const char *name = cairn_config_text(CONFIG_INPUT);
    struct stat own; /* a script before the program may have given it a file */

    if (name == NULL || process->self != 0 || (fstat(STDIN_FILENO, &own) == 0 && S_ISREG(own.st_mode))) {
        return;
    }
    const int input = open_input(name);

    if (input < 0 || dup2(input, STDIN_FILENO) < 0) {
        refuse("its standard input cannot be read on this host");
    }
    (void)close(input);
}

static void show_output(void)
{
    (void)fflush(stdout);
    if (standard_output >= 0) {
        (void)dup2(standard_output, STDOUT_FILENO);
        (void)close(standard_output);
    }
}

/* ---------------------------------------------------------------- begin and end */

static void begin_to_note(void)
{
    const head h = {.magic = MAGIC, .launch = process->launch, .count = process->count};

    (void)unlink(path);
    start_at = START_NOTED;
    file = fopen(unfinished, "we");
    if (file == NULL) {
        give_up_noting();
    }
    put(&h, sizeof h);
}

static void begin_to_repeat(void)
{
    head h;

    start_at = START_REPEATED;
    file = fopen(path, "re");
    if (file == NULL) {
        refuse("the messages that it received before cairn_restore were not recorded");
    }
    get(&h, sizeof h);
    if (h.magic != MAGIC || h.launch != process->launch || h.count != process->count) {
        refuse("the messages that it received before cairn_restore were not recorded");
    }
    get(&next, sizeof next);
    hide_output();
    take_input();
}

void start_begin(cairn_process *p)
{
    if (is_preloaded()) {
        cairn_expect_no_restore(p);
        return;
    }
    if (!p->recover) {
        return;
    }
    process = p;
    (void)cairn_rundir_numbered(path, p->dir, RUNDIR_START, p->self, NULL);
    (void)cairn_path_format(unfinished, NULL, "%s.part", path);
    to_each = calloc(p->count, sizeof *to_each);
    if (to_each == NULL) {
        back_abort(CAIRN_EXIT_FAILURE, "out of memory");
    }
    if (p->fatal == CAIRN_E_ROLLBACK) {
        begin_to_repeat();
    } else {
        begin_to_note();
    }
    /* A spare has found its input empty when it came here. */
    if (start_at == START_NOTED && p->self == 0 && cairn_config_is_set(CONFIG_INPUT) && __fbufsize(stdin) > 0) {
        fprintf(
            stderr,
            "cairn: process 0 has read standard input before MPI_Init: if this rank fails, the job is relaunched\n");
        stop_noting();
    }
}

static void end_noting(void)
{
    const back_message last = {.from = BACK_ANY};

    put(&last, sizeof last);
    put(to_each, process->count * sizeof *to_each);
    if (start_at == START_NOTED) {
        FILE *whole = file;

        file = NULL;
        if (fclose(whole) != 0 || rename(unfinished, path) != 0) {
            give_up_noting();
        }
    }
}

static void end_repeating(void)
{
    char text[120];

    if (!is_last()) {
        refuse("before cairn_restore this program does not wait for a message that it got the first time");
    }
    for (uint32_t i = 0; i < process->count; i++) {
        sent first;

        get(&first, sizeof first);
        if (first.messages != to_each[i].messages || first.sum != to_each[i].sum) {
            (void)snprintf(text, sizeof text,
                           "before cairn_restore this program sends other messages to process %u than the first time",
                           i);
            refuse(text);
        }
    }
    (void)fclose(file);
    show_output();
}

void start_forget(void)
{
    if (path[0] != '\0') {
        (void)unlink(path);
    }
}

void start_end(void)
{
    if (noted > NOTED_MAX) {
        fprintf(stderr,
                "cairn: process %u received more than 1 GiB before cairn_restore: if this rank fails, the job is "
                "relaunched\n",
                process->self);
        noted = 0;
    }
    if (start_at == START_NOTED) {
        end_noting();
    } else if (start_at == START_REPEATED) {
        end_repeating();
    }
    start_at = START_OVER;
    free(to_each);
    to_each = NULL;
}
