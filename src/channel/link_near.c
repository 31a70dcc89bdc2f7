/* Lanes (lane.h) between the processes of a launch that are on one host.
 *
 * Each process has one piece of memory without a name, with a lane from each of the others. They
 * find it in its folder of /proc, and a number in its first bytes says that it is the right one.
 * Nothing of that is left behind, however a process ends. Two processes that cannot map each
 * other's memory exchange their frames through MPI. */
#include "channel/link_parts.h"

#include "os/file.h"
#include "os/host.h"
#include "rundir/config.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#define HEAD_BYTES CAIRN_BELL_FILE_BYTES /* its key, and its owner's bell */
#define FEW        32                    /* processes of a host: they get more room */
#define LINES      128U
#define LINES_MANY 16U
#define BODIES_MIN 32768U
#define BODIES_MAX 262144U
#define BODIES_ALL 1048576U          /* of all lanes to a process, unless each has BODIES_MIN */
#define SEEN_NS    10000000          /* no process gets the number of one that ended since */
#define SOME_BYTES ((size_t)1 << 30) /* Linux copies at most 2 GiB at once */

/* What a process tells the others of its memory. */
typedef struct card {
    uint64_t key; /* 0: it has none */
    uint64_t key_at;
    uint32_t peer;
    int pid, file;
    uint64_t seen; /* when its key was read last */
} card;

typedef struct piece {
    void *memory;
    size_t bytes;
} piece;

struct near {
    uint64_t key; /* where others read it */
    int count;
    card *cards;
    piece pieces[]; /* of each process of this host */
};

/* A full lane waits for its reader, and on a shared core that takes a turn of the scheduler. So a
 * lane holds what a table ships in some milliseconds, while the processes are few. */
static lane_shape shape_for(const cairn_link *link, int count)
{
    lane_shape shape = {.lines = count <= FEW ? LINES : LINES_MANY, .bodies = BODIES_MAX};

    shape.reserved = 2 * (uint32_t)link->slot_bytes;
    while (shape.bodies > BODIES_MIN && (size_t)shape.bodies * (size_t)count > BODIES_ALL) {
        shape.bodies /= 2;
    }
    while (shape.bodies < 4 * link->slot_bytes) {
        shape.bodies *= 2;
    }
    return shape;
}

/* own->key stays 0 if there is no memory. */
static void make_own(card *own, piece *p, size_t bytes)
{
    uint64_t key = 0;

    own->file = memfd_create("cairn", MFD_CLOEXEC);
    if (own->file < 0 || ftruncate(own->file, (off_t)bytes) != 0 || cairn_random(&key, sizeof key, NULL) != CAIRN_OK) {
        return;
    }
    p->memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, own->file, 0);
    if (p->memory == MAP_FAILED) {
        p->memory = NULL;
        return;
    }
    p->bytes = bytes;
    own->key = key | 1;
    memcpy(p->memory, &own->key, sizeof own->key);
}

static bool map_other(const card *other, piece *p, size_t bytes)
{
    char path[64];
    struct stat status;
    int file;

    (void)snprintf(path, sizeof path, "/proc/%d/fd/%d", other->pid, other->file);
    file = other->key == 0 ? -1 : open(path, O_RDWR | O_CLOEXEC);
    if (file < 0) {
        return false;
    }
    if (fstat(file, &status) == 0 && S_ISREG(status.st_mode) && (size_t)status.st_size == bytes) {
        p->memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
        p->memory = p->memory == MAP_FAILED ? NULL : p->memory;
        p->bytes = bytes;
    }
    (void)close(file);
    if (p->memory != NULL && memcmp(p->memory, &other->key, sizeof other->key) != 0) {
        (void)munmap(p->memory, bytes);
        p->memory = NULL;
    }
    return p->memory != NULL;
}

static lane_end lane_at(const piece *p, int place, lane_shape shape)
{
    return lane_open((char *)p->memory + HEAD_BYTES + (size_t)place * lane_bytes(shape), shape);
}

static cairn_bell *bell_at(const piece *p)
{
    return (cairn_bell *)(void *)((char *)p->memory + CAIRN_BELL_AT);
}

static bool read_there(const card *other, uint64_t address, void *data, size_t bytes)
{
    const struct iovec here = {data, bytes};
    const struct iovec there = {(void *)(uintptr_t)address, bytes};

    errno = 0;
    return process_vm_readv(other->pid, &here, 1, &there, 1, 0) == (ssize_t)bytes;
}

/* The number of a process that has ended may be another one's, but not so soon: numbers are given
 * out in turn. So its key is read now and then. */
static bool is_same(card *other)
{
    const uint64_t now = cairn_monotonic_ns();
    uint64_t key = 0;

    if (now - other->seen < SEEN_NS) {
        return true;
    }
    if (!read_there(other, other->key_at, &key, sizeof key) || key != other->key) {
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
static pulled copy_from(card *other, uint64_t address, char *data, size_t bytes)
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

pulled link_pull(const cairn_link *link, uint32_t from, const lane_offer *offer, void *data, size_t bytes)
{
    lane *shared = link->rings[from].lane.lane;

    if (atomic_load_explicit(&shared->refused, memory_order_relaxed)) {
        return PULL_REFUSED;
    }
    const pulled outcome = copy_from(link->rings[from].of, offer->address, data, bytes);

    if (outcome == PULLED) {
        atomic_store_explicit(&shared->copied, offer->number, memory_order_release);
    } else if (outcome == PULL_REFUSED) {
        atomic_store(&shared->refused, true);
        atomic_store(&link->outlets[from].bell->refused, 1);
    }
    return outcome;
}

/* What a process can do with another one's memory. */
enum { CAN_MAP = 1, CAN_READ = 2 };

/* Collective among the processes of this host. can, theirs: room for a byte each. */
static void join(cairn_link *link, MPI_Comm host, int self, char *can, char *theirs)
{
    struct near *near = link->near;
    card *cards = near->cards;
    const lane_shape shape = shape_for(link, near->count);
    const size_t bytes = HEAD_BYTES + (size_t)near->count * lane_bytes(shape);
    card own = {.peer = link->self, .pid = (int)getpid(), .file = -1};

    if (!cairn_config_equals(CONFIG_SHARED_MEMORY, "0")) {
        make_own(&own, &near->pieces[self], bytes);
        near->key = own.key;
        own.key_at = (uint64_t)(uintptr_t)&near->key;
    }
    MPI_Allgather(&own, sizeof own, MPI_BYTE, cards, sizeof own, MPI_BYTE, host);
    for (int i = 0; i < near->count; i++) {
        if (i != self && own.key != 0 && map_other(&cards[i], &near->pieces[i], bytes)) {
            can[i] = (char)(CAN_MAP | (is_same(&cards[i]) ? CAN_READ : 0));
        }
    }
    MPI_Alltoall(can, 1, MPI_BYTE, theirs, 1, MPI_BYTE, host);
    for (int i = 0; i < near->count; i++) {
        if ((can[i] & theirs[i] & CAN_MAP) != 0) {
            ring *r = &link->rings[cards[i].peer];
            outlet *o = &link->outlets[cards[i].peer];

            r->lane = lane_at(&near->pieces[self], i, shape);
            r->of = &cards[i];
            o->lane = lane_at(&near->pieces[i], self, shape);
            o->bell = bell_at(&near->pieces[i]);
            o->pulls = (theirs[i] & CAN_READ) != 0;
        }
    }
    if (own.key != 0) {
        link->bell = bell_at(&near->pieces[self]);
        link->bell_fd = own.file;
    } else {
        cairn_close(&own.file);
    }
}

void link_open_near(cairn_link *link)
{
    MPI_Comm host = MPI_COMM_NULL;
    int launched = 0;
    int count = 0;
    int self = 0;
    char *flags;

    if (MPI_Comm_split_type(link->comm, MPI_COMM_TYPE_SHARED, (int)link->self, MPI_INFO_NULL, &host) != MPI_SUCCESS) {
        return;
    }
    MPI_Comm_size(link->comm, &launched);
    MPI_Comm_size(host, &count);
    MPI_Comm_rank(host, &self);
    flags = calloc((size_t)count, 2);
    link->near = calloc(1, sizeof *link->near + (size_t)count * sizeof(piece));
    if (link->near != NULL) {
        link->near->cards = calloc((size_t)count, sizeof(card));
    }
    if (flags == NULL || link->near == NULL || link->near->cards == NULL) {
        cairn_link_abort(link, CAIRN_EXIT_FAILURE); /* the others wait for this one */
    }
    link->near->count = count;
    link->one_host = count == launched;
    if (count > 1) {
        join(link, host, self, flags, flags + count);
    }
    MPI_Comm_free(&host);
    free(flags);
}

bool cairn_link_is_one_host(const cairn_link *link)
{
    return link->one_host;
}

int cairn_link_share_bell(cairn_link *link)
{
    card own = {.file = -1};
    piece page = {0};

    if (link->bell_fd >= 0) {
        return link->bell_fd;
    }
    make_own(&own, &page, HEAD_BYTES); /* it stays mapped until the process ends */
    if (own.key == 0) {
        cairn_close(&own.file);
        return -1;
    }
    link->bell = bell_at(&page);
    link->bell_fd = own.file;
    return link->bell_fd;
}

void link_close_near(cairn_link *link)
{
    link->bell = &link->private_bell;
    cairn_close(&link->bell_fd);
    for (int i = 0; link->near != NULL && i < link->near->count; i++) {
        if (link->near->pieces[i].memory != NULL) {
            (void)munmap(link->near->pieces[i].memory, link->near->pieces[i].bytes);
        }
    }
    if (link->near != NULL) {
        free(link->near->cards);
    }
    free(link->near);
    link->near = NULL;
}
