#include "rank/runtime/allowance.h"

#include "foundation/arch/core.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/memory/margin.h"
#include "foundation/os/memory/polled.h"
#include "foundation/os/path.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/memory_kill.h"
#include "foundation/scheduler/scheduler.h"
#include "rank/runtime/runtime.h"

#include <string.h>
#include <unistd.h>

#define MIB             1048576.0
#define SUPPLY_EVERY_US 50000
#define SUPPLY_SKIPS    20
/* More than a program fills before its rank has noticed, and offered its copy to the kernel. */
#define PLENTY_A_RANK ((uint64_t)512 << 20)

/* What is not atomic is set before the first snapshot. */
static struct {
    const cairn_process *process; /* only its `dir` and `run` are read */
    cairn_memory_group group;
    uint32_t ranks;   /* of this host, with the spares */
    uint32_t running; /* so many of them can run at once */
    uint64_t polled;  /* a limit that only the batch system enforces; or 0 */
    uint64_t setting; /* CAIRN_COPY_SIZE */
    uint64_t plenty;  /* half of what was spare at the start */
    bool writes_to_memory;
    atomic_uint_least64_t unwritten; /* what the host's parts will take there */
    atomic_bool may_be_stopped, is_stopped;
    atomic_uint_least64_t supply_until;
    _Atomic cairn_memory_supply supply;
} own = {.setting = UINT64_MAX};

static uint64_t smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static cairn_memory_spare read_spare(void)
{
    cairn_memory_bounds bounds = cairn_memory_bounds_read("", &own.group);

    cairn_polled_add_bound(&bounds, own.polled);
    cairn_memory_spare spare = cairn_memory_spare_of(&bounds, own.ranks);

    spare.resident -= smaller(spare.resident, atomic_load(&own.unwritten));
    return spare;
}

static bool is_in_memory(const char *directory)
{
    char path[CAIRN_PATH_BYTES];
    uint32_t type = 0;

    if (directory == NULL || directory[0] == '\0' || cairn_path_absolute(path, directory, NULL) != CAIRN_OK) {
        return false;
    }
    /* It may not exist yet. */
    for (char *slash; (type = cairn_fs_type_at(path)) == 0 && (slash = strrchr(path, '/')) != NULL;) {
        *slash = '\0';
    }
    return type == CAIRN_FS_TMPFS;
}

void cairn_allowance_start(const cairn_process *p)
{
    const double setting = cairn_config_number(CONFIG_COPY_SIZE, -1.0);

    own.process = p;
    own.group = cairn_memory_group_find("");
    own.polled = cairn_polled_limit(cairn_scheduler_host_memory());
    own.ranks = 0;
    for (uint32_t peer = 0; peer < p->peers; peer++) {
        own.ranks += p->ranks[peer] != CAIRN_NO_RANK && cairn_host_of(p, peer) == cairn_host_of(p, p->self);
    }
    /* A script and its steps do not know each other's ranks. Each copies in small steps and looks
     * again, which is safe as long as no more ranks do so at once than were counted. */
    if (cairn_config_flag(CONFIG_SCRIPT) || cairn_config_is_set(CONFIG_STEP)) {
        const long processors = sysconf(_SC_NPROCESSORS_ONLN);

        own.ranks = (processors > own.ranks ? (uint32_t)processors : own.ranks) + 1;
    }
    own.running = (uint32_t)smaller(own.ranks, (uint64_t)sysconf(_SC_NPROCESSORS_ONLN));
    own.setting = setting < 0.0 ? UINT64_MAX : (uint64_t)(setting * MIB);
    own.plenty = read_spare().resident / 2;
    own.writes_to_memory = is_in_memory(p->dir) || is_in_memory(cairn_config_text(CONFIG_LOCAL));
    if (p->incarnation > 0) {
        cairn_allowance_note_failure();
    }
}

void cairn_allowance_note_failure(void)
{
    atomic_store(&own.may_be_stopped, true);
}

/* The kill may be reported by a rank that starts later than this one, so one look is not enough. */
static bool is_stopped(void)
{
    if (!atomic_load(&own.is_stopped) && atomic_load(&own.may_be_stopped) && own.process != NULL &&
        cairn_memory_kill_stops_copies(own.process->dir, own.process->run)) {
        atomic_store(&own.is_stopped, true);
    }
    return atomic_load(&own.is_stopped);
}

size_t cairn_allowance(size_t wanted, size_t present)
{
    if (wanted <= CAIRN_ALLOWANCE_MIN || is_stopped()) {
        return smaller(wanted, CAIRN_ALLOWANCE_MIN);
    }
    if (own.writes_to_memory) { /* the other ranks are taken to be as large as this one */
        atomic_store(&own.unwritten, smaller(wanted, UINT64_MAX / (own.ranks + 1)) * own.ranks);
    }
    const cairn_memory_spare spare = read_spare();
    /* Only half may be mapped, also of what the caller has: or the copy would grow each time. */
    const uint64_t mappable = (present / 2) + smaller(spare.mappable, wanted);
    const uint64_t fitting = smaller(mappable, present + smaller(spare.resident, wanted));
    const uint64_t bytes = smaller(spare.is_short ? 0 : smaller(fitting, wanted), own.setting);

    return bytes > CAIRN_ALLOWANCE_MIN ? bytes : CAIRN_ALLOWANCE_MIN;
}

bool cairn_allowance_fits_all(size_t bytes)
{
    return bytes <= CAIRN_ALLOWANCE_MIN || bytes <= read_spare().resident / (own.ranks > 0 ? own.ranks : 1);
}

/* Where the step that begins at `present` ends: on a huge page's border, since that page comes in
 * as a whole. */
static size_t end_of_step(size_t present)
{
    if (present < CAIRN_ALLOWANCE_MIN) {
        return CAIRN_ALLOWANCE_MIN;
    }
    const cairn_memory_spare spare = read_spare();
    const uint64_t step =
        smaller(spare.resident, spare.step > CAIRN_MEMORY_STEP_BYTES ? spare.step : CAIRN_MEMORY_STEP_BYTES);

    return step < CAIRN_MEMORY_STEP_BYTES ? present
                                          : (present + step) / CAIRN_MEMORY_STEP_BYTES * CAIRN_MEMORY_STEP_BYTES;
}

size_t cairn_allowance_to_hold(size_t present, size_t wanted)
{
    if (wanted > CAIRN_ALLOWANCE_MIN && read_spare().mappable != UINT64_MAX) {
        return 0;
    }
    return smaller(end_of_step(present), cairn_allowance(wanted, present));
}

size_t cairn_allowance_claim(void *memory, size_t present, size_t bytes, const atomic_bool *is_wanted)
{
    volatile char *const pages = memory;

    while (present < bytes && (is_wanted == NULL || atomic_load(is_wanted))) {
        const size_t end = smaller(end_of_step(present), bytes);

        if (end == present) {
            break;
        }
        for (; present < end; present += CAIRN_PAGE_BYTES) {
            pages[present] = 0;
        }
        pages[end - 1] = 0;
        present = end;
    }
    if (bytes > CAIRN_ALLOWANCE_MIN) {
        atomic_store(&own.supply_until, 0);
    }
    return smaller(present, bytes);
}

/* A reading takes 0.2 ms. It holds for longer if the ranks need longer to fill what is spare. */
static uint64_t microseconds_valid(uint64_t spare)
{
    const uint64_t periods = smaller(spare / ((own.running > 0 ? own.running : 1) * PLENTY_A_RANK), SUPPLY_SKIPS);

    return SUPPLY_EVERY_US * (periods > 0 ? periods : 1);
}

cairn_memory_supply cairn_allowance_supply(void)
{
    const uint64_t now = cairn_now_us();

    if (atomic_load(&own.is_stopped)) {
        return CAIRN_MEMORY_SHORT;
    }
    if (now >= atomic_load(&own.supply_until)) {
        const cairn_memory_spare spare = read_spare();
        const bool is_ample = spare.resident > own.plenty && !spare.is_tight && spare.mappable == UINT64_MAX;
        const bool is_plentiful = is_ample && spare.resident > own.ranks * PLENTY_A_RANK;

        atomic_store(&own.supply, spare.is_short ? CAIRN_MEMORY_SHORT
                                  : is_plentiful ? CAIRN_MEMORY_PLENTIFUL
                                                 : CAIRN_MEMORY_SUFFICIENT);
        /* A polled limit takes a pass over all processes. */
        const uint64_t rest = own.polled != 0 ? SUPPLY_SKIPS * (cairn_now_us() - now) : 0;

        atomic_store(&own.supply_until, now + rest + (is_ample ? microseconds_valid(spare.resident) : SUPPLY_EVERY_US));
    }
    return atomic_load(&own.supply);
}
