/* The commands on a script's snapshots also cover those of its steps. */
#ifndef CAIRN_CLI_SNAPSHOTS_STEPS_H
#define CAIRN_CLI_SNAPSHOTS_STEPS_H

#include <stddef.h>
#include <stdint.h>

/* The numbers of the steps in `dir` that have begun and not ended, lowest first. The caller frees
 * them. A run that is no script has none. */
uint64_t *cairn_cli_unfinished_steps(const char *dir, size_t *count);

#endif
