/* Where the columns of shards lie, found when the plan is made, so that nobody who reads them
 * has to ask HDF5 again. Shards of as many rows are alike, and share one layout. */
#include "extras/scan/plan/plan_parts.h"

#include "foundation/base/array.h"

#include <stdlib.h>

static cairn_status keep(cairn_plan *plan, cairn_hdf5_raw *column, uint32_t count)
{
    const cairn_plan_layout *last = plan->layout_count == 0 ? NULL : &plan->layouts[plan->layout_count - 1];

    if (last != NULL && last->count == count && memcmp(last->column, column, count * sizeof *column) == 0) {
        free(column);
        return CAIRN_OK;
    }
    if (!CAIRN_RESIZE(plan->layouts, plan->layout_count + (size_t)1)) {
        free(column);
        return CAIRN_E_NOMEM;
    }
    plan->layouts[plan->layout_count++] = (cairn_plan_layout){count, column};
    return CAIRN_OK;
}

cairn_status plan_take_layout(cairn_plan *plan, cairn_plan_file *file, const cairn_hdf5_text *text)
{
    uint32_t count = cairn_hdf5_text_columns(text);
    cairn_hdf5_raw *column;
    cairn_status status;

    file->layout = 0;
    if (!cairn_hdf5_text_is_shard(text) || count == 0) {
        return CAIRN_OK;
    }
    column = calloc(count, sizeof *column);
    if (column == NULL) {
        return CAIRN_E_NOMEM;
    }
    for (uint32_t i = 0; i < count; i++) {
        cairn_hdf5_raw raw = cairn_hdf5_text_raw(text, i);

        if (raw.kind != CAIRN_RAW_NONE) { /* as long texts are */
            column[i].kind = raw.kind;
            column[i].width = raw.width;
            column[i].offset = raw.offset;
            column[i].checks = raw.checks;
        }
    }
    status = keep(plan, column, count);
    file->layout = status == CAIRN_OK ? plan->layout_count : 0;
    return status;
}

const cairn_hdf5_raw *cairn_plan_columns_of(const cairn_plan *plan, uint32_t file)
{
    uint32_t layout = plan->files[file].layout;

    return layout == 0 || plan->layouts[layout - 1].count != plan->columns.count ? NULL
                                                                                 : plan->layouts[layout - 1].column;
}

void plan_free_layouts(cairn_plan *plan)
{
    for (uint32_t i = 0; i < plan->layout_count; i++) {
        free(plan->layouts[i].column);
    }
    free(plan->layouts);
}

void plan_pack_layouts(const cairn_plan *plan, cairn_pack *pack)
{
    for (uint32_t i = 0; i < plan->file_count; i++) {
        cairn_pack_u32(pack, plan->files[i].layout);
    }
    cairn_pack_u32(pack, plan->layout_count);
    for (uint32_t i = 0; i < plan->layout_count; i++) {
        cairn_pack_u32(pack, plan->layouts[i].count);
        for (uint32_t k = 0; k < plan->layouts[i].count; k++) {
            const cairn_hdf5_raw *raw = &plan->layouts[i].column[k];

            cairn_pack_u8(pack, (uint8_t)raw->kind);
            cairn_pack_u32(pack, raw->width);
            cairn_pack_u64(pack, raw->offset);
            cairn_pack_u64(pack, raw->checks);
        }
    }
}

static void unpack_column(cairn_hdf5_raw *raw, cairn_unpack *unpack)
{
    uint8_t kind = cairn_unpack_u8(unpack);

    raw->width = cairn_unpack_u32(unpack);
    raw->offset = cairn_unpack_u64(unpack);
    raw->checks = cairn_unpack_u64(unpack);
    raw->kind = kind;
    if (kind > CAIRN_RAW_TEXT || (kind == CAIRN_RAW_NONE) != (raw->width == 0) ||
        (kind != CAIRN_RAW_NONE && kind != CAIRN_RAW_TEXT && raw->width != sizeof(double))) {
        unpack->bad = true;
    }
}

void plan_unpack_layouts(cairn_plan *plan, cairn_unpack *unpack)
{
    for (uint32_t i = 0; i < plan->file_count; i++) {
        plan->files[i].layout = cairn_unpack_u32(unpack);
    }
    uint32_t layouts = cairn_unpack_u32(unpack);

    for (uint32_t i = 0; i < layouts && !unpack->bad; i++) {
        uint32_t count = cairn_unpack_u32(unpack);
        cairn_hdf5_raw *column =
            count > cairn_unpack_left(unpack) / 21 ? NULL : calloc(count + (size_t)1, sizeof *column);

        unpack->bad = unpack->bad || column == NULL;
        for (uint32_t k = 0; k < count && !unpack->bad; k++) {
            unpack_column(&column[k], unpack);
        }
        if (unpack->bad) {
            free(column);
        } else if (keep(plan, column, count) != CAIRN_OK || plan->layout_count != i + 1) {
            unpack->bad = true;
        }
    }
    for (uint32_t i = 0; i < plan->file_count; i++) {
        unpack->bad = unpack->bad || plan->files[i].layout > plan->layout_count;
    }
}
