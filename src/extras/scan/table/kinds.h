/* What a column holds, as far as samples of it show, and how its values are cleaned before use. */
#ifndef CAIRN_DATASET_TABLE_KINDS_H
#define CAIRN_DATASET_TABLE_KINDS_H

#include "extras/scan/table/csv.h"
#include "extras/scan/table/timestamp.h"

/* Counts of the values of a column that are not empty. */
typedef struct cairn_kinds {
    uint64_t numbers; /* and nan */
    uint64_t absent;  /* NA and the like, which are missing values unless the column holds texts */
    uint64_t texts;   /* all others */
    /* Of the texts: */
    uint64_t times[CAIRN_TIME_NONE]; /* by their spelling */
    uint64_t dates;                  /* those that look like dates, but cannot be read (date.h), */
    uint64_t mixed;                  /* and of these, those whose bytes are not in the order of time */
    uint64_t amounts;                /* amount.h, */
    uint64_t commas;                 /* and of these, decimals with a comma */
    uint64_t padded;                 /* those with a space at one end */
    /* Of the numbers with a point: those in which it may part thousands (1.500), and the others. */
    uint64_t grouped, dotted;
} cairn_kinds;

/* Plans are stored with these values. */
typedef enum cairn_holds {
    CAIRN_HOLDS_UNKNOWN,     /* the samples have no value of it */
    CAIRN_HOLDS_NUMBERS,     /* and nothing else */
    CAIRN_HOLDS_TEXTS,       /* more texts than numbers */
    CAIRN_HOLDS_BOTH,        /* a few texts among numbers */
    CAIRN_HOLDS_TIMES,       /* texts of which most are dates or times, */
    CAIRN_HOLDS_DAY_FIRST,   /* such as 31/01/2024, */
    CAIRN_HOLDS_MONTH_FIRST, /* or 01/31/2024 */
    CAIRN_HOLDS_AMBIGUOUS,   /* dates of an unknown order, which are therefore texts */
    CAIRN_HOLDS_TICKS,       /* numbers that count a unit of time (cairn_time_unit) */
    CAIRN_HOLDS_KINDS
} cairn_holds;

cairn_holds cairn_kinds_hold(const cairn_kinds *kinds);

/* Texts that are dates or times, whether they can be read or not. */
uint64_t cairn_kinds_dates(const cairn_kinds *kinds);

/* One of the first four: how the values are kept, whatever they mean. */
static inline cairn_holds cairn_holds_basic(cairn_holds holds)
{
    return holds == CAIRN_HOLDS_TICKS ? CAIRN_HOLDS_NUMBERS : holds > CAIRN_HOLDS_BOTH ? CAIRN_HOLDS_TEXTS : holds;
}

/* Its texts are read as times. */
static inline bool cairn_holds_times(cairn_holds holds)
{
    return holds >= CAIRN_HOLDS_TIMES && holds <= CAIRN_HOLDS_MONTH_FIRST;
}

static inline cairn_date_order cairn_holds_order(cairn_holds holds)
{
    return holds == CAIRN_HOLDS_DAY_FIRST     ? CAIRN_ORDER_DAY_FIRST
           : holds == CAIRN_HOLDS_MONTH_FIRST ? CAIRN_ORDER_MONTH_FIRST
                                              : CAIRN_ORDER_UNKNOWN;
}

/* NA in it is a missing value. Among texts it is Namibia, or sodium. */
static inline bool cairn_holds_absent(cairn_holds holds)
{
    return holds != CAIRN_HOLDS_UNKNOWN && holds != CAIRN_HOLDS_TEXTS;
}

/* Adds the whole rows behind the header to kinds[count]. *padded becomes true if nearly all values
 * of some column have a space at one end. CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status cairn_kinds_sample(const char *sample, size_t bytes, size_t data_start, bool whole,
                                                 char delimiter, uint32_t count, cairn_kinds *kinds, bool *padded);

/* NA, N/A, #N/A, <NA>, nan, NaT, null or \N in any case, or Python's None; spaces may be around. */
bool cairn_is_absent(cairn_field field);

/* The same, but false if it is empty. Most fields end with a digit, and need no more. */
static inline bool cairn_field_is_absent(cairn_field field)
{
    return field.bytes > 0 && (unsigned char)(field.text[field.bytes - 1] - '0') > 9 && cairn_is_absent(field);
}

/* Without spaces and tabs at its ends. */
cairn_field cairn_field_trim(cairn_field field);
bool cairn_same_when_trimmed(const char *a, const char *b);

enum { CAIRN_CLEAN_SPACES = 1, CAIRN_CLEAN_ABSENT = 2 };

/* The value that a field stands for: trimmed, or empty if it is absent, as `how` says. */
static inline cairn_field cairn_field_clean(cairn_field field, unsigned how)
{
    if ((how & CAIRN_CLEAN_SPACES) != 0) {
        field = cairn_field_trim(field);
    }
    if ((how & CAIRN_CLEAN_ABSENT) != 0 && cairn_field_is_absent(field)) {
        field.bytes = 0;
    }
    return field;
}

#endif
