/* Payloads that are packed while they are sent (CAIRN_FLAG_PIECES). Each is a train of MPI messages,
 * of which a few are open at a time, so a copier at either end needs memory for only those. They are
 * synchronous sends: MPI would buffer any number of eager ones at the receiver.
 *
 * All trains have one tag. So a train posts its first piece only when the previous one between the
 * same ranks, and in the same direction, has posted its last. */
#include "rank/channel/link_parts.h"

#include <stdlib.h>

#define OPEN_PIECES 8U
#define PIECE_MIN   ((size_t)32 << 10)
#define PIECE_MAX   ((size_t)128 << 10)

struct train {
    LIST_ENTRY(train) moving;
    bool is_moving; /* it is in that list */
    bool sends;
    link_peer *peer;
    uint32_t turn;
    cairn_copier *copier; /* NULL: `data` is the whole payload; otherwise it holds the open pieces */
    char *data;
    size_t bytes, piece_bytes;
    size_t count, posted, done; /* pieces */
    MPI_Request requests[OPEN_PIECES];
};

train *link_train_new(link_peer *peer, bool sends, size_t bytes)
{
    const size_t share = (bytes + OPEN_PIECES - 1) / OPEN_PIECES;
    const size_t piece = share < PIECE_MIN ? PIECE_MIN : share < PIECE_MAX ? share : PIECE_MAX;
    train *t = malloc(sizeof *t);

    if (t != NULL) {
        *t = (train){
            .peer = peer, .sends = sends, .bytes = bytes, .piece_bytes = piece, .count = (bytes + piece - 1) / piece};
    }
    return t;
}

bool link_train_use_copier(train *t, cairn_copier *copier)
{
    t->data = malloc((t->count < OPEN_PIECES ? t->count : OPEN_PIECES) * t->piece_bytes);
    t->copier = t->data != NULL ? copier : NULL;
    return t->copier != NULL;
}

static char *place_of(const train *t, size_t piece)
{
    return t->data + ((t->copier != NULL ? piece % OPEN_PIECES : piece) * t->piece_bytes);
}

static size_t bytes_of(const train *t, size_t piece)
{
    return piece + 1 < t->count ? t->piece_bytes : t->bytes - (piece * t->piece_bytes);
}

/* These two return an error code of MPI. */
static int post(const cairn_link *link, train *t)
{
    char *place = place_of(t, t->posted);
    const size_t bytes = bytes_of(t, t->posted);
    MPI_Request *request = &t->requests[t->posted % OPEN_PIECES];

    t->peer->trains_posted[t->sends] += ++t->posted == t->count;
    if (!t->sends) {
        return MPI_Irecv(place, (int)bytes, MPI_BYTE, t->peer->rank, TAG_PIECE, link->comm, request);
    }
    if (t->copier != NULL) {
        t->copier->copy(t->copier, place, bytes);
    }
    return link_start_send(link, t->peer, place, (int)bytes, TAG_PIECE, true, request);
}

static int test_oldest(train *t, int *is_done)
{
    const int code = MPI_Test(&t->requests[t->done % OPEN_PIECES], is_done, MPI_STATUS_IGNORE);

    if (code == MPI_SUCCESS && *is_done) {
        if (!t->sends && t->copier != NULL) {
            t->copier->copy(t->copier, place_of(t, t->done), bytes_of(t, t->done));
        }
        t->done++;
    }
    return code;
}

static bool can_post(const train *t)
{
    return t->posted < t->count && t->posted - t->done < OPEN_PIECES && t->turn == t->peer->trains_posted[t->sends];
}

/* It returns after a few pieces, since a train in the other direction may be waiting. A train whose peer
 * has failed never ends, and MPI keeps its memory. */
static void move(cairn_link *link, train *t)
{
    const size_t goal = t->done + OPEN_PIECES < t->count ? t->done + OPEN_PIECES : t->count;
    const size_t before = t->posted + t->done;
    bool is_possible = t->sends ? t->peer->takes : !t->peer->is_deaf;

    for (int is_done = 1; is_possible && is_done && t->done < goal;) {
        while (is_possible && can_post(t)) {
            is_possible = post(link, t) == MPI_SUCCESS;
        }
        is_done = 0;
        is_possible = is_possible && (t->done == t->posted || test_oldest(t, &is_done) == MPI_SUCCESS);
    }
    link->have_trains_moved = link->have_trains_moved || t->posted + t->done != before;
    if (!is_possible || t->done == t->count) {
        LIST_REMOVE(t, moving);
        t->is_moving = false;
    }
    if (!is_possible) {
        link_fail(link, t->peer);
    }
}

void link_train_begin(cairn_link *link, train *t, void *data)
{
    t->data = t->copier != NULL ? t->data : data;
    t->turn = t->peer->trains_begun[t->sends]++;
    t->is_moving = true;
    LIST_INSERT_HEAD(&link->trains, t, moving);
    move(link, t);
}

bool link_train_done(cairn_link *link, train *t)
{
    if (t->is_moving) {
        move(link, t);
    }
    if (t->done < t->count) {
        return false;
    }
    if (t->copier != NULL) {
        free(t->data);
    }
    free(t);
    return true;
}

bool cairn_link_has_trains(const cairn_link *link)
{
    return !LIST_EMPTY(&link->trains);
}

bool cairn_link_move_trains(cairn_link *link)
{
    for (train *t = LIST_FIRST(&link->trains), *next; t != NULL; t = next) {
        next = LIST_NEXT(t, moving);
        move(link, t);
    }
    const bool have_moved = link->have_trains_moved;

    link->have_trains_moved = false;
    return have_moved;
}
