/* Two loops over text that vectors do best: where fields end, and what short numbers say. There is
 * one way for every processor, and one for those with AVX2; both give the same. */
#ifndef CAIRN_DATASET_TABLE_VECTORS_H
#define CAIRN_DATASET_TABLE_VECTORS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* What numbers() takes at once, at most. */
#define CAIRN_NUMBERS_MAX 256

typedef struct cairn_ends {
    uint32_t count; /* of places */
    uint32_t lines; /* of them: line feeds */
    bool quoted;    /* there is a quote that says that these are not the places where fields end */
} cairn_ends;

typedef struct cairn_vectors {
    /* The places of all delimiters and line feeds in text[0..bytes), in order. text has
     * CAIRN_CSV_SLACK readable bytes behind it, and `place` has room for bytes + CAIRN_CSV_SLACK of
     * them. */
    cairn_ends (*ends)(const char *text, uint32_t bytes, char delimiter, uint32_t *place);
    /* The same of text that begins with a row and has quotes: without the places between them.
     * Fields are either plain or have a quote as their first and last byte, and none in between:
     * `quoted` is set when one is not like that. */
    cairn_ends (*ends_quoted)(const char *text, uint32_t bytes, char delimiter, uint32_t *place);
    /* Numbers of the form [-] digits [. digits], as billionths. Their length[i] bytes are the
     * highest ones of word[i], as little-endian machines load the 8 bytes that end with the number.
     * What is below them does not matter. odd[i] is not 0 for all others, also for those that are
     * empty or longer than 8 bytes. Their value means nothing. count <= CAIRN_NUMBERS_MAX. All
     * arrays have room for that many. Returns whether one is odd. */
    bool (*numbers)(const uint64_t *word, const uint32_t *length, uint32_t count, int64_t *value, uint8_t *odd);
} cairn_vectors;

/* The way for every processor, and the best one for this. */
const cairn_vectors *cairn_vectors_plain(void);
const cairn_vectors *cairn_vectors_best(void);

#endif
