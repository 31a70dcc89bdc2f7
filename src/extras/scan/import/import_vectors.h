/* Loops over the fields of a column that vectors do best. vectors.h has those of a scan. There is
 * one way for every processor, and one for those with AVX2. Both give the same. */
#ifndef CAIRN_DATASET_IMPORT_IMPORT_VECTORS_H
#define CAIRN_DATASET_IMPORT_IMPORT_VECTORS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define IMPORT_FIELDS_MAX 512 /* at once, where others have room for what comes of them */

/* Some fields of a column, as in cairn_rows: 64 bytes can be read from where each begins. */
typedef struct import_fields {
    const char *text;
    const uint32_t *begin, *bytes;
    size_t count;
} import_fields;

typedef struct import_lengths {
    uint32_t longest, missing;
    uint64_t sum;
} import_lengths;

typedef struct import_vectors {
    import_lengths (*lengths)(const uint32_t *bytes, size_t count);
    /* Numbers as import_whole and import_real_of take them, if they have fewer than 16 digits.
     * odd[i] is not 0 for those that need the general way. Some short ones are among them. Their
     * value means nothing. Returns whether one is odd. Missing reals are NaN, and not odd. */
    bool (*wholes)(const import_fields *fields, int64_t *value, uint8_t *odd);
    bool (*reals)(const import_fields *fields, double *value, uint8_t *odd);
    /* Texts of at most `width` bytes, padded with zeros, one behind the other. false: one is
     * longer. */
    bool (*texts)(const import_fields *fields, size_t width, char *to);
} import_vectors;

const import_vectors *import_vectors_plain(void);
const import_vectors *import_vectors_best(void);

#endif
