/* The ways in which the partner is late, until the witness releases it.
 *
 * A partner that is blocked in MPI is the mildest case: when all ranks wait, flow control widens
 * its windows, and so ends a wait that serves nothing. That does not happen while the partner
 * exchanges other messages, or is outside MPI and waits for a file.
 *
 * Such a partner can also give up waiting, which usually lets the scenario end. That is a cheap way
 * to count hangs, since it needs no new launch. */
#include "progress.h"

#include <stdio.h>
#include <time.h>
#include <unistd.h>

enum { NAP_US = 300, NAME_BYTES = 32 };

static int limit_ms;

void late_set_limit(int milliseconds)
{
    limit_ms = milliseconds;
}

static int64_t now_ms(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static bool gives_up(int64_t since_ms)
{
    if (limit_ms == 0 || now_ms() - since_ms < limit_ms) {
        return false;
    }
    verdict_hangs();
    return true;
}

static void name_flag(const scenario *s, char name[NAME_BYTES])
{
    (void)snprintf(name, NAME_BYTES, "released-%d", s->seed);
}

static void stay_outside(const scenario *s)
{
    const int64_t since_ms = now_ms();
    char name[NAME_BYTES];

    name_flag(s, name);
    while (access(name, F_OK) != 0 && !gives_up(since_ms)) {
        (void)usleep(NAP_US);
    }
    (void)unlink(name);
}

/* Sends a word to that rank, and returns the one that it has sent. */
static int chat(int with, int word)
{
    int heard = 0;

    (void)usleep(NAP_US);
    MPI_Sendrecv(&word, 1, MPI_INT, with, TAG_CHATTER, &heard, 1, MPI_INT, with, TAG_CHATTER, MPI_COMM_WORLD,
                 MPI_STATUS_IGNORE);
    return heard;
}

static void keep_partner_busy(const scenario *s, MPI_Request *release)
{
    const int64_t since_ms = now_ms();
    int is_over = 0;

    MPI_Irecv(NULL, 0, MPI_INT, s->witness, TAG_RELEASE, MPI_COMM_WORLD, release);
    while (!is_over) {
        MPI_Test(release, &is_over, MPI_STATUS_IGNORE);
        is_over = is_over || gives_up(since_ms);
        (void)chat(s->partner, is_over);
    }
}

/* The partner and the companion call this. If they give up, `release` may still be active. */
void late_wait(const scenario *s, MPI_Request *release)
{
    if (s->late == LATE_BUSY && world_rank == s->companion) {
        keep_partner_busy(s, release);
    } else if (world_rank != s->partner) {
        return;
    } else if (s->late == LATE_BUSY) {
        while (!chat(s->companion, 0)) {
        }
    } else if (s->late == LATE_OUTSIDE) {
        stay_outside(s);
    } else {
        const int source = s->late == LATE_BLOCKED ? s->witness : MPI_ANY_SOURCE;

        MPI_Recv(NULL, 0, MPI_INT, source, TAG_RELEASE, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    }
}

void late_release(const scenario *s)
{
    char name[NAME_BYTES];

    if (s->late != LATE_OUTSIDE) {
        MPI_Send(NULL, 0, MPI_INT, s->late == LATE_BUSY ? s->companion : s->partner, TAG_RELEASE, MPI_COMM_WORLD);
        return;
    }
    name_flag(s, name);
    FILE *flag = fopen(name, "we");

    require(flag != NULL && fclose(flag) == 0, "the flag file cannot be created");
}
