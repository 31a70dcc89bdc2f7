/* Lanes (lane.h) between the processes of a launch that are on one host.
 *
 * Each process has one piece of shared memory (os/memory/shared.h), with a lane from each of the
 * others. All map it at the start, but a page of it exists only once its lane is used. Two processes
 * that cannot map each other's memory exchange their frames through MPI. */
#include "rank/channel/link_parts.h"

#include "foundation/os/file.h"
#include "foundation/os/host/peek.h"
#include "foundation/os/memory/shared.h"
#include "rank/channel/launched.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>

#define LINES      128U
#define BODIES_MIN 32768U
#define BODIES_MAX 262144U
#define BODIES_ALL 1048576U          /* of all lanes to a process, unless each has BODIES_MIN */
#define SEEN_NS    10000000          /* no process gets the number of one that ended since */
#define SOME_BYTES ((size_t)1 << 30) /* Linux copies at most 2 GiB at once */

enum { KNOCK_WORDS = 256, KNOCK_BITS = 64 };

/* The first page of a process's memory. Its lanes follow. */
typedef struct head_page {
    uint64_t key;
    _Alignas(LANE_LINE) cairn_bell bell;
    _Alignas(LANE_LINE) atomic_bool knocked;
    _Alignas(LANE_LINE) _Atomic uint64_t knocks[KNOCK_WORDS]; /* a bit for each process of the host */
} head_page;

_Static_assert(offsetof(head_page, bell) == CAIRN_BELL_AT && sizeof(head_page) <= CAIRN_BELL_FILE_BYTES, "bell.h");

/* What a process tells the others of its host. */
typedef struct near_address {
    cairn_shared_id memory;
    uint64_t key_at; /* a copy of the key in its private memory */
    uint64_t rank;
} near_address;

/* What a process can do with another one's memory. */
enum { CAN_MAP = 1, CAN_READ = 2 };

typedef struct neighbour {
    near_address address;
    head_page *head; /* NULL: not mapped */
    uint64_t seen;   /* when its key was read last */
    bool has_lanes;
    bool pulls; /* it can read this process's memory */
} neighbour;

struct near {
    uint64_t key;
    uint32_t count, self; /* among the processes of this host */
    uint32_t lane_count;
    lane_shape shape;
    size_t bytes;           /* of each one's memory */
    neighbour neighbours[]; /* by rising rank, including this process */
};

/* A full lane waits for its reader, and on a shared core that takes a turn of the scheduler. So a
 * lane holds what a table ships in some milliseconds, while the processes are few. */
static lane_shape shape_for(const cairn_link *link, uint32_t count)
{
    lane_shape shape = {.lines = LINES, .bodies = BODIES_MAX, .reserved = 2 * (uint32_t)link->frame_bytes};

    while (shape.bodies > BODIES_MIN && (size_t)shape.bodies * count > BODIES_ALL) {
        shape.bodies /= 2;
    }
    while (shape.bodies < 4 * link->frame_bytes) {
        shape.bodies *= 2;
    }
    return shape;
}

/* NULL: that rank is on another host. */
static neighbour *neighbour_of(struct near *near, uint32_t rank)
{
    uint32_t low = 0;
    uint32_t high = near != NULL ? near->count : 0;

    while (low < high) {
        const uint32_t middle = low + ((high - low) / 2);

        if (near->neighbours[middle].address.rank == rank) {
            return &near->neighbours[middle];
        }
        if (near->neighbours[middle].address.rank < rank) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return NULL;
}

static lane_end lane_between(const struct near *near, const neighbour *writer, const neighbour *reader)
{
    const size_t place = (size_t)(writer - near->neighbours);

    return lane_open((char *)reader->head + CAIRN_BELL_FILE_BYTES + (place * lane_bytes(near->shape)), near->shape);
}

bool link_attach_lanes(const cairn_link *link, link_peer *peer)
{
    neighbour *other = neighbour_of(link->near, (uint32_t)peer->rank);

    if (other != NULL && other->has_lanes) {
        const neighbour *own = &link->near->neighbours[link->near->self];

        peer->neighbour = other;
        peer->in = lane_between(link->near, other, own);
        peer->out = lane_between(link->near, own, other);
        peer->bell = &other->head->bell;
        peer->pulls = other->pulls;
    }
    return other != NULL;
}

bool link_has_lanes(const cairn_link *link, uint32_t rank)
{
    const neighbour *other = neighbour_of(link->near, rank);

    return other != NULL && other->has_lanes;
}

uint32_t link_lane_count(const cairn_link *link)
{
    return link->near != NULL ? link->near->lane_count : 0;
}

/* A reader that has yet to clear the bit polls the lane from then on, so the look is relaxed. */
void link_knock(const cairn_link *link, const link_peer *peer)
{
    head_page *head = peer->neighbour->head;
    _Atomic uint64_t *word = &head->knocks[link->near->self / KNOCK_BITS];
    const uint64_t bit = UINT64_C(1) << (link->near->self % KNOCK_BITS);

    if ((atomic_load_explicit(word, memory_order_relaxed) & bit) == 0) {
        atomic_fetch_or(word, bit);
        atomic_store(&head->knocked, true);
    }
}

void link_take_knocks(cairn_link *link, void (*found)(cairn_link *link, uint32_t rank))
{
    const struct near *near = link->near;
    head_page *head = near->neighbours[near->self].head;

    atomic_store(&head->knocked, false);
    for (uint32_t first = 0; first < near->count; first += KNOCK_BITS) {
        for (uint64_t bits = atomic_exchange(&head->knocks[first / KNOCK_BITS], 0); bits != 0; bits &= bits - 1) {
            found(link, (uint32_t)near->neighbours[first + (uint32_t)__builtin_ctzll(bits)].address.rank);
        }
    }
}

/* ---------------------------------------------------------------- reading another process's memory */

static bool read_there(const neighbour *other, uint64_t address, void *data, size_t bytes)
{
    errno = cairn_peek_direct(other->address.memory.pid, address, data, bytes);
    return errno == 0;
}

/* The number of a process that has ended may be another one's, but not so soon: numbers are given
 * out in turn. So its key is read now and then. */
static bool is_same(neighbour *other)
{
    const uint64_t now = cairn_monotonic_ns();
    uint64_t key = 0;

    if (now - other->seen < SEEN_NS) {
        return true;
    }
    if (!read_there(other, other->address.key_at, &key, sizeof key) || key != other->address.memory.key) {
        return false;
    }
    other->seen = now;
    return true;
}

/* After a failed read. A process may cease to be dumpable, or come under a seccomp filter, at any time. */
static bool was_refused(void)
{
    return errno != 0 && errno != ESRCH && errno != EFAULT;
}

/* Out of the memory of another process. */
static pulled copy_from(neighbour *other, uint64_t address, char *data, size_t bytes)
{
    while (bytes > 0) {
        const size_t some = bytes < SOME_BYTES ? bytes : SOME_BYTES;

        if (!read_there(other, address, data, some)) {
            if (was_refused()) {
                return PULL_REFUSED;
            }
            other->seen = 0;
            return is_same(other) ? PULL_FAILED : PULL_GONE; /* the sender's buffer is not there */
        }
        address += some;
        data += some;
        bytes -= some;
    }
    if (is_same(other)) {
        return PULLED;
    }
    return was_refused() ? PULL_REFUSED : PULL_GONE;
}

/* Only this process sets `refused`, so its own load is relaxed. */
pulled link_pull(const link_peer *from, const lane_offer *offer, void *data, size_t bytes)
{
    lane *shared = from->in.lane;

    if (atomic_load_explicit(&shared->refused, memory_order_relaxed)) {
        return PULL_REFUSED;
    }
    const pulled outcome = copy_from(from->neighbour, offer->address, data, bytes);

    if (outcome == PULLED) {
        atomic_store_explicit(&shared->copied, offer->number, memory_order_release);
    } else if (outcome == PULL_REFUSED) {
        atomic_store(&shared->refused, true);
        atomic_store(&from->bell->refused, 1);
    }
    return outcome;
}

/* ---------------------------------------------------------------- begin and end */

/* Collective among the processes of this host. The arrays have an entry for each. */
static void join(cairn_link *link, MPI_Comm host, near_address *addresses, char *can, char *theirs)
{
    struct near *near = link->near;
    neighbour *own = &near->neighbours[near->self];

    own->address = (near_address){.memory.fd = -1, .key_at = (uint64_t)(uintptr_t)&near->key, .rank = link->own_rank};
    if (cairn_launched_may_share_memory() && near->count <= KNOCK_WORDS * KNOCK_BITS) {
        own->head = cairn_shared_create("cairn", near->bytes, &own->address.memory);
        near->key = own->address.memory.key;
    }
    MPI_Allgather(&own->address, sizeof(near_address), MPI_BYTE, addresses, sizeof(near_address), MPI_BYTE, host);
    for (uint32_t i = 0; i < near->count; i++) {
        neighbour *other = &near->neighbours[i];

        other->address = addresses[i];
        if (other != own && own->head != NULL) {
            other->head = cairn_shared_map(&other->address.memory, near->bytes);
            can[i] = (char)(other->head == NULL ? 0 : CAN_MAP | (is_same(other) ? CAN_READ : 0));
        }
    }
    MPI_Alltoall(can, 1, MPI_BYTE, theirs, 1, MPI_BYTE, host);
    for (uint32_t i = 0; i < near->count; i++) {
        near->neighbours[i].has_lanes = (can[i] & theirs[i] & CAN_MAP) != 0;
        near->neighbours[i].pulls = (theirs[i] & CAN_READ) != 0;
        near->lane_count += near->neighbours[i].has_lanes ? 1 : 0;
    }
    if (own->head != NULL) {
        link->knocked = &own->head->knocked;
        link->bell = &own->head->bell;
        link->bell_fd = own->address.memory.fd;
    }
}

void link_open_near(cairn_link *link)
{
    MPI_Comm host = MPI_COMM_NULL;
    int count = 0;
    int self = 0;

    if (MPI_Comm_split_type(link->comm, MPI_COMM_TYPE_SHARED, (int)link->self, MPI_INFO_NULL, &host) != MPI_SUCCESS) {
        return;
    }
    MPI_Comm_size(host, &count);
    MPI_Comm_rank(host, &self);
    link->one_host = (uint32_t)count == link->count;
    if (count > 1) {
        struct near *near = calloc(1, sizeof *near + ((size_t)count * sizeof(neighbour)));
        near_address *addresses = calloc((size_t)count, sizeof *addresses);
        char *flags = calloc((size_t)count, 2);

        if (near == NULL || addresses == NULL || flags == NULL) {
            cairn_link_abort(link, CAIRN_EXIT_FAILURE); /* the others wait for this one */
        }
        near->count = (uint32_t)count;
        near->self = (uint32_t)self;
        near->shape = shape_for(link, near->count);
        near->bytes = CAIRN_BELL_FILE_BYTES + (near->count * lane_bytes(near->shape));
        link->near = near;
        join(link, host, addresses, flags, flags + count);
        free(addresses);
        free(flags);
    }
    MPI_Comm_free(&host);
}

bool cairn_link_is_one_host(const cairn_link *link)
{
    return link->one_host;
}

int cairn_link_share_bell(cairn_link *link)
{
    cairn_shared_id id;
    head_page *head = link->bell_fd < 0 ? cairn_shared_create("cairn", CAIRN_BELL_FILE_BYTES, &id) : NULL;

    if (head != NULL) { /* it stays mapped until the process ends */
        link->bell = &head->bell;
        link->bell_fd = id.fd;
    }
    return link->bell_fd;
}

void link_close_near(cairn_link *link)
{
    link->bell = &link->private_bell;
    cairn_close(&link->bell_fd);
    for (uint32_t i = 0; link->near != NULL && i < link->near->count; i++) {
        if (link->near->neighbours[i].head != NULL) {
            (void)munmap(link->near->neighbours[i].head, link->near->bytes);
        }
    }
    free(link->near);
    link->near = NULL;
}
