#include "mpi/front/layout.h"

#include "mpi/blocks.h"
#include "mpi/front/contents.h"
#include "mpi/front/memory.h"
#include "mpi/front/types.h"

#include <stdlib.h>
#include <string.h>

/* What layout_if_short may spend on a datatype, in runs that it appends and datatypes that it
 * visits. A long message allows one for every STEP_BYTES, so that its layout is far smaller than it. */
#define SHORT_STEPS 4096
#define STEP_BYTES  256
#define RARE_STEPS  (INT64_C(1) << 32) /* more than any message allows */

static int64_t steps_left; /* once it is negative, the description that is being made is incomplete */

static layout describe(MPI_Datatype type);

/* ---------------------------------------------------------------- runs */

/* Extends `last` by `run` if that continues it. */
static bool merge(layout_run *last, const layout_run *run)
{
    if (run->count != 1) {
        return false;
    }
    if (last->count == 1 && last->at + last->length == run->at) {
        last->length += run->length;
        return true;
    }
    if (last->length != run->length || (last->count > 1 && last->at + last->count * last->stride != run->at)) {
        return false;
    }
    if (last->count++ == 1) {
        last->stride = run->at - last->at;
    }
    return true;
}

static void append(layout *to, layout_run run)
{
    const int64_t last_at = run.at + (run.count - 1) * run.stride;
    const int64_t first = run.at < last_at ? run.at : last_at;
    const int64_t end = (run.at < last_at ? last_at : run.at) + run.length;

    steps_left--;
    to->first = to->count == 0 || first < to->first ? first : to->first;
    to->end = to->count == 0 || end > to->end ? end : to->end;
    if (run.stride == run.length) {
        run = (layout_run){.at = run.at, .length = run.length * run.count, .count = 1};
    }
    if (to->count > 0 && merge(&to->runs[to->count - 1], &run)) {
        return;
    }
    memory_require(CAIRN_RESERVE(to->runs, to->capacity, to->count + 1));
    to->runs[to->count++] = run;
}

/* Appends `copies` of a part, `stride` bytes apart, from offset `at` on. */
static void repeat(layout *to, const layout *part, int64_t at, int64_t copies, int64_t stride)
{
    if (part->count == 0 || copies <= 0 || steps_left < 0) {
        return;
    }
    to->unit = to->count == 0 || to->unit == part->unit ? part->unit : MPI_DATATYPE_NULL;
    if (part->count == 1 && part->runs[0].count == 1) {
        append(to, (layout_run){at + part->runs[0].at, part->runs[0].length, copies, stride});
        return;
    }
    for (int64_t i = 0; i < copies && steps_left >= 0; i++) {
        for (size_t k = 0; k < part->count; k++) {
            layout_run run = part->runs[k];

            run.at += at + i * stride;
            append(to, run);
        }
    }
}

/* ---------------------------------------------------------------- predefined types */

static layout describe_predefined(MPI_Datatype type, int combiner)
{
    const int64_t size = (int64_t)types_size(type);
    const int64_t index_size = sizeof(int);
    layout out = {.unit = type};
    MPI_Aint first;
    MPI_Aint length;

    if (combiner != MPI_COMBINER_NAMED) { /* other ranks may not have made this Fortran kind */
        (void)PMPI_Type_match_size(combiner == MPI_COMBINER_F90_REAL      ? MPI_TYPECLASS_REAL
                                   : combiner == MPI_COMBINER_F90_COMPLEX ? MPI_TYPECLASS_COMPLEX
                                                                          : MPI_TYPECLASS_INTEGER,
                                   (int)size, &out.unit);
    }
    (void)PMPI_Type_get_true_extent(type, &first, &length);
    if (length == size) {
        append(&out, (layout_run){.length = size, .count = 1});
    } else { /* a value and an index with padding between them, such as MPI_SHORT_INT */
        append(&out, (layout_run){.length = size - index_size, .count = 1});
        append(&out, (layout_run){.at = length - index_size, .length = index_size, .count = 1});
    }
    return out;
}

/* ---------------------------------------------------------------- constructors */

static layout describe_struct(const contents *c)
{
    layout out = {0};

    for (int64_t i = 0; i < c->type_count && steps_left >= 0; i++) {
        layout member = describe(c->types[i]);

        repeat(&out, &member, c->numbers[1 + c->type_count + i], c->numbers[1 + i], types_extent(c->types[i]));
        free(member.runs);
    }
    return out;
}

static layout describe_vector(const contents *c, const layout *part, int64_t extent)
{
    layout block = {0};
    layout out = {0};

    repeat(&block, part, 0, c->numbers[1], extent);
    repeat(&out, &block, 0, c->numbers[0], c->numbers[2] * (c->combiner == MPI_COMBINER_VECTOR ? extent : 1));
    free(block.runs);
    return out;
}

/* The four indexed constructors: one length or one for each block; offsets in elements or bytes. */
static layout describe_indexed(const contents *c, const layout *part, int64_t extent)
{
    const bool one_length = c->combiner == MPI_COMBINER_INDEXED_BLOCK || c->combiner == MPI_COMBINER_HINDEXED_BLOCK;
    const bool in_bytes = c->combiner == MPI_COMBINER_HINDEXED || c->combiner == MPI_COMBINER_HINDEXED_BLOCK;
    const int64_t count = c->numbers[0];
    const int64_t *lengths = c->numbers + 1;
    const int64_t *offsets = lengths + (one_length ? 1 : count);
    layout out = {0};

    for (int64_t i = 0; i < count; i++) {
        repeat(&out, part, offsets[i] * (in_bytes ? 1 : extent), lengths[one_length ? 0 : i], extent);
    }
    return out;
}

/* The indices that an array type selects of one dimension: `block` of every `period`. */
typedef struct dimension {
    int64_t size, start, block, period;
} dimension;

static dimension subarray_dimension(const int64_t *numbers, int64_t d)
{
    const int64_t count = numbers[0];
    const int64_t *sizes = numbers + 1;

    return (dimension){.size = sizes[d], .block = sizes[count + d], .start = sizes[2 * count + d], .period = sizes[d]};
}

static dimension darray_dimension(const int64_t *numbers, int64_t d)
{
    const int64_t count = numbers[2];
    const int64_t *sizes = numbers + 3;
    const int64_t *distributions = sizes + count;
    const int64_t *blocks = distributions + count;
    const int64_t *grid = blocks + count;
    const int64_t size = sizes[d];
    int64_t block = blocks[d];
    int64_t coordinate = numbers[1];

    for (int64_t i = count - 1; i > d; i--) { /* the grid of ranks is in C order, whatever the array's is */
        coordinate /= grid[i];
    }
    coordinate %= grid[d];
    if (distributions[d] == MPI_DISTRIBUTE_NONE || block == MPI_DISTRIBUTE_DFLT_DARG) {
        block = distributions[d] == MPI_DISTRIBUTE_CYCLIC ? 1 : (size + grid[d] - 1) / grid[d];
    }
    return (dimension){.size = size, .start = coordinate * block, .block = block, .period = block * grid[d]};
}

/* Subarrays and distributed arrays, from the dimension that varies fastest outwards. */
static layout describe_array(const contents *c, const layout *part, int64_t extent)
{
    const bool is_subarray = c->combiner == MPI_COMBINER_SUBARRAY;
    const int64_t count = c->numbers[is_subarray ? 0 : 2];
    const bool in_c_order = c->numbers[c->number_count - 1] == MPI_ORDER_C;
    layout out = {0};

    repeat(&out, part, 0, 1, 0);
    for (int64_t i = 0; i < count; i++) {
        const int64_t index = in_c_order ? count - 1 - i : i;
        const dimension d = is_subarray ? subarray_dimension(c->numbers, index) : darray_dimension(c->numbers, index);
        layout inner = out;

        out = (layout){0};
        for (int64_t at = d.start; at < d.size && steps_left >= 0; at += d.period) {
            repeat(&out, &inner, at * extent, d.block < d.size - at ? d.block : d.size - at, extent);
        }
        free(inner.runs);
        extent *= d.size;
    }
    return out;
}

/* All constructors but MPI_Type_create_struct have one part. */
static layout describe_derived(const contents *c)
{
    const int64_t extent = types_extent(c->types[0]);
    layout part = describe(c->types[0]);
    layout out = {0};

    switch (c->combiner) {
    case MPI_COMBINER_DUP:
    case MPI_COMBINER_RESIZED:
        return part;
    case MPI_COMBINER_CONTIGUOUS:
        repeat(&out, &part, 0, c->numbers[0], extent);
        break;
    case MPI_COMBINER_VECTOR:
    case MPI_COMBINER_HVECTOR:
        out = describe_vector(c, &part, extent);
        break;
    case MPI_COMBINER_INDEXED:
    case MPI_COMBINER_HINDEXED:
    case MPI_COMBINER_INDEXED_BLOCK:
    case MPI_COMBINER_HINDEXED_BLOCK:
        out = describe_indexed(c, &part, extent);
        break;
    case MPI_COMBINER_SUBARRAY:
    case MPI_COMBINER_DARRAY:
        out = describe_array(c, &part, extent);
        break;
    default:
        steps_left = -1;
    }
    free(part.runs);
    return out;
}

/* Messages leave these to MPI: it may lack a named type of the size of a Fortran kind, and the MPIs
 * disagree about some distributed arrays. */
static bool is_rare(int combiner)
{
    return combiner == MPI_COMBINER_DARRAY || (contents_is_predefined(combiner) && combiner != MPI_COMBINER_NAMED);
}

static layout describe(MPI_Datatype type)
{
    if (types_size(type) == 0) {
        return (layout){.unit = MPI_DATATYPE_NULL};
    }
    const contents c = contents_of(type);

    steps_left -= is_rare(c.combiner) ? RARE_STEPS : 1;
    if (steps_left < 0) {
        contents_free(&c);
        return (layout){0};
    }
    if (contents_is_predefined(c.combiner)) {
        return describe_predefined(type, c.combiner);
    }
    const layout out = c.combiner == MPI_COMBINER_STRUCT ? describe_struct(&c) : describe_derived(&c);

    contents_free(&c);
    return out;
}

/* ---------------------------------------------------------------- the cache */

typedef struct known_layout {
    layout layout;
    bool is_complete;
    int64_t steps; /* that the last attempt was allowed */
} known_layout;

static int forget(MPI_Datatype type, int key, void *value, void *extra)
{
    known_layout *cached = value;

    (void)type;
    (void)key;
    (void)extra;
    free(cached->layout.runs);
    free(cached);
    return MPI_SUCCESS;
}

/* The layout is an attribute of its datatype, so that MPI frees both together. NULL: it takes more
 * steps, or a constructor is unknown. That is remembered too. */
static const layout *find(MPI_Datatype type, int64_t steps)
{
    static int key = MPI_KEYVAL_INVALID;
    known_layout *known = NULL;
    int found = 0;

    if (key == MPI_KEYVAL_INVALID) {
        (void)PMPI_Type_create_keyval(MPI_TYPE_NULL_COPY_FN, forget, &key, NULL);
    }
    (void)PMPI_Type_get_attr(type, key, (void *)&known, &found);
    if (!found) {
        known = memory_zeroed(sizeof *known);
        (void)PMPI_Type_set_attr(type, key, known);
    }
    if (!known->is_complete && known->steps < steps) {
        steps_left = known->steps = steps;
        known->layout = describe(type);
        known->is_complete = steps_left >= 0;
        if (!known->is_complete) {
            free(known->layout.runs);
            known->layout.runs = NULL;
        }
    }
    return known->is_complete ? &known->layout : NULL;
}

const layout *layout_of(MPI_Datatype type)
{
    const layout *found = find(type, INT64_MAX);

    if (found == NULL) {
        back_refuse("libcairnmpi does not know the constructor of a datatype");
    }
    return found;
}

const layout *layout_if_short(MPI_Datatype type)
{
    return find(type, SHORT_STEPS);
}

const layout *layout_for_message(MPI_Datatype type, size_t bytes)
{
    const int64_t steps = (int64_t)(bytes / STEP_BYTES);

    return find(type, steps < SHORT_STEPS ? SHORT_STEPS : steps < RARE_STEPS ? steps : RARE_STEPS - 1);
}

/* ---------------------------------------------------------------- copying */

/* Copies a run, or its first `bytes`, and returns how many it has copied. */
BLOCKS_INLINE size_t copy_run(uintptr_t element, layout_run run, char *packed, size_t bytes, bool is_packing)
{
    const uintptr_t first = element + (uintptr_t)run.at;
    const size_t length = (size_t)run.length;
    const bool is_whole = length * (size_t)run.count <= bytes;
    const size_t count = is_whole ? (size_t)run.count : bytes / length;

    BLOCKS_COPY_EQUAL(first + (i * (uintptr_t)run.stride))
    if (is_whole) {
        return count * length;
    }
    blocks_copy_fixed(first + (count * (uintptr_t)run.stride), packed + (count * length), bytes % length, is_packing);
    return bytes;
}

BLOCKS_INLINE void copy_elements(const layout_elements *all, char *packed, size_t bytes, bool is_packing)
{
    const layout_run *runs = all->runs;

    if (all->run_count == 1 && runs->count == 1) { /* the elements are one run */
        const int64_t length = runs->length == all->extent ? (int64_t)bytes : runs->length;
        const layout_run run = {runs->at, length, (int64_t)(bytes / (size_t)length) + 1, all->extent};

        (void)copy_run(all->first, run, packed, bytes, is_packing);
        return;
    }
    size_t done = 0;

    for (uintptr_t element = all->first; done < bytes; element += (uintptr_t)all->extent) {
        for (size_t i = 0; i < all->run_count && done < bytes; i++) {
            done += copy_run(element, runs[i], packed + done, bytes - done, is_packing);
        }
    }
}

void layout_copy(const layout_elements *all, void *packed, size_t bytes, bool is_packing)
{
    if (bytes > 0 && is_packing) {
        copy_elements(all, packed, bytes, true);
    } else if (bytes > 0) {
        copy_elements(all, packed, bytes, false);
    }
}

/* ---------------------------------------------------------------- copying in pieces */

typedef struct cursor {
    cairn_copier copier;  /* first */
    layout_elements rest; /* from the present element on */
    size_t size;          /* of an element */
    size_t run, done;     /* the present run of that element, and how many of its bytes are copied */
    size_t left;
    layout_run runs[];
} cursor;

/* Continues the present run, at most to its end. Returns how many bytes it has copied. */
BLOCKS_INLINE size_t continue_run(cursor *c, char *packed, size_t bytes, bool is_packing)
{
    layout_run run = c->runs[c->run];
    const size_t whole = (size_t)(run.length * run.count);

    if (c->done > 0) {
        const int64_t block = (int64_t)c->done / run.length;
        const int64_t within = (int64_t)c->done % run.length;

        run.at += (block * run.stride) + within;
        run.count = within > 0 ? 1 : run.count - block;
        run.length -= within;
    }
    const size_t copied = copy_run(c->rest.first, run, packed, bytes, is_packing);

    c->done += copied;
    if (c->done == whole) {
        c->done = 0;
        if (++c->run == c->rest.run_count) {
            c->run = 0;
            c->rest.first += (uintptr_t)c->rest.extent;
        }
    }
    return copied;
}

BLOCKS_INLINE void continue_copy(cursor *c, char *packed, size_t bytes, bool is_packing)
{
    bytes = bytes < c->left ? bytes : c->left;
    c->left -= bytes;
    for (size_t at = 0; at < bytes;) {
        if (c->run == 0 && c->done == 0 && bytes - at >= c->size) {
            const size_t elements = (bytes - at) / c->size;

            layout_copy(&c->rest, packed + at, elements * c->size, is_packing);
            c->rest.first += elements * (uintptr_t)c->rest.extent;
            at += elements * c->size;
        } else {
            at += continue_run(c, packed + at, bytes - at, is_packing);
        }
    }
}

static void pack_next(cairn_copier *copier, void *piece, size_t bytes)
{
    continue_copy((cursor *)(void *)copier, piece, bytes, true);
}

static void unpack_next(cairn_copier *copier, void *piece, size_t bytes)
{
    continue_copy((cursor *)(void *)copier, piece, bytes, false);
}

cairn_copier *layout_copier(const layout_elements *all, size_t bytes, bool is_packing)
{
    cursor *c = memory_alloc(sizeof *c + (all->run_count * sizeof *all->runs));

    *c = (cursor){.copier.copy = is_packing ? pack_next : unpack_next, .rest = *all, .left = bytes};
    c->rest.runs = c->runs;
    for (size_t i = 0; i < all->run_count; i++) {
        c->runs[i] = all->runs[i];
        c->size += (size_t)(c->runs[i].length * c->runs[i].count);
    }
    return &c->copier;
}
