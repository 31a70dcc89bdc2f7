#include "os/paste.h"

#include <errno.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

size_t cairn_cli_quote(char *text, size_t bytes, const char *word)
{
    size_t used = 0;
    bool plain = *word != '\0' && word[strspn(word, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
                                                    "0123456789_-+=./,:@%^")] == '\0';

    if (plain) {
        return (size_t)snprintf(text, bytes, "%s", word);
    }
    used += (size_t)snprintf(text, bytes, "'");
    for (; *word != '\0' && used + 8 < bytes; word++) {
        used += (size_t)snprintf(text + used, bytes - used, *word == '\'' ? "'\\''" : "%c", *word);
    }
    return used + (size_t)snprintf(text + used, bytes - used, "'");
}

/* Copies one word to *to, and returns where it ends in the text; NULL: a quote is not closed. */
static const char *take_word(const char *at, char **to)
{
    char quote = '\0';

    for (; *at != '\0' && (quote != '\0' || strchr(" \t\n", *at) == NULL); at++) {
        if (quote == '\0' ? *at == '\'' || *at == '"' : *at == quote) {
            quote = quote == '\0' ? *at : '\0';
            continue;
        }
        /* Within "..." a backslash counts before these only. */
        if (*at == '\\' && at[1] != '\0' && (quote == '\0' || (quote == '"' && strchr("\"\\$`", at[1]) != NULL))) {
            at++;
        }
        *(*to)++ = *at;
    }
    *(*to)++ = '\0';
    return quote == '\0' ? at : NULL;
}

char **cairn_cli_words(const char *text)
{
    size_t length = strlen(text), most = length / 2 + 2, count = 0;
    char **words = calloc(1, most * sizeof *words + length + 1);
    char *to = (char *)(words + most);

    if (words == NULL) {
        return NULL;
    }
    for (text += strspn(text, " \t\n"); *text != '\0'; text += strspn(text, " \t\n")) {
        words[count++] = to;
        text = take_word(text, &to);
        if (text == NULL) {
            free(words);
            return NULL;
        }
    }
    return words;
}

/* As cairn_cli_words, but nothing keeps words together. */
static char **split_at_blanks(const char *text)
{
    size_t length = strlen(text), most = length / 2 + 2, count = 0;
    char **words = calloc(1, most * sizeof *words + length + 1);

    if (words != NULL) {
        char *rest = memcpy(words + most, text, length + 1);
        for (char *word; (word = strtok_r(rest, " \t\n", &rest)) != NULL;) {
            words[count++] = word;
        }
    }
    return words;
}

char **cairn_cli_launcher_words(const char *text)
{
    char **words = strpbrk(text, "'\"") != NULL ? cairn_cli_words(text) : NULL;

    return words != NULL ? words : split_at_blanks(text);
}

const char *cairn_cli_self(void)
{
    static char self[PATH_MAX];

    if (self[0] == '\0') {
        (void)cairn_cli_quote(self, sizeof self, program_invocation_name);
    }
    return self;
}
