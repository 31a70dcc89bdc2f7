/* Hydra's options for output. Their patterns have "%r" for the rank, "%h" for its host, "%p" for
 * that host's number, and "%g" for the job's. */
#include "command/supervisor/translation/parts.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/rundir/steps/allocations.h"

#include <unistd.h>

#define ALL_RANKS UINT32_MAX

typedef struct expander {
    cairn_translation *t;
    cairn_strings hosts; /* in the order of their first ranks */
} expander;

static bool has_letter(const char *pattern, const char *letters)
{
    for (const char *at = pattern; (at = strchr(at, '%')) != NULL && at[1] != '\0'; at += 2) {
        if (strchr(letters, at[1]) != NULL) {
            return true;
        }
    }
    return false;
}

static bool differs_by_host(const expander *e, const char *pattern)
{
    return e->hosts.count > 1 && has_letter(pattern, "hp");
}

static cairn_status refuse(const cairn_call_option *option, const char *when, cairn_error *error)
{
    return cairn_fail(error, CAIRN_E_INVALID, "%s %s is not supported under Cairn%s", option->name, option->values[0],
                      when);
}

static cairn_status check(const cairn_call_option *option, cairn_error *error)
{
    for (const char *at = option != NULL ? option->values[0] : NULL; at != NULL && (at = strchr(at, '%')) != NULL;
         at += 2) {
        if (at[1] == '\0' || strchr("rhpg%", at[1]) == NULL) {
            return refuse(option, ": a pattern may have %r, %h, %p, %g and %%", error);
        }
    }
    return CAIRN_OK;
}

/* Adds a field to a rank's task. For ALL_RANKS it is a pattern of cairn_stream_options, in the
 * first task. `directory` precedes it, unless that is NULL. */
static void add_field(const expander *e, uint32_t rank, cairn_task_field field, const char *directory,
                      const char *pattern)
{
    cairn_step_task *const task = &e->t->survey.tasks[rank == ALL_RANKS ? 0 : rank];
    const char *const host = cairn_task_get(task, TASK_NODE);
    const size_t percents = rank == ALL_RANKS ? 2 : 1;
    cairn_pack text = {0};

    cairn_pack_u8(&text, (uint8_t)field);
    for (const char *at = directory; at != NULL && *at != '\0'; at++) {
        cairn_pack_bytes(&text, *at == '%' ? "%%" : at, *at == '%' ? percents : 1);
    }
    cairn_pack_bytes(&text, "/", directory != NULL);
    for (const char *at = pattern; *at != '\0'; at++) {
        if (*at != '%') {
            cairn_pack_u8(&text, (uint8_t)*at);
        } else if (*++at == '%') {
            cairn_pack_bytes(&text, "%%", percents);
        } else if (*at == 'h') {
            cairn_pack_printf(&text, "%s", host);
        } else if (*at == 'p') {
            cairn_pack_printf(&text, "%zu", cairn_host_index(&e->hosts, host));
        } else if (*at == 'r' && rank == ALL_RANKS && e->t->survey.count > 1) {
            cairn_pack_printf(&text, "%%t");
        } else {
            cairn_pack_printf(&text, "%u", *at == 'r' && rank != ALL_RANKS ? rank : 0);
        }
    }
    cairn_strings_take(task, &text);
}

/* The files belong to the launcher, so a relative path begins in its directory. */
static cairn_status add_files(const expander *e, cairn_option_role role, cairn_error *error)
{
    const cairn_translation *const t = e->t;
    const cairn_call_option *const option = cairn_call_find(&t->call, role, CAIRN_ANY_PROGRAM);
    const cairn_task_field own = role == OPTION_OUTPUT ? TASK_OWN_OUTPUT : TASK_OWN_ERRORS;
    char outside[CAIRN_PATH_BYTES];

    if (option == NULL) {
        return CAIRN_OK;
    }
    const char *const pattern = option->values[0];
    const char *const directory = pattern[0] != '/' ? t->request->workdir : NULL;

    if (cairn_call_find(&t->call, OPTION_LABEL, CAIRN_ANY_PROGRAM) != NULL &&
        (differs_by_host(e, pattern) || (has_letter(pattern, "r") && t->survey.count > 1))) {
        return refuse(option, " together with -prepend-rank or -prepend-pattern", error);
    }
    if (!differs_by_host(e, pattern)) {
        add_field(e, ALL_RANKS, role == OPTION_OUTPUT ? TASK_OUTPUT : TASK_ERRORS, directory, pattern);
    }
    for (uint32_t i = 0; differs_by_host(e, pattern) && i < t->survey.count; i++) {
        if (cairn_task_get(&t->survey.tasks[i], own) == NULL) { /* -output-from has not silenced it */
            add_field(e, i, own, directory, pattern);
            const char *const path = cairn_task_get(&t->survey.tasks[i], own);

            /* The task reports what is wrong with the file. */
            (void)!truncate(cairn_workdir_outside(&t->workdir, path != NULL ? path : "", outside), 0);
        }
    }
    return CAIRN_OK;
}

static cairn_status add_labels(const expander *e, cairn_error *error)
{
    const cairn_call_option *const option = cairn_call_find(&e->t->call, OPTION_LABEL, CAIRN_ANY_PROGRAM);

    if (option == NULL) {
        return CAIRN_OK;
    }
    const char *const pattern = option->values[0] != NULL ? option->values[0] : "[%r] ";

    if (differs_by_host(e, pattern)) {
        return refuse(option, " on several hosts", error);
    }
    add_field(e, ALL_RANKS, TASK_OUTPUT_LABEL, NULL, pattern);
    add_field(e, ALL_RANKS, TASK_ERRORS_LABEL, NULL, pattern);
    return CAIRN_OK;
}

static cairn_status silence_others(const cairn_translation *t, cairn_error *error)
{
    const cairn_call_option *const option = cairn_call_find(&t->call, OPTION_ONE_RANK, CAIRN_ANY_PROGRAM);
    uint32_t only = 0;

    if (option != NULL && !cairn_parse_u32(option->values[0], 0, UINT32_MAX, &only)) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s %s: must be a rank", option->name, option->values[0]);
    }
    for (uint32_t i = 0; option != NULL && i < t->survey.count; i++) {
        if (i != only) {
            cairn_task_add(&t->survey.tasks[i], TASK_OWN_OUTPUT, "/dev/null");
            cairn_task_add(&t->survey.tasks[i], TASK_OWN_ERRORS, "/dev/null");
        }
    }
    return CAIRN_OK;
}

cairn_status translation_add_patterns(cairn_translation *t, cairn_error *error)
{
    static const cairn_option_role roles[] = {OPTION_LABEL, OPTION_OUTPUT, OPTION_ERRORS};
    expander e = {.t = t};
    cairn_status status = silence_others(t, error);

    for (size_t i = 0; status == CAIRN_OK && i < CAIRN_COUNT_OF(roles); i++) {
        status = check(cairn_call_find(&t->call, roles[i], CAIRN_ANY_PROGRAM), error);
    }
    for (uint32_t i = 0; status == CAIRN_OK && i < t->survey.count; i++) {
        const char *const host = cairn_task_get(&t->survey.tasks[i], TASK_NODE);

        if (host != NULL && cairn_host_index(&e.hosts, host) == e.hosts.count) {
            cairn_strings_add(&e.hosts, "%s", host);
        }
        if (host == NULL || e.hosts.has_failed) {
            status = cairn_fail(error, CAIRN_E_NOMEM, "no memory for the hosts");
        }
    }
    status = status == CAIRN_OK ? add_labels(&e, error) : status;
    status = status == CAIRN_OK ? add_files(&e, OPTION_OUTPUT, error) : status;
    status = status == CAIRN_OK ? add_files(&e, OPTION_ERRORS, error) : status;
    cairn_strings_free(&e.hosts);
    return status;
}
