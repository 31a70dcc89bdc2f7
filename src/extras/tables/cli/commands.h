/* The commands of this part. */
#ifndef CAIRN_EXTRAS_TABLES_CLI_COMMANDS_H
#define CAIRN_EXTRAS_TABLES_CLI_COMMANDS_H

#include "command/supervisor/modules.h"

int cairn_cli_kv(int argc, char **argv);
int cairn_cli_lab(int argc, char **argv);
extern const cairn_usage cairn_kv_usage, cairn_lab_usage;

#endif
