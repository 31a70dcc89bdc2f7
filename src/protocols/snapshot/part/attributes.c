#include "protocols/snapshot/part/attributes.h"

#include "foundation/os/time.h"

#include <time.h>

const char *const cairn_state_kind_texts[CAIRN_STATE_CAPTURED] = {"array", "replicated", "slab", "bytes"};

cairn_status cairn_put_snapshot_attributes(cairn_sealed_writer *writer, hid_t object, const cairn_part_head *head,
                                           uint32_t format, cairn_error *error)
{
    char written[CAIRN_TIMESTAMP_BYTES];
    cairn_status status = cairn_put_u32(writer, object, "format", format, error);

    status = status == CAIRN_OK ? cairn_put_text(writer, object, "job", head->job, error) : status;
    status = status == CAIRN_OK ? cairn_put_text(writer, object, "run", head->run, error) : status;
    status = status == CAIRN_OK ? cairn_put_u64(writer, object, "number", head->number, error) : status;
    status = status == CAIRN_OK ? cairn_put_u32(writer, object, "count", head->count, error) : status;
    status = status == CAIRN_OK ? cairn_put_u32(writer, object, "incarnation", head->incarnation, error) : status;
    status = status == CAIRN_OK ? cairn_put_u64(writer, object, "step", head->step, error) : status;
    return status == CAIRN_OK ? cairn_put_text(writer, object, "written", cairn_timestamp(written, time(NULL)), error)
                              : status;
}

cairn_status cairn_put_process_attributes(cairn_sealed_writer *writer, hid_t object, const cairn_part_head *head,
                                          cairn_error *error)
{
    const cairn_status status = cairn_put_u32(writer, object, "process", head->process, error);

    return status == CAIRN_OK ? cairn_put_u64(writer, object, "lamport", head->lamport, error) : status;
}

cairn_status cairn_put_state_attributes(cairn_sealed_writer *writer, hid_t dataset, const cairn_state *state,
                                        cairn_error *error)
{
    cairn_status status = cairn_put_text(writer, dataset, "kind", cairn_state_kind_texts[state->kind], error);

    if (status == CAIRN_OK) {
        status = cairn_put_u32(writer, dataset, "flags", state->flags, error);
    }
    if (status != CAIRN_OK || state->kind != CAIRN_STATE_SLAB) {
        return status;
    }
    status = cairn_put_u64s(writer, dataset, "global_shape", state->global_shape, state->rank, error);
    return status == CAIRN_OK ? cairn_put_u64s(writer, dataset, "offset", state->offset, state->rank, error) : status;
}
