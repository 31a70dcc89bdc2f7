#include "foundation/base/duration.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"

#include <math.h>
#include <stdio.h>

static const struct {
    const char *name;
    double seconds;
} units[] = {{"d", 86400}, {"h", 3600}, {"m", 60}, {"s", 1}};

static bool begins_number(char c)
{
    return (c >= '0' && c <= '9') || c == '.';
}

static bool take_with_units(const char **at, double *seconds)
{
    const char *end = *at;
    double sum = 0;

    for (size_t i = 0; end != NULL && i < CAIRN_COUNT_OF(units); i++) {
        const char *next = end;
        double number;

        if (begins_number(*next) && cairn_take_real(&next, &number) && cairn_take_text(&next, units[i].name)) {
            sum += number * units[i].seconds;
            end = next;
        }
    }
    if (end == *at) {
        return false;
    }
    *at = end;
    *seconds = sum;
    return true;
}

bool cairn_take_duration(const char **at, double *seconds)
{
    return take_with_units(at, seconds) || cairn_take_real(at, seconds);
}

bool cairn_parse_duration(const char *text, double min, double max, double *seconds)
{
    double number;

    if (!cairn_take_duration(&text, &number) || *text != '\0' || !isfinite(number) || number < min || number > max) {
        return false;
    }
    *seconds = number;
    return true;
}

const char *cairn_format_duration(char text[CAIRN_DURATION_BYTES], double seconds)
{
    static const char *const names[CAIRN_COUNT_OF(units)] = {"d", "h", "min", "s"};
    const double bounded = seconds > 1e12 ? 1e12 : seconds > 0 ? seconds : 0;

    for (size_t i = 0; i + 1 < CAIRN_COUNT_OF(units); i++) {
        const uint64_t lesser = (uint64_t)((2 * bounded / units[i + 1].seconds) + 1) / 2; /* rounded */
        const uint64_t ratio = (uint64_t)(units[i].seconds / units[i + 1].seconds);

        if (lesser >= ratio) {
            (void)snprintf(text, CAIRN_DURATION_BYTES, lesser % ratio > 0 ? "%u %s %u %s" : "%u %s",
                           (unsigned)(lesser / ratio), names[i], (unsigned)(lesser % ratio), names[i + 1]);
            return text;
        }
    }
    if (bounded > 0 && bounded < 0.995) {
        (void)snprintf(text, CAIRN_DURATION_BYTES, "%.*f ms", bounded < 0.00995, bounded * 1000);
    } else {
        (void)snprintf(text, CAIRN_DURATION_BYTES, "%.*f s", bounded > 0 && bounded < 9.95, bounded);
    }
    return text;
}
