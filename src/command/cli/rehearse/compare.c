/* Compares the named state of two snapshots, bit by bit. It holds one rank's array of each at a
 * time. */
#include "command/cli/rehearse/rehearse.h"

#include "command/cli/snapshots/show.h"
#include "foundation/base/array.h"

#include <inttypes.h>
#include <math.h>

typedef struct located_slab {
    uint32_t process;
    cairn_state state;
} located_slab;

typedef struct comparison {
    snapshot_at expected, found;
    const char *ignore;
    state_results *results;
    cairn_error *error;
    uint32_t rank; /* whose part of `expected` is compared */
    /* All slabs of `found`, listed when the first one is divided differently. */
    located_slab *slabs;
    size_t slab_count, slab_capacity;
    bool has_slabs;
} comparison;

/* The messages that libcairnmpi has buffered depend on timing, and Cairn's other state on the
 * run. */
static bool is_internal(const char *name)
{
    return strcmp(name, "mpi.messages") == 0 || strcmp(name, "cairn.files") == 0;
}

static bool is_listed(const char *list, const char *name)
{
    for (const char *at = list; at != NULL && *at != '\0'; at += strspn(at, ",")) {
        const size_t length = strcspn(at, ",");

        if (length == strlen(name) && strncmp(at, name, length) == 0) {
            return true;
        }
        at += length;
    }
    return false;
}

state_result *rehearse_find(const state_results *results, const char *name)
{
    for (size_t i = 0; results->items != NULL && i < results->count; i++) {
        if (strcmp(results->items[i].name, name) == 0) {
            return &results->items[i];
        }
    }
    return NULL;
}

/* NULL: no memory. */
static state_result *result_of(comparison *c, const cairn_state *state)
{
    state_results *const all = c->results;
    state_result *result = rehearse_find(all, state->name);

    if (result == NULL && (result = CAIRN_APPEND(all->items, all->count, all->capacity)) != NULL) {
        *result = (state_result){.type = state->type,
                                 .is_bytes = state->kind == CAIRN_STATE_BYTES,
                                 .is_scalar = state->rank == 0,
                                 .is_skipped = is_listed(c->ignore, state->name)};
        memcpy(result->name, state->name, sizeof result->name);
    }
    return result;
}

/* ---------------------------------------------------------------- describing a difference */

static double real_at(cairn_type type, const void *data)
{
    return type == CAIRN_F32 ? (double)*(const float *)data : *(const double *)data;
}

/* The indices of a slab's element are those of the global array. */
static void describe_element(char *text, size_t capacity, const cairn_state *state, uint64_t element)
{
    uint64_t indices[CAIRN_DIMENSIONS_MAX] = {0};

    for (uint32_t i = state->rank; i-- > 0; element /= state->shape[i]) {
        indices[i] = (element % state->shape[i]) + (state->kind == CAIRN_STATE_SLAB ? state->offset[i] : 0);
    }
    for (uint32_t i = 0; i < state->rank; i++) {
        (void)cairn_text_append(text, capacity, "[%" PRIu64 "]", indices[i]);
    }
}

static void describe_layout(char *text, size_t capacity, const cairn_state *state)
{
    if (state == NULL) {
        (void)snprintf(text, capacity, "not protected");
    } else if (state->kind == CAIRN_STATE_BYTES) {
        (void)snprintf(text, capacity, "%" PRIu64 " bytes", state->bytes);
    } else {
        const uint64_t *const shape = state->kind == CAIRN_STATE_SLAB ? state->global_shape : state->shape;

        (void)snprintf(text, capacity, "%s", cairn_type_text(state->type));
        for (uint32_t i = 0; i < state->rank; i++) {
            (void)cairn_text_append(text, capacity, "[%" PRIu64 "]", shape[i]);
        }
    }
}

static void note_layouts(const comparison *c, state_result *result, const cairn_state *expected,
                         const cairn_state *found)
{
    if (result->ranks++ == 0) {
        result->rank = c->rank;
        describe_layout(result->expected, sizeof result->expected, expected);
        describe_layout(result->found, sizeof result->found, found);
    }
}

static void compare_values(const comparison *c, state_result *result, const cairn_state *state, const char *expected,
                           const char *found)
{
    const size_t size = cairn_type_bytes(state->type);

    if (memcmp(expected, found, state->bytes) == 0) {
        return;
    }
    for (uint64_t at = 0; at < state->bytes; at += size) {
        if (memcmp(expected + at, found + at, size) == 0) {
            continue;
        }
        if (result->ranks == 0 && result->differing == 0) {
            result->rank = c->rank;
            describe_element(result->element, sizeof result->element, state, at / size);
            cairn_show_value(result->expected, sizeof result->expected, state->type, expected + at);
            cairn_show_value(result->found, sizeof result->found, state->type, found + at);
        }
        result->differing += result->ranks == 0 || result->differing > 0; /* unless a layout is reported */
        if (state->type == CAIRN_F32 || state->type == CAIRN_F64) {
            const double distance = fabs(real_at(state->type, expected + at) - real_at(state->type, found + at));

            result->largest = fmax(result->largest, isnan(distance) ? HUGE_VAL : distance);
        }
    }
    result->ranks++;
}

/* ---------------------------------------------------------------- reading */

static bool equal_dimensions(uint32_t rank, const uint64_t *a, const uint64_t *b)
{
    return memcmp(a, b, rank * sizeof *a) == 0;
}

/* Two slabs need only be of the same global array. */
static bool is_comparable(const cairn_state *a, const cairn_state *b)
{
    return b != NULL && a->kind == b->kind && a->type == b->type && a->rank == b->rank &&
           (a->kind == CAIRN_STATE_SLAB ? equal_dimensions(a->rank, a->global_shape, b->global_shape)
                                        : equal_dimensions(a->rank, a->shape, b->shape));
}

static cairn_status open_part(const comparison *c, snapshot_at of, uint32_t process, cairn_part_depth depth,
                              cairn_part **part)
{
    if (rehearse_caught_signal() != 0) {
        return cairn_fail(c->error, CAIRN_E_STOPPED, "interrupted");
    }
    return cairn_store_open_part(of.dir, of.commit, process, depth, part, c->error);
}

static cairn_status list_slabs(comparison *c)
{
    cairn_status status = CAIRN_OK;

    c->has_slabs = true;
    for (uint32_t process = 0; status == CAIRN_OK && process < c->found.commit->count; process++) {
        cairn_part *part = NULL;

        status = open_part(c, c->found, process, CAIRN_PART_SEAL, &part);
        for (size_t i = 0; status == CAIRN_OK && i < cairn_part_state_count(part); i++) {
            if (cairn_part_state(part, i)->kind != CAIRN_STATE_SLAB) {
                continue;
            }
            located_slab *const slab = CAIRN_APPEND(c->slabs, c->slab_count, c->slab_capacity);

            if (slab == NULL) {
                status = cairn_fail(c->error, CAIRN_E_NOMEM, "the list of slabs");
            } else {
                *slab = (located_slab){process, *cairn_part_state(part, i)};
            }
        }
        cairn_part_close(part);
    }
    return status;
}

/* Reads the elements of `box` from the slabs that hold them in `found`. */
static cairn_status assemble(comparison *c, const cairn_state *box, void *data)
{
    cairn_status status = c->has_slabs ? CAIRN_OK : list_slabs(c);
    uint64_t total = 0;

    for (size_t i = 0; status == CAIRN_OK && c->slabs != NULL && i < c->slab_count; i++) {
        const cairn_state *const slab = &c->slabs[i].state;
        cairn_part *part = NULL;
        uint64_t elements = 0;

        if (strcmp(slab->name, box->name) != 0 || !is_comparable(box, slab) ||
            !cairn_boxes_overlap(box->rank, box->offset, box->shape, slab->offset, slab->shape)) {
            continue;
        }
        status = open_part(c, c->found, c->slabs[i].process, CAIRN_PART_FILE, &part);
        if (status == CAIRN_OK) {
            status = cairn_part_read_slab(part, cairn_part_find(part, box->name), box->offset, box->shape, data,
                                          &elements, c->error);
        }
        total += elements;
        cairn_part_close(part);
    }
    return status != CAIRN_OK || total * cairn_type_bytes(box->type) == box->bytes
               ? status
               : cairn_fail(c->error, CAIRN_E_CORRUPT, "state %s: the slabs do not cover the array", box->name);
}

static cairn_status compare_state(comparison *c, cairn_part *ours, const cairn_state *state, cairn_part *theirs)
{
    const cairn_state *const other = cairn_part_find(theirs, state->name);
    state_result *const result = result_of(c, state);

    if (result == NULL) {
        return cairn_fail(c->error, CAIRN_E_NOMEM, "the results");
    }
    if (c->expected.commit->count != c->found.commit->count && state->kind != CAIRN_STATE_SLAB &&
        state->kind != CAIRN_STATE_REPLICATED) {
        result->is_skipped = true; /* no rank there corresponds to this one */
    }
    if (result->is_skipped) {
        return CAIRN_OK;
    }
    result->elements += state->bytes / cairn_type_bytes(state->type);
    if (!is_comparable(state, other)) {
        note_layouts(c, result, state, other);
        return CAIRN_OK;
    }
    const bool is_moved =
        state->kind == CAIRN_STATE_SLAB && !(equal_dimensions(state->rank, state->shape, other->shape) &&
                                             equal_dimensions(state->rank, state->offset, other->offset));
    char *const expected = malloc(state->bytes + 1);
    char *const found = malloc(state->bytes + 1);
    cairn_status status = CAIRN_E_NOMEM;

    if (expected == NULL || found == NULL) {
        (void)cairn_fail(c->error, status, "state %s: twice %" PRIu64 " bytes", state->name, state->bytes);
    } else if ((status = cairn_part_read(ours, state, expected, c->error)) == CAIRN_OK) {
        status = is_moved ? assemble(c, state, found) : cairn_part_read(theirs, other, found, c->error);
    }
    if (status == CAIRN_OK) {
        compare_values(c, result, state, expected, found);
    }
    free(expected);
    free(found);
    return status;
}

static cairn_status compare_parts(comparison *c, cairn_part *ours, cairn_part *theirs)
{
    cairn_status status = CAIRN_OK;

    for (size_t i = 0; status == CAIRN_OK && i < cairn_part_state_count(ours); i++) {
        const cairn_state *const state = cairn_part_state(ours, i);

        status = is_internal(state->name) ? CAIRN_OK : compare_state(c, ours, state, theirs);
    }
    for (size_t i = 0; status == CAIRN_OK && i < cairn_part_state_count(theirs); i++) {
        const cairn_state *const state = cairn_part_state(theirs, i);

        if (is_internal(state->name) || cairn_part_find(ours, state->name) != NULL) {
            continue;
        }
        state_result *const result = result_of(c, state);

        if (result == NULL) {
            status = cairn_fail(c->error, CAIRN_E_NOMEM, "the results");
        } else if (!result->is_skipped) {
            note_layouts(c, result, NULL, state);
        }
    }
    return status;
}

cairn_status rehearse_compare(snapshot_at expected, snapshot_at found, const char *ignore, state_results *results,
                              cairn_error *error)
{
    comparison c = {.expected = expected, .found = found, .ignore = ignore, .results = results, .error = error};
    cairn_status status = CAIRN_OK;

    for (; status == CAIRN_OK && c.rank < expected.commit->count; c.rank++) {
        cairn_part *ours = NULL;
        cairn_part *theirs = NULL;

        status = open_part(&c, expected, c.rank, CAIRN_PART_FILE, &ours);
        if (status == CAIRN_OK) {
            status = open_part(&c, found, c.rank % found.commit->count, CAIRN_PART_FILE, &theirs);
        }
        status = status == CAIRN_OK ? compare_parts(&c, ours, theirs) : status;
        cairn_part_close(ours);
        cairn_part_close(theirs);
    }
    free(c.slabs);
    return status;
}
