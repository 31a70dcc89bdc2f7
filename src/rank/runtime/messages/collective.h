/* What the collectives share. They use the second stream of the channels, on the edges of the spanning
 * tree, where the ranks have channels already. A subtree is a range of ranks, so what comes up from it
 * is in rank order.
 *
 * The first releases sent broadcasts, reductions and gathers on other channels. In one of their
 * snapshots some ranks may have completed such a call and others not begun it. A launch that resumes
 * from it keeps their "direct" algorithms. */
#ifndef CAIRN_PROCESS_COLLECTIVE_H
#define CAIRN_PROCESS_COLLECTIVE_H

#include "protocols/spanning/spanning.h"
#include "rank/runtime/runtime_parts.h"

#include <stdlib.h>
#include <string.h>

#define STREAM 1

#define SEGMENT_BYTES 131072 /* of a pipeline */

/* Snapshots store these tags. */
enum {
    TAG_BARRIER = 1,
    TAG_DIRECT_BROADCAST,
    TAG_DIRECT_REDUCE,
    TAG_DIRECT_GATHER,
    TAG_BROADCAST,
    TAG_REDUCE,
    TAG_GATHER,
    TAG_MORE = 0x100 /* another segment follows */
};

/* A rank's neighbours in the tree. */
typedef struct family {
    uint32_t parent; /* SPANNING_NONE at rank 0 */
    uint32_t end;    /* of its subtree */
    uint32_t count;
    spanning_range children[SPANNING_FANOUT];
} family;

static inline family family_of(const cairn_process *p)
{
    const spanning_tree tree = spanning_of(p->count);
    family f = {.parent = spanning_parent(&tree, p->self), .end = spanning_end(&tree, p->self)};

    for (; f.count < SPANNING_FANOUT; f.count++) {
        f.children[f.count] = spanning_branch((spanning_range){p->self, f.end}, SPANNING_FANOUT, f.count);
        if (f.children[f.count].begin == f.children[f.count].end) {
            break;
        }
    }
    return f;
}

/* Rank 0 is the parent of all others, so a pipeline gains nothing. */
static inline bool is_star(const cairn_process *p)
{
    return p->count <= SPANNING_FANOUT + 1;
}

static inline cairn_status receive(cairn_process *p, uint32_t from, uint32_t tag, void *data, size_t bytes,
                                   const char *what)
{
    cairn_message m;
    cairn_status status = cairn_receive_stream(p, STREAM, from, data, bytes, &m, what);

    if (status == CAIRN_OK && (m.tag != tag || m.bytes != bytes)) {
        cairn_enter(p);
        return cairn_say(p, CAIRN_E_INVALID, "%s: rank %u is in another collective call, or has passed another size",
                         what, from);
    }
    return status;
}

static inline cairn_status send(cairn_process *p, uint32_t to, uint32_t tag, const void *data, size_t bytes)
{
    return cairn_send_stream(p, STREAM, to, tag, data, bytes);
}

static inline cairn_status wrong_root(cairn_process *p, uint32_t root, const char *what)
{
    cairn_enter(p);
    return cairn_say(p, CAIRN_E_RANGE, "%s: rank %u of %u does not exist", what, root, p->count);
}

static inline cairn_status no_memory(cairn_process *p, size_t bytes, const char *what)
{
    cairn_enter(p);
    return cairn_say(p, CAIRN_E_NOMEM, "%s: %zu bytes", what, bytes);
}

static inline void copy(void *to, const void *from, size_t bytes)
{
    if (bytes > 0) {
        memmove(to, from, bytes);
    }
}

#endif
