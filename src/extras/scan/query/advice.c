/* Writes conditions that a warning proposes, so that they work as they are typed. */
#include "extras/scan/query/expr.h"
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/shell.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

void cairn_pack_quoted(cairn_pack *condition, cairn_field text, char quote)
{
    cairn_pack_printf(condition, "%c", quote);
    for (const char *at = text.text; at < text.text + text.bytes; at++) {
        cairn_pack_printf(condition, "%c%.*s", *at, *at == quote, at);
    }
    cairn_pack_printf(condition, "%c", quote);
}

void cairn_pack_name(cairn_pack *condition, cairn_field name)
{
    static const char *const keywords[] = {"and", "or", "not", "in", "is", "null", "like", "ilike", "starts_with"};
    bool is_plain = name.bytes > 0 && isalpha((unsigned char)name.text[0]);

    for (size_t i = 0; i < name.bytes; i++) {
        is_plain = is_plain && (isalnum((unsigned char)name.text[i]) || name.text[i] == '_');
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(keywords); i++) {
        is_plain =
            is_plain && (strlen(keywords[i]) != name.bytes || strncasecmp(keywords[i], name.text, name.bytes) != 0);
    }
    if (is_plain) {
        cairn_pack_printf(condition, "%.*s", (int)name.bytes, name.text);
    } else {
        cairn_pack_quoted(condition, name, '"');
    }
}

/* In double quotes, the single ones of the condition stay readable. */
void cairn_pack_where(cairn_pack *option, cairn_pack *condition)
{
    cairn_pack_printf(option, "--where \"");
    for (const char *at = cairn_shell_text(condition); *at != '\0'; at++) {
        cairn_pack_printf(option, "%s%c", strchr("\"$`\\", *at) != NULL ? "\\" : "", *at);
    }
    cairn_pack_printf(option, "\"");
}
