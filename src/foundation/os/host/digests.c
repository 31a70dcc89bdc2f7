#include "foundation/os/host/digests.h"

#include "foundation/os/host/file_time.h"
#include "foundation/os/time.h"

#include <errno.h>
#include <stdatomic.h>

#define WAIT_SECONDS 5.0       /* the process that has the turn may be stopped */
#define SET_SECONDS  30.0      /* if all waiters gave up on a slow server, they would slow it down further */
#define SMALL_BYTES  (1 << 16) /* a smaller file is read faster than another process is woken */

enum { FILE_TURNS = 128, SET_TURNS = 16, ENTRIES = 8192 };

typedef struct entry {
    cairn_digest identity, contents;
    atomic_bool is_complete;
} entry;

/* Entries are only added, so a process that dies at any point leaves the table in order. */
typedef struct table {
    uint64_t key; /* of the shared memory */
    pthread_mutex_t turns[FILE_TURNS + SET_TURNS];
    atomic_size_t taken;
    entry entries[ENTRIES];
} table;

static table *_Atomic joined;

cairn_shared_id cairn_host_digests_offer(void)
{
    static cairn_shared_id id;
    table *const created = id.key == 0 ? cairn_shared_create("cairn-digests", sizeof(table), &id) : NULL;
    pthread_mutexattr_t kind;

    if (created == NULL) {
        return id;
    }
    (void)pthread_mutexattr_init(&kind);
    (void)pthread_mutexattr_setpshared(&kind, PTHREAD_PROCESS_SHARED);
    (void)pthread_mutexattr_setrobust(&kind, PTHREAD_MUTEX_ROBUST);
    for (size_t i = 0; i < FILE_TURNS + SET_TURNS; i++) {
        (void)pthread_mutex_init(&created->turns[i], &kind);
    }
    (void)pthread_mutexattr_destroy(&kind);
    joined = created;
    return id;
}

/* The earlier table stays mapped, since another thread may be using it. */
void cairn_host_digests_join(const cairn_shared_id *id)
{
    const table *const earlier = joined;

    if (earlier == NULL || earlier->key != id->key) {
        joined = cairn_shared_map(id, sizeof(table));
    }
}

static pthread_mutex_t *await_turn(pthread_mutex_t *turn, double seconds)
{
    const struct timespec deadline = cairn_timespec(((double)cairn_wall_ns() / 1e9) + seconds);
    const int failure = pthread_mutex_timedlock(turn, &deadline);

    if (failure == EOWNERDEAD) {
        (void)pthread_mutex_consistent(turn);
    }
    return failure == 0 || failure == EOWNERDEAD ? turn : NULL;
}

pthread_mutex_t *cairn_host_digests_await_turn(cairn_digest set)
{
    table *const all = joined;

    return all != NULL ? await_turn(&all->turns[FILE_TURNS + (set.low % SET_TURNS)], SET_SECONDS) : NULL;
}

void cairn_host_digests_end_turn(pthread_mutex_t *turn)
{
    if (turn != NULL) {
        (void)pthread_mutex_unlock(turn);
    }
}

static bool find(const table *all, cairn_digest identity, cairn_digest *contents)
{
    for (size_t i = 0; i < all->taken && i < ENTRIES; i++) {
        if (all->entries[i].is_complete && cairn_digest_equal(all->entries[i].identity, identity)) {
            *contents = all->entries[i].contents;
            return true;
        }
    }
    return false;
}

static void add(table *all, cairn_digest identity, cairn_digest contents)
{
    const size_t i = all->taken++;

    if (i < ENTRIES) {
        all->entries[i].identity = identity;
        all->entries[i].contents = contents;
        all->entries[i].is_complete = true;
    }
}

bool cairn_host_digests_is_done(cairn_digest set)
{
    const table *const all = joined;

    return all != NULL && find(all, set, &(cairn_digest){0});
}

void cairn_host_digests_set_done(cairn_digest set)
{
    table *const all = joined;

    if (all != NULL) {
        add(all, set, set);
    }
}

static uint64_t ns_of(struct timespec time)
{
    return ((uint64_t)time.tv_sec * 1000000000) + (uint64_t)time.tv_nsec;
}

cairn_status cairn_host_digest(int fd, const struct stat *about, cairn_digest *digest, const char *path,
                               cairn_error *error)
{
    table *const all = joined;
    const uint64_t bytes = (uint64_t)about->st_size;
    const uint64_t attributes[] = {about->st_dev, about->st_ino, bytes, ns_of(about->st_mtim), ns_of(about->st_ctim)};
    const cairn_digest identity = cairn_digest_of(attributes, sizeof attributes);

    if (all == NULL || bytes < SMALL_BYTES || !cairn_file_time_is_settled(ns_of(about->st_ctim), cairn_wall_ns())) {
        return cairn_digest_start(fd, bytes, digest, path, error);
    }
    if (find(all, identity, digest)) {
        return CAIRN_OK;
    }
    pthread_mutex_t *const turn =
        all->taken < ENTRIES ? await_turn(&all->turns[identity.low % FILE_TURNS], WAIT_SECONDS) : NULL;
    const bool is_known = find(all, identity, digest);
    const cairn_status status = is_known ? CAIRN_OK : cairn_digest_start(fd, bytes, digest, path, error);

    if (status == CAIRN_OK && !is_known) {
        add(all, identity, *digest);
    }
    cairn_host_digests_end_turn(turn);
    return status;
}
