/* The process's mapping of the journal's table. A write is announced in its grant before the kernel
 * makes it, and counted afterwards, so the table is right whenever the process is killed.
 *
 * A page for the progress of each output gate follows the table, and is mapped and dropped with it. */
#include "transparent/image/agent/writes/writes.h"

#include "transparent/image/container/holder.h"

#include <fcntl.h>
#include <pthread.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define XXH_INLINE_ALL /* the agent loads no further library */
#include <xxhash.h>

/* A request costs as much as a few writes to a file through the listener, or as examining 256
 * descriptors. */
#define MISSES_PER_REQUEST 256U
#define MISSES_PER_FILE    32U

/* What only this process knows of a grant. */
typedef struct own_part {
    XXH3_state_t hash;
    uint64_t stamp; /* of the grant whose newest run is in `hash` */
    pid_t process;
} own_part;

static cairn_grants *_Atomic table; /* zeros after a stop; it is never unmapped */
static _Atomic uint64_t epoch_base;
static _Atomic bool is_mapped, is_refused, is_asking;
static _Atomic unsigned misses;
static _Atomic unsigned forks; /* that are under way */
static const cairn_agent_thread *_Atomic holders[CAIRN_GRANTS];
static own_part own_parts[CAIRN_GRANTS];

/* ---------------------------------------------------------------- the table */

static uint64_t progress_offset(unsigned gate)
{
    return sizeof(cairn_grants) + (gate * CAIRN_MOST_PAGE_BYTES);
}

uint64_t cairn_grants_epoch(void)
{
    const cairn_grants *now = table;

    return epoch_base + (now != NULL ? now->epoch : 0);
}

bool cairn_grants_are_mapped(void)
{
    return is_mapped;
}

void cairn_grants_advance(void)
{
    epoch_base += 2;
}

void cairn_grants_drop(void)
{
    if (is_mapped) {
        epoch_base += (table->epoch | 1U) + 1;
        (void)CAIRN_SYSTEM_CALL(SYS_mmap, table, progress_offset(CAIRN_OUTPUT_GATES), PROT_READ | PROT_WRITE,
                                MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1);
    }
    is_mapped = is_refused = false;
    misses = 0;
}

/* A thread that a cut has interrupted in a write is yet to store into the old table. */
static void *reusable_address(void)
{
    for (unsigned i = 0; i < CAIRN_GRANTS; i++) {
        if (holders[i] != NULL) {
            return NULL;
        }
    }
    return table;
}

/* The name may be a link to a directory of all users. */
static bool has_own_file(long fd, size_t bytes)
{
    struct stat about = {0};

    return CAIRN_SYSTEM_CALL(SYS_fstat, fd, &about) == 0 && (size_t)about.st_size == bytes &&
           about.st_uid == (uid_t)CAIRN_SYSTEM_CALL(SYS_geteuid);
}

static bool map_file(const char *path, size_t bytes, long address)
{
    const long fd = CAIRN_SYSTEM_CALL(SYS_openat, cairn_marked(CAIRN_MARK_AGENT, AT_FDCWD), path, O_RDWR | O_CLOEXEC);
    const bool is_done = has_own_file(fd, bytes) &&
                         CAIRN_SYSTEM_CALL(SYS_mmap, address, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_FIXED,
                                           cairn_marked(CAIRN_MARK_AGENT, (int)fd)) == address;

    (void)CAIRN_SYSTEM_CALL(SYS_close, fd);
    return is_done;
}

/* A page of progress that has no file stays private, and is then written in vain. */
static bool map_table(uint64_t name)
{
    static char path[sizeof cairn_self.control->kept_links.directory + 64];
    char *end = stpcpy(stpcpy(path, cairn_self.control->kept_links.directory), "/" CAIRN_GRANTS_KIND);

    for (unsigned i = 3; i-- > 0;) {
        const uint64_t number = (name >> (i * CAIRN_GRANTS_NAME_BITS)) & ((1U << CAIRN_GRANTS_NAME_BITS) - 1);

        end = cairn_agent_digits(stpcpy(end, "-"), (int32_t)number);
    }
    *end = '\0';
    const long reused = (long)reusable_address();
    const long address = reused != 0 ? reused
                                     : CAIRN_SYSTEM_CALL(SYS_mmap, 0, progress_offset(CAIRN_OUTPUT_GATES),
                                                         PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1);

    if (address < 0) {
        return false;
    }
    table = (cairn_grants *)address;
    if (!map_file(path, sizeof *table, address)) {
        return false;
    }
    for (unsigned i = 0; i < CAIRN_OUTPUT_GATES; i++) {
        const char *const progress = cairn_self.control->output_gates[i].progress_path;

        if (progress[0] != '\0') {
            (void)map_file(progress, sizeof(cairn_direct_progress), address + (long)progress_offset(i));
        }
    }
    return true;
}

volatile cairn_direct_progress *cairn_grants_progress(unsigned gate)
{
    static cairn_direct_progress unread;

    if (is_mapped) {
        return (cairn_direct_progress *)((uintptr_t)table + progress_offset(gate));
    }
    if (is_refused || cairn_self.control->output_gates[gate].progress_path[0] == '\0') {
        return &unread;
    }
    misses = MISSES_PER_REQUEST; /* a second write is worth the request */
    return NULL;
}

/* With the table mapped, the request makes the journal look whether the calls have returned that
 * keep the epoch even. */
static void request_table(void)
{
    const long name = CAIRN_SYSTEM_CALL(SYS_fchmod, CAIRN_GRANTS_REQUEST, CAIRN_GRANTS_VERSION);

    if (!is_mapped && name > 0) {
        is_mapped = map_table((uint64_t)name);
    }
    is_refused = !is_mapped;
    misses = 0;
}

/* Neither a cut nor a child may see the descriptor, or a mapping that is not known yet. */
void cairn_grants_miss(bool is_file)
{
    if (is_refused || atomic_fetch_add(&misses, is_file && !is_mapped ? MISSES_PER_FILE : 1) < MISSES_PER_REQUEST ||
        CAIRN_SYSTEM_CALL(SYS_getpid) != cairn_self.pid) {
        return;
    }
    const uint64_t mask = cairn_agent_set_mask(UINT64_MAX);

    if (!atomic_exchange(&is_asking, true)) {
        if (forks == 0) {
            request_table();
        }
        is_asking = false;
    }
    (void)cairn_agent_set_mask(mask);
}

static void before_fork(void)
{
    forks++;
    while (is_asking) {
        cairn_system_nap();
    }
}

static void after_fork_in_parent(void)
{
    forks--;
}

/* If a signal handler has forked during a write, only the parent may count that. */
static void after_fork_in_child(void)
{
    forks = 0;
    is_asking = false;
    for (unsigned i = 0; i < CAIRN_GRANTS; i++) {
        if (holders[i] == &cairn_this_thread) {
            cairn_grants_drop();
        } else if (holders[i] != NULL) {
            holders[i] = NULL;
        }
    }
}

__attribute__((constructor)) static void watch_forks(void)
{
    (void)pthread_atfork(before_fork, after_fork_in_parent, after_fork_in_child);
}

/* Only the journal can tell which file of the host a path in a container leads to. */
static bool is_in_container(void)
{
    static _Atomic int32_t holder = -1;

    if (holder == -1) {
        const uint64_t mask = cairn_agent_set_mask(UINT64_MAX); /* no cut may see the descriptor */

        holder = cairn_holder_at("/proc/self/ns/mnt");
        (void)cairn_agent_set_mask(mask);
    }
    return holder != 0;
}

uint64_t cairn_grants_admit_read(const char *path)
{
    if (!is_mapped) {
        cairn_grants_miss(true);
        return CAIRN_ADMITS_NO_READS;
    }
    const cairn_grants *now = table;
    const uint64_t admitted = now->admits_reads;

    if (admitted == CAIRN_ADMITS_NO_READS || is_in_container()) {
        return CAIRN_ADMITS_NO_READS;
    }
    const char *slash = strrchr(path, '/');
    const char *base = slash != NULL ? slash + 1 : path;

    return strcmp(base, now->watched[0]) != 0 && strcmp(base, now->watched[1]) != 0 ? admitted : CAIRN_ADMITS_NO_READS;
}

void cairn_grants_want_table(void)
{
    if (!is_mapped) {
        cairn_grants_miss(true);
    }
}

bool cairn_grants_admit_listings(void)
{
    const cairn_grants *now = table;

    return now != NULL && now->admits_listings != 0;
}

unsigned cairn_grant_find(uint64_t device, uint64_t inode)
{
    const cairn_grants *now = table;

    for (unsigned i = 0; now != NULL && i < CAIRN_GRANTS; i++) {
        if (now->files[i].inode == inode && now->files[i].device == device) {
            return i;
        }
    }
    return CAIRN_GRANTS;
}

/* ---------------------------------------------------------------- a write */

static int64_t coarse_time(void)
{
    struct timespec now = {0};

    (void)CAIRN_NEXT(clock_gettime)(CLOCK_REALTIME_COARSE, &now);
    return (now.tv_sec * INT64_C(1000000000)) + now.tv_nsec;
}

static bool is_barred(const cairn_grant *grant, uint64_t from, uint64_t to)
{
    for (uint64_t i = 0; i < grant->bar_count; i++) {
        if (from < grant->bars[i].to && grant->bars[i].from < to) {
            return true;
        }
    }
    return to > INT64_MAX - CAIRN_GRANT_RUN_BYTES;
}

typedef enum admission { REFUSED, BEGINS_GRANT, CONTINUES_RUN, BEGINS_RUN } admission;

/* Only a process that has asked for a grant uses it: an undo knows that it must end that one. */
static admission admit(const cairn_grant *grant, uint64_t state, const own_part *own, cairn_grant_run wanted,
                       cairn_write_moment moment)
{
    const cairn_grant_run *last = &grant->newest[cairn_grant_side(state)];

    if (cairn_grants_epoch() != moment.epoch || moment.appends != (grant->appends != 0) ||
        is_barred(grant, wanted.from, wanted.to)) {
        return REFUSED;
    }
    if (last->from == last->to) {
        return moment.has_asked && wanted.from == last->from ? BEGINS_GRANT : REFUSED;
    }
    if (own->stamp != grant->stamp || own->process != cairn_self.pid) {
        return REFUSED;
    }
    if (wanted.from == last->to && wanted.to - last->from <= CAIRN_GRANT_RUN_BYTES) {
        return CONTINUES_RUN;
    }
    if (moment.appends || cairn_grant_earlier(state) == CAIRN_GRANT_RUNS - 1) {
        return REFUSED;
    }
    return wanted.from >= last->to || grant->goes_back != 0 ? BEGINS_RUN : REFUSED;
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

/* Returns the state in which the write counts. */
static uint64_t count_write(cairn_grant *grant, uint64_t state, cairn_grant_run run, admission how)
{
    const unsigned side = cairn_grant_side(state);
    uint64_t seal = grant->seals[side];

    if (how == BEGINS_RUN) {
        grant->earlier[cairn_grant_earlier(state)] = grant->newest[side];
        state += CAIRN_GRANT_EARLIER;
    } else {
        run.from = grant->newest[side].from;
        seal -= cairn_grant_seal(grant->stamp, grant->newest[side]);
    }
    grant->seals[!side] = seal + cairn_grant_seal(grant->stamp, run);
    grant->newest[!side] = run;
    return state ^ CAIRN_GRANT_SECOND;
}

/* Any process that shares the open file may have moved its position, so the kernel is asked each
 * time. */
static long offset_of(const cairn_write *call)
{
    return call->number == SYS_pwrite64 ? call->offset : CAIRN_SYSTEM_CALL(SYS_lseek, call->fd, 0, SEEK_CUR);
}

/* The journal may take OPEN away at any time. That fails the announcement, and the later changes
 * of the state leave that bit alone. */
static long write_counted(cairn_grant *grant, own_part *own, const cairn_write *call, cairn_write_moment moment)
{
    const long offset = moment.appends ? 0 : offset_of(call);
    const int64_t now = coarse_time();
    uint64_t idle = grant->state;

    if (offset < 0 || (idle & (CAIRN_GRANT_OPEN | CAIRN_GRANT_BUSY | CAIRN_GRANT_SHORT)) != CAIRN_GRANT_OPEN ||
        !atomic_compare_exchange_strong(&grant->state, &idle, idle | CAIRN_GRANT_BUSY)) {
        return CAIRN_NOT_MADE;
    }
    const uint64_t from = moment.appends ? grant->newest[cairn_grant_side(idle)].to : (uint64_t)offset;
    cairn_grant_run run = {.from = from, .to = from + call->bytes};
    /* The expiry stops a program whose journal does not look for its fence any more. */
    const bool has_expired = (uint64_t)(grant->expiry - now) > CAIRN_GRANT_LEASE_NS;
    const admission how = has_expired ? REFUSED : admit(grant, idle, own, run, moment);
    uint64_t held = idle | CAIRN_GRANT_BUSY;
    const uint64_t announced = held | call->bytes << 32U;

    if (how != REFUSED) {
        /* These stores are relaxed, since the change of `state` publishes them. */
        atomic_store_explicit(&grant->time, now, memory_order_relaxed);
        atomic_store_explicit(&grant->pending_from, from, memory_order_relaxed);
        grant->pending_seal = cairn_grant_seal(grant->stamp, run);
    }
    if (how == REFUSED || !atomic_compare_exchange_strong(&grant->state, &held, announced)) {
        grant->state ^= CAIRN_GRANT_BUSY;
        return CAIRN_NOT_MADE;
    }
    const long result = cairn_gate_write(call, CAIRN_MARK_PASS, moment.interruptions);

    if (result == (long)call->bytes) {
        own->stamp = grant->stamp;
        own->process = cairn_self.pid;
        run.digest = digest_with(own, call, how != CONTINUES_RUN);
        const uint64_t counted = count_write(grant, idle, run, how);

        grant->state ^= announced ^ counted;
    } else {
        grant->state ^= result == CAIRN_NOT_MADE ? announced ^ idle : CAIRN_GRANT_BUSY | CAIRN_GRANT_SHORT;
    }
    return result;
}

long cairn_grant_write(unsigned index, const cairn_write *call, cairn_write_moment moment)
{
    const cairn_agent_thread *nobody = NULL;

    if (!atomic_compare_exchange_strong(&holders[index], &nobody, &cairn_this_thread)) {
        return CAIRN_NOT_MADE;
    }
    const long result = write_counted(&table->items[index], &own_parts[index], call, moment);

    atomic_store_explicit(&holders[index], NULL, memory_order_release);
    return result;
}
