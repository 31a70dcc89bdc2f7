/* Numbers in options, in the environment, in file names and in files. They are read alike in every
 * locale, and overflow is an error. On failure no output is changed. A NULL text is a failure, so
 * the result of getenv or strchr can be passed as it is. */
#ifndef CAIRN_BASE_PARSE_H
#define CAIRN_BASE_PARSE_H

#include <stdbool.h>
#include <stdint.h>

/* For what a user writes: the entire text is one decimal number from min to max. White space and a
 * sign may precede it, as for strtol. A real has any form of strtod, and is finite. */
bool cairn_parse_u64(const char *text, uint64_t min, uint64_t max, uint64_t *value);
bool cairn_parse_u32(const char *text, uint32_t min, uint32_t max, uint32_t *value);
bool cairn_parse_real(const char *text, double min, double max, double *value);

/* For formats: each of these reads one item at *at and moves *at past it. They chain with &&:
 *     cairn_take_text(&at, "copy-") && cairn_take_u32(&at, &rank) && *at == '\0'
 * An unsigned number is digits alone, without white space, sign or "0x". */
bool cairn_take_text(const char **at, const char *expected);
bool cairn_take_u64(const char **at, uint64_t *value);
bool cairn_take_u32(const char **at, uint32_t *value);
bool cairn_take_hex(const char **at, uint64_t *value);
bool cairn_take_i64(const char **at, int64_t *value); /* with an optional sign */
bool cairn_take_real(const char **at, double *value); /* all that strtod takes, "inf" and "nan" too */
/* Skips white space, if there is any. Returns true. */
bool cairn_take_spaces(const char **at);

/* Return the number with which the text begins, after white space, or else `fallback`. What follows
 * the number is ignored. */
uint64_t cairn_leading_u64(const char *text, uint64_t fallback);
int64_t cairn_leading_i64(const char *text, int64_t fallback);
double cairn_leading_real(const char *text, double fallback);

#endif
