#include "command/supervisor/launcher/command.h"

#include "foundation/base/text.h"
#include "foundation/os/shell.h"

#include <stdlib.h>

void cairn_command_add(cairn_command *command, const char *const *arguments)
{
    for (; *arguments != NULL; arguments++) {
        cairn_strings_add(&command->arguments, "%s", *arguments);
    }
}

void cairn_command_add_line(cairn_command *command, const char *line)
{
    char **const words = cairn_shell_split_leniently(line != nullptr ? line : "");

    if (words == nullptr) {
        command->arguments.has_failed = true;
        return;
    }
    cairn_command_add(command, (const char *const *)words);
    free((void *)words);
}

void cairn_command_setenv(cairn_command *command, const char *name, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    cairn_strings_vset(&command->environment, name, format, arguments);
    va_end(arguments);
}

void cairn_command_unsetenv(cairn_command *command, const char *name)
{
    cairn_pack text = {0};

    cairn_pack_printf(&text, "%s", name);
    cairn_strings_remove(&command->environment, name);
    cairn_strings_take(&command->environment, &text);
}

bool cairn_command_has_env(const cairn_command *command, const char *name)
{
    const char *const change = cairn_strings_find(&command->environment, name);

    return change != NULL ? change[strlen(name)] == '=' : getenv(name) != NULL;
}

void cairn_command_default_env(cairn_command *command, const char *name, const char *value)
{
    if (!cairn_command_has_env(command, name)) {
        cairn_command_setenv(command, name, "%s", value);
    }
}

void cairn_command_free(cairn_command *command)
{
    cairn_strings_free(&command->arguments);
    cairn_strings_free(&command->environment);
    *command = (cairn_command){0};
}
