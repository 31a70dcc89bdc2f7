/* Counts, sums and ends of numbers: see cell.h. */
#include "extras/scan/function/cell.h"

#include <math.h>

void cairn_cell_init(cairn_value_cell *cell)
{
    memset(cell, 0, sizeof *cell);
    cell->low = INT64_MAX;
    cell->high = INT64_MIN;
    cell->wide_low = INFINITY;
    cell->wide_high = -INFINITY;
}

cairn_status cairn_cell_add_number(cairn_value_cell *cell, cairn_number number)
{
    cell->numbers++;
    if (number.kind == CAIRN_NUMBER_FIXED) {
        cell->low = number.fixed < cell->low ? number.fixed : cell->low;
        cell->high = number.fixed > cell->high ? number.fixed : cell->high;
    } else {
        cell->wide_low = number.wide < cell->wide_low ? number.wide : cell->wide_low;
        cell->wide_high = number.wide > cell->wide_high ? number.wide : cell->wide_high;
        if (isinf(number.wide)) {
            return CAIRN_OK; /* see cairn_cell_infinity */
        }
    }
    return cairn_sum_add(&cell->sum, number);
}

cairn_status cairn_cell_merge(cairn_value_cell *cell, const cairn_value_cell *other)
{
    cell->present += other->present;
    cell->numbers += other->numbers;
    cell->low = other->low < cell->low ? other->low : cell->low;
    cell->high = other->high > cell->high ? other->high : cell->high;
    cell->wide_low = other->wide_low < cell->wide_low ? other->wide_low : cell->wide_low;
    cell->wide_high = other->wide_high > cell->wide_high ? other->wide_high : cell->wide_high;
    return cairn_sum_merge(&cell->sum, &other->sum);
}

static void pack_double(double value, cairn_pack *pack)
{
    uint64_t bits;

    memcpy(&bits, &value, sizeof bits);
    cairn_pack_u64(pack, bits);
}

static double unpack_double(cairn_unpack *unpack)
{
    uint64_t bits = cairn_unpack_u64(unpack);
    double value;

    memcpy(&value, &bits, sizeof value);
    return value;
}

void cairn_cell_pack(const cairn_value_cell *cell, cairn_pack *pack)
{
    cairn_pack_u64(pack, cell->present);
    cairn_pack_u64(pack, cell->numbers);
    cairn_pack_u64(pack, (uint64_t)cell->low);
    cairn_pack_u64(pack, (uint64_t)cell->high);
    pack_double(cell->wide_low, pack);
    pack_double(cell->wide_high, pack);
    cairn_sum_pack(&cell->sum, pack);
}

cairn_status cairn_cell_unpack(cairn_value_cell *cell, cairn_unpack *unpack)
{
    cell->present = cairn_unpack_u64(unpack);
    cell->numbers = cairn_unpack_u64(unpack);
    cell->low = (int64_t)cairn_unpack_u64(unpack);
    cell->high = (int64_t)cairn_unpack_u64(unpack);
    cell->wide_low = unpack_double(unpack);
    cell->wide_high = unpack_double(unpack);
    return isnan(cell->wide_low) || isnan(cell->wide_high) ? CAIRN_E_CORRUPT : cairn_sum_unpack(&cell->sum, unpack);
}
