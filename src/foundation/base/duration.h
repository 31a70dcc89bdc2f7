/* Times as a user writes them: seconds ("90", "0.5"), or numbers with the units d, h, m and s, the
 * largest first ("10m", "1.5h", "1h30m"). The conventions are those of parse.h. */
#ifndef CAIRN_BASE_DURATION_H
#define CAIRN_BASE_DURATION_H

#include "foundation/base/pack.h"

/* Ends a message about an invalid time. */
#define CAIRN_DURATION_HINT " (in seconds, or with units: 10m, 1h30m)"

/* Without a unit it takes all that cairn_take_real takes, so the caller checks the range. */
bool cairn_take_duration(const char **at, double *seconds);
bool cairn_parse_duration(const char *text, double min, double max, double *seconds);

/* Writes seconds for people, such as "250 ms", "5 min 10 s" or "3 d 4 h", and returns `text`. */
#define CAIRN_DURATION_BYTES 32
const char *cairn_format_duration(char text[CAIRN_DURATION_BYTES], double seconds);

#endif
