/* cairn/transfer.h: one function of the program serves as both callbacks of a region. */
#include "rank/snapshot/checkpoint_parts.h"

#include "foundation/arch/core.h"

#include <cairn/transfer.h>
#include <stdlib.h>
#include <string.h>

struct cairn_stream {
    cairn_sink *sink; /* NULL when loading */
    cairn_cursor source;
    cairn_status status; /* the first error */
};

static cairn_status save(void *context, cairn_sink *sink)
{
    const cairn_region *region = context;
    cairn_stream stream = {.sink = sink};

    region->transfer(region->transfer_context, &stream);
    return stream.status;
}

static cairn_status load(void *context, const void *data, size_t bytes, uint32_t old_process, uint32_t old_count)
{
    const cairn_region *region = context;
    cairn_stream stream = {.source = {data, bytes}};

    (void)old_process;
    (void)old_count;
    region->transfer(region->transfer_context, &stream);
    return stream.status == CAIRN_OK && stream.source.bytes != 0 ? CAIRN_E_MISMATCH : stream.status;
}

cairn_status cairn_protect_transfer(cairn_process *process, const char *name, cairn_transfer_function transfer,
                                    void *context, cairn_region **region)
{
    cairn_region *added = NULL;
    const cairn_status status =
        cairn_protect_callbacks(process, name, transfer == NULL ? NULL : save, load, NULL, 0, &added);

    if (status != CAIRN_OK) {
        return status;
    }
    added->context = added;
    added->transfer = transfer;
    added->transfer_context = context;
    if (region != NULL) {
        *region = added;
    }
    return CAIRN_OK;
}

bool cairn_stream_loading(const cairn_stream *stream)
{
    return stream->sink == NULL;
}

/* false: the stream has failed, now or earlier. */
static bool measure(cairn_stream *stream, size_t count, size_t size, size_t *bytes)
{
    if (stream->status != CAIRN_OK) {
        return false;
    }
    if (__builtin_mul_overflow(count, size, bytes) || *bytes > PTRDIFF_MAX) { /* such as a negative count */
        stream->status = CAIRN_E_INVALID;
    } else if (stream->sink == NULL && *bytes > stream->source.bytes) {
        stream->status = CAIRN_E_MISMATCH;
    }
    return stream->status == CAIRN_OK;
}

void cairn_transfer_array(cairn_stream *stream, void *data, size_t count, size_t size)
{
    size_t bytes;

    if (!measure(stream, count, size, &bytes) || bytes == 0) {
        return;
    }
    if (data == NULL) {
        stream->status = CAIRN_E_INVALID;
    } else if (stream->sink != NULL) {
        stream->status = cairn_sink_write(stream->sink, data, bytes);
    } else {
        stream->status = cairn_cursor_read(&stream->source, data, bytes);
    }
}

void cairn_transfer_allocated(cairn_stream *stream, void *pointer, size_t count, size_t capacity, size_t size)
{
    void *data;
    size_t bytes;

    if (count > capacity && stream->status == CAIRN_OK) {
        stream->status = CAIRN_E_INVALID;
    }
    if (!measure(stream, count, size, &bytes)) {
        return;
    }
    memcpy((void *)&data, pointer, sizeof data);
    if (stream->sink == NULL) {
        free(data);
        data = capacity == 0 || size == 0 ? NULL : calloc(capacity, size);
        memcpy(pointer, (const void *)&data, sizeof data);
        if (data == NULL && capacity != 0 && size != 0) {
            stream->status = CAIRN_E_NOMEM;
        }
        cairn_registers_clean();
    }
    cairn_transfer_array(stream, data, count, size);
}

cairn_status cairn_protect_scalars(cairn_process *process, const cairn_scalar *scalars)
{
    cairn_status status = CAIRN_OK;

    for (; status == CAIRN_OK && scalars->name != NULL; scalars++) {
        status = cairn_protect_array(process, scalars->name, scalars->type, 0, NULL, scalars->data, NULL);
    }
    return status;
}
