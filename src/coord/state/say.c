/* What every answer of the state machine needs: room, texts, and refusals. */
#include "coord/state/parts.h"

#include <stdarg.h>
#include <stdio.h>

void *cairn_state_more(cairn_state_machine *state, void *array, size_t *room, size_t count, size_t size)
{
    if (count < *room) {
        return array;
    }
    void *more = realloc(array, (*room * 2 + 8) * size);
    if (more == NULL) {
        state->failed = true;
        return NULL;
    }
    *room = *room * 2 + 8;
    return more;
}

const char *cairn_state_say(cairn_state_machine *state, const char *format, ...)
{
    char **texts = cairn_state_more(state, state->texts, &state->text_room, state->text_count, sizeof(char *));
    char text[CAIRN_KEY_MAX + 200];
    va_list arguments;

    if (texts == NULL) {
        return "";
    }
    state->texts = texts;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    texts[state->text_count] = strdup(text);
    if (texts[state->text_count] == NULL) {
        state->failed = true;
        return "";
    }
    return texts[state->text_count++];
}

cairn_response cairn_state_refusal(cairn_status status, const char *text)
{
    return (cairn_response){.status = status, .text = text};
}
