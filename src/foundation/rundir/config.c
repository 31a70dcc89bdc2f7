#include "foundation/rundir/config.h"

#include "foundation/base/duration.h"
#include "foundation/base/invariant.h"
#include "foundation/base/parse.h"
#include "foundation/scheduler/scheduler.h"

#include <float.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

typedef struct definition {
    const char *name;
    const char *expected; /* NULL: cairn_config_check does not check it */
    double min, max;
    unsigned step; /* between valid integers; 0: fractions are valid too */
    bool has_times;
    bool forwarded;
} definition;

static const definition definitions[] = {
#define TEXT                              NULL, 0, 0, 0, false
#define TIMES                             NULL, 0, 0, 0, true
#define TIME(min, max, expected)          expected, min, max, 0, true
#define REAL(min, max, expected)          expected, min, max, 0, false
#define INTEGER(min, max, step, expected) expected, min, max, step, false
#define SETTING(id, name, type, help)     [id] = {name, type, true},
#define INTERNAL(id, name, type, help)    [id] = {name, type, true},
#define CLIENT(id, name, type, help)      [id] = {name, type, false},
#include "foundation/rundir/config.def"
};

const char *cairn_config_name(cairn_config variable)
{
    return definitions[variable].name;
}

bool cairn_config_is_forwarded(cairn_config variable)
{
    return definitions[variable].forwarded;
}

const char *cairn_config_text(cairn_config variable)
{
    return getenv(definitions[variable].name);
}

bool cairn_config_is_set(cairn_config variable)
{
    return cairn_config_text(variable) != NULL;
}

bool cairn_config_equals(cairn_config variable, const char *value)
{
    const char *text = cairn_config_text(variable);

    return text != NULL && strcmp(text, value) == 0;
}

bool cairn_config_flag(cairn_config variable)
{
    return cairn_config_is_set(variable) && !cairn_config_equals(variable, "") && !cairn_config_equals(variable, "0");
}

static bool is_on_step(const definition *d, double number)
{
    return d->step == 0 || ((double)(uint64_t)number == number && (uint64_t)(number - d->min) % d->step == 0);
}

cairn_status cairn_config_read(cairn_config variable, double *value, cairn_error *error)
{
    const definition *d = &definitions[variable];
    const char *text = getenv(d->name);
    double number;

    if (text == NULL) {
        return CAIRN_OK;
    }
    if (!(d->has_times ? cairn_parse_duration : cairn_parse_real)(text, d->min, d->max, &number) ||
        !is_on_step(d, number)) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: not %s: %s", d->name,
                          d->expected != NULL ? d->expected : "a number", text);
    }
    *value = number;
    return CAIRN_OK;
}

double cairn_config_number(cairn_config variable, double fallback)
{
    (void)cairn_config_read(variable, &fallback, NULL);
    return fallback;
}

cairn_status cairn_config_check(cairn_error *error)
{
    for (cairn_config variable = 0; variable < CONFIG_COUNT; variable++) {
        const bool has_effect = variable != CONFIG_TRACE_SIZE || cairn_config_flag(CONFIG_TRACE);
        double value;

        if (definitions[variable].expected != NULL && has_effect &&
            cairn_config_read(variable, &value, error) != CAIRN_OK) {
            return CAIRN_E_INVALID;
        }
    }
    return CAIRN_OK;
}

void cairn_config_set(cairn_config variable, const char *value)
{
    const char *name = definitions[variable].name;

    (void)(value != NULL ? setenv(name, value, 1) : unsetenv(name));
}

void cairn_config_set_number(cairn_config variable, uint64_t value)
{
    char text[24];

    (void)snprintf(text, sizeof text, "%" PRIu64, value);
    cairn_config_set(variable, text);
}

void cairn_config_set_default(cairn_config variable, const char *value)
{
    (void)setenv(definitions[variable].name, value, 0);
}

double cairn_config_end_time(void)
{
    double of_job = 0;

    (void)cairn_parse_real(cairn_scheduler_getenv(SCHEDULER_END_TIME), 0, 1e12, &of_job);
    return cairn_config_number(CONFIG_END_TIME, of_job);
}

void cairn_choose_checks(void)
{
    cairn_cores_are_checked = cairn_cores_are_checked || cairn_config_equals(CONFIG_CHECK, "1");
}

bool cairn_copies_kind(const char *text, uint32_t *group_size)
{
    *group_size = strcmp(text, "xor") == 0 ? CAIRN_COPIES_GROUP : 0;
    return *group_size > 0 || strcmp(text, "partner") == 0 ||
           (cairn_take_text(&text, "xor=") && cairn_take_u32(&text, group_size) && *text == '\0' && *group_size >= 2 &&
            *group_size <= CAIRN_COPIES_GROUP_MAX);
}

cairn_watched cairn_watch_parse(const char *list)
{
    cairn_watched watched = {0};

    do {
        if (cairn_take_text(&list, "mpi")) {
            watched.mpi = watched.deadlock = true;
        } else if (cairn_take_text(&list, "deadlock")) {
            watched.deadlock = true;
        } else if (cairn_take_text(&list, "keys")) {
            watched.keys = true;
        } else {
            return (cairn_watched){0};
        }
    } while (cairn_take_text(&list, ","));
    return *list == '\0' && watched.deadlock ? watched : (cairn_watched){0};
}
