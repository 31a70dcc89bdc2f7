/* The commands of this part. */
#ifndef CAIRN_EXTRAS_VIEWERS_CLI_COMMANDS_H
#define CAIRN_EXTRAS_VIEWERS_CLI_COMMANDS_H

#include "command/supervisor/modules.h"

int cairn_cli_trace(int argc, char **argv);
int cairn_cli_scale(int argc, char **argv);
extern const cairn_usage cairn_trace_usage, cairn_scale_usage;

#endif
