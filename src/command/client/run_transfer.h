/* The figures of a snapshot or restore that is under way, in the words that the progress bar and
 * `cairn status` share. */
#ifndef CAIRN_CLIENT_RUN_TRANSFER_H
#define CAIRN_CLIENT_RUN_TRANSFER_H

#include "foundation/rundir/events.h"

#define CAIRN_TRANSFER_TEXT_BYTES 128

/* Writes "saving snapshot 3: 1.2 GiB of 6.0 GiB, 12 s left", and returns `text`. */
const char *cairn_run_transfer_text(char text[CAIRN_TRANSFER_TEXT_BYTES], const cairn_run_transfer *transfer);

#endif
