/* Records the setup phase of a program, from MPI_Init to cairn_restore, and replays it.
 *
 * With spares each rank records what it receives in that phase, in a file of DIR. Its replacement
 * runs the program from the beginning, alone: it receives the recorded messages in the same order,
 * and what it sends is dropped. It thus gets the communicators and all else that the failed rank had.
 *
 * That holds if the setup phase is deterministic. As a check, the record also has a sum of the digests
 * of all messages to each rank. It is a sum because a program that polls may send in another order.
 *
 * The file:  head; for each message: back_message, bytes; a last one, whose `from` is BACK_ANY;
 *            a `sent` for each rank that was sent to, by rising rank; then one for BACK_ANY */
#include "mpi/back/parts.h"

#include "foundation/base/checksum.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/stdin/reference.h"
#include "rank/snapshot/checkpoint.h"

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
#define RECORD_MAX   (UINT64_C(1) << 30)          /* bytes; more may be a program that never calls cairn_restore */
#define POLL_TIMEOUT 10.0                         /* seconds of polling for a message that is not in the record */

typedef struct head {
    uint64_t magic, launch, count;
} head;

typedef struct sent {
    uint64_t to, messages, sum;
} sent;

setup_mode setup_state = SETUP_OVER;
static const cairn_process *process;
static FILE *file;
static char path[CAIRN_PATH_BYTES];
static char unfinished[CAIRN_PATH_BYTES];
static sent *to_each;
static uint64_t recorded; /* bytes */
static back_message next; /* replay: the next message */
static double missed_at;  /* replay: when polling past the end of the record began, or 0 */
static int standard_output = -1;

static bool is_last(void)
{
    return next.from == BACK_ANY;
}

/* Only a callback of an attribute can get here, while MPI ends. */
static void refuse_after_finalize(void)
{
    if (setup_state == SETUP_FINALIZED) {
        cairn_notify(CAIRN_ERROR, "MPI is called after the job has ended, for example by the delete callback of a "
                                  "datatype attribute");
        exit(CAIRN_EXIT_JOB_USAGE);
    }
}

/* ---------------------------------------------------------------- recording */

/* The program continues, but this rank cannot be replaced in place. */
static void stop_recording(void)
{
    if (file != NULL) {
        (void)fclose(file);
        file = NULL;
    }
    (void)unlink(unfinished);
    setup_state = SETUP_OVER;
}

static void fail_recording(void)
{
    cairn_notify(CAIRN_NOTE, "rank %u: %s: %s: if this rank fails, the job is relaunched", process->self, unfinished,
                 strerror(errno));
    stop_recording();
}

static void put(const void *data, size_t bytes)
{
    recorded += bytes;
    if (setup_state == SETUP_RECORDING && recorded > RECORD_MAX) {
        stop_recording();
    }
    if (setup_state == SETUP_RECORDING && bytes > 0 && fwrite(data, bytes, 1, file) != 1) {
        fail_recording();
    }
}

void setup_record(const back_message *message, const void *data)
{
    put(message, sizeof *message);
    put(data, (size_t)message->bytes);
}

void setup_count_send(uint32_t to, uint32_t word, const void *data, size_t bytes)
{
    const cairn_digest digest = cairn_digest_of(data, bytes);

    refuse_after_finalize();
    to_each[to].messages++;
    to_each[to].sum += (digest.low ^ word) * UINT64_C(0x9e3779b97f4a7c15) + digest.high;
}

/* ---------------------------------------------------------------- replay */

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

bool setup_replay(bool waits, void *data, size_t capacity, back_message *message)
{
    refuse_after_finalize();
    if (is_last()) {
        if (waits) {
            refuse("before cairn_restore this program waits for a message that it did not get the first time");
        }
        if (missed_at <= 0) {
            missed_at = cairn_monotonic();
        } else if (cairn_monotonic() - missed_at > POLL_TIMEOUT) {
            refuse("before cairn_restore this program polls for a message that it did not get the first time");
        }
        return false;
    }
    *message = next;
    if (next.bytes <= capacity) {
        setup_replay_fetch(data);
    }
    return true;
}

const back_message *setup_replay_next(void)
{
    return is_last() ? NULL : &next;
}

void setup_replay_fetch(void *data)
{
    get(data, (size_t)next.bytes);
    get(&next, sizeof next);
}

/* The failed rank has printed the output of the setup phase already. */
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

/* mpirun has given standard input to the failed rank. */
static void take_input(void)
{
    if (process->self == 0 && !cairn_input_reference_adopt()) {
        refuse("its standard input cannot be read on this host");
    }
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

static void begin_recording(void)
{
    const head h = {.magic = MAGIC, .launch = process->launch, .count = process->count};

    (void)unlink(path);
    setup_state = SETUP_RECORDING;
    file = fopen(unfinished, "we");
    if (file == NULL) {
        fail_recording();
    }
    put(&h, sizeof h);
}

static void begin_replay(void)
{
    head h;

    setup_state = SETUP_REPLAYING;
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

void setup_begin(cairn_process *p)
{
    if (!p->recover) {
        return;
    }
    process = p;
    (void)cairn_rundir_numbered(path, p->dir, RUNDIR_START, p->self, NULL);
    (void)cairn_path_format(unfinished, NULL, "%s.part", path);
    to_each = calloc(p->count, sizeof *to_each);
    if (to_each == NULL) {
        back_out_of_memory();
    }
    if (p->fatal == CAIRN_E_ROLLBACK) {
        begin_replay();
    } else {
        begin_recording();
    }
    /* A spare has found its input empty when it came here. */
    if (setup_state == SETUP_RECORDING && p->self == 0 && cairn_config_is_set(CONFIG_INPUT) && __fbufsize(stdin) > 0) {
        cairn_notify(CAIRN_NOTE,
                     "rank 0 has read standard input before MPI_Init: if this rank fails, the job is relaunched");
        stop_recording();
    }
}

static void end_recording(void)
{
    const back_message last = {.from = BACK_ANY};

    put(&last, sizeof last);
    for (uint32_t i = 0; i < process->count; i++) {
        if (to_each[i].messages > 0) {
            to_each[i].to = i;
            put(&to_each[i], sizeof *to_each);
        }
    }
    put(&(sent){.to = BACK_ANY}, sizeof(sent));
    if (setup_state == SETUP_RECORDING) {
        FILE *whole = file;

        file = NULL;
        if (fclose(whole) != 0 || rename(unfinished, path) != 0) {
            fail_recording();
        }
    }
}

static void end_replay(void)
{
    char text[120];
    sent listed;

    if (!is_last()) {
        refuse("before cairn_restore this program does not wait for a message that it got the first time");
    }
    get(&listed, sizeof listed);
    for (uint32_t i = 0; i < process->count; i++) {
        sent first = {0};

        if (listed.to == i) {
            first = listed;
            get(&listed, sizeof listed);
        }
        if (first.messages != to_each[i].messages || first.sum != to_each[i].sum) {
            (void)snprintf(text, sizeof text,
                           "before cairn_restore this program sends other messages to rank %u than the first time", i);
            refuse(text);
        }
    }
    (void)fclose(file);
    show_output();
}

void setup_remove_record(void)
{
    if (path[0] != '\0') {
        (void)unlink(path);
    }
}

void setup_end(void)
{
    if (recorded > RECORD_MAX) {
        cairn_notify(CAIRN_NOTE,
                     "rank %u received more than 1 GiB before cairn_restore: if this rank fails, the job is "
                     "relaunched",
                     process->self);
        recorded = 0;
    }
    if (setup_state == SETUP_RECORDING) {
        end_recording();
    } else if (setup_state == SETUP_REPLAYING) {
        end_replay();
    }
    setup_state = SETUP_OVER;
    free(to_each);
    to_each = NULL;
}
