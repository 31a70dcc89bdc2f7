#include "foundation/os/shell.h"

#include "foundation/base/text.h"

#include <errno.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

size_t cairn_shell_quote(char *text, size_t capacity, const char *word)
{
    size_t used = 0;
    bool plain = *word != '\0' && word[strspn(word, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
                                                    "0123456789_-+=./,:@%^")] == '\0';

    if (plain) {
        return (size_t)snprintf(text, capacity, "%s", word);
    }
    used += (size_t)snprintf(text, capacity, "'");
    for (; *word != '\0' && used + 8 < capacity; word++) {
        used += (size_t)snprintf(text + used, capacity - used, *word == '\'' ? "'\\''" : "%c", *word);
    }
    return used + (size_t)snprintf(text + used, capacity - used, "'");
}

void cairn_shell_join(cairn_pack *line, const char *const *words)
{
    for (const char *const *word = words; *word != NULL; word++) {
        const size_t capacity = (4 * strlen(*word)) + 16;
        char *const quoted = malloc(capacity);

        if (quoted != NULL) {
            (void)cairn_shell_quote(quoted, capacity, *word);
        }
        cairn_pack_printf(line, "%s%s", word == words ? "" : " ", quoted != NULL ? quoted : "...");
        free(quoted);
    }
}

const char *cairn_shell_text(cairn_pack *line)
{
    const char *const text = cairn_pack_string(line);

    return text != NULL ? text : "...";
}

/* Copies one word to *to, and returns where it ends in the text; NULL: a quote is not closed. */
static const char *take_word(const char *at, bool quoting, char **to)
{
    char quote = '\0';

    for (; *at != '\0' && (quote != '\0' || strchr(" \t\n", *at) == NULL); at++) {
        if (quoting && (quote == '\0' ? *at == '\'' || *at == '"' : *at == quote)) {
            quote = quote == '\0' ? *at : '\0';
            continue;
        }
        /* Within "..." a backslash escapes only these. */
        if (quoting && *at == '\\' && at[1] != '\0' &&
            (quote == '\0' || (quote == '"' && strchr("\"\\$`", at[1]) != NULL))) {
            at++;
        }
        *(*to)++ = *at;
    }
    *(*to)++ = '\0';
    return quote == '\0' ? at : NULL;
}

static char **split(const char *text, bool quoting)
{
    const size_t length = strlen(text);
    const size_t max = length / 2 + 2;
    size_t count = 0;
    char **words = calloc(1, max * sizeof *words + length + 1);

    if (words == NULL) {
        return NULL;
    }
    char *to = (char *)(words + max);
    for (text += strspn(text, " \t\n"); *text != '\0'; text += strspn(text, " \t\n")) {
        words[count++] = to;
        text = take_word(text, quoting, &to);
        if (text == NULL) {
            free(words);
            return NULL;
        }
    }
    return words;
}

char **cairn_shell_split(const char *text)
{
    return split(text, true);
}

char **cairn_shell_split_leniently(const char *text)
{
    char **words = strpbrk(text, "'\"") != NULL ? cairn_shell_split(text) : NULL;

    return words != NULL ? words : split(text, false);
}

const char *cairn_program_name(void)
{
    static char self[PATH_MAX];

    if (self[0] == '\0') {
        (void)cairn_shell_quote(self, sizeof self, program_invocation_name);
    }
    return self;
}

const char *cairn_shell_command(char text[CAIRN_SHELL_COMMAND_BYTES], const char *words, const char *path)
{
    (void)snprintf(text, CAIRN_PATH_BYTES, "%.2000s %s %s", cairn_program_name(), words, path[0] == '-' ? "./" : "");
    (void)cairn_shell_quote(text + strlen(text), CAIRN_PATH_BYTES, path);
    return text;
}
