/* Dates and times: see timestamp.h for the spellings. */
#include "extras/scan/table/timestamp.h"

#include <math.h>
#include <strings.h>

enum { DAY = 86400, BILLION = 1000000000, TEXT_BYTES_MAX = 48 };

/* ---------------------------------------------------------------- calendars */

typedef struct civil {
    int64_t year;
    int month, day;
    int64_t seconds; /* of the day, in UTC: a zone can take them out of 0..86399 */
    int32_t nanoseconds;
    bool has_date;
} civil;

static const int days_before[13] = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365};

static int64_t floor_divide(int64_t a, int64_t b)
{
    return a / b - (a % b < 0);
}

static bool is_leap(int64_t year)
{
    return year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
}

/* Days of a year before the month, which may be 13. */
static int month_start(int month, bool leap)
{
    return days_before[month - 1] + (leap && month > 2);
}

static int month_days(int64_t year, int month)
{
    return month_start(month + 1, is_leap(year)) - month_start(month, is_leap(year));
}

/* Since 1970-01-01, as in the next function. */
static int64_t gregorian_days(int64_t year, int month, int day)
{
    int64_t past = year - 1;
    int64_t leap_days = floor_divide(past, 4) - floor_divide(past, 100) + floor_divide(past, 400);

    return past * 365 + leap_days + month_start(month, is_leap(year)) + day - 1 - 719162;
}

static int64_t julian_days(int64_t year, int month, int day)
{
    return (year - 1) * 365 + floor_divide(year - 1, 4) + month_start(month, year % 4 == 0) + day - 1 - 719164;
}

static int model_month_start(int month, int year_days)
{
    return year_days == 360 ? (month - 1) * 30 : month_start(month, year_days == 366);
}

/* ---------------------------------------------------------------- text */

typedef struct cursor {
    const char *at, *end;
} cursor;

static bool take(cursor *c, char byte)
{
    bool is_next = c->at != c->end && *c->at == byte;

    c->at += is_next;
    return is_next;
}

static bool take_word(cursor *c, const char *word)
{
    size_t bytes = strlen(word);
    bool is_next = (size_t)(c->end - c->at) >= bytes && strncasecmp(c->at, word, bytes) == 0;

    c->at += is_next ? bytes : 0;
    return is_next;
}

static void skip_spaces(cursor *c)
{
    while (take(c, ' ')) {
    }
}

static bool at_digit(const cursor *c)
{
    return c->at != c->end && *c->at >= '0' && *c->at <= '9';
}

/* Takes up to `most` digits, and returns how many there were. */
static int take_digits(cursor *c, int most, int *value)
{
    int count = 0;

    for (*value = 0; count < most && at_digit(c); count++) {
        *value = *value * 10 + (*c->at++ - '0');
    }
    return count;
}

/* An English name, or its first three letters. */
static bool take_month(cursor *c, int *month)
{
    static const char *const names[] = {"january", "february", "march",     "april",   "may",      "june",
                                        "july",    "august",   "september", "october", "november", "december"};

    for (int i = 0; i < 12 && c->end - c->at >= 3 && *c->at > '9'; i++) {
        if ((*c->at | 0x20) == names[i][0] && strncasecmp(c->at, names[i], 3) == 0) {
            c->at += take_word(c, names[i]) ? 0 : 3;
            *month = i + 1;
            return true;
        }
    }
    return false;
}

/* The three parts of a date as they are written. A named month has 0 digits. */
typedef struct date_parts {
    int value[3], digits[3];
    char mark; /* between the first two */
} date_parts;

static bool take_part(cursor *c, date_parts *p, int i)
{
    p->digits[i] = take_digits(c, 4, &p->value[i]);
    return p->digits[i] > 0 || (i < 2 && take_month(c, &p->value[i]));
}

static bool take_parts(cursor *c, date_parts *p)
{
    if (!take_part(c, p, 0) || c->at == c->end) {
        return false;
    }
    p->mark = *c->at++;
    if ((p->mark != '-' && p->mark != '/' && p->mark != '.' && p->mark != ' ') || !take_part(c, p, 1)) {
        return false;
    }
    if (p->mark == ' ') {
        (void)take(c, ',');
    }
    bool is_named = p->digits[0] == 0 || p->digits[1] == 0;

    return (p->mark != ' ' || is_named) && take(c, p->mark) && take_part(c, p, 2);
}

/* Years of two digits are 1969 to 2068, as in POSIX. 1.2.10 is a version and no date. */
static bool arrange(const date_parts *p, cairn_date_order order, civil *date)
{
    const int *value = p->value;
    bool is_named = p->digits[0] == 0 || p->digits[1] == 0;

    if (p->digits[0] == 4) {
        *date = (civil){.year = value[0], .month = value[1], .day = value[2]};
        return p->digits[1] <= 2 && p->digits[2] <= 2;
    }
    bool is_short =
        p->digits[2] == 2 && order != CAIRN_ORDER_UNKNOWN && (p->mark != '.' || p->digits[0] + p->digits[1] == 4);
    bool month_first = is_named ? p->digits[0] == 0 : order == CAIRN_ORDER_MONTH_FIRST;

    *date = (civil){.year = value[2], .month = value[!month_first], .day = value[month_first]};
    if (is_short) {
        date->year += value[2] < 69 ? 2000 : 1900;
    }
    return (p->digits[2] == 4 || is_short) && p->digits[0] <= 2 && p->digits[1] <= 2 &&
           p->digits[0] + p->digits[1] > 0 && (is_named || p->mark == '.' || order != CAIRN_ORDER_UNKNOWN);
}

static void take_fraction(cursor *c, int32_t *nanoseconds)
{
    int value;
    int digits = take_digits(c, 9, &value);

    for (*nanoseconds = value; digits < 9; digits++) {
        *nanoseconds *= 10;
    }
    while (at_digit(c)) {
        c->at++;
    }
}

/* least: digits of a minute or a second. Without a date hours may exceed 24, as in a duration. */
static bool take_clock(cursor *c, int least, civil *time)
{
    int hour;
    int minute = 0;
    int second = 0;

    if (take_digits(c, 2, &hour) == 0 || (take(c, ':') ? take_digits(c, 2, &minute) < least : !time->has_date)) {
        return false;
    }
    if (take(c, ':')) {
        if (take_digits(c, 2, &second) < least) {
            return false;
        }
        if (take(c, '.') || take(c, ',')) {
            take_fraction(c, &time->nanoseconds);
        }
    }
    skip_spaces(c);
    if (c->at != c->end && hour >= 1 && hour <= 12) {
        hour = take_word(c, "pm") ? hour % 12 + 12 : take_word(c, "am") ? hour % 12 : hour;
    }
    time->seconds = hour * 3600 + minute * 60 + second;
    return minute < 60 && second <= 60 && (time->seconds <= DAY || !time->has_date);
}

static bool take_zone(cursor *c, civil *time)
{
    int hour;
    int minute = 0;

    skip_spaces(c);
    if (c->at == c->end || take_word(c, "z")) {
        return true;
    }
    bool is_named = take_word(c, "utc") || take_word(c, "gmt");
    bool is_west = take(c, '-');

    if (!is_west && !take(c, '+')) {
        return is_named;
    }
    if (take_digits(c, 2, &hour) == 0 || ((take(c, ':') || at_digit(c)) && take_digits(c, 2, &minute) != 2)) {
        return false;
    }
    time->seconds += (is_west ? 60 : -60) * (hour * 60 + minute);
    return hour <= 14 && minute < 60;
}

/* Everything behind a date. */
static bool take_rest(cursor *c, int least, civil *time)
{
    time->has_date = true;
    (void)take(c, ',');
    if (take(c, 'T') || take(c, 't') || take(c, ' ') || take(c, '_')) {
        skip_spaces(c);
        if (at_digit(c) ? !take_clock(c, least, time) || !take_zone(c, time) : !take_zone(c, time)) {
            return false;
        }
    } else {
        (void)take(c, 'Z');
    }
    return c->at == c->end && time->month >= 1 && time->month <= 12 && time->day >= 1;
}

/* 20240131T093015, or without seconds. */
static bool take_basic(cursor *c, civil *time)
{
    int year;
    int hour;
    int minute;
    int second;

    if (take_digits(c, 4, &year) != 4 || take_digits(c, 2, &time->month) != 2 || take_digits(c, 2, &time->day) != 2 ||
        !take(c, 'T') || take_digits(c, 2, &hour) != 2 || take_digits(c, 2, &minute) != 2 ||
        take_digits(c, 2, &second) == 1) {
        return false;
    }
    if (take(c, '.')) {
        take_fraction(c, &time->nanoseconds);
    }
    time->year = year;
    time->seconds = hour * 3600 + minute * 60 + second;
    return hour < 24 && minute < 60 && second <= 60 && take_zone(c, time) && c->at == c->end && take_rest(c, 2, time);
}

static bool take_weekday(cursor *c)
{
    static const char *const names[] = {"monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"};

    for (int i = 0; i < 7 && c->end - c->at > 10 && *c->at > '9'; i++) {
        if ((*c->at | 0x20) == names[i][0] && strncasecmp(c->at, names[i], 3) == 0) {
            c->at += take_word(c, names[i]) ? 0 : 3;
            (void)take(c, ',');
            skip_spaces(c);
            return true;
        }
    }
    return false;
}

/* What ctime(3) and date(1) print behind the weekday: Jan 31 09:30:15 UTC 2024. */
static bool take_ctime(cursor *c, civil *time)
{
    int year;

    if (!take_month(c, &time->month)) {
        return false;
    }
    skip_spaces(c);
    if (take_digits(c, 2, &time->day) == 0 || !take(c, ' ') || !take_clock(c, 2, time) ||
        (!at_digit(c) && !take_zone(c, time))) {
        return false;
    }
    skip_spaces(c);
    bool has_year = take_digits(c, 4, &year) == 4;

    time->year = year;
    return has_year && c->at == c->end && take_rest(c, 2, time);
}

/* All of the text: a date, and perhaps a time. */
static bool take_date(cursor c, cairn_date_order order, civil *time)
{
    const bool has_weekday = take_weekday(&c);
    cursor again = c;
    date_parts parts;

    if (take_parts(&c, &parts) && arrange(&parts, order, time)) {
        return take_rest(&c, 2, time);
    }
    *time = (civil){0};
    return has_weekday ? take_ctime(&again, time) : take_basic(&again, time);
}

static cursor without_spaces(const char *text, size_t bytes)
{
    cursor c = {text, text + bytes};

    skip_spaces(&c);
    while (c.end != c.at && c.end[-1] == ' ') {
        c.end--;
    }
    return c;
}

bool cairn_time_parse(const char *text, size_t bytes, cairn_date_order order, cairn_time *time)
{
    cursor c = without_spaces(text, bytes);
    civil found = {0};

    if (c.end - c.at < 4 || c.end - c.at > TEXT_BYTES_MAX) {
        return false;
    }
    if (c.at[1] == ':' || c.at[2] == ':') {
        if (!take_clock(&c, 2, &found) || c.at != c.end) {
            return false;
        }
    } else if (take_date(c, order, &found) && found.day <= month_days(found.year, found.month)) {
        found.seconds += gregorian_days(found.year, found.month, found.day) * DAY;
    } else {
        return false;
    }
    *time = (cairn_time){found.seconds, found.nanoseconds, found.has_date};
    return true;
}

cairn_time_spelling cairn_time_spelling_of(const char *text, size_t bytes)
{
    if (bytes < 4) {
        return CAIRN_TIME_NONE;
    }
    cursor c = without_spaces(text, bytes);
    date_parts parts;
    cairn_time time;

    if (cairn_time_parse(text, bytes, CAIRN_ORDER_UNKNOWN, &time)) {
        return CAIRN_TIME_CLEAR;
    }
    if (bytes < 6 || !take_parts(&c, &parts)) {
        return CAIRN_TIME_NONE;
    }
    bool day_first = cairn_time_parse(text, bytes, CAIRN_ORDER_DAY_FIRST, &time);
    bool month_first = cairn_time_parse(text, bytes, CAIRN_ORDER_MONTH_FIRST, &time);

    if (!day_first && !month_first) {
        return CAIRN_TIME_NONE;
    }
    if (parts.digits[2] == 2) {
        return CAIRN_TIME_SHORT_YEAR;
    }
    return day_first && month_first ? CAIRN_TIME_EITHER : day_first ? CAIRN_TIME_DAY_FIRST : CAIRN_TIME_MONTH_FIRST;
}

bool cairn_time_parse_literal(const char *text, size_t bytes, cairn_date_order order, cairn_time *time)
{
    cursor c = without_spaces(text, bytes);
    int year;
    int month = 1;
    int day = 1;

    if (cairn_time_parse(text, bytes, order, time)) {
        return true;
    }
    cairn_time_spelling spelling = cairn_time_spelling_of(text, bytes);

    if (spelling == CAIRN_TIME_DAY_FIRST || spelling == CAIRN_TIME_MONTH_FIRST) {
        order = spelling == CAIRN_TIME_DAY_FIRST ? CAIRN_ORDER_DAY_FIRST : CAIRN_ORDER_MONTH_FIRST;
        return cairn_time_parse(text, bytes, order, time);
    }
    if (take_digits(&c, 4, &year) != 4) {
        return false;
    }
    if (take(&c, '-') || take(&c, '/')) {
        (void)take_digits(&c, 2, &month);
    } else if (c.end - c.at == 4) {
        (void)take_digits(&c, 2, &month);
        (void)take_digits(&c, 2, &day);
    }
    if (c.at != c.end || month < 1 || month > 12 || day < 1 || day > month_days(year, month)) {
        return false;
    }
    *time = (cairn_time){gregorian_days(year, month, day) * DAY, 0, true};
    return true;
}

void cairn_time_key(cairn_time time, char key[CAIRN_TIME_KEY_BYTES])
{
    uint64_t seconds = (uint64_t)time.seconds ^ UINT64_C(1) << 63;

    for (int i = 0; i < 8; i++) {
        key[i] = (char)(seconds >> (56 - 8 * i));
    }
    for (int i = 0; i < 4; i++) {
        key[8 + i] = (char)(time.nanoseconds >> (24 - 8 * i));
    }
}

/* ---------------------------------------------------------------- counted units */

/* In nanoseconds; 0: it is no unit of time. */
static int64_t take_tick(cursor *c)
{
    static const struct {
        const char *name, *brief, *symbol;
        int64_t tick;
    } units[] = {{"nanosecond", "nsec", "ns", 1},
                 {"microsecond", "usec", "us", 1000},
                 {"millisecond", "msec", "ms", 1000000},
                 {"second", "sec", "s", BILLION},
                 {"minute", "min", "min", INT64_C(60) * BILLION},
                 {"hour", "hr", "h", INT64_C(3600) * BILLION},
                 {"day", "day", "d", (int64_t)DAY * BILLION},
                 {"week", "week", "week", INT64_C(7) * DAY * BILLION}};

    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        if (take_word(c, units[i].name) || take_word(c, units[i].brief) || take_word(c, units[i].symbol)) {
            (void)take_word(c, "s");
            return units[i].tick;
        }
    }
    return 0;
}

static bool is_either(const char *name, const char *one, const char *other)
{
    return strcasecmp(name, one) == 0 || strcasecmp(name, other) == 0;
}

/* The standard calendar is the Julian one before 15 October 1582. */
static bool find_epoch_days(const civil *epoch, const char *calendar, cairn_time_unit *unit, int64_t *days)
{
    bool is_standard = is_either(calendar, "standard", "gregorian");

    unit->year_days = is_either(calendar, "365_day", "noleap")     ? 365
                      : is_either(calendar, "366_day", "all_leap") ? 366
                      : strcasecmp(calendar, "360_day") == 0       ? 360
                                                                   : 0;
    *days = gregorian_days(epoch->year, epoch->month, epoch->day);
    if (unit->year_days != 0) {
        *days = (epoch->year - 1970) * unit->year_days + model_month_start(epoch->month, unit->year_days);
        *days += epoch->day - 1;
    } else if (is_standard && *days < gregorian_days(1582, 10, 15)) {
        *days = julian_days(epoch->year, epoch->month, epoch->day);
    }
    return is_standard || unit->year_days != 0 || strcasecmp(calendar, "proleptic_gregorian") == 0;
}

bool cairn_time_unit_parse(const char *units, const char *calendar, cairn_time_unit *unit)
{
    cursor c = without_spaces(units, strlen(units));
    cairn_time_unit found = {.tick = take_tick(&c)};
    date_parts parts;
    int64_t days;

    skip_spaces(&c);
    if (found.tick == 0 || !take_word(&c, "since")) {
        return false;
    }
    skip_spaces(&c);
    if (!take_parts(&c, &parts) || parts.digits[2] > 2) {
        return false;
    }
    civil epoch = {.year = parts.value[0], .month = parts.value[1], .day = parts.value[2]};

    if (!take_rest(&c, 1, &epoch) || epoch.day > 31 ||
        !find_epoch_days(&epoch, calendar == NULL ? "standard" : calendar, &found, &days)) {
        return false;
    }
    found.seconds = days * DAY + epoch.seconds;
    found.nanoseconds = epoch.nanoseconds;
    *unit = found;
    return true;
}

/* A fraction of a day cannot say 01:00 exactly. So counts of minutes and longer units are rounded
 * to milliseconds, and inexact counts of seconds to microseconds. */
static cairn_i128 nanoseconds_of(int64_t tick, cairn_number count)
{
    const int64_t step = tick > BILLION ? 1000000 : tick == BILLION && count.kind == CAIRN_NUMBER_WIDE ? 1000 : 1;
    cairn_i128 exact;

    if (count.kind == CAIRN_NUMBER_FIXED) {
        exact = (cairn_i128)count.fixed * tick / CAIRN_FIXED_ONE;
    } else {
        double whole = trunc(count.wide);

        exact = ((cairn_i128)whole + count.fixed) * tick + llround((count.wide - whole) * (double)tick);
    }
    return step == 1 ? exact : (exact + (exact < 0 ? -step : step) / 2) / step * step;
}

/* From the calendar of a model to the Gregorian date of the same name. */
static void leave_model(int year_days, cairn_time *time)
{
    int64_t days = floor_divide(time->seconds, DAY);
    int64_t years = floor_divide(days, year_days);
    int of_year = (int)(days - years * year_days);
    int month = 12;

    while (model_month_start(month, year_days) > of_year) {
        month--;
    }
    int day = of_year - model_month_start(month, year_days) + 1;
    int last = month_days(1970 + years, month);

    time->seconds -= days * DAY;
    if (day > last) {
        *time = (cairn_time){DAY - 1, BILLION - 1, true};
        day = last;
    }
    time->seconds += gregorian_days(1970 + years, month, day) * DAY;
}

bool cairn_time_of_count(const cairn_time_unit *unit, cairn_number count, cairn_time *time)
{
    if (count.kind == CAIRN_NUMBER_NONE ||
        (count.kind == CAIRN_NUMBER_WIDE && fabs(count.wide) * (double)unit->tick > 1e26)) {
        return false;
    }
    cairn_i128 since = nanoseconds_of(unit->tick, count) + unit->nanoseconds;
    int32_t rest = (int32_t)(since % BILLION);

    *time = (cairn_time){unit->seconds + (int64_t)(since / BILLION) - (rest < 0), rest + (rest < 0) * BILLION, true};
    if (unit->year_days != 0) {
        leave_model(unit->year_days, time);
    }
    return true;
}
