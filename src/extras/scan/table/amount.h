#ifndef CAIRN_DATASET_TABLE_AMOUNT_H
#define CAIRN_DATASET_TABLE_AMOUNT_H

#include <stdbool.h>
#include <stddef.h>

/* A number that is none for number.h, but for people: 9,5 and 1,234 and $8.00 and 12 kg and 10%.
 * Compared as texts such ones are not in the order of their size. */
bool cairn_is_amount(const char *text, size_t bytes);

#endif
