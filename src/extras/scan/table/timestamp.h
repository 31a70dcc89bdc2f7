/* Dates and times, as text and as numbers that count a unit from an epoch.
 *
 * Text: a date, a time of day, or a date with a time behind a T or a space.
 *   date  2024-01-31, 2024/1/31, 2024.01.31, 31.01.2024, 31 Jan 2024, 31-Jan-2024, Jan 31, 2024;
 *         31/01/2024, 01/31/2024 and years of two digits only if the order is known
 *   time  9:30, 09:30:15.25, 9:30 PM; behind a date also a zone: Z, UTC, +01:00, -0600, +01
 * Also 20240131T093015Z, and with a weekday: Wed, 31 Jan 2024 09:30 GMT; Wed Jan 31 09:30:15 2024.
 * A time without a zone is UTC. Dates are in the proleptic Gregorian calendar. */
#ifndef CAIRN_DATASET_TABLE_TIMESTAMP_H
#define CAIRN_DATASET_TABLE_TIMESTAMP_H

#include "extras/scan/number/number.h"

typedef struct cairn_time {
    int64_t seconds; /* since 1970, or since midnight if there is no date */
    int32_t nanoseconds;
    bool has_date;
} cairn_time;

/* What 01/02/2024 begins with. */
typedef enum cairn_date_order { CAIRN_ORDER_UNKNOWN, CAIRN_ORDER_DAY_FIRST, CAIRN_ORDER_MONTH_FIRST } cairn_date_order;

/* Returns false if the text is no time. */
bool cairn_time_parse(const char *text, size_t bytes, cairn_date_order order, cairn_time *time);

/* The same for a literal of a query, which may also be a year (2024), a month (2024-03) or 20240301,
 * or show its order by itself (31/01/2024). */
bool cairn_time_parse_literal(const char *text, size_t bytes, cairn_date_order order, cairn_time *time);

/* What one value tells about the order of its column. */
typedef enum cairn_time_spelling {
    CAIRN_TIME_CLEAR,       /* it needs no order */
    CAIRN_TIME_DAY_FIRST,   /* 31/01/2024 */
    CAIRN_TIME_MONTH_FIRST, /* 01/31/2024 */
    CAIRN_TIME_EITHER,      /* 01/02/2024 */
    CAIRN_TIME_SHORT_YEAR,  /* 31/01/24, which could begin with its year as well */
    CAIRN_TIME_NONE
} cairn_time_spelling;

cairn_time_spelling cairn_time_spelling_of(const char *text, size_t bytes);

static inline int cairn_time_compare(cairn_time a, cairn_time b)
{
    return a.seconds != b.seconds ? (a.seconds > b.seconds) - (a.seconds < b.seconds)
                                  : (a.nanoseconds > b.nanoseconds) - (a.nanoseconds < b.nanoseconds);
}

/* Bytes that memcmp puts in the order of time. */
#define CAIRN_TIME_KEY_BYTES 12
void cairn_time_key(cairn_time time, char key[CAIRN_TIME_KEY_BYTES]);

/* What the numbers of a column count: pandas' datetime64, or `units` of the CF conventions. */
typedef struct cairn_time_unit {
    int64_t tick;        /* in nanoseconds; 0: the numbers are no times */
    int64_t seconds;     /* of the epoch, since 1970 in the calendar, */
    int32_t nanoseconds; /* and the rest */
    int32_t year_days;   /* 360, 365 or 366 in the calendar of a model; 0: real years */
} cairn_time_unit;

/* units: "hours since 2024-01-01 06:00"; calendar: CF's name, or NULL. Returns false for anything
 * else, and for units without a fixed length (months). */
bool cairn_time_unit_parse(const char *units, const char *calendar, cairn_time_unit *unit);

/* Returns false if the count is no number or out of range. A day that the Gregorian calendar lacks,
 * such as 30 February, becomes the last instant of its month, which keeps it in order. */
bool cairn_time_of_count(const cairn_time_unit *unit, cairn_number count, cairn_time *time);

#endif
