#include "rundir/environment_number.h"

#include "base/plain_number.h"
#include "rundir/environment.h"

#include <stdlib.h>
#include <string.h>

typedef struct variable {
    const char *name;
    double least, most;
    unsigned step;       /* between the integers that are valid; 0: fractions are valid too */
    const char *choices; /* for the error message; NULL: it states the range */
} variable;

static const variable variables[] = {
    {CAIRN_ENV_ELECTION, 0.02, 60.0, 0, NULL},          {CAIRN_ENV_LEASES, 0.0, 1.0, 1, "0 or 1"},
    {CAIRN_ENV_LOST_AFTER, 0.05, 86400.0, 0, NULL},     {CAIRN_ENV_LOG_SEGMENT, 262144.0, 1073741824.0, 0, NULL},
    {CAIRN_ENV_IMAGE_AFTER, 0.0, 1e15, 0, NULL},        {CAIRN_ENV_SHIP, 0.001, 60.0, 0, NULL},
    {CAIRN_ENV_ACCEPTORS, 1.0, 7.0, 2, "1, 3, 5 or 7"}, {CAIRN_ENV_SPAWNS, 0.0, 1e6, 1, "an integer from 0 to 1000000"},
};

static bool parse(const variable *v, const char *text, double *value)
{
    if (!cairn_plain_number_in(text, v->least, v->most, value)) {
        return false;
    }
    uint64_t offset = (uint64_t)(*value - v->least);
    return v->step == 0 || (v->least + (double)offset == *value && offset % v->step == 0);
}

double cairn_environment_number(const char *name, double fallback)
{
    const char *text = getenv(name);

    for (size_t i = 0; i < sizeof variables / sizeof variables[0] && text != NULL; i++) {
        double value = 0.0;

        if (strcmp(variables[i].name, name) == 0 && parse(&variables[i], text, &value)) {
            return value;
        }
    }
    return fallback;
}

cairn_status cairn_environment_check_numbers(cairn_error *error)
{
    for (size_t i = 0; i < sizeof variables / sizeof variables[0]; i++) {
        const variable *v = &variables[i];
        const char *text = getenv(v->name);
        double value = 0.0;

        if (text == NULL || parse(v, text, &value)) {
            continue;
        }
        return v->choices != NULL ? cairn_fail(error, CAIRN_E_INVALID, "%s: %s, not %s", v->name, v->choices, text)
                                  : cairn_fail(error, CAIRN_E_INVALID, "%s: not a number from %g to %g: %s", v->name,
                                               v->least, v->most, text);
    }
    return CAIRN_OK;
}
