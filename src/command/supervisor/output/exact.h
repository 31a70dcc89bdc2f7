/* Joins the ranks' files into one. The lines keep the order in which they were shown. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_EXACT_H
#define CAIRN_SUPERVISOR_OUTPUT_EXACT_H

#include "command/supervisor/output/destination.h"

/* Replaces the file at `path` durably. `label` may be NULL. */
cairn_status cairn_exact_write(cairn_destination *d, const char *label, const char *path, cairn_error *error);
/* Replaces the destination's own file from this offset on. Its pieces do not describe it afterwards. */
cairn_status cairn_exact_refill(cairn_destination *d, const char *label, uint64_t offset, cairn_error *error);

#endif
