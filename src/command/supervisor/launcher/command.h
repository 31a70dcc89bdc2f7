/* A command under construction: its arguments, and its changes to the supervisor's environment.
 * All strings are copied. A lack of memory is remembered, so that the caller checks only once. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_COMMAND_H
#define CAIRN_SUPERVISOR_LAUNCHER_COMMAND_H

#include "foundation/base/string_list.h"
#include "foundation/os/child.h"

typedef struct cairn_command {
    cairn_strings arguments;
    cairn_strings environment; /* as cairn_child takes it */
} cairn_command;

/* Appends a list of arguments that ends with NULL, such as a CAIRN_ARGV. */
void cairn_command_add(cairn_command *command, const char *const *arguments);
/* Appends the words of a line, as a shell would split it. NULL has none. */
void cairn_command_add_line(cairn_command *command, const char *line);

/* A later change to a variable replaces an earlier one. */
void cairn_command_setenv(cairn_command *command, const char *name, const char *format, ...) CAIRN_PRINTF(3, 4);
void cairn_command_unsetenv(cairn_command *command, const char *name);
/* Sets a variable unless the command has it already, perhaps from the user. */
void cairn_command_default_env(cairn_command *command, const char *name, const char *value);
/* Whether the command will have the variable. */
bool cairn_command_has_env(const cairn_command *command, const char *name);

void cairn_command_free(cairn_command *command);

#endif
