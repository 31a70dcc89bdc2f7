/* The options of all who read text, as rows of what they take; cairn_text_option (dialect.h) takes
 * them. */
#ifndef CAIRN_DATASET_TABLE_TEXT_ROWS_H
#define CAIRN_DATASET_TABLE_TEXT_ROWS_H

#include "usage/usage.h"

/* id: what getopt_long returns for each. */
#define CAIRN_TEXT_ROWS(id)                                                                                            \
    USAGE_OPTION("encoding", 0, id, "NAME", USAGE_TEXT,                                                                \
                 "what is not UTF-8 is in this encoding, such as windows-1252 ('iconv -l' lists them); default: its "  \
                 "bytes are kept"),                                                                                    \
        USAGE_CHOICE("quotes", 0, id, "WHICH", "rfc4180 none backslash spaced",                                        \
                     "rfc4180; none: they are text; backslash: in quotes \\\" is a quote; spaced: blanks may "         \
                     "stand around them. Default: found in the files"),                                                \
        USAGE_CHOICE("decimal", 0, id, "WHICH", "point comma", "point (default); comma: 1.234,5 is 1234.5"),           \
        USAGE_OPTION("thousands", 0, id, "C", USAGE_TEXT,                                                              \
                     "numbers have this between groups of digits: comma, point, space or apostrophe"),                 \
        USAGE_OPTION(                                                                                                  \
            "comment", 0, id, "C", USAGE_TEXT,                                                                         \
            "leave out lines that begin with this character; none: a row that begins with # is data, and no warning"), \
        USAGE_OPTION("missing", 0, id, "WORDS", USAGE_TEXT,                                                            \
                     "these values are missing in every column, comma between, such as -999,NA; NA and nan always "    \
                     "are among numbers and times"),                                                                   \
        USAGE_CHOICE("spaces", 0, id, "WHICH", "trim keep",                                                            \
                     "spaces around values; default: trim if a column has them throughout"),                           \
        USAGE_CHOICE(                                                                                                  \
            "dates", 0, id, "WHICH", "day-first month-first",                                                          \
            "what 01/02/2024 and 01/02/24 begin with; default: found in the files, if a day above 12 shows it"),       \
        USAGE_OPTION("skip", 0, id, "N", USAGE_TEXT,                                                                   \
                     "leave out the first N lines of each file; default: titles above the header, which are named")

#endif
