/* Goal: the consensus is heard while a peer is slow to take what others have for it.
 * Method: process 0 fills the link to process 1, which takes nothing yet, with frames of tables, and
 * then sends two of the consensus. These must arrive before nearly all others, and all in order.
 *
 * Through MPI a hundred frames are under way at most, so the two take turns. Their waits keep the
 * core: who gives it away on a busy machine gets it back after a second, and there are ten turns. */
#include "rank/channel/link.h"

#include <mpi.h>
#include <stdio.h>
#include <string.h>

enum { TABLES = 300, URGENT = 2, EARLY = 200 /* more than a lane takes at once */ };

static void send(cairn_link *link, cairn_kind kind, uint64_t number)
{
    char payload[1000] = "";
    const cairn_envelope e = {.sequence = number, .bytes = sizeof payload, .kind = (uint8_t)kind, .magic = CAIRN_MAGIC};

    if (cairn_link_send(link, 1, &e, NULL, payload) != CAIRN_OK) {
        fprintf(stderr, "a frame cannot be sent\n");
        MPI_Abort(MPI_COMM_WORLD, 1);
    }
}

/* How many went wrong. */
static int take_all(cairn_link *link)
{
    uint64_t next[2] = {0}; /* of tables, of the consensus */
    int failures = 0;

    for (int i = 0; i < TABLES + URGENT;) {
        cairn_frame frame;

        if (!cairn_link_poll_any(link, &frame)) {
            continue;
        }
        int urgent = frame.envelope->kind == CAIRN_KIND_CONSENSUS;

        if (frame.envelope->sequence != next[urgent]++) {
            fprintf(stderr, "frame %d is out of order\n", i);
            failures++;
        }
        if (urgent && i >= EARLY) {
            fprintf(stderr, "a frame of the consensus came after %d others\n", i);
            failures++;
        }
        cairn_link_consume(link, &frame);
        i++;
    }
    return failures;
}

int main(int argc, char **argv)
{
    const cairn_link_options options = {0};
    cairn_link *link;
    cairn_error error;
    int failures = 0;

    if (cairn_link_open(&link, &argc, &argv, &options, &error) != CAIRN_OK) {
        fprintf(stderr, "%s\n", error.text);
        return 1;
    }
    cairn_link_yield(link, false);
    if (cairn_link_self(link) == 0) {
        for (uint64_t i = 0; i < TABLES; i++) {
            send(link, CAIRN_KIND_TABLE, i);
        }
        for (uint64_t i = 0; i < URGENT; i++) {
            send(link, CAIRN_KIND_CONSENSUS, i);
        }
        failures = cairn_link_urgent_backlog(link, 1) != URGENT;
    }
    MPI_Barrier(MPI_COMM_WORLD);
    if (cairn_link_self(link) == 1) {
        failures = take_all(link);
    }
    while (cairn_link_self(link) == 0 && cairn_link_backlog(link, 1) > 0) {
        cairn_frame none;

        (void)cairn_link_poll_any(link, &none);
    }
    cairn_link_close(link);
    return failures == 0 ? 0 : 1;
}
