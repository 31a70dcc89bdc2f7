/* Collective reads and writes of small pieces, in two phases: between the ranks and a few aggregators,
 * and between those and the file.
 *
 * The range that all ranks access is cut into sections, and each aggregator gets consecutive ones, its
 * domain. A round moves one section of every domain.
 *
 * Whatever is unusual makes all ranks give up together, and do the whole access alone: a bad argument, an
 * error, the end of the file. That is harmless to repeat, and gives each rank its own error and count. */
#include "mpi/front/coll/collective.h"
#include "mpi/front/coll/schedule.h"
#include "mpi/front/io/aggregator.h"
#include "mpi/front/io/cursor.h"
#include "mpi/front/types.h"

#include <limits.h>

/* Pieces that are longer on average are not worth moving. Hosts also compete for a file's locks. */
#define ONE_HOST_BYTES   16384
#define MANY_HOSTS_BYTES 262144
#define GAP_BYTES        16384 /* nor are pieces that lie so far apart */
#define OVERLAP          4     /* an aggregator takes so many times the size of its section, if pieces overlap */

/* What a rank accesses of one domain. */
typedef struct share {
    cursor in_file, in_memory;
    uint32_t runs, bytes; /* in this round */
} share;

typedef struct exchange {
    file *file;
    const file_access *access;
    int64_t bytes;  /* of this rank */
    cursor in_file; /* at their beginning */
    int64_t start;  /* of the first section */
    int64_t rounds;
    int domains;
    share *shares;   /* [domains] */
    int64_t *totals; /* [domains + 1]: the bytes of all ranks in this round, and the failures */
} exchange;

static void combine(const file *f, int64_t *values, int count, MPI_Op op)
{
    schedule *s = schedule_new(f->all);

    collective_allreduce(s, MPI_IN_PLACE, values, count, MPI_INT64_T, op);
    (void)schedule_do(s, f->call);
}

/* ---------------------------------------------------------------- deciding */

/* A recorded setup phase is left out. Its replay would write the data of other ranks, which may have
 * changed since, and all that is read would go into the record. */
static bool can_take_part(const exchange *x)
{
    return x->bytes >= 0 && !back_is_recorded() && types_size(x->access->type) <= INT_MAX &&
           types_size(x->file->shape.type) <= INT_MAX;
}

enum { SURVEY_REFUSES, SURVEY_MINUS_FIRST, SURVEY_END, SURVEY_PIECES, SURVEY_VALUES };

/* false: this rank's pieces overlap or do not rise. */
static bool survey_pieces(cursor c, int64_t *survey)
{
    layout_run run;

    while (cursor_next(&c, CURSOR_NO_LIMIT, &run)) {
        if (run.at < survey[SURVEY_END] || (run.count > 1 && run.stride < run.length)) {
            return false;
        }
        if (survey[SURVEY_PIECES] == 0) {
            survey[SURVEY_MINUS_FIRST] = -run.at;
        }
        survey[SURVEY_PIECES] += run.count - (survey[SURVEY_PIECES] > 0 && run.at == survey[SURVEY_END]);
        survey[SURVEY_END] = run.at + (run.count - 1) * run.stride + run.length;
    }
    return true;
}

static bool survey_access(exchange *x, int64_t *survey)
{
    const file *f = x->file;

    x->bytes = file_access_bytes(f, x->access);
    if (!can_take_part(x)) {
        return false;
    }
    if (x->bytes == 0) {
        return true;
    }
    x->in_file = cursor_of(f->shape.type, f->shape.at, (x->access->at * f->shape.element) + x->access->rest, x->bytes);
    return survey_pieces(x->in_file, survey);
}

/* Collective. Sets the domains, if the pieces are worth gathering. */
static bool decide(exchange *x)
{
    const file *f = x->file;
    int64_t most[SURVEY_VALUES] = {[SURVEY_MINUS_FIRST] = -INT64_MAX};

    most[SURVEY_REFUSES] = !survey_access(x, most);
    int64_t sums[2] = {x->bytes, most[SURVEY_PIECES]};

    combine(f, most, SURVEY_VALUES, MPI_MAX);
    if (most[SURVEY_REFUSES] != 0 || most[SURVEY_PIECES] == 0) {
        return false;
    }
    combine(f, sums, 2, MPI_SUM);
    const int64_t first = -most[SURVEY_MINUS_FIRST];
    const int64_t bytes = sums[0];
    const int64_t count = sums[1];

    if (count == most[SURVEY_PIECES] || (most[SURVEY_END] - first - 2 * bytes) / count > GAP_BYTES ||
        bytes / count >= (placement_of(f->all)->is_one_host ? ONE_HOST_BYTES : MANY_HOSTS_BYTES)) {
        return false;
    }
    x->start = first / f->section * f->section;
    const int64_t sections = (most[SURVEY_END] - x->start - 1) / f->section + 1;

    x->rounds = (sections - 1) / f->aggregators + 1;
    x->domains = (int)((sections - 1) / x->rounds + 1);
    return true;
}

/* ---------------------------------------------------------------- the rounds */

static int64_t section_at(const exchange *x, int domain, int64_t round)
{
    return x->start + (domain * x->rounds + round) * x->file->section;
}

/* Moves the cursor to the limit, and returns the runs that it has passed. */
static uint32_t pass(cursor *c, int64_t limit)
{
    layout_run run;
    uint32_t runs = 0;

    while (cursor_next(c, limit, &run)) {
        runs++;
    }
    return runs;
}

static void find_shares(exchange *x)
{
    cursor c = x->in_file;

    for (int i = 0; i < x->domains && c.left > 0; i++) {
        share *own = &x->shares[i];
        const int64_t before = x->bytes - c.left;

        own->in_file = c;
        (void)pass(&c, section_at(x, i + 1, 0));
        own->in_file.left -= c.left;
        if (own->in_file.left > 0) {
            own->in_memory = cursor_of(x->access->type, 0, before, own->in_file.left);
        }
    }
}

/* Collective. Returns the largest total of this round's sections, or -1 if a rank has failed. */
static int64_t measure_round(exchange *x, int64_t round, bool has_failed)
{
    int64_t largest = 0;

    for (int i = 0; i < x->domains; i++) {
        share *own = &x->shares[i];
        cursor c = own->in_file;

        own->runs = pass(&c, section_at(x, i, round + 1));
        own->bytes = (uint32_t)(own->in_file.left - c.left);
        x->totals[i] = own->bytes;
    }
    x->totals[x->domains] = has_failed;
    combine(x->file, x->totals, x->domains + 1, MPI_SUM);
    for (int i = 0; i < x->domains; i++) {
        largest = x->totals[i] > largest ? x->totals[i] : largest;
    }
    return x->totals[x->domains] != 0 ? -1 : largest;
}

static void add_request(const exchange *x, int domain, int64_t round, bundle *requests)
{
    share *own = &x->shares[domain];
    const int64_t section = section_at(x, domain, round);
    const size_t bytes =
        sizeof(section_request) + own->runs * sizeof(section_run) + (x->access->writes ? own->bytes : 0);
    section_request *r = bundle_add(requests, aggregator_rank(x->file, domain), x->file->all->rank, bytes);
    layout_run run;

    r->count = 0;
    r->bytes = own->bytes;
    while (cursor_next(&own->in_file, section + x->file->section, &run)) {
        r->runs[r->count++] = (section_run){(uint32_t)(run.at - section), (uint32_t)run.length, (uint32_t)run.count,
                                            (uint32_t)run.stride};
    }
    if (x->access->writes) {
        cursor_pack(&own->in_memory, x->access->buffer, (char *)&r->runs[r->count], own->bytes);
    }
}

/* Collective. false: this rank has failed as an aggregator. */
static bool move_round(const exchange *x, int64_t round)
{
    file *f = x->file;
    bundle requests = {0};
    bundle replies = {0};
    bool is_done = true;

    for (int i = 0; i < x->domains; i++) {
        if (x->shares[i].runs > 0) {
            add_request(x, i, round, &requests);
        }
    }
    route_parcels(f->all, &requests, f->call);
    if (requests.bytes > 0) {
        const int64_t section = section_at(x, f->aggregator, round);

        is_done = x->access->writes ? aggregator_write(f, section, &requests)
                                    : aggregator_read(f, section, &requests, &replies);
    }
    free(requests.data);
    if (!x->access->writes) {
        route_parcels(f->all, &replies, f->call);
    }
    for (const parcel *one = NULL; (one = bundle_next(&replies, one)) != NULL;) {
        share *own = &x->shares[one->label];

        cursor_unpack(&own->in_memory, x->access->buffer, parcel_contents(one), own->bytes);
    }
    free(replies.data);
    return is_done;
}

/* No rank returns before all data is in the file, where its next call of its own may look for it. */
static bool move_all(exchange *x)
{
    bool has_failed = false;

    for (int64_t round = 0; round < x->rounds; round++) {
        const int64_t largest = measure_round(x, round, has_failed);

        if (largest < 0 || largest > (int64_t)OVERLAP * x->file->section) {
            return false;
        }
        has_failed = largest > 0 && !move_round(x, round);
    }
    return file_agree(x->file, has_failed) == 0;
}

bool file_two_phase(file *f, const file_access *access, int64_t *bytes, MPI_Status *status)
{
    exchange x = {.file = f, .access = access};

    if (f->aggregators == 0 || f->atomic || !decide(&x)) {
        return false;
    }
    x.shares = memory_zeroed((size_t)x.domains * sizeof *x.shares);
    x.totals = memory_alloc(((size_t)x.domains + 1) * sizeof *x.totals);
    find_shares(&x);
    const bool is_done = move_all(&x);

    free(x.totals);
    free(x.shares);
    *bytes = x.bytes;
    if (is_done && status != MPI_STATUS_IGNORE) {
        status_set(status, (size_t)x.bytes, false);
    }
    return is_done;
}
