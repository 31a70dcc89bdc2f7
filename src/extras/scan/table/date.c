#include "extras/scan/table/date.h"

#include <string.h>
#include <strings.h>

#define DATE_BYTES_MAX 40

/* Of the month whose name, or its beginning, is there; else 0. */
static size_t month_bytes(const char *text, size_t bytes)
{
    static const char months[] = "janfebmaraprmayjunjulaugsepoctnovdec";
    size_t letters = 0;

    while (letters < bytes && ((text[letters] | 0x20) >= 'a' && (text[letters] | 0x20) <= 'z')) {
        letters++;
    }
    for (size_t i = 0; i + 3 <= sizeof months && letters >= 3; i += 3) {
        if (strncasecmp(text, months + i, 3) == 0) {
            return letters;
        }
    }
    return 0;
}

/* 9:30 PM: so many bytes of it. */
static size_t half_day_bytes(const char *text, size_t bytes)
{
    const char *end = text + bytes;
    bool has = bytes > 3 && (end[-1] | 0x20) == 'm' && ((end[-2] | 0x20) == 'a' || (end[-2] | 0x20) == 'p') &&
               (end[-3] == ' ' || (end[-3] >= '0' && end[-3] <= '9'));

    return has ? 2 : 0;
}

/* The length of a leading "Mon ", or 0. */
static size_t weekday_bytes(const char *text, size_t bytes)
{
    static const char days[] = "MonTueWedThuFriSatSun";

    for (size_t i = 0; i + 3 <= sizeof days && bytes > 4; i += 3) {
        if (memcmp(text, days + i, 3) == 0 && (text[3] == ' ' || text[3] == ',')) {
            return 4 + (text[4] == ' ');
        }
    }
    return 0;
}

/* The length of a zone's name such as CET, or 0. */
static size_t zone_bytes(const char *text, size_t bytes)
{
    size_t capitals = 0;

    while (capitals < bytes && text[capitals] >= 'A' && text[capitals] <= 'Z') {
        capitals++;
    }
    return capitals == 3 || capitals == 4 ? capitals : 0;
}

/* The end of "Jan 2024". */
static bool ends_with_year(const char *text, size_t bytes)
{
    return bytes >= 8 && (text[bytes - 5] == ' ' || text[bytes - 5] == '-') &&
           (memcmp(text + bytes - 4, "19", 2) == 0 || memcmp(text + bytes - 4, "20", 2) == 0);
}

bool cairn_is_date(const char *text, size_t bytes)
{
    size_t digits = 0, marks = 0, colons = 0, months = 0;
    const size_t weekday = weekday_bytes(text, bytes);

    text += weekday;
    bytes -= weekday;
    bytes -= half_day_bytes(text, bytes);
    for (size_t i = 0; i < bytes && bytes <= DATE_BYTES_MAX; i++) {
        size_t month = months == 0 ? month_bytes(text + i, bytes - i) : 0;

        if (text[i] >= '0' && text[i] <= '9') {
            digits++;
        } else if (month > 0) {
            months++;
            i += month - 1;
        } else if (colons > 0 && zone_bytes(text + i, bytes - i) > 0) {
            i += zone_bytes(text + i, bytes - i) - 1;
        } else if (strchr("-/.:+, TZ", text[i]) != NULL && text[i] != '\0') {
            marks += text[i] == '-' || text[i] == '/' || text[i] == '.' || text[i] == ':';
            colons += text[i] == ':';
        } else {
            return false;
        }
    }
    return digits >= 3 && (marks >= 2 || colons > 0 || (months > 0 && (digits > 4 || ends_with_year(text, bytes)))) &&
           (text[0] > '9' || (text[0] >= '0' && text[0] <= '9'));
}

bool cairn_date_is_in_order(const char *text, size_t bytes)
{
    size_t run[3] = {0, 0, 0}, runs = 0; /* of digits: how long the first ones are */
    char behind[3] = {0, 0, 0};
    bool is_short = false, has_month = false;

    for (size_t i = 0, digits = 0; i < bytes; i += (digits > 0 ? digits : 1)) {
        for (digits = 0; i + digits < bytes && text[i + digits] >= '0' && text[i + digits] <= '9';) {
            digits++;
        }
        if (digits == 0) {
            has_month = has_month || month_bytes(text + i, bytes - i) > 0;
            continue;
        }
        bool is_fraction = runs > 2 && text[i - 1] == '.';
        is_short = is_short || (digits == 1 && !is_fraction);
        if (runs < 3) {
            run[runs] = digits;
            behind[runs] = i + digits < bytes ? text[i + digits] : '\0';
        }
        runs++;
    }
    if (behind[0] == '.' && (behind[1] != '.' || behind[2] == '.' || run[0] > 2 || run[1] > 2 ||
                             (run[2] != 4 && run[0] + run[1] + run[2] != 6))) {
        return true; /* 1.10.2 and 10.0.0.1 are no dates */
    }
    return !is_short && !has_month && half_day_bytes(text, bytes) == 0 && (run[0] >= 4 || behind[0] == ':');
}
