/* Naming the state. Protecting, finding and dropping a region take constant time on average. */
#include "rank/snapshot/captured/parts.h"

#include "foundation/base/checksum.h"
#include "foundation/os/host/peek.h"

#include <stdlib.h>
#include <string.h>

/* ---------------------------------------------------------------- lists and the index */

static void list_append(cairn_region **list, cairn_region *r)
{
    r->next = NULL;
    if (*list == NULL) {
        *list = r;
    } else {
        r->previous = (*list)->previous;
        r->previous->next = r;
    }
    (*list)->previous = r;
}

static void list_remove(cairn_region **list, cairn_region *r)
{
    (r->next != NULL ? r->next : *list)->previous = r->previous;
    *(r == *list ? list : &r->previous->next) = r->next;
}

static cairn_region **bucket_of(const region_index *index, const char *name)
{
    return &index->buckets[cairn_digest_of(name, strlen(name)).low & (index->bucket_count - 1)];
}

static cairn_region *index_find(const region_index *index, const char *name, bool dropped)
{
    cairn_region *r = index->bucket_count == 0 ? NULL : *bucket_of(index, name);

    while (r != NULL && (r->dropped != dropped || strcmp(r->state.name, name) != 0)) {
        r = r->next_in_bucket;
    }
    return r;
}

static void index_link(const region_index *index, cairn_region *r)
{
    cairn_region **bucket = bucket_of(index, r->state.name);

    r->next_in_bucket = *bucket;
    *bucket = r;
}

/* false: no memory. */
static bool index_add(checkpoint *own, cairn_region *added)
{
    region_index *index = &own->index;

    if (index->entries == index->bucket_count) {
        const size_t count = index->bucket_count == 0 ? 16 : index->bucket_count * 2;
        cairn_region **buckets = (cairn_region **)calloc(count, sizeof(cairn_region *));

        if (buckets == NULL) {
            return false;
        }
        free((void *)index->buckets);
        index->buckets = buckets;
        index->bucket_count = count;
        for (cairn_region *r = own->regions; r != NULL; r = r->next) {
            index_link(index, r);
        }
        for (cairn_region *r = index->dropped; r != NULL; r = r->next) {
            index_link(index, r);
        }
    }
    index_link(index, added);
    index->entries++;
    return true;
}

/* The region is in no list. */
static void destroy(region_index *index, cairn_region *r)
{
    cairn_region **at = bucket_of(index, r->state.name);

    while (*at != r) {
        at = &(*at)->next_in_bucket;
    }
    *at = r->next_in_bucket;
    index->entries--;
    free(r);
}

cairn_region *cairn_region_find(const cairn_process *p, const char *name)
{
    return index_find(&p->checkpoint->index, name, false);
}

cairn_region *cairn_region_find_dropped(const cairn_process *p, const char *name)
{
    return index_find(&p->checkpoint->index, name, true);
}

cairn_region *cairn_region_named(cairn_process *p, const char *name)
{
    cairn_enter(p);
    cairn_region *r = name != NULL ? cairn_region_find(p, name) : NULL;

    cairn_exit_call(p);
    return r;
}

bool cairn_is_layer_state(const cairn_process *p, const char *name)
{
    return p->layer != NULL && strcmp(name, CAIRN_LAYER_STATE) == 0;
}

static void list_free(cairn_region **list)
{
    while (*list != NULL) {
        cairn_region *next = (*list)->next;

        free(*list);
        *list = next;
    }
}

void cairn_regions_free(cairn_process *p)
{
    checkpoint *own = p->checkpoint;

    list_free(&own->regions);
    list_free(&own->index.dropped);
    free((void *)own->index.buckets);
    free(own->index.ignored);
    own->index = (region_index){0};
}

/* ---------------------------------------------------------------- comparing */

bool cairn_same_type(const cairn_state *a, const cairn_state *b)
{
    return a->kind == b->kind && a->type == b->type && a->rank == b->rank;
}

bool cairn_same_layout(const cairn_state *a, const cairn_state *b)
{
    const size_t bytes = a->rank * sizeof a->shape[0];

    if (a->kind != b->kind || a->kind == CAIRN_STATE_BYTES || a->kind == CAIRN_STATE_CAPTURED) {
        return a->kind == b->kind;
    }
    return cairn_same_type(a, b) && memcmp(a->shape, b->shape, bytes) == 0 &&
           (a->kind != CAIRN_STATE_SLAB ||
            (memcmp(a->global_shape, b->global_shape, bytes) == 0 && memcmp(a->offset, b->offset, bytes) == 0));
}

/* ---------------------------------------------------------------- protecting */

/* What a region takes of a cut's arena. */
static size_t arena_bytes(const cairn_region *r)
{
    return ((size_t)r->state.bytes + 63) / 64 * 64;
}

static bool good_name(const char *name)
{
    size_t length = name == NULL ? 0 : strlen(name);

    return length >= 1 && length <= CAIRN_NAME_MAX &&
           strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-.") == length &&
           strcmp(name, ".") != 0 && strcmp(name, "..") != 0;
}

/* Elements of an array, or false when they are more than memory can hold. */
static bool multiply(const uint64_t *shape, uint32_t rank, size_t size, uint64_t *bytes)
{
    *bytes = size;
    for (uint32_t i = 0; i < rank; i++) {
        if (__builtin_mul_overflow(*bytes, shape[i], bytes)) {
            return false;
        }
    }
    return *bytes <= (uint64_t)PTRDIFF_MAX;
}

/* Whether a region takes the place of an initial one. reshape.c compares the shapes of arrays. */
static bool resumes(const cairn_region *r, const cairn_region *former)
{
    return r->state.kind == CAIRN_STATE_SLAB && !former->initial.is_tracked
               ? cairn_same_layout(&former->state, &r->state)
               : cairn_same_type(&former->state, &r->state);
}

/* Protects a region like `model`. The caller holds the gate, which is given back. */
static cairn_status add(cairn_process *p, const char *name, const cairn_region *model, cairn_region **out)
{
    checkpoint *own = p->checkpoint;
    cairn_region *r;
    cairn_region *former;

    if (!good_name(name)) {
        return cairn_say(p, CAIRN_E_INVALID, "protect: not a name of 1..%d letters, digits, _ - . : %s", CAIRN_NAME_MAX,
                         name == NULL ? "(none)" : name);
    }
    if (cairn_region_find(p, name) != NULL) {
        return cairn_say(p, CAIRN_E_INVALID, "protect: %s is protected already", name);
    }
    r = malloc(sizeof *r);
    if (r != NULL) {
        *r = *model;
        (void)snprintf(r->state.name, sizeof r->state.name, "%s", name);
    }
    if (r == NULL || !index_add(own, r)) {
        free(r);
        return cairn_say(p, CAIRN_E_NOMEM, "protect: %s", name);
    }
    r->process = p;
    r->is_initial = !own->restored_once;
    memcpy(r->initial.shape, r->state.shape, sizeof r->initial.shape);
    former = index_find(&own->index, name, true);
    if (former != NULL && resumes(r, former)) {
        r->is_initial = true;
        r->initial = former->initial;
        list_remove(&own->index.dropped, former);
        destroy(&own->index, former);
    }
    list_append(&own->regions, r);
    own->index.count++;
    own->index.array_bytes += arena_bytes(r);
    if (out != NULL) {
        *out = r;
    }
    cairn_exit_call(p);
    return CAIRN_OK;
}

/* Checks the arguments, and enters them into `s`, which has its kind, type and rank. */
static cairn_status set_shape(cairn_state *s, const char *name, const uint64_t *global_shape, const uint64_t *offset,
                              const uint64_t *shape, const void *data, cairn_error *error)
{
    const bool is_slab = s->kind == CAIRN_STATE_SLAB;
    uint64_t bytes = 0;

    if (cairn_type_bytes(s->type) == 0 || s->rank > CAIRN_DIMENSIONS_MAX || (s->rank > 0 && shape == NULL) ||
        !multiply(shape, s->rank, cairn_type_bytes(s->type), &bytes) || (bytes > 0 && data == NULL)) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "protect: %s: unknown type, more than %d dimensions, no data or too large", name,
                          CAIRN_DIMENSIONS_MAX);
    }
    if (bytes > 0 && !(cairn_peek_is_readable(data) && cairn_peek_is_readable((const char *)data + bytes - 1))) {
        return cairn_fail(
            error, CAIRN_E_INVALID,
            "protect: %s: the array cannot be read: it is in the memory of a GPU, or its address or shape "
            "is wrong. Of an array on a GPU, protect a copy on the host",
            name);
    }
    for (uint32_t i = 0; is_slab && i < s->rank; i++) {
        if (offset[i] > global_shape[i] || shape[i] > global_shape[i] - offset[i]) {
            return cairn_fail(error, CAIRN_E_INVALID,
                              "protect: %s: the slab lies outside the global array in dimension %u", name, i);
        }
    }
    s->bytes = bytes;
    for (uint32_t i = 0; i < s->rank; i++) {
        s->shape[i] = shape[i];
        s->global_shape[i] = is_slab ? global_shape[i] : 0;
        s->offset[i] = is_slab ? offset[i] : 0;
    }
    return CAIRN_OK;
}

cairn_status cairn_region_place(cairn_region *r, const uint64_t *global_shape, const uint64_t *offset,
                                const uint64_t *shape, void *data)
{
    cairn_process *p = r->process;
    const size_t before = arena_bytes(r);
    const cairn_status status = set_shape(&r->state, r->state.name, global_shape, offset, shape, data, &p->error);

    if (status == CAIRN_OK) {
        r->data = data;
        p->checkpoint->index.array_bytes += arena_bytes(r) - before;
    }
    return status;
}

static cairn_status protect(cairn_process *p, const char *name, cairn_state_kind kind, cairn_type type, uint32_t rank,
                            const uint64_t *global_shape, const uint64_t *offset, const uint64_t *shape, void *data,
                            cairn_region **out)
{
    cairn_region model = {.state = {.kind = kind, .type = type, .rank = rank}, .data = data};

    cairn_enter(p);
    const cairn_status status =
        set_shape(&model.state, name == NULL ? "(none)" : name, global_shape, offset, shape, data, &p->error);

    if (status != CAIRN_OK) {
        cairn_exit_call(p);
        return status;
    }
    return add(p, name, &model, out);
}

cairn_status cairn_protect_array(cairn_process *p, const char *name, cairn_type type, uint32_t rank,
                                 const uint64_t *shape, void *data, cairn_region **region)
{
    return protect(p, name, CAIRN_STATE_ARRAY, type, rank, NULL, NULL, shape, data, region);
}

cairn_status cairn_protect_replicated(cairn_process *p, const char *name, cairn_type type, uint32_t rank,
                                      const uint64_t *shape, void *data, cairn_region **region)
{
    return protect(p, name, CAIRN_STATE_REPLICATED, type, rank, NULL, NULL, shape, data, region);
}

cairn_status cairn_protect_slab(cairn_process *p, const char *name, cairn_type type, uint32_t rank,
                                const uint64_t *global_shape, const uint64_t *offset, const uint64_t *shape, void *data,
                                cairn_region **region)
{
    if (rank == 0 || global_shape == NULL || offset == NULL) {
        cairn_enter(p);
        return cairn_say(p, CAIRN_E_INVALID, "protect: %s: a slab needs a global shape and an offset",
                         name == NULL ? "(none)" : name);
    }
    return protect(p, name, CAIRN_STATE_SLAB, type, rank, global_shape, offset, shape, data, region);
}

cairn_status cairn_protect_callbacks(cairn_process *p, const char *name, cairn_save save, cairn_load load,
                                     void *context, unsigned flags, cairn_region **region)
{
    const cairn_region model = {.state = {.kind = CAIRN_STATE_BYTES, .type = CAIRN_U8, .rank = 1, .flags = flags},
                                .save = save,
                                .load = load,
                                .context = context};

    cairn_enter(p);
    if (save == NULL || load == NULL) {
        return cairn_say(p, CAIRN_E_INVALID, "protect: %s: save and load are needed", name == NULL ? "(none)" : name);
    }
    return add(p, name, &model, region);
}

cairn_status cairn_protect_captured(cairn_process *p, const char *name, const cairn_capturer *capturer, void *context)
{
    const cairn_region model = {.state = {.kind = CAIRN_STATE_CAPTURED, .type = CAIRN_U8, .rank = 1}};
    checkpoint *own = p->checkpoint;
    cairn_region *region = NULL;

    cairn_enter(p);
    if (own->captured != NULL || own->restored_once) {
        return cairn_say(p, CAIRN_E_STATE, "protect: only one captured state is possible, before cairn_restore");
    }
    struct captured *captured = calloc(1, sizeof *captured);

    if (captured == NULL) {
        return cairn_say(p, CAIRN_E_NOMEM, "protect: no memory for captured state");
    }
    const cairn_status status = add(p, name, &model, &region);

    if (status != CAIRN_OK) {
        free(captured);
        return status;
    }
    captured->hooks = capturer;
    captured->context = context;
    cairn_enter(p);
    own->captured = captured;
    own->captured_region = region;
    cairn_exit_call(p);
    return CAIRN_OK;
}

size_t cairn_array_bytes(const cairn_process *p)
{
    return p->checkpoint->index.array_bytes;
}

size_t cairn_copied_bytes(const cairn_process *p)
{
    const struct captured *captured = p->checkpoint->captured;

    return cairn_array_bytes(p) + (captured == NULL ? 0 : captured->expected);
}

void cairn_region_move(cairn_region *region, void *data)
{
    region->data = data; /* read at safe points only, by the thread that calls this */
}

void cairn_region_drop(cairn_region *region)
{
    cairn_process *p = region->process;
    checkpoint *own = p->checkpoint;

    cairn_enter(p);
    list_remove(&own->regions, region);
    own->index.count--;
    own->index.array_bytes -= arena_bytes(region);
    if (region->is_initial && own->restored_once) {
        region->dropped = true;
        list_append(&own->index.dropped, region);
    } else {
        destroy(&own->index, region);
    }
    cairn_exit_call(p);
}
