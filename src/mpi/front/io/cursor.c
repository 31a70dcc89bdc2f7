#include "mpi/front/io/cursor.h"

#include "mpi/front/types.h"

#include <string.h>

static int64_t least(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

cursor cursor_of(MPI_Datatype type, int64_t base, int64_t skipped, int64_t bytes)
{
    const layout *element = layout_of(type);
    cursor c = {.run = element->runs[0], .extent = types_extent(type), .base = base, .left = bytes};

    if (element->count == 1 && (c.run.count == 1 || c.run.count * c.run.stride == c.extent)) {
        c.run.stride = c.run.count == 1 ? c.extent : c.run.stride;
        c.run.count = INT64_MAX;
        if (c.run.stride == c.run.length) {
            c.run.length = skipped + bytes + 1;
        }
    } else {
        const int64_t size = (int64_t)types_size(type);

        c.layout = element;
        c.base += skipped / size * c.extent;
        for (skipped %= size; skipped >= c.run.count * c.run.length; c.run = element->runs[++c.index]) {
            skipped -= c.run.count * c.run.length;
        }
    }
    c.block = skipped / c.run.length;
    c.done = skipped % c.run.length;
    return c;
}

bool cursor_next(cursor *c, int64_t limit, layout_run *out)
{
    const layout_run *run = &c->run;
    const int64_t at = c->base + run->at + c->block * run->stride + c->done;

    if (c->left == 0 || at >= limit) {
        return false;
    }
    const int64_t space = limit == CURSOR_NO_LIMIT ? c->left : least(c->left, limit - at);

    *out = (layout_run){.at = at, .length = least(run->length - c->done, space), .count = 1};
    if (out->length == run->length) {
        out->count = least(run->count - c->block, c->left / run->length);
        if (out->count > 1 && limit != CURSOR_NO_LIMIT) {
            out->count = least(out->count, (limit - at - run->length) / run->stride + 1);
        }
        out->stride = out->count > 1 ? run->stride : 0;
        c->block += out->count;
    } else if ((c->done += out->length) == run->length) {
        c->done = 0;
        c->block++;
    }
    c->left -= out->count * out->length;
    if (c->block == run->count) {
        c->block = 0;
        c->index = (c->index + 1) % c->layout->count;
        c->base += c->index == 0 ? c->extent : 0;
        c->run = c->layout->runs[c->index];
    }
    return true;
}

/* The buffer may be MPI_BOTTOM, whose offsets are addresses. */
static void copy(cursor *c, uintptr_t buffer, char *packed, int64_t bytes, bool packs)
{
    const int64_t rest = c->left - bytes;
    layout_run run;

    c->left = bytes;
    while (cursor_next(c, CURSOR_NO_LIMIT, &run)) {
        for (int64_t i = 0; i < run.count; i++, packed += run.length) {
            char *block = (char *)(buffer + (uintptr_t)(run.at + i * run.stride));

            memcpy(packs ? packed : block, packs ? block : packed, (size_t)run.length);
        }
    }
    c->left = rest;
}

void cursor_pack(cursor *c, const void *buffer, char *packed, int64_t bytes)
{
    copy(c, (uintptr_t)buffer, packed, bytes, true);
}

void cursor_unpack(cursor *c, void *buffer, const char *packed, int64_t bytes)
{
    copy(c, (uintptr_t)buffer, (char *)(uintptr_t)packed, bytes, false);
}
