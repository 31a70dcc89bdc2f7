#include "extras/tables/replication/merger/merge_command.h"

#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

/* Descriptors of the command: 7 and 8 are the values. Its shell writes its status to 9, because a job
 * may take the exit statuses of all its children, or ignore SIGCHLD. */
enum { VALUE_FD = 7, STATUS_FD = 9 };
#define FIRST_FILE      "/dev/fd/7"
#define SECOND_FILE     "/dev/fd/8"
#define SCRIPT          "( %s \"$@\"\n) 9>&-\necho $? >&9\n"
#define COMPLAINT_BYTES 200 /* of its standard error: more cannot be written */
#define READ_BYTES      16384

/* What belongs to one run. Descriptors are -1 when there is none. */
typedef struct run {
    int values[2];
    int output[2], status[2]; /* pipes */
    int complaint;
    pid_t shell; /* 0: none */
    double until;
    char code[8]; /* what came out of `status` */
    size_t code_bytes;
} run;

/* ---------------------------------------------------------------- files and pipes */

/* A file in memory, which nothing has to remove. */
static int value_file(cairn_merge_value value)
{
    int fd = memfd_create("value", MFD_CLOEXEC);

    if (fd >= 0 && !cairn_write_all(fd, value.data, value.bytes)) {
        cairn_close(&fd);
    }
    return fd;
}

static int complaint_file(void)
{
    int fd = memfd_create("complaint", MFD_CLOEXEC | MFD_ALLOW_SEALING);

    if (fd >= 0 && (ftruncate(fd, COMPLAINT_BYTES) != 0 || fcntl(fd, F_ADD_SEALS, F_SEAL_GROW) != 0)) {
        cairn_close(&fd);
    }
    return fd;
}

static bool open_all(run *r, cairn_merge_value a, cairn_merge_value b)
{
    *r = (run){.values = {value_file(a), value_file(b)}, .output = {-1, -1}, .status = {-1, -1}};
    r->complaint = complaint_file();
    return r->values[0] >= 0 && r->values[1] >= 0 && r->complaint >= 0 && pipe2(r->output, O_CLOEXEC) == 0 &&
           pipe2(r->status, O_CLOEXEC) == 0 && fcntl(r->output[0], F_SETFL, O_NONBLOCK) == 0 &&
           fcntl(r->status[0], F_SETFL, O_NONBLOCK) == 0;
}

static void close_all(run *r)
{
    int *const fds[] = {&r->values[0], &r->values[1], &r->output[0], &r->output[1],
                        &r->status[0], &r->status[1], &r->complaint};

    for (size_t i = 0; i < sizeof fds / sizeof fds[0]; i++) {
        cairn_close(fds[i]);
    }
}

/* ---------------------------------------------------------------- the command */

static cairn_status start(run *r, const char *command, cairn_error *error)
{
    cairn_pack script = {0};

    cairn_pack_printf(&script, SCRIPT, command);
    const char *text = cairn_pack_string(&script);
    const cairn_child shell = {
        .program = "/bin/sh",
        .argv = CAIRN_ARGV("sh", "-c", text, "merge", FIRST_FILE, SECOND_FILE),
        .fds = {{0, CAIRN_CHILD_NULL},
                {1, r->output[1]},
                {2, r->complaint},
                {VALUE_FD, r->values[0]},
                {VALUE_FD + 1, r->values[1]},
                {STATUS_FD, r->status[1]}},
        .close_others = true, /* the job's connections must close if the rank dies before the command */
        .new_group = true,
        .default_signals = true,
    };
    const int failed = text == NULL ? ENOMEM : cairn_child_start(&shell, &r->shell, NULL) == CAIRN_OK ? 0 : errno;

    free(script.data);
    cairn_close(&r->output[1]);
    cairn_close(&r->status[1]);
    return failed == 0 ? CAIRN_OK : cairn_fail(error, CAIRN_E_IO, "a shell cannot be started: %s", strerror(failed));
}

/* ---------------------------------------------------------------- what it says */

/* All that is there. false: there is too much. *ended: its end was met. */
static bool take_output(const run *r, size_t most, cairn_pack *out, bool *ended)
{
    char data[READ_BYTES];
    ssize_t got;

    while ((got = read(r->output[0], data, sizeof data)) > 0) {
        cairn_pack_bytes(out, data, (size_t)got);
        if (out->bytes > most || !cairn_pack_ok(out)) {
            return false;
        }
    }
    *ended = *ended || got == 0;
    return true;
}

/* true: there will be no more. */
static bool take_status(run *r)
{
    ssize_t got = read(r->status[0], r->code + r->code_bytes, sizeof r->code - 1 - r->code_bytes);

    r->code_bytes += got > 0 ? (size_t)got : 0;
    return got == 0 || strchr(r->code, '\n') != NULL || r->code_bytes == sizeof r->code - 1;
}

static cairn_status listen(run *r, size_t most, cairn_pack *out, cairn_error *error)
{
    bool said = false;
    bool ended = false;

    while (!said) {
        struct pollfd polls[] = {{.fd = ended ? -1 : r->output[0], .events = POLLIN},
                                 {.fd = r->status[0], .events = POLLIN}};

        if (cairn_monotonic() >= r->until) {
            return cairn_fail(error, CAIRN_E_TIMEOUT, "it took too long");
        }
        if (poll(polls, 2, cairn_ms_until(r->until)) < 0 && errno != EINTR) {
            return cairn_fail(error, CAIRN_E_IO, "poll: %s", strerror(errno));
        }
        said = polls[1].revents != 0 && take_status(r);
        /* When it has ended, all that it printed is in the pipe. */
        if (!take_output(r, most, out, &ended)) {
            return cairn_fail(error, CAIRN_E_INVALID, "its result has more than %zu bytes", most);
        }
    }
    return CAIRN_OK;
}

/* The first line of what it complained of. */
static void complaint(const run *r, char text[COMPLAINT_BYTES + 1])
{
    ssize_t got = pread(r->complaint, text, COMPLAINT_BYTES, 0);

    text[got > 0 ? got : 0] = '\0';
    text[strcspn(text, "\n")] = '\0';
}

static cairn_status judge(const run *r, bool empty, cairn_error *error)
{
    char text[COMPLAINT_BYTES + 1];

    complaint(r, text);
    if (strcmp(r->code, "0\n") != 0) {
        size_t digits = strcspn(r->code, "\n");

        return cairn_fail(error, CAIRN_E_STATE, "%s%.*s%s%s", digits == 0 ? "it has no exit status" : "exit status ",
                          (int)digits, r->code, text[0] == '\0' ? "" : ": ", text);
    }
    return empty ? cairn_fail(error, CAIRN_E_STATE, "it printed nothing") : CAIRN_OK;
}

static void end(run *r)
{
    if (r->shell > 0) {
        (void)kill(-r->shell, SIGKILL); /* what it left in the background, too */
        (void)cairn_child_wait(r->shell);
    }
    close_all(r);
}

cairn_status cairn_merge_run(const char *command, cairn_merge_value a, cairn_merge_value b, size_t most, double seconds,
                             cairn_pack *out, cairn_error *error)
{
    cairn_status status;
    run r;

    out->bytes = 0;
    if (!open_all(&r, a, b)) {
        status = cairn_fail(error, CAIRN_E_IO, "files for a merge: %s", strerror(errno));
    } else {
        r.until = cairn_monotonic() + seconds;
        status = start(&r, command, error);
    }
    status = status == CAIRN_OK ? listen(&r, most, out, error) : status;
    status = status == CAIRN_OK ? judge(&r, out->bytes == 0 && a.bytes + b.bytes > 0, error) : status;
    end(&r);
    return status;
}

/* ---------------------------------------------------------------- several values */

static int by_bytes(const void *first, const void *second)
{
    const cairn_merge_value *a = first;
    const cairn_merge_value *b = second;
    int order = memcmp(a->data, b->data, a->bytes < b->bytes ? a->bytes : b->bytes);

    return order != 0 ? order : (a->bytes > b->bytes) - (a->bytes < b->bytes);
}

cairn_status cairn_merge_run_all(const char *command, cairn_merge_value *values, size_t count, size_t most,
                                 double seconds, cairn_pack *out, cairn_error *error)
{
    cairn_pack merged = {0};
    cairn_status status = CAIRN_OK;

    qsort(values, count, sizeof *values, by_bytes);
    out->bytes = 0;
    cairn_pack_bytes(out, values[0].data, values[0].bytes);
    for (size_t i = 1; i < count && status == CAIRN_OK; i++) {
        cairn_pack before = *out;

        status = cairn_merge_run(command, (cairn_merge_value){before.data, before.bytes}, values[i], most, seconds,
                                 &merged, error);
        *out = merged;
        merged = before;
    }
    free(merged.data);
    return status;
}
