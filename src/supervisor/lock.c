/* DIR/lock: one `cairn run` at a time is at work in DIR. Whoever holds it writes into it who that
 * is:
 *
 *   process PID on HOST
 *   slurm job ID of CLUSTER        if it is in one
 *
 * --take-over: the holder may be this Slurm job's own earlier start, on a host that was cut off, or
 * somebody by hand: it is asked to make room. Another Slurm job is not: it would hand itself in
 * again, and then ask for room in its turn. It is only waited for, since it may be about to end. */
#include "rundir/stop_request.h"
#include "supervisor/run.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

#define LOCK_SECONDS   5.0 /* for the mpirun of a supervisor that was killed to end its launch */
#define GLANCE_SECONDS 0.3 /* for somebody who only looks whether the lock is held            */

typedef struct holder {
    char who[160]; /* "process 12 on stone" */
    char job[200]; /* "slurm job 7 of cairns", or "" */
} holder;

static holder read_holder(int lock)
{
    char text[400];
    holder found = {{0}, {0}};
    ssize_t got = pread(lock, text, sizeof text - 1, 0);

    text[got > 0 ? got : 0] = '\0';
    char *job = strchr(text, '\n');
    if (job != NULL) {
        *job++ = '\0';
        job[strcspn(job, "\n")] = '\0';
        (void)snprintf(found.job, sizeof found.job, "%.199s", job);
    }
    (void)snprintf(found.who, sizeof found.who, "%.159s", text);
    return found;
}

static holder ourselves(void)
{
    const char *job = getenv("SLURM_JOB_ID"), *cluster = getenv("SLURM_CLUSTER_NAME");
    char host[65] = "";
    holder us = {{0}, {0}};

    (void)gethostname(host, sizeof host - 1);
    (void)snprintf(us.who, sizeof us.who, "process %ld on %s", (long)getpid(), host);
    if (job != NULL) {
        (void)snprintf(us.job, sizeof us.job, "slurm job %.60s%s%.100s", job, cluster == NULL ? "" : " of ",
                       cluster == NULL ? "" : cluster);
    }
    return us;
}

/* False: it is known to have ended; its launcher may still have the lock. */
static bool holder_lives(const holder *other)
{
    char host[65] = "", name[65] = "";
    long pid = 0;

    (void)gethostname(host, sizeof host - 1);
    if (sscanf(other->who, "process %ld on %64s", &pid, name) != 2 || strcmp(host, name) != 0) {
        return true;
    }
    return kill((pid_t)pid, 0) == 0 || errno != ESRCH;
}

static bool is_other_job(const holder *other)
{
    holder us = ourselves();

    return other->job[0] != '\0' && us.job[0] != '\0' && strcmp(other->job, us.job) != 0;
}

/* It is not to be stopped for what could not go on in DIR anyway. */
static cairn_status check_arguments(const cairn_run *run, cairn_error *error)
{
    cairn_run_record *record = NULL;
    cairn_status status = CAIRN_OK;

    if (!run->options.start_over && cairn_run_record_read(run->options.dir, &record, NULL) == CAIRN_OK &&
        !record->finished &&
        (!cairn_run_same_arguments(run, record) || !(run->options.other_input || cairn_run_same_input(run, record)))) {
        status = cairn_fail(error, CAIRN_E_STATE, "%s: a run of other %s is at work here (%s ...): use another --dir",
                            run->options.dir, cairn_run_same_arguments(run, record) ? "standard input" : "arguments",
                            record->argument_count > 0 ? record->arguments[0] : "?");
    }
    cairn_run_record_free(record);
    return status;
}

/* Unless it was told to stop for good, which is to stay told. */
static void ask_to_yield(cairn_run *run, const holder *other)
{
    char by[128];
    cairn_error error = {0};

    cairn_run_say(run, "another `cairn run` is at work in %s (%s): it is asked to stop; waiting for %.0f s",
                  run->options.dir, other->who, run->options.take_over);
    if (cairn_stop_read(run->options.dir, by, sizeof by) == CAIRN_STOP_NONE &&
        cairn_stop_write(run->options.dir, CAIRN_STOP_YIELD, &error) != CAIRN_OK) {
        cairn_run_say(run, "%s", error.text);
    }
}

/* With --take-over, once: what is to become of the holder. */
static cairn_status approach(cairn_run *run, const holder *other, cairn_error *error)
{
    cairn_status status = check_arguments(run, error);

    if (status != CAIRN_OK) {
        return status;
    }
    if (is_other_job(other)) {
        cairn_run_say(run, "%s is at work in %s (%s): waiting for %.0f s, in case it is about to end", other->job,
                      run->options.dir, other->who, run->options.take_over);
    } else {
        ask_to_yield(run, other);
    }
    return CAIRN_OK;
}

/* CAIRN_E_BUSY: somebody has it. CAIRN_E_AGAIN: a run on another host had it, and whether that
 * lives is known later. */
static cairn_status try_lock(cairn_run *run, const char *path, cairn_error *error)
{
    if (flock(run->lock.file, LOCK_EX | LOCK_NB) != 0) {
        return errno == EWOULDBLOCK || errno == EINTR
                   ? CAIRN_E_BUSY
                   : cairn_fail(error, CAIRN_E_IO, "%s: cannot lock: %s", path, strerror(errno));
    }
    return cairn_lock_join(&run->lock.lease, run->lock.file, path, CAIRN_LOCK_DIR_PATIENCE, error);
}

static cairn_status wait_for_lock(cairn_run *run, const char *path, cairn_error *error)
{
    const struct timespec pause = {.tv_nsec = 50000000L};
    double began = cairn_run_now();
    bool approached = false, told = false;
    cairn_status tried;

    while ((tried = try_lock(run, path, error)) != CAIRN_OK) {
        if (tried != CAIRN_E_BUSY && tried != CAIRN_E_AGAIN) {
            return tried;
        }
        holder other = read_holder(run->lock.file);
        if (tried == CAIRN_E_AGAIN && !told) {
            told = true;
            cairn_run_say(run, "%s was at work in %s: looking for up to %.0f s whether it still is", other.who,
                          run->options.dir, CAIRN_LOCK_DIR_PATIENCE);
        }
        double patience = holder_lives(&other) ? GLANCE_SECONDS : LOCK_SECONDS;
        if (run->options.take_over > 0 && cairn_run_now() - began > GLANCE_SECONDS) {
            patience = patience > run->options.take_over ? patience : run->options.take_over;
            cairn_status status = approached ? CAIRN_OK : approach(run, &other, error);
            if (status != CAIRN_OK) {
                return status;
            }
            approached = true;
        }
        if (tried == CAIRN_E_BUSY && cairn_run_now() - began > patience) {
            return cairn_fail(error, CAIRN_E_STATE, "%s: another `cairn run` is at work here (%s%s%s)",
                              run->options.dir, other.who, other.job[0] != '\0' ? ", " : "", other.job);
        }
        (void)nanosleep(&pause, NULL);
    }
    return CAIRN_OK;
}

void cairn_run_lock_release(cairn_run *run)
{
    cairn_lock_release(run->lock.lease);
}

cairn_status cairn_run_lock_take(cairn_run *run, cairn_error *error)
{
    char path[PATH_MAX], text[400];
    holder us = ourselves();

    if (!cairn_run_path(run, path, sizeof path, "lock")) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: the path is too long", run->options.dir);
    }
    run->lock.file = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0666);
    if (run->lock.file < 0) {
        return cairn_fail(error, CAIRN_E_ACCESS, "%s: %s", path, strerror(errno));
    }
    cairn_status status = wait_for_lock(run, path, error);
    if (status != CAIRN_OK) {
        return status;
    }
    holder last = read_holder(run->lock.file);
    (void)snprintf(run->lock.last_holder, sizeof run->lock.last_holder, "%.150s%s%.190s", last.who,
                   last.job[0] != '\0' ? ", " : "", last.job);
    int length = snprintf(text, sizeof text, "%s\n%s%s", us.who, us.job, us.job[0] != '\0' ? "\n" : "");
    if (ftruncate(run->lock.file, 0) != 0 || pwrite(run->lock.file, text, (size_t)length, 0) != length) {
        return cairn_fail(error, CAIRN_E_FULL, "%s: %s", path, strerror(errno));
    }
    return CAIRN_OK;
}
