#include "supervisor/launcher/command.h"

#include "base/array.h"
#include "base/parse.h"
#include "base/text.h"

/* Moves the text into the list. */
static void append(cairn_command *command, cairn_strings *list, cairn_pack *text)
{
    if (cairn_pack_string(text) == NULL || !CAIRN_RESERVE_ZEROED(list->items, list->capacity, list->count + 2)) {
        command->is_out_of_memory = true;
        free(text->data);
        return;
    }
    list->items[list->count++] = (char *)text->data;
}

void cairn_command_add_format(cairn_command *command, const char *format, ...)
{
    cairn_pack text = {0};
    va_list arguments;

    va_start(arguments, format);
    cairn_pack_vprintf(&text, format, arguments);
    va_end(arguments);
    append(command, &command->arguments, &text);
}

void cairn_command_add(cairn_command *command, const char *const *arguments)
{
    for (; *arguments != NULL; arguments++) {
        cairn_command_add_format(command, "%s", *arguments);
    }
}

void cairn_command_setenv(cairn_command *command, const char *name, const char *format, ...)
{
    cairn_pack text = {0};
    va_list arguments;

    cairn_pack_printf(&text, "%s=", name);
    va_start(arguments, format);
    cairn_pack_vprintf(&text, format, arguments);
    va_end(arguments);
    append(command, &command->environment, &text);
}

void cairn_command_unsetenv(cairn_command *command, const char *name)
{
    cairn_pack text = {0};

    cairn_pack_printf(&text, "%s", name);
    append(command, &command->environment, &text);
}

bool cairn_command_has_env(const cairn_command *command, const char *name)
{
    for (size_t i = 0; i < command->environment.count; i++) {
        const char *rest = command->environment.items[i];

        if (cairn_take_text(&rest, name) && (*rest == '=' || *rest == '\0')) {
            return *rest == '=';
        }
    }
    return getenv(name) != NULL;
}

void cairn_command_default_env(cairn_command *command, const char *name, const char *value)
{
    if (!cairn_command_has_env(command, name)) {
        cairn_command_setenv(command, name, "%s", value);
    }
}

static void free_strings(cairn_strings *list)
{
    for (size_t i = 0; i < list->count; i++) {
        free(list->items[i]);
    }
    free(list->items);
}

void cairn_command_free(cairn_command *command)
{
    free_strings(&command->arguments);
    free_strings(&command->environment);
    *command = (cairn_command){0};
}
