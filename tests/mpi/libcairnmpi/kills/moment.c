/* Deaths at random moments. The programs call moment() before all that they do with MPI.
 *
 * KILLS has the deaths of a run, one after the other, each as PROCESS:MOMENTS:MICROSECONDS. This
 * process comes to so many moments after the death before, and so much later it is killed by a
 * timer, whatever it does then. A file tells of each death. KILLS_ROOM is the start of its name, which
 * is directly in /dev/shm, and so does not roll back. */
#include "moment.h"

#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static void die_in(long microseconds)
{
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGKILL};
    const struct itimerspec when = {
        .it_value = {.tv_sec = microseconds / 1000000, .tv_nsec = 1 + microseconds % 1000000 * 1000}};
    timer_t timer;

    if (timer_create(CLOCK_MONOTONIC, &event, &timer) != 0 || timer_settime(timer, 0, &when, NULL) != 0) {
        abort();
    }
}

static void path_of(unsigned death, char *path, size_t bytes)
{
    (void)snprintf(path, bytes, "%s-death-%u", getenv("KILLS_ROOM"), death);
}

/* This death, or NULL: there are no more. */
static const char *find(unsigned death)
{
    const char *all = getenv("KILLS");

    for (; all != NULL && death > 0; death--) {
        all = strchr(all, ' ');
        all = all == NULL ? NULL : all + 1;
    }
    return all;
}

void moment(int process)
{
    static unsigned death;
    static long passed;
    static bool dies;
    const char *next = dies ? NULL : find(death);
    char path[4096];
    char *rest;

    if (next == NULL) {
        return;
    }
    path_of(death, path, sizeof path);
    if (access(path, F_OK) == 0) {
        death++;
        passed = 0;
        moment(process);
        return;
    }
    if (strtol(next, &rest, 10) == process && passed++ >= strtol(rest + 1, &rest, 10)) {
        const int file = open(path, O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, 0600);

        if (file >= 0) {
            (void)close(file);
            dies = true;
            die_in(strtol(rest + 1, NULL, 10));
        }
    }
}

int launched_as(void)
{
    const char *rank = getenv("OMPI_COMM_WORLD_RANK");

    return rank == NULL ? 0 : (int)strtol(rank, NULL, 10);
}
