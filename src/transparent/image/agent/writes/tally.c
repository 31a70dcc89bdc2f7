/* The process's mapping of the journal's table. A write is announced in its tally before the kernel
 * makes it, and counted afterwards, so the table is right whenever the process is killed. */
#include "transparent/image/agent/writes/writes.h"

#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#define XXH_INLINE_ALL /* the agent loads no further library */
#include <xxhash.h>

/* A request costs as much as a few writes to a file through the listener, or as examining 256
 * descriptors. */
#define MISSES_PER_REQUEST 256U
#define MISSES_PER_FILE    32U

/* What only this process knows of a tally. */
typedef struct own_part {
    XXH3_state_t hash;
    uint64_t stamp, to; /* how far `hash` has come */
    pid_t process;
} own_part;

static cairn_tallies *_Atomic table; /* zeros after a stop; it is never unmapped */
static _Atomic uint64_t epoch_base;
static _Atomic bool is_mapped, is_refused, is_asking;
static _Atomic unsigned misses;
static _Atomic bool is_held[CAIRN_TALLIES];
static own_part own_parts[CAIRN_TALLIES];

/* ---------------------------------------------------------------- the table */

uint64_t cairn_tallies_epoch(void)
{
    const cairn_tallies *now = table;

    return epoch_base + (now != NULL ? now->epoch : 0);
}

bool cairn_tallies_are_mapped(void)
{
    return is_mapped;
}

void cairn_tallies_advance(void)
{
    epoch_base += 2;
}

void cairn_tallies_drop(void)
{
    if (is_mapped) {
        epoch_base += (table->epoch | 1U) + 1;
        (void)CAIRN_SYSTEM_CALL(SYS_mmap, table, sizeof *table, PROT_READ | PROT_WRITE,
                                MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1);
    }
    is_mapped = is_refused = false;
    misses = 0;
}

/* A thread that a cut has interrupted in a write is yet to store into the old table. */
static void *reusable_address(void)
{
    for (unsigned i = 0; i < CAIRN_TALLIES; i++) {
        if (is_held[i]) {
            return NULL;
        }
    }
    return table;
}

static bool map_table(uint64_t name)
{
    static char path[sizeof cairn_self.control->kept_links.directory + 64];
    char *end = stpcpy(stpcpy(path, cairn_self.control->kept_links.directory), "/" CAIRN_TALLIES_KIND);

    for (unsigned i = 3; i-- > 0;) {
        const uint64_t number = (name >> (i * CAIRN_TALLIES_NAME_BITS)) & ((1U << CAIRN_TALLIES_NAME_BITS) - 1);

        end = cairn_agent_digits(stpcpy(end, "-"), (int32_t)number);
    }
    *end = '\0';
    const long fd = CAIRN_SYSTEM_CALL(SYS_openat, cairn_marked(CAIRN_MARK_AGENT, AT_FDCWD), path, O_RDWR | O_CLOEXEC);

    if (fd < 0) {
        return false;
    }
    const void *wanted = reusable_address();
    const long address =
        CAIRN_SYSTEM_CALL(SYS_mmap, wanted, sizeof *table, PROT_READ | PROT_WRITE,
                          MAP_SHARED | (wanted != NULL ? MAP_FIXED : 0), cairn_marked(CAIRN_MARK_AGENT, (int)fd));

    (void)CAIRN_SYSTEM_CALL(SYS_close, fd);
    if (address > 0) {
        table = (cairn_tallies *)address;
    }
    return address > 0;
}

/* With the table mapped, the request makes the journal look whether the calls have returned that
 * keep the epoch even. Signals are blocked, so that no cut sees the descriptor. */
void cairn_tallies_miss(bool is_file)
{
    if (is_refused || atomic_fetch_add(&misses, is_file && !is_mapped ? MISSES_PER_FILE : 1) < MISSES_PER_REQUEST ||
        CAIRN_SYSTEM_CALL(SYS_getpid) != cairn_self.pid) {
        return;
    }
    const uint64_t mask = cairn_agent_set_mask(UINT64_MAX);

    if (!atomic_exchange(&is_asking, true)) {
        const long name = CAIRN_SYSTEM_CALL(SYS_fchmod, CAIRN_TALLIES_REQUEST, CAIRN_TALLIES_VERSION);

        is_mapped = is_mapped || (name > 0 && map_table((uint64_t)name));
        is_refused = !is_mapped;
        misses = 0;
        is_asking = false;
    }
    (void)cairn_agent_set_mask(mask);
}

unsigned cairn_tally_find(uint64_t device, uint64_t inode)
{
    const cairn_tallies *now = table;

    for (unsigned i = 0; now != NULL && i < CAIRN_TALLIES; i++) {
        if (now->items[i].inode == inode && now->items[i].device == device) {
            return i;
        }
    }
    return CAIRN_TALLIES;
}

/* ---------------------------------------------------------------- a write */

/* Any process that shares the open file may have moved its position, so the kernel is asked each
 * time. */
static bool continues(const cairn_write *call, const cairn_tally *tally, uint64_t to, bool appends)
{
    if (appends) {
        return tally->appends != 0;
    }
    return (long)to ==
           (call->number == SYS_pwrite64 ? call->offset : CAIRN_SYSTEM_CALL(SYS_lseek, call->fd, 0, SEEK_CUR));
}

static int64_t coarse_time(void)
{
    struct timespec now = {0};

    (void)CAIRN_NEXT(clock_gettime)(CLOCK_REALTIME_COARSE, &now);
    return (now.tv_sec * INT64_C(1000000000)) + now.tv_nsec;
}

/* The expiry stops a program whose journal no longer looks for its fence. */
static bool admits(const cairn_tally *tally, uint64_t to, const cairn_write *call, int64_t now)
{
    return (uint64_t)(tally->expiry - now) <= CAIRN_TALLY_LEASE_NS &&
           to + call->bytes <= tally->from + CAIRN_TALLY_BYTES;
}

/* Only the process that has asked for a tally uses it: an undo knows that it must end that one. */
static bool is_own(const cairn_tally *tally, uint64_t to, const own_part *own, bool has_asked)
{
    return to == tally->from ? has_asked
                             : own->stamp == tally->stamp && own->to == to && own->process == cairn_self.pid;
}

static uint64_t digest_with(own_part *own, const cairn_write *call, bool is_first)
{
    if (is_first) {
        (void)XXH3_128bits_reset(&own->hash);
    }
    for (int i = 0; i < call->count; i++) {
        (void)XXH3_128bits_update(&own->hash, call->parts[i].iov_base, call->parts[i].iov_len);
    }
    /* Of all but short inputs, the cheaper digest is that half. */
    return own->hash.totalLen > XXH3_MIDSIZE_MAX ? XXH3_64bits_digest(&own->hash)
                                                 : XXH3_128bits_digest(&own->hash).low64;
}

/* The tally is examined before it is taken, so that a pending write is seldom one that is not made.
 * The stamp and the end show whether it has changed in between. */
static long write_counted(cairn_tally *tally, own_part *own, const cairn_write *call, cairn_write_moment moment)
{
    const uint64_t busy = call->bytes << 32U | CAIRN_TALLY_BUSY;
    const int64_t now = coarse_time();
    uint64_t state = tally->state;
    const uint64_t stamp = tally->stamp;
    const unsigned side = cairn_tally_side(state);
    const uint64_t to = tally->runs[side].to;

    if ((state & ~(uint64_t)CAIRN_TALLY_SECOND) != CAIRN_TALLY_OPEN || !admits(tally, to, call, now) ||
        !is_own(tally, to, own, moment.has_asked) || !continues(call, tally, to, moment.appends) ||
        !atomic_compare_exchange_strong(&tally->state, &state, state | busy)) {
        return CAIRN_NOT_MADE;
    }
    const bool is_first = to == tally->from;

    /* The stores to `time` and `to` are relaxed, since the change of `state` publishes them. */
    atomic_store_explicit(&tally->time, now, memory_order_relaxed);
    const long result = tally->stamp == stamp && tally->runs[side].to == to && cairn_tallies_epoch() == moment.epoch
                            ? cairn_gate_write(call, CAIRN_MARK_PASS, moment.interruptions)
                            : CAIRN_NOT_MADE;

    if (result == (long)call->bytes) {
        own->stamp = stamp;
        own->process = cairn_self.pid;
        own->to = to + call->bytes;
        tally->runs[!side].digest = digest_with(own, call, is_first);
        atomic_store_explicit(&tally->runs[!side].to, own->to, memory_order_relaxed);
        tally->state ^= busy | CAIRN_TALLY_SECOND;
    } else {
        tally->state ^= result == CAIRN_NOT_MADE ? busy : CAIRN_TALLY_BUSY | CAIRN_TALLY_SHORT;
    }
    return result;
}

long cairn_tally_write(unsigned index, const cairn_write *call, cairn_write_moment moment)
{
    if (atomic_exchange(&is_held[index], true)) {
        return CAIRN_NOT_MADE;
    }
    const long result = write_counted(&table->items[index], &own_parts[index], call, moment);

    atomic_store_explicit(&is_held[index], false, memory_order_release);
    return result;
}
