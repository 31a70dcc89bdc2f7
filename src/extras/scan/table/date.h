#ifndef CAIRN_DATASET_TABLE_DATE_H
#define CAIRN_DATASET_TABLE_DATE_H

#include <stdbool.h>
#include <stddef.h>

/* A date or a time of day: digits with - / . or : among them, perhaps the name of a month. */
bool cairn_is_date(const char *text, size_t bytes);
/* Of a date or a time: compared as texts, such ones are in the order of time. 2024-01-31 is, and
 * 31.01.2024, 1/31/24 and 9:30 are not. */
bool cairn_date_is_in_order(const char *text, size_t bytes);

#endif
