/* When a rank may access the window of another rank of its host without a message.
 *
 * An access must not cross the cut of a snapshot. No rank records before all have pledged to, and a
 * rank that holds the gate cannot pledge. So while a rank holds the gate and knows of no attempt,
 * no other rank has recorded for one that will be committed without this access. */

#include "mpi/back/parts.h"

#include "foundation/os/host.h"
#include "foundation/os/memory/shared.h"
#include "rank/channel/launched.h"

#include <cairn/mpi.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

typedef struct segment_name {
    cairn_shared_id id;
    uint64_t place; /* where the id is valid */
} segment_name;

_Static_assert(sizeof(segment_name) == sizeof(back_segment), "one is copied to the other");

static segment_name name_of(const back_segment *segment)
{
    segment_name name;

    memcpy(&name, segment, sizeof name);
    return name;
}

/* Ranks learn of a rollback at different times, and a replacement has other memory. Traces and
 * vector clocks need the messages. */
static bool has_direct_access(void)
{
    const cairn_process *process = cairn_mpi_process();

    return !process->survive && process->trace == NULL && process->vector == NULL && cairn_launched_may_share_memory();
}

/* A program may have thousands of windows, and needs descriptors of its own. */
static bool is_affordable(int fd)
{
    struct rlimit limit;

    return getrlimit(RLIMIT_NOFILE, &limit) == 0 && (rlim_t)fd < limit.rlim_cur / 2;
}

void *back_segment_create(const uint32_t *ranks, uint32_t count, size_t bytes, back_segment *segment)
{
    segment_name name = {0};
    void *memory = has_direct_access() ? cairn_shared_create("cairn-window", bytes, &name.id) : NULL;

    (void)ranks;
    (void)count;
    if (memory == NULL) {
        return NULL;
    }
    if (!is_affordable(name.id.fd)) {
        (void)munmap(memory, bytes);
        (void)close(name.id.fd);
        return NULL;
    }
    name.place = cairn_place();
    memcpy(segment, &name, sizeof name);
    return memory;
}

void back_segment_free(const back_segment *segment, void *memory, size_t bytes)
{
    (void)munmap(memory, bytes);
    (void)close(name_of(segment).id.fd);
}

void *back_segment_map(uint32_t rank, const back_segment *segment, size_t bytes)
{
    const segment_name name = name_of(segment);

    (void)rank;
    return name.place == cairn_place() ? cairn_shared_map(&name.id, bytes) : NULL;
}

bool back_direct_begin(uint32_t rank)
{
    cairn_process *process = cairn_mpi_process();

    (void)rank;
    cairn_enter(process);
    if (process->is_active || process->stopped || process->fatal != CAIRN_OK) {
        cairn_exit_call(process);
        return false;
    }
    cairn_note_activity(process);
    return true;
}

void back_direct_end(void)
{
    cairn_exit_call(cairn_mpi_process());
}
