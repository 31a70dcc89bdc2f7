/* What every answer of the state machine needs: texts and refusals. */
#include "protocols/coord/state/parts.h"

#include <stdarg.h>
#include <stdio.h>

const char *cairn_state_say(cairn_state_machine *state, const char *format, ...)
{
    char text[CAIRN_KEY_MAX + 200];
    va_list arguments;

    if (!STATE_RESERVE(state, state->texts, state->text_room, state->text_count)) {
        return "";
    }
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    state->texts[state->text_count] = strdup(text);
    if (state->texts[state->text_count] == NULL) {
        state->failed = true;
        return "";
    }
    return state->texts[state->text_count++];
}

cairn_response cairn_state_refusal(cairn_status status, const char *text)
{
    return (cairn_response){.status = status, .text = text};
}
