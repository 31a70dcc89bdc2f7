/* The core of each mode. */
#include "extras/tables/replication/common/table.h"

const tb_core *tb_core_of(tb_mode mode)
{
    switch (mode) {
    case TB_PRIMARY_EAGER:
        return &tb_primary_eager;
    case TB_PRIMARY_LAZY:
        return &tb_primary_lazy;
    case TB_ANY_EAGER:
        return &tb_any_eager;
    case TB_ANY_LAZY:
        return &tb_any_lazy;
    }
    return NULL;
}
