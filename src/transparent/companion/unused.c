/* The kernel does not tell when a process closes a file that others have open too. So one holder is
 * remembered for each descriptor. It cannot have closed anything unless it has run, and /proc is
 * read only then. Only if it has lost the descriptor are the other processes searched.
 *
 * A search can miss a descriptor, as one that is being sent through a socket. For a pipe, the
 * kernel must therefore confirm the result. A lock simply stays with whoever still has its file. */
#include "transparent/companion/unused.h"

#include "foundation/os/given.h"
#include "foundation/os/given_end.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/time.h"
#include "transparent/companion/given/given.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static uint32_t bit_of(const cairn_tree_external *external)
{
    const bool is_given = external->id <= STDERR_FILENO || (external->id & CAIRN_FURTHER_EXTERNAL) != 0;

    return is_given ? cairn_given_bit((int)(external->id & INT32_MAX)) : 0;
}

/* Returns 0 if the process is gone. */
static uint64_t processor_ns(pid_t pid)
{
    clockid_t clock;

    return clock_getcpuclockid(pid, &clock) == 0 ? cairn_clock_ns(clock) : 0;
}

/* Remembers the process if it has one of the externals with this bit. */
static bool try_holder(unused_holder *holder, pid_t pid, cairn_tree_externals externals, uint32_t bit)
{
    const uint64_t ran_ns = processor_ns(pid);

    if (pid == holder->pid && ran_ns == holder->ran_ns && ran_ns > 0) {
        return true;
    }
    for (size_t i = 0; i < externals.count; i++) {
        if (bit_of(&externals.items[i]) == bit && cairn_given_is_held_by(pid, externals.items[i].fd)) {
            *holder = (unused_holder){.pid = pid, .ran_ns = ran_ns};
            return true;
        }
    }
    return false;
}

static bool find_holder(unused_holder *holder, const cairn_tree *tree, cairn_tree_externals externals, uint32_t bit)
{
    if (holder->pid > 0 && try_holder(holder, holder->pid, externals, bit)) {
        return true;
    }
    size_t count = 0;
    pid_t *const pids = cairn_descendants(cairn_tree_keeper(tree), &count);
    bool is_found = count == 0; /* the tree is ending, or cannot be listed */

    holder->pid = 0;
    for (size_t i = 0; i < count && !is_found; i++) {
        is_found = try_holder(holder, pids[i], externals, bit);
    }
    free(pids);
    return is_found;
}

/* Nobody waits for a terminal or another device to be closed. */
static uint32_t find_watched(cairn_tree_externals externals)
{
    uint32_t watched = 0;
    struct stat file;

    for (size_t i = 0; i < externals.count; i++) {
        if (fstat(externals.items[i].fd, &file) == 0 && !S_ISCHR(file.st_mode)) {
            watched |= bit_of(&externals.items[i]);
        }
    }
    return watched;
}

void unused_look(unused_watch *watch, cairn_streams *streams, const cairn_tree *tree, cairn_tree_externals externals,
                 bool at_once)
{
    const uint32_t watched = find_watched(externals) & ~watch->closed;
    uint32_t missing = 0;

    for (unsigned i = 0; i < UNUSED_BITS; i++) {
        unused_holder *const holder = &watch->holders[i];
        const uint32_t bit = 1U << i;

        if ((watched & bit) != 0 && !find_holder(holder, tree, externals, bit)) {
            missing |= holder->is_missing || at_once ? bit : 0;
            holder->is_missing = true;
        }
    }
    for (size_t i = 0; i < externals.count; i++) {
        const cairn_tree_external *const external = &externals.items[i];

        if ((missing & bit_of(external)) != 0 && !cairn_streams_confirm_closed(streams, external->fd)) {
            missing &= ~bit_of(external);
        }
    }
    /* A process that was killed has closed its descriptors too, but a rollback will bring it
     * back. */
    if (missing != 0 && cairn_streams_drain(streams, NULL) == CAIRN_OK && !cairn_tree_is_broken(tree)) {
        watch->closed |= missing;
    }
}

void unused_let_go(unused_watch *watch, cairn_streams *streams)
{
    if (watch->closed == watch->reported || !cairn_given_ring(CAIRN_GIVEN_UNUSED, watch->closed)) {
        return;
    }
    watch->reported = watch->closed;
    cairn_given_end_unused(~watch->closed);
    given_drain(cairn_streams_given(streams), NULL); /* wakes the worker, whose poll keeps a pipe open */
}
