#include "command/site/result.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define TEXT_BYTES 2048

const char *cairn_probe_verdict_name(cairn_probe_verdict verdict)
{
    static const char *const names[] = {"ok", "weaker", "impossible"};

    return names[verdict];
}

const char *cairn_probe_mode_name(cairn_probe_mode mode)
{
    static const char *const names[SITE_MODE_COUNT] = {"named", "undo-files", "transparent"};

    return names[mode];
}

json_t *cairn_probe_string(const char *text)
{
    json_t *const string = json_string(text);
    char plain[TEXT_BYTES];

    if (string != NULL) {
        return string;
    }
    (void)snprintf(plain, sizeof plain, "%s", text);
    for (char *at = plain; *at != '\0'; at++) {
        *at = (unsigned char)*at < 0x80 ? *at : '?';
    }
    return json_string(plain);
}

void cairn_probe_add(json_t *results, cairn_probe_result result, const char *format, ...)
{
    json_t *const modes = json_array();
    char text[TEXT_BYTES];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    for (cairn_probe_mode mode = 0; mode < SITE_MODE_COUNT; mode++) {
        if (result.modes == 0 || (result.modes & SITE_BIT(mode)) != 0) {
            (void)json_array_append_new(modes, json_string(cairn_probe_mode_name(mode)));
        }
    }
    json_t *const cure =
        result.verdict != SITE_OK && result.cure != NULL ? cairn_probe_string(result.cure) : json_null();

    (void)json_array_append_new(results, json_pack("{s:s, s:s, s:o, s:o, s:o}", "topic", result.topic, "verdict",
                                                   cairn_probe_verdict_name(result.verdict), "text",
                                                   cairn_probe_string(text), "cure", cure, "modes", modes));
}

const char *cairn_probe_text(const json_t *object, const char *name)
{
    const char *const text = json_string_value(json_object_get(object, name));

    return text != NULL ? text : "";
}

cairn_probe_verdict cairn_probe_verdict_of(const json_t *result)
{
    cairn_probe_verdict verdict = SITE_OK;

    while (verdict < SITE_IMPOSSIBLE &&
           strcmp(cairn_probe_text(result, "verdict"), cairn_probe_verdict_name(verdict)) != 0) {
        verdict++;
    }
    return verdict;
}

bool cairn_probe_concerns(const json_t *result, unsigned modes)
{
    const json_t *const names = json_object_get(result, "modes");

    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *const name = json_string_value(json_array_get(names, i));

        for (cairn_probe_mode mode = 0; name != NULL && mode < SITE_MODE_COUNT; mode++) {
            if ((modes & SITE_BIT(mode)) != 0 && strcmp(name, cairn_probe_mode_name(mode)) == 0) {
                return true;
            }
        }
    }
    return false;
}
