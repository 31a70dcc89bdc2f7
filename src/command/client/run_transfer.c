#include "command/client/run_transfer.h"

#include "foundation/base/duration.h"
#include "foundation/base/text.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

const char *cairn_run_transfer_text(char text[CAIRN_TRANSFER_TEXT_BYTES], const cairn_run_transfer *transfer)
{
    char done[CAIRN_SIZE_TEXT_BYTES];
    char total[CAIRN_SIZE_TEXT_BYTES];
    char left[CAIRN_DURATION_BYTES];

    if (transfer->kind == RUN_TRANSFER_ROLLBACK) {
        (void)snprintf(text, CAIRN_TRANSFER_TEXT_BYTES, "rolling back files: %.0f%% of a journal of %s",
                       floor(100 * (double)transfer->done / fmax((double)transfer->total, 1)),
                       cairn_format_bytes(total, transfer->total));
        return text;
    }
    (void)snprintf(text, CAIRN_TRANSFER_TEXT_BYTES, "%s snapshot %" PRIu64 ": %s of %s",
                   cairn_run_transfer_names[transfer->kind], transfer->snapshot,
                   cairn_format_bytes(done, transfer->done), cairn_format_bytes(total, transfer->total));
    if (transfer->left >= 10) {
        (void)cairn_text_append(text, CAIRN_TRANSFER_TEXT_BYTES, ", %s left",
                                cairn_format_duration(left, transfer->left));
    } else if (transfer->left > 0) {
        (void)cairn_text_append(text, CAIRN_TRANSFER_TEXT_BYTES, ", %.0f s left", ceil(transfer->left));
    }
    return text;
}
