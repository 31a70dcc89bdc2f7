/* Matching names against patterns with alternatives. Unlike FNM_EXTMATCH, this allocates nothing,
 * so a library may use it before a program's main. */
#ifndef CAIRN_BASE_PATTERN_H
#define CAIRN_BASE_PATTERN_H

#include <fnmatch.h>
#include <stdbool.h>
#include <string.h>

/* The pattern is that of a shell, with at most one list of alternatives, as in "a@(b|c)*". With
 * any one of them it must be shorter than 128 bytes. */
static inline bool cairn_pattern_matches(const char *pattern, const char *text)
{
    const char *const list = strstr(pattern, "@(");
    char one[128];

    if (list == NULL) {
        return fnmatch(pattern, text, 0) == 0;
    }
    const char *const end = list + strcspn(list, ")");

    for (const char *at = list + 2; at <= end; at += strcspn(at, "|)") + 1) {
        (void)stpcpy(mempcpy(mempcpy(one, pattern, (size_t)(list - pattern)), at, strcspn(at, "|)")), end + 1);
        if (fnmatch(one, text, 0) == 0) {
            return true;
        }
    }
    return false;
}

#endif
