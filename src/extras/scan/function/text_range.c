/* The first and the last text: see text_range.h. */
#include "extras/scan/function/text_range.h"

#include "foundation/base/array.h"

static cairn_field field_of(const cairn_text_end *end)
{
    return (cairn_field){end->text, end->bytes};
}

static cairn_status keep(cairn_text_end *end, cairn_field text)
{
    if (text.bytes > end->room) {
        if (text.bytes > UINT32_MAX || !CAIRN_RESIZE(end->text, text.bytes)) {
            return CAIRN_E_NOMEM;
        }
        end->room = (uint32_t)text.bytes;
    }
    memcpy(end->text, text.text, text.bytes);
    end->bytes = (uint32_t)text.bytes;
    return CAIRN_OK;
}

cairn_status cairn_text_range_add(cairn_text_range *range, cairn_field text)
{
    cairn_status status = CAIRN_OK;

    if (range->first.bytes == 0 || cairn_text_compare(text, field_of(&range->first)) < 0) {
        status = keep(&range->first, text);
    }
    if (status == CAIRN_OK && cairn_text_compare(text, field_of(&range->last)) > 0) {
        status = keep(&range->last, text);
    }
    return status;
}

cairn_status cairn_text_range_merge(cairn_text_range *range, const cairn_text_range *other)
{
    if (other->first.bytes == 0) {
        return CAIRN_OK;
    }
    cairn_status status = cairn_text_range_add(range, field_of(&other->first));
    return status == CAIRN_OK ? cairn_text_range_add(range, field_of(&other->last)) : status;
}

void cairn_text_range_clear(cairn_text_range *range)
{
    free(range->first.text);
    free(range->last.text);
    memset(range, 0, sizeof *range);
}

void cairn_text_range_pack(const cairn_text_range *range, cairn_pack *pack)
{
    cairn_pack_text(pack, range->first.text, range->first.bytes);
    cairn_pack_text(pack, range->last.text, range->last.bytes);
}

cairn_status cairn_text_range_unpack(cairn_text_range *range, cairn_unpack *unpack)
{
    cairn_field first, last;

    memset(range, 0, sizeof *range);
    first.text = (const char *)cairn_unpack_text(unpack, &first.bytes);
    last.text = (const char *)cairn_unpack_text(unpack, &last.bytes);
    if (unpack->bad || (first.bytes == 0) != (last.bytes == 0) || cairn_text_compare(first, last) > 0) {
        return CAIRN_E_CORRUPT;
    }
    cairn_status status = first.bytes == 0 ? CAIRN_OK : keep(&range->first, first);
    status = status == CAIRN_OK && last.bytes > 0 ? keep(&range->last, last) : status;
    if (status != CAIRN_OK) {
        cairn_text_range_clear(range);
    }
    return status;
}
