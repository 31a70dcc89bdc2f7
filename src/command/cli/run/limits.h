/* The limits that a rank would meet only after its launch, and a batch job only after its time in the
 * queue. Each error names the limit and a cure. */
#ifndef CAIRN_CLI_RUN_LIMITS_H
#define CAIRN_CLI_RUN_LIMITS_H

#include "command/supervisor/options.h"

/* For the absolute path of a DIR that is `extra` bytes longer than `dir`. The error names `option`. */
cairn_status run_check_dir_length(const char *dir, size_t extra, const char *option, cairn_error *error);
/* For a run whose DIR and kind are known. */
cairn_status run_check_limits(const cairn_run_options *options, cairn_error *error);

#endif
