#include "mpi/front/claims.h"

#include "mpi/front/layout.h"
#include "mpi/front/types.h"

#include <string.h>

#define CLAIMS_MAX       1024               /* each call looks at all of them */
#define PACKED_BYTES_MAX ((size_t)16 << 20) /* of a derived datatype, for a checksum */

typedef struct entry {
    claim claim;
    uintptr_t first, end; /* every byte between them is claimed */
    uint64_t checksum;
} entry;

static entry *entries;
static size_t entry_count;

/* Each step is a bijection, so the change of any one word changes the result. */
static uint64_t checksum_of(const claim *c)
{
    const size_t most = PACKED_BYTES_MAX / types_size(c->type);
    size_t bytes = c->count * types_flat(c->type);
    char *const packed =
        bytes == 0 && most > 0 ? types_pack(c->buffer, c->count < most ? c->count : most, c->type, &bytes) : NULL;
    const char *const data = packed != NULL ? packed : c->buffer;
    uint64_t sum = 0;

    for (size_t at = 0; at < bytes; at += sizeof sum) {
        uint64_t word = 0;

        memcpy(&word, data + at, bytes - at < sizeof word ? bytes - at : sizeof word);
        sum = (sum ^ word) * UINT64_C(0x9e3779b97f4a7c15);
        sum ^= sum >> 32U;
    }
    free(packed);
    return sum;
}

static void find_first_block(entry *e)
{
    const claim *const c = &e->claim;
    const size_t flat = types_flat(c->type);
    const layout *const element = flat == 0 ? layout_if_short(c->type) : NULL;
    size_t bytes = flat * c->count;

    e->first = (uintptr_t)c->buffer;
    if (element != NULL && element->count > 0 && element->runs->count > 0) {
        const layout_run *const run = element->runs;
        const bool adjoin = element->count == 1 && run->count == 1 && run->length == types_extent(c->type);

        e->first += (uintptr_t)run->at;
        bytes = (size_t)run->length * (adjoin ? c->count : 1);
    }
    e->end = e->first + bytes;
}

/* Benchmarks and tests give one buffer to several calls if they ignore its contents. MPI forbids
 * that too, but it does not fail the run. A buffer that MPI writes to has no checksum any more. */
static void report_overlaps(entry *e)
{
    claim *const c = &e->claim;
    const layout *const element = c->writes && types_flat(c->type) == 0 ? layout_if_short(c->type) : NULL;
    bool has_reported[2] = {false, false};

    if (element != NULL && (int64_t)types_size(c->type) > element->end - element->first) {
        finding_report("buffer-overlap", &c->call, NULL,
                       "%s writes with a datatype whose parts overlap: it has %zu bytes within %zu", c->call.function,
                       types_size(c->type), (size_t)(element->end - element->first));
    }
    for (entry *other = entries; other < entries + entry_count; other++) {
        const uintptr_t first = e->first > other->first ? e->first : other->first;
        const uintptr_t end = e->end < other->end ? e->end : other->end;
        const bool is_same = e->first == other->first && e->end == other->end;

        if (first >= end || !(c->writes || other->claim.writes)) {
            continue;
        }
        other->claim.is_final &= !c->writes;
        c->is_final &= !other->claim.writes;
        if (!has_reported[is_same]) {
            has_reported[is_same] = true;
            (is_same ? finding_warn : finding_report)(
                is_same ? "buffer-shared" : "buffer-overlap", &c->call, &other->claim.call,
                "%s %s %zu bytes that a pending %s of rank %u %s", c->call.function, c->writes ? "writes" : "reads",
                (size_t)(end - first), other->claim.call.function, back_rank(),
                other->claim.writes ? "writes" : "reads");
        }
    }
}

bool claims_have_room(void)
{
    return entry_count < CLAIMS_MAX;
}

void claims_begin(claim wanted)
{
    entry e = {.claim = wanted};

    if (wanted.peer == MPI_PROC_NULL || wanted.count == 0 || types_size(wanted.type) == 0) {
        return;
    }
    if (entries == NULL) {
        entries = memory_zeroed(CLAIMS_MAX * sizeof *entries);
    }
    find_first_block(&e);
    report_overlaps(&e);
    if (claims_have_room()) {
        e.checksum = e.claim.is_final ? checksum_of(&wanted) : 0;
        (void)types_hold(wanted.type);
        entries[entry_count++] = e;
    }
}

/* The entry is removed first, since a datatype's callback may call MPI. */
static void remove_entry(size_t index, bool compares)
{
    const entry e = entries[index];
    char name[MPI_MAX_OBJECT_NAME];

    entries[index] = entries[--entry_count];
    if (compares && e.claim.is_final && checksum_of(&e.claim) != e.checksum) {
        const finding_call end = finding_this_call(threads_call);

        finding_report("buffer-changed", &e.claim.call, &end,
                       "rank %u changes a buffer of %zu %s between %s and the %s that completes it", back_rank(),
                       e.claim.count, types_name(e.claim.type, name), e.claim.call.function, end.function);
    }
    types_drop(e.claim.type);
}

void claims_end(const void *owner, int peer, bool compares)
{
    for (size_t i = 0; i < entry_count;) {
        if (entries[i].claim.owner == owner && (peer == CLAIMS_ALL || entries[i].claim.peer == peer)) {
            remove_entry(i, compares);
        } else {
            i++;
        }
    }
}

const finding_call *claims_find(const void *owner)
{
    for (size_t i = 0; i < entry_count; i++) {
        if (entries[i].claim.owner == owner) {
            return &entries[i].claim.call;
        }
    }
    return NULL;
}

void claims_forget(void)
{
    while (entry_count > 0) {
        remove_entry(0, false);
    }
}
