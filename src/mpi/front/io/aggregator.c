#include "mpi/front/io/aggregator.h"

#include "foundation/base/parse.h"
#include "mpi/front/coll/placement.h"

#include <stdio.h>

#define AGGREGATORS   64 /* at most, without a hint */
#define SECTION_BYTES (4 << 20)
#define SECTION_MIN   4096
#define SECTION_MAX   (256 << 20)

/* ---------------------------------------------------------------- opening and closing */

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

/* The second handle keeps the default view. It is opened now, while the name still means this file. */
void aggregator_open(file *f, MPI_Info info)
{
    const placement *p = placement_of(f->all);
    char value[32];
    int chosen[2] = {number_hint(info, "cb_nodes", p->is_one_host ? 1 : AGGREGATORS, 1, p->hosts),
                     number_hint(info, "cb_buffer_size", SECTION_BYTES, SECTION_MIN, SECTION_MAX)};

    if (p->size == 1 || strcmp(hint(info, "collective_buffering", value), "false") == 0) {
        chosen[0] = 0;
    }
    file_tell(f, chosen, 2, MPI_INT);
    f->aggregators = chosen[0];
    f->section = chosen[1];
    publish_hints(f);
    f->aggregator = -1;
    f->plain = MPI_FILE_NULL;
    for (int i = 0; i < f->aggregators; i++) {
        f->aggregator = aggregator_rank(f, i) == f->all->rank ? i : f->aggregator;
    }
    if (f->aggregator >= 0) {
        const int mode = f->mode & (MPI_MODE_RDONLY | MPI_MODE_WRONLY | MPI_MODE_RDWR);

        back_mpi_begin();
        if (PMPI_File_open(MPI_COMM_SELF, f->name, mode, info, &f->plain) == MPI_SUCCESS && f->plain != MPI_FILE_NULL) {
            (void)PMPI_File_set_errhandler(f->plain, MPI_ERRORS_RETURN);
        } else {
            f->plain = MPI_FILE_NULL;
        }
        back_mpi_end();
    }
}

int aggregator_sync(const file *f)
{
    return f->plain == MPI_FILE_NULL || (f->mode & MPI_MODE_RDONLY) != 0 ? MPI_SUCCESS : PMPI_File_sync(f->plain);
}

int aggregator_close(file *f)
{
    int code = MPI_SUCCESS;

    if (f->plain != MPI_FILE_NULL) {
        back_mpi_begin();
        code = PMPI_File_close(&f->plain);
        back_mpi_end();
    }
    return code;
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

static bool is_whole(int code, const MPI_Status *status, size_t bytes)
{
    return code == MPI_SUCCESS && status_bytes(status) == bytes;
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

/* Holes are left out. To read them and write them back would undo what others write there meanwhile. */
bool aggregator_write(const file *f, MPI_Offset section, const bundle *requests)
{
    const extent used = extent_of(requests);
    char *image = memory_alloc(used.length);
    uint64_t *covered = memory_zeroed((used.length / 64 + 1) * sizeof *covered);
    bool is_written = true;

    for (const parcel *one = NULL; (one = bundle_next(requests, one)) != NULL;) {
        place_blocks(parcel_contents(one), used.first, image, covered);
    }
    for (size_t at = 0; at < used.length && is_written;) {
        const size_t end = find_bit(covered, at, used.length, false);
        MPI_Status status = {0};
        const int code = PMPI_File_write_at(f->plain, section + (MPI_Offset)(used.first + at), image + at,
                                            (int)(end - at), MPI_BYTE, &status);

        is_written = is_whole(code, &status, end - at);
        at = find_bit(covered, end, used.length, true);
    }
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

bool aggregator_read(const file *f, MPI_Offset section, const bundle *requests, bundle *replies)
{
    const extent used = extent_of(requests);
    char *image = memory_alloc(used.length);
    MPI_Status status = {0};
    const int code =
        PMPI_File_read_at(f->plain, section + (MPI_Offset)used.first, image, (int)used.length, MPI_BYTE, &status);
    const bool is_read = is_whole(code, &status, used.length);

    for (const parcel *one = NULL; is_read && (one = bundle_next(requests, one)) != NULL;) {
        const section_request *r = parcel_contents(one);

        pick_blocks(r, used.first, image, bundle_add(replies, one->label, f->aggregator, r->bytes));
    }
    free(image);
    return is_read;
}
