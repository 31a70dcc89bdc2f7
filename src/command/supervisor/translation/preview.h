/* Finds the options that a step would refuse in the text of a job script, before it is
 * submitted. */
#ifndef CAIRN_SUPERVISOR_TRANSLATION_PREVIEW_H
#define CAIRN_SUPERVISOR_TRANSLATION_PREVIEW_H

#include <cairn/status.h>
#include <stdbool.h>

/* Whether a line, joined with its continuations, plainly calls a launcher with such an option.
 * `refusal` then names it. */
bool cairn_preview_finds_refusal(const char *line, cairn_error *refusal);
/* How many of the words after this option of a launcher are its values; 0 if it is not known. */
int cairn_preview_count_values(const char *launcher, const char *option);

#endif
