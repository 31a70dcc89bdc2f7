/* Notices a rank that ends during cairn_init. Where failures are tolerated, mpirun does not end the
 * launch for that, and the others would wait for the rank in the next agreement. The failure detector
 * does not run yet, so each rank watches those of its host. */
#include "foundation/base/array.h"
#include "protocols/detector/watch.h"
#include "rank/membership/membership_parts.h"
#include "rank/membership/process_directory.h"

#include <stdlib.h>

typedef struct cairn_births {
    cairn_pidwatch *watch;
    uint32_t *ranks; /* by their index in the watch */
    uint32_t count, capacity;
    uint32_t ended; /* a rank, or CAIRN_PIDWATCH_NONE */
} cairn_births;

static uint32_t find_ended(void *context)
{
    cairn_births *b = context;

    if (b->ended == CAIRN_PIDWATCH_NONE) {
        const uint32_t index = cairn_pidwatch_poll(b->watch);

        b->ended = index < b->count ? b->ranks[index] : CAIRN_PIDWATCH_NONE;
    }
    return b->ended;
}

/* Without memory, fewer are watched. */
static void list_neighbours(const cairn_process *p, cairn_births *b)
{
    for (uint32_t rank = 0; rank < p->peers; rank++) {
        if (rank != p->self && p->hosts[rank] == p->hosts[p->self] &&
            CAIRN_RESERVE(b->ranks, b->capacity, b->count + 1)) {
            b->ranks[b->count++] = rank;
        }
    }
}

static void watch_neighbours(const cairn_process *p, cairn_births *b, const process_directory *directory)
{
    const rank_location own = directory_find(directory, p->self);

    for (uint32_t i = 0; i < b->count; i++) {
        const rank_location other = directory_find(directory, b->ranks[i]);

        if (other.place == own.place && cairn_pidwatch_add(b->watch, i, other.pid, other.begun) == CAIRN_E_NOT_FOUND) {
            b->ended = b->ranks[i];
        }
    }
}

/* If there can be no watch, the agreements' timeout must do. */
void cairn_births_watch(cairn_process *p)
{
    const process_directory *directory = cairn_detector_directory(p);
    cairn_births *b = directory != NULL ? calloc(1, sizeof *b) : NULL;

    if (b == NULL) {
        return;
    }
    b->ended = CAIRN_PIDWATCH_NONE;
    p->membership->births = b;
    list_neighbours(p, b);
    if (b->count > 0 && cairn_pidwatch_open(&b->watch, b->count) == CAIRN_OK) {
        watch_neighbours(p, b, directory);
        cairn_link_set_ended(p->link, find_ended, b);
    }
}

void cairn_births_done(cairn_process *p)
{
    membership *own = p->membership;

    if (own->births != NULL) {
        cairn_link_set_ended(p->link, NULL, NULL);
        cairn_pidwatch_close(own->births->watch);
        free(own->births->ranks);
        free(own->births);
        own->births = NULL;
    }
    cairn_detector_start(p);
}
