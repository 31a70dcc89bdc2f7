/* Earlier names of os/shell.h, until their last callers are converted. */
#include "os/shell.h"

#define cairn_cli_self           cairn_program_name
#define cairn_cli_quote          cairn_shell_quote
#define cairn_cli_words          cairn_shell_split
#define cairn_cli_launcher_words cairn_shell_split_leniently
