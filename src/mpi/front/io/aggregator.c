#include "mpi/front/io/aggregator.h"

#include "foundation/base/parse.h"
#include "mpi/front/coll/placement.h"
#include "mpi/front/io/sieve.h"

#include <stdio.h>

#define AGGREGATORS   64 /* at most, without a hint */
#define SECTION_BYTES (4 << 20)
#define SECTION_MIN   4096
#define SECTION_MAX   (256 << 20)

/* ---------------------------------------------------------------- opening */

static const char *hint(MPI_Info info, const char *key, char value[static 32])
{
    int found = 0;

    if (info != MPI_INFO_NULL) {
        (void)PMPI_Info_get(info, key, 31, value, &found);
    }
    return found ? value : "";
}

/* A hint that is no positive number is ignored, as the standard allows. */
static int number_hint(MPI_Info info, const char *key, int otherwise, int least, int most)
{
    char value[32];
    int64_t number = cairn_leading_i64(hint(info, key, value), 0);

    number = number > 0 ? number : otherwise;
    return number < least ? least : number > most ? most : (int)number;
}

int aggregator_rank(const file *f, int index)
{
    const placement *p = placement_of(f->all);

    return placement_leader(p, (int)((int64_t)index * p->hosts / f->aggregators));
}

/* MPI_File_get_info shows the values that are in use. */
static void publish_hints(const file *f)
{
    char number[16];
    MPI_Info info;

    (void)PMPI_Info_create(&info);
    (void)snprintf(number, sizeof number, "%d", f->aggregators > 0 ? f->aggregators : 1);
    (void)PMPI_Info_set(info, "cb_nodes", number);
    (void)snprintf(number, sizeof number, "%d", f->section);
    (void)PMPI_Info_set(info, "cb_buffer_size", number);
    (void)PMPI_File_set_info(f->handle, info);
    (void)PMPI_Info_free(&info);
}

void aggregator_open(file *f, MPI_Info info)
{
    const placement *p = placement_of(f->all);
    char value[32];
    int chosen[3] = {number_hint(info, "cb_nodes", p->is_one_host ? 1 : AGGREGATORS, 1, p->hosts),
                     number_hint(info, "cb_buffer_size", SECTION_BYTES, SECTION_MIN, SECTION_MAX),
                     strcmp(hint(info, "romio_ds_write", value), "disable") != 0};

    if (p->size == 1 || strcmp(hint(info, "collective_buffering", value), "false") == 0) {
        chosen[0] = 0;
    }
    file_tell(f, chosen, 3, MPI_INT);
    f->aggregators = chosen[0];
    f->section = chosen[1];
    f->data.may_sieve = f->data.may_sieve && chosen[2] != 0;
    publish_hints(f);
    f->aggregator = -1;
    for (int i = 0; i < f->aggregators; i++) {
        f->aggregator = aggregator_rank(f, i) == f->all->rank ? i : f->aggregator;
    }
}

/* ---------------------------------------------------------------- serving a section */

/* The part of a section from the first byte that is requested to the last. */
typedef struct extent {
    size_t first, length;
} extent;

/* The runs of a request rise. */
static extent extent_of(const bundle *requests)
{
    size_t first = SIZE_MAX;
    size_t end = 0;

    for (const parcel *one = NULL; (one = bundle_next(requests, one)) != NULL;) {
        const section_request *r = parcel_contents(one);
        const section_run *last = &r->runs[r->count - 1];
        const size_t last_end = last->at + (size_t)(last->count - 1) * last->stride + last->length;

        first = r->runs[0].at < first ? r->runs[0].at : first;
        end = last_end > end ? last_end : end;
    }
    return (extent){first, end - first};
}

static void set_bits(uint64_t *bits, size_t first, size_t end)
{
    const uint64_t head = UINT64_MAX << first % 64;
    const uint64_t tail = UINT64_MAX >> (63 - (end - 1) % 64);
    const size_t last = (end - 1) / 64;

    if (first / 64 == last) {
        bits[last] |= head & tail;
        return;
    }
    bits[first / 64] |= head;
    memset(&bits[first / 64 + 1], 0xff, (last - first / 64 - 1) * sizeof *bits);
    bits[last] |= tail;
}

/* The first bit from `at` on that has this value, or `end`. */
static size_t find_bit(const uint64_t *bits, size_t at, size_t end, bool value)
{
    for (; at < end; at = (at / 64 + 1) * 64) {
        const uint64_t word = (value ? bits[at / 64] : ~bits[at / 64]) >> at % 64;

        if (word != 0) {
            at += (size_t)__builtin_ctzll(word);
            break;
        }
    }
    return at < end ? at : end;
}

static void place_blocks(const section_request *r, size_t first, char *image, uint64_t *covered)
{
    const char *data = (const char *)&r->runs[r->count];

    for (const section_run *run = r->runs; run < &r->runs[r->count]; run++) {
        for (size_t i = 0, at = run->at - first; i < run->count; i++, at += run->stride, data += run->length) {
            memcpy(image + at, data, run->length);
            set_bits(covered, at, at + run->length);
        }
    }
}

/* If all ranks of the job are in this call, none of them is writing into the gaps. */
bool aggregator_write(file *f, MPI_Offset section, const bundle *requests)
{
    const extent used = extent_of(requests);
    char *image = memory_alloc(used.length);
    uint64_t *covered = memory_zeroed((used.length / 64 + 1) * sizeof *covered);
    sieve s = {.file = &f->data, .writes = true, .is_ordered = (uint32_t)f->all->size == back_size() && !threads_many};

    for (const parcel *one = NULL; (one = bundle_next(requests, one)) != NULL;) {
        place_blocks(parcel_contents(one), used.first, image, covered);
    }
    for (size_t at = 0; at < used.length && !s.has_ended;) {
        const size_t end = find_bit(covered, at, used.length, false);

        (void)sieve_add(&s, section + (MPI_Offset)(used.first + at), (int64_t)(end - at), image + at);
        at = find_bit(covered, end, used.length, true);
    }
    const bool is_written = sieve_flush(&s);

    sieve_free(&s);
    free(covered);
    free(image);
    return is_written;
}

static void pick_blocks(const section_request *r, size_t first, const char *image, char *data)
{
    for (const section_run *run = r->runs; run < &r->runs[r->count]; run++) {
        for (size_t i = 0, at = run->at - first; i < run->count; i++, at += run->stride, data += run->length) {
            memcpy(data, image + at, run->length);
        }
    }
}

bool aggregator_read(file *f, MPI_Offset section, const bundle *requests, bundle *replies)
{
    const extent used = extent_of(requests);
    char *image = memory_alloc(used.length);
    int failure = 0;

    descriptor_review(&f->data);
    const bool is_read = descriptor_move(&f->data, false, image, section + (MPI_Offset)used.first, (int64_t)used.length,
                                         &failure) == (int64_t)used.length;

    for (const parcel *one = NULL; is_read && (one = bundle_next(requests, one)) != NULL;) {
        const section_request *r = parcel_contents(one);

        pick_blocks(r, used.first, image, bundle_add(replies, one->label, f->aggregator, r->bytes));
    }
    free(image);
    return is_read;
}
