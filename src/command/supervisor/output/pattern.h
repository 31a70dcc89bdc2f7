/* The labels and paths of cairn_stream_options. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_PATTERN_H
#define CAIRN_SUPERVISOR_OUTPUT_PATTERN_H

#include "foundation/base/pack.h"

/* Appends the pattern's text for a rank. Returns whether it has the rank's number. */
bool cairn_pattern_expand(cairn_pack *text, const char *pattern, uint32_t rank, bool pads_with_zeros);
/* Appends a rank's output, with the label before each line unless that is NULL. */
void cairn_pattern_label(cairn_pack *text, const char *label, uint32_t rank, const char *data, size_t bytes,
                         bool begins_line);

#endif
