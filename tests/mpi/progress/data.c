/* Buffers, their contents, and the digest.
 *
 * Every message is a piece of one constant pattern, and its place there follows from the seed, the
 * sender, the tag and the round. So a sender fills no buffer, and a receiver knows what to expect.
 * The digest is a sum, which does not depend on the order in which threads add to it. */
#include "progress.h"

#include <stdatomic.h>
#include <string.h>

enum { OFFSETS = 1 << 16, PATTERN_WORDS = RANKS_MAX * LONG + OFFSETS, ARENA_BYTES = 96 << 20, ALIGNMENT = 64 };
enum { ATTACHED_BYTES = 2 * PENDING_MAX * (OVERSIZE * 4 + MPI_BSEND_OVERHEAD) };

static uint32_t pattern[PATTERN_WORDS];
static _Alignas(ALIGNMENT) char arena[ARENA_BYTES];
static char attached[ATTACHED_BYTES];
static atomic_size_t arena_used;
static _Atomic uint64_t digest;

/* This is the output function of SplitMix64. */
uint64_t data_mix(uint64_t value)
{
    value = (value ^ value >> 30) * 0xbf58476d1ce4e5b9U;
    value = (value ^ value >> 27) * 0x94d049bb133111ebU;
    return value ^ value >> 31;
}

/* The words have 24 bits, so that no sum overflows. None is 0, which marks what was not received. */
void data_init(void)
{
    for (size_t i = 0; i < PATTERN_WORDS; i++) {
        pattern[i] = (uint32_t)(data_mix(i) >> 40) | 1;
    }
    MPI_Buffer_attach(attached, ATTACHED_BYTES);
}

void data_reset(void)
{
    arena_used = 0;
    digest = 0;
}

uint64_t data_digest(void)
{
    return digest;
}

/* Returns zeroed memory that lasts until the next scenario. */
void *data_take(size_t bytes)
{
    const size_t rounded = (bytes + ALIGNMENT - 1) / ALIGNMENT * ALIGNMENT;
    const size_t offset = atomic_fetch_add(&arena_used, rounded);

    require(offset + rounded <= ARENA_BYTES, "the scenario needs too much memory");
    return memset(&arena[offset], 0, bytes);
}

/* A strided message consists of runs of this length, with an equally long gap behind each. */
static int run_words(const choice *c)
{
    if (!c->is_strided) {
        return c->words;
    }
    return c->words <= SHORT ? 1 : 256;
}

static MPI_Datatype strided_type(const choice *c)
{
    const int run = run_words(c);
    MPI_Datatype vector, type;

    MPI_Type_vector(c->words / run, run, 2 * run, MPI_UINT32_T, &vector);
    MPI_Type_create_resized(vector, 0, (MPI_Aint)sizeof(uint32_t) * 2 * c->words, &type);
    MPI_Type_free(&vector);
    MPI_Type_commit(&type);
    return type;
}

/* Gives the operation its datatype, its buffer and its requests. */
void data_prepare(operation *op)
{
    const choice *c = op->choice;
    const unsigned traits = c->kind->traits;
    const size_t requests = traits & MANY ? (size_t)c->rounds : 2;

    op->count = c->is_strided ? 1 : c->words;
    op->type = c->is_strided ? strided_type(c) : MPI_UINT32_T;
    op->span = c->is_strided ? 2 * c->words : c->words;
    op->in_words = (size_t)op->span * (size_t)(traits & BLOCKS ? op->size : 1);
    op->in = data_take(op->in_words * sizeof(uint32_t));
    op->requests = data_take(requests * sizeof(MPI_Request));
}

/* What that rank sends in the operation's current round. */
const uint32_t *data_of(const operation *op, int rank)
{
    const uint64_t key =
        (uint64_t)op->scenario->seed << 32 | (uint64_t)op->round << 16 | (uint64_t)op->tag << 8 | (uint64_t)rank;

    return &pattern[data_mix(key) % OFFSETS];
}

const uint32_t *data_out(const operation *op)
{
    return data_of(op, world_rank);
}

bool data_has_arrived(const operation *op, const uint32_t *buffer, int from)
{
    const uint32_t *expected = data_of(op, from);
    const int run = run_words(op->choice);

    for (int i = 0; i < op->span; i += 2 * run) {
        if (memcmp(&buffer[i], &expected[i], (size_t)run * sizeof(uint32_t)) != 0) {
            return false;
        }
    }
    return true;
}

/* Adds a Fletcher checksum to the digest. It covers the gaps too, which must have stayed empty. */
void data_absorb(const uint32_t *buffer, size_t words)
{
    uint64_t sum = 0, weighted = 0;

    for (size_t i = 0; i < words; i++) {
        sum += buffer[i];
        weighted += sum;
    }
    digest += data_mix(data_mix(sum + (uint64_t)world_rank) ^ weighted);
}

void data_check(const operation *op, const uint32_t *buffer, int from)
{
    require(data_has_arrived(op, buffer, from), "a message has the wrong content");
    data_absorb(buffer, (size_t)op->span);
}
