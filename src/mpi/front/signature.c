/* The hash of a sequence is the polynomial with its types as coefficients, modulo a prime. So the hash
 * of a concatenation follows from those of its parts, and n copies take log n steps. */
#include "mpi/front/signature.h"

#include "mpi/front/contents.h"
#include "mpi/front/memory.h"
#include "mpi/front/types.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PRIME_BITS 61
#define PRIME      ((UINT64_C(1) << PRIME_BITS) - 1)
#define BASE       UINT64_C(0x1d8e4e27c47d124f)
#define NAME_BYTES sizeof((signature){0}.name)

typedef struct digest {
    uint64_t hash;
    uint64_t shift; /* BASE to the power of the sequence's length */
} digest;

/* `copies` of an element, which is a basic type or a sequence of such runs. */
typedef struct run {
    uint64_t copies;
    uint64_t bytes; /* of one element, as are the next three */
    digest digest;
    bool is_untyped;
    char name[NAME_BYTES];
    struct run *parts;
    size_t part_count;
} run;

static const digest empty = {.shift = 1};

/* ---------------------------------------------------------------- hashes */

/* a * b + c */
static uint64_t multiply_add(uint64_t a, uint64_t b, uint64_t c)
{
    const __uint128_t whole = ((__uint128_t)a * b) + c;
    const uint64_t folded = (uint64_t)(whole & PRIME) + (uint64_t)(whole >> PRIME_BITS);

    return folded >= PRIME ? folded - PRIME : folded;
}

static digest join(digest first, digest second)
{
    return (digest){multiply_add(first.hash, second.shift, second.hash), multiply_add(first.shift, second.shift, 0)};
}

static digest repeat(digest element, uint64_t copies)
{
    digest all = empty;

    for (; copies > 0; copies /= 2) {
        if (copies % 2 != 0) {
            all = join(all, element);
        }
        element = join(element, element);
    }
    return all;
}

/* Appends the first `bytes` of any number of elements. false: they end within a basic type. */
static bool append_prefix(digest *to, const run *element, uint64_t bytes)
{
    *to = join(*to, repeat(element->digest, bytes / element->bytes));
    bytes %= element->bytes;
    for (size_t i = 0; i < element->part_count && bytes > 0; i++) {
        const run *part = &element->parts[i];

        if (bytes < part->copies * part->bytes) {
            return append_prefix(to, part, bytes);
        }
        *to = join(*to, repeat(part->digest, part->copies));
        bytes -= part->copies * part->bytes;
    }
    return bytes == 0;
}

/* ---------------------------------------------------------------- datatypes */

static run describe(MPI_Datatype type);

/* A name that is too long ends with dots. */
static void extend_name(run *of, const char *text)
{
    const size_t used = strlen(of->name);

    if ((size_t)snprintf(of->name + used, NAME_BYTES - used, "%s", text) >= NAME_BYTES - used) {
        memcpy(of->name + NAME_BYTES - sizeof "...", "...", sizeof "...");
    }
}

static run describe_sequence(int64_t count, const int64_t *lengths, const MPI_Datatype *types)
{
    run *parts = memory_alloc((size_t)count * sizeof *parts);
    run out = {.copies = 1, .digest = empty, .name = "{", .parts = parts};

    for (int64_t i = 0; i < count; i++) {
        if (lengths[i] == 0 || types_size(types[i]) == 0) {
            continue;
        }
        run *part = &parts[out.part_count++];
        char copies[sizeof "18446744073709551615 "];

        *part = describe(types[i]);
        part->copies *= (uint64_t)lengths[i];
        out.bytes += part->copies * part->bytes;
        out.digest = join(out.digest, repeat(part->digest, part->copies));
        out.is_untyped |= part->is_untyped;
        (void)snprintf(copies, sizeof copies, "%" PRIu64 " ", part->copies);
        extend_name(&out, out.part_count > 1 ? ", " : "");
        extend_name(&out, part->copies > 1 ? copies : "");
        extend_name(&out, part->name);
    }
    extend_name(&out, "}");
    return out;
}

/* The types of MPI_Type_create_f90_... have no number that all ranks share, so they are not compared. */
static run describe_predefined(MPI_Datatype type, int combiner)
{
    const struct {
        MPI_Datatype pair, members[2];
    } pairs[] = {{MPI_2INT, {MPI_INT, MPI_INT}},
                 {MPI_SHORT_INT, {MPI_SHORT, MPI_INT}},
                 {MPI_LONG_INT, {MPI_LONG, MPI_INT}},
                 {MPI_FLOAT_INT, {MPI_FLOAT, MPI_INT}},
                 {MPI_DOUBLE_INT, {MPI_DOUBLE, MPI_INT}},
                 {MPI_LONG_DOUBLE_INT, {MPI_LONG_DOUBLE, MPI_INT}},
                 {MPI_2INTEGER, {MPI_INTEGER, MPI_INTEGER}},
                 {MPI_2REAL, {MPI_REAL, MPI_REAL}},
                 {MPI_2DOUBLE_PRECISION, {MPI_DOUBLE_PRECISION, MPI_DOUBLE_PRECISION}}};
    run out = {.copies = 1, .bytes = types_size(type), .digest = {.shift = BASE}};
    char name[MPI_MAX_OBJECT_NAME] = "";
    int length = 0;

    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        if (type == pairs[i].pair) {
            return describe_sequence(2, (const int64_t[]){1, 1}, pairs[i].members);
        }
    }
    out.is_untyped = type == MPI_PACKED || combiner != MPI_COMBINER_NAMED;
    out.digest.hash = out.is_untyped ? 0 : (uint64_t)PMPI_Type_c2f(type) + 1;
    (void)PMPI_Type_get_name(type, name, &length);
    extend_name(&out, name);
    return out;
}

/* The type is not empty. Every constructor but MPI_Type_create_struct repeats one type. */
static run describe(MPI_Datatype type)
{
    const contents c = contents_of(type);
    run out;

    if (contents_is_predefined(c.combiner)) {
        return describe_predefined(type, c.combiner);
    }
    if (c.combiner == MPI_COMBINER_STRUCT) {
        out = describe_sequence(c.type_count, c.numbers + 1, c.types);
    } else {
        out = describe(c.types[0]);
        out.copies = types_size(type) / out.bytes;
    }
    contents_free(&c);
    return out;
}

/* ---------------------------------------------------------------- the cache */

static void free_parts(const run *of)
{
    for (size_t i = 0; i < of->part_count; i++) {
        free_parts(&of->parts[i]);
    }
    free(of->parts);
}

static int forget(MPI_Datatype type, int key, void *value, void *extra)
{
    (void)type;
    (void)key;
    (void)extra;
    free_parts(value);
    free(value);
    return MPI_SUCCESS;
}

/* The description is an attribute of its datatype, so that MPI frees both together. */
static const run *run_of(MPI_Datatype type)
{
    static int key = MPI_KEYVAL_INVALID;
    run *cached = NULL;
    int found = 0;

    if (key == MPI_KEYVAL_INVALID) {
        (void)PMPI_Type_create_keyval(MPI_TYPE_NULL_COPY_FN, forget, &key, NULL);
    }
    (void)PMPI_Type_get_attr(type, key, (void *)&cached, &found);
    if (!found) {
        cached = memory_alloc(sizeof *cached);
        *cached = types_size(type) > 0 ? describe(type) : (run){.name = "{}"};
        (void)PMPI_Type_set_attr(type, key, cached);
    }
    return cached;
}

/* ---------------------------------------------------------------- signatures */

signature signature_of(MPI_Datatype type, uint64_t count)
{
    const run *element = run_of(type);
    signature out = {.count = count * element->copies};

    out.bytes = out.count * element->bytes;
    out.hash = element->is_untyped ? SIGNATURE_UNTYPED : repeat(element->digest, out.count).hash;
    memcpy(out.name, element->name, NAME_BYTES);
    return out;
}

bool signature_equal(const signature *a, const signature *b)
{
    return a->bytes == b->bytes && (a->hash == b->hash || a->hash == SIGNATURE_UNTYPED || b->hash == SIGNATURE_UNTYPED);
}

bool signature_fits(const signature *sent, MPI_Datatype type, uint64_t count)
{
    const run *element = run_of(type);
    digest prefix = empty;

    if (sent->bytes > count * element->copies * element->bytes) {
        return false;
    }
    if (sent->bytes == 0 || sent->hash == SIGNATURE_UNTYPED || element->is_untyped) {
        return true;
    }
    return append_prefix(&prefix, element, sent->bytes) && prefix.hash == sent->hash;
}
