/* Recognises a program's own time limit that goes by the time of day. It would count the wait
 * between two starts and end the work early, so it implies --pause-clock. */
#ifndef CAIRN_CLI_RUN_TIME_LIMIT_H
#define CAIRN_CLI_RUN_TIME_LIMIT_H

#include "foundation/base/string_list.h"

/* Continues a note that names where the limit is. */
#define RUN_TIME_LIMIT_NOTE                                                                                            \
    "has a time limit, so the job's time of day stands still while it is stopped. --no-pause-clock prevents that"

/* Whether these options, as "NAME" or "NAME=VALUE", leave the clock to Cairn. */
bool run_may_imply_paused_clock(const cairn_strings *options);
/* Returns the number of the first line that has such a limit, or 0. */
size_t run_find_time_limit(const cairn_strings *lines);
bool run_has_time_limit(const char *const *command);

#endif
