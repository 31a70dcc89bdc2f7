/* The options for a step's input and output become its cairn_stream_options. What depends on the
 * survey is kept in the first task, so that a resumed step continues in the same files. */
#include "command/supervisor/translation/parts.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/rundir/debugging.h"
#include "foundation/rundir/originals.h"

#include <strings.h>
#include <unistd.h>

#define WIDTH_MAX 10

bool translation_is_orte(const cairn_step_task *task)
{
    return cairn_task_getenv(task, "OMPI_MCA_orte_app_num") != NULL;
}

/* ---------------------------------------------------------------- srun's file names */

static bool is_on_one_host(const cairn_launcher_survey *survey)
{
    bool is_same = true;

    for (uint32_t i = 1; i < survey->count && is_same; i++) {
        is_same = strcmp(cairn_task_get(&survey->tasks[i], TASK_HOST), cairn_task_get(survey->tasks, TASK_HOST)) == 0;
    }
    return is_same;
}

/* For a pattern of cairn_stream_options, "%" is doubled. */
static void add_text(cairn_pack *path, const char *text, size_t length, bool is_pattern)
{
    for (size_t i = 0; i < length; i++) {
        cairn_pack_bytes(path, text[i] == '%' ? "%%" : &text[i], text[i] == '%' && is_pattern ? 2 : 1);
    }
}

/* What a letter stands for, or NULL. */
static const char *value_of(const cairn_step_task *task, char letter)
{
    static const struct {
        char letter;
        const char *variable, *otherwise;
    } letters[] = {{'j', "SLURM_JOB_ID", NULL},   {'J', "SLURM_JOB_ID", NULL},
                   {'s', "SLURM_STEP_ID", NULL},  {'t', "SLURM_PROCID", NULL},
                   {'n', "SLURM_NODEID", NULL},   {'N', "SLURMD_NODENAME", NULL},
                   {'x', "SLURM_JOB_NAME", NULL}, {'A', "SLURM_ARRAY_JOB_ID", NULL},
                   {'u', "SLURM_JOB_USER", NULL}, {'a', "SLURM_ARRAY_TASK_ID", "4294967294"}};

    for (size_t i = 0; i < CAIRN_COUNT_OF(letters); i++) {
        const char *const value = letters[i].letter == letter ? cairn_task_getenv(task, letters[i].variable) : NULL;

        if (letters[i].letter == letter) {
            return value != NULL   ? value
                   : letter == 'A' ? cairn_task_getenv(task, "SLURM_JOB_ID")
                                   : letters[i].otherwise;
        }
    }
    return NULL;
}

/* Expands a file name for a task. With `for_all`, "%t" stays. A name with a backslash is taken
 * literally. */
static void expand(const cairn_step_task *task, const char *name, bool is_pattern, bool for_all, cairn_pack *path)
{
    const char *const workdir = cairn_task_get(task, TASK_WORKDIR);
    const bool is_literal = strchr(name, '\\') != NULL;

    if (name[0] != '/' && workdir != NULL) {
        add_text(path, workdir, strlen(workdir), is_pattern);
        cairn_pack_u8(path, '/');
    }
    while (*name != '\0') {
        const char *at = name + 1;
        uint32_t width = 0;

        (void)cairn_take_u32(&at, &width);
        width = width < WIDTH_MAX ? width : WIDTH_MAX;
        const char *const value = *name == '%' && !is_literal ? value_of(task, *at) : NULL;

        if (value == NULL) {
            name += !is_literal && cairn_starts_with(name, "%%");
            add_text(path, name, *name != '\\', is_pattern);
            name++;
            continue;
        }
        if (*at == 't' && for_all) {
            cairn_pack_printf(path, "%%%.0ut", width);
        } else {
            const int zeros = strchr("Nxu", *at) == NULL && width > strlen(value) ? (int)(width - strlen(value)) : 0;

            cairn_pack_printf(path, "%.*s", zeros, "0000000000");
            add_text(path, value, strlen(value), is_pattern);
        }
        if (*at == 'J' && value_of(task, 's') != NULL) {
            cairn_pack_printf(path, ".%s", value_of(task, 's'));
        }
        name = at + 1;
    }
}

static bool has_letter(const char *name, char letter)
{
    for (const char *at = name; strchr(name, '\\') == NULL && (at = strchr(at, '%')) != NULL; at += *at != '\0') {
        at += 1 + strspn(at + 1, "0123456789");
        if (*at == letter) {
            return true;
        }
    }
    return false;
}

bool translation_appends(const cairn_call *call)
{
    const char *const mode = cairn_call_value(call, OPTION_OPEN_MODE, CAIRN_ANY_PROGRAM);

    return mode != NULL && (mode[0] == 'a' || mode[0] == 'A');
}

/* Each task appends to a file by itself, and the journal rolls that back. A task's number as the
 * name silences the others. */
static void add_own_files(cairn_translation *t, const char *name, cairn_task_field field)
{
    char outside[CAIRN_PATH_BYTES];
    uint32_t only = 0;
    const bool is_number = cairn_parse_u32(name, 0, UINT32_MAX, &only);

    for (uint32_t i = 0; i < t->survey.count; i++) {
        cairn_pack path = {0};

        if (is_number && i == only) {
            continue;
        }
        cairn_pack_u8(&path, (uint8_t)field);
        expand(&t->survey.tasks[i], is_number ? "/dev/null" : name, false, false, &path);
        /* The task reports what is wrong with the file. */
        if (!is_number && !translation_appends(&t->call) && cairn_pack_string(&path) != NULL &&
            cairn_originals_save_output(t->dir, (const char *)path.data + 1, &(cairn_error){0}) == CAIRN_OK) {
            const char *const real = cairn_workdir_outside(&t->workdir, (const char *)path.data + 1, outside);

            (void)!(cairn_debugging_check_output(t->dir, real, NULL) == CAIRN_OK && truncate(real, 0) == 0);
        }
        cairn_strings_take(&t->survey.tasks[i], &path);
    }
}

static cairn_status check_output(const cairn_call *call, const cairn_call_option *option, bool names_several,
                                 cairn_error *error)
{
    if (option->program == 0 && (!names_several || cairn_call_find(call, OPTION_LABEL, CAIRN_ANY_PROGRAM) == NULL)) {
        return CAIRN_OK;
    }
    return cairn_fail(error, CAIRN_E_INVALID, "%s %s is not supported under Cairn %s", option->name, option->values[0],
                      option->program > 0 ? "after ':'" : "together with --label, if it names several files");
}

cairn_status translation_preview_output(const cairn_call *call, cairn_error *error)
{
    static const cairn_option_role roles[] = {OPTION_OUTPUT, OPTION_ERRORS};
    const bool has_one_task = cairn_leading_u64(cairn_call_value(call, OPTION_COUNT, CAIRN_ANY_PROGRAM), 0) == 1;

    for (size_t i = 0; i < CAIRN_COUNT_OF(roles); i++) {
        const cairn_call_option *const option = cairn_call_find(call, roles[i], CAIRN_ANY_PROGRAM);

        if (option == NULL || strcasecmp(option->values[0], "all") == 0) {
            continue;
        }
        const char *const name = option->values[0];
        const bool varies = has_letter(name, 't') || has_letter(name, 'n') || has_letter(name, 'N');

        if (check_output(call, option, varies && !has_one_task, error) != CAIRN_OK) {
            return error->status;
        }
    }
    return CAIRN_OK;
}

static cairn_status add_output(cairn_translation *t, const cairn_call_option *option, bool is_errors,
                               cairn_error *error)
{
    const char *const name = option != NULL ? option->values[0] : "all";
    const bool is_number = name[strspn(name, "0123456789")] == '\0';
    const bool is_for_each = has_letter(name, 't') && t->survey.count > 1;
    const bool is_by_host = (has_letter(name, 'n') || has_letter(name, 'N')) && !is_on_one_host(&t->survey);
    cairn_pack path = {0};

    if (strcasecmp(name, "all") == 0) {
        return CAIRN_OK;
    }
    if (check_output(&t->call, option, is_for_each || is_by_host, error) != CAIRN_OK) {
        return error->status;
    }
    if (is_number || is_by_host || (is_for_each && translation_appends(&t->call))) {
        add_own_files(t, name, is_errors ? TASK_OWN_ERRORS : TASK_OWN_OUTPUT);
        return CAIRN_OK;
    }
    cairn_pack_u8(&path, is_errors ? TASK_ERRORS : TASK_OUTPUT);
    expand(t->survey.tasks, strcasecmp(name, "none") == 0 ? "/dev/null" : name, true, t->survey.count > 1, &path);
    cairn_strings_take(t->survey.tasks, &path);
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- input */

/* Returns false if the value is a file. */
static bool parse_input(const char *value, cairn_stream_options *streams)
{
    streams->input = strcasecmp(value, "all") == 0    ? CAIRN_INPUT_ALL
                     : strcasecmp(value, "none") == 0 ? CAIRN_INPUT_NONE
                                                      : CAIRN_INPUT_ONE;
    return streams->input != CAIRN_INPUT_ONE || cairn_parse_u32(value, 0, UINT32_MAX, &streams->input_rank);
}

static cairn_status add_input(cairn_translation *t, cairn_error *error)
{
    const cairn_call_option *const option = cairn_call_find(&t->call, OPTION_INPUT, CAIRN_ANY_PROGRAM);
    cairn_stream_options streams = {0};

    if (option == NULL) {
        return CAIRN_OK;
    }
    const bool is_file = !parse_input(option->values[0], &streams);

    if (is_file ? !t->call.dialect->is_srun : streams.input_rank >= t->survey.count) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s %s: must be a rank, all or none", option->name,
                          option->values[0]);
    }
    for (uint32_t i = 0; is_file && i < t->survey.count; i++) {
        cairn_pack path = {0};

        cairn_pack_u8(&path, TASK_INPUT);
        expand(&t->survey.tasks[i], option->values[0], false, false, &path);
        cairn_strings_take(&t->survey.tasks[i], &path);
    }
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- all streams */

/* Open MPI 5's --output. Output is passed on as it is in any case. */
static cairn_status parse_style(const cairn_call *call, bool *labels, bool *merges, cairn_error *error)
{
    const char *const style = cairn_call_value(call, OPTION_STYLE, CAIRN_ANY_PROGRAM);

    *labels = cairn_call_find(call, OPTION_LABEL, CAIRN_ANY_PROGRAM) != NULL;
    *merges = cairn_call_find(call, OPTION_MERGE, CAIRN_ANY_PROGRAM) != NULL;
    for (const char *at = style; at != NULL && *(at += strspn(at, ",:")) != '\0'; at += strcspn(at, ",:")) {
        const size_t length = strcspn(at, ",:");

        if (length == strlen("tag") && strncasecmp(at, "tag", length) == 0) {
            *labels = true;
        } else if (strncasecmp(at, "merge-stderr-to-stdout", length) == 0) {
            *merges = true;
        } else if (strncasecmp(at, "raw", length) != 0) {
            return cairn_fail(error, CAIRN_E_INVALID,
                              "--output %s: Cairn supports only tag, merge-stderr-to-stdout and raw", style);
        }
    }
    return CAIRN_OK;
}

static void add_labels(const cairn_translation *t)
{
    cairn_step_task *const first = t->survey.tasks;
    const int width = snprintf(NULL, 0, "%u", t->survey.count - 1);
    const char *const space = translation_is_orte(first) ? "" : " ";

    if (t->call.dialect->is_srun) {
        cairn_task_add(first, TASK_OUTPUT_LABEL, "%%%dt: ", width);
        cairn_task_add(first, TASK_ERRORS_LABEL, "%%%dt: ", width);
    } else {
        cairn_task_add(first, TASK_OUTPUT_LABEL, "[1,%%t]<stdout>:%s", space);
        cairn_task_add(first, TASK_ERRORS_LABEL, "[1,%%t]<stderr>:%s", space);
    }
}

static void keep_stored(cairn_translation *t)
{
    static const cairn_task_field fields[] = {TASK_INPUT,         TASK_OWN_OUTPUT,   TASK_OWN_ERRORS,   TASK_OUTPUT,
                                              TASK_ERRORS,        TASK_OUTPUT_LABEL, TASK_ERRORS_LABEL, TASK_MERGES,
                                              TASK_MAY_BE_NATIVE, TASK_KEEPS_START,  TASK_HAS_GPU};

    for (uint32_t i = 0; i < t->survey.count; i++) {
        for (size_t k = 0; k < CAIRN_COUNT_OF(fields); k++) {
            if (cairn_task_get(&t->stored[i], fields[k]) != NULL &&
                (fields[k] != TASK_MAY_BE_NATIVE || t->may_be_native)) {
                cairn_task_add(&t->survey.tasks[i], fields[k], "%s", cairn_task_get(&t->stored[i], fields[k]));
            }
        }
    }
}

cairn_status translation_add_streams(cairn_translation *t, cairn_error *error)
{
    const cairn_call_option *const output = cairn_call_find(&t->call, OPTION_OUTPUT, CAIRN_ANY_PROGRAM);
    const cairn_call_option *const errors = cairn_call_find(&t->call, OPTION_ERRORS, CAIRN_ANY_PROGRAM);
    bool labels = false;
    bool merges = false;

    if (t->stored_count > 0) {
        keep_stored(t);
        return CAIRN_OK;
    }
    if (t->call.dialect->is_hydra) {
        return add_input(t, error) == CAIRN_OK ? translation_add_patterns(t, error) : error->status;
    }
    cairn_status status = parse_style(&t->call, &labels, &merges, error);

    if (labels) {
        add_labels(t);
    }
    for (uint32_t i = 0; merges && i < t->survey.count; i++) {
        cairn_task_add(&t->survey.tasks[i], TASK_MERGES, "1");
    }
    status = status == CAIRN_OK ? add_input(t, error) : status;
    status = status == CAIRN_OK ? add_output(t, output, false, error) : status;
    return status == CAIRN_OK ? add_output(t, errors != NULL ? errors : output, true, error) : status;
}

void translation_set_streams(cairn_translation *t, const cairn_step_task *first, cairn_run_options *options)
{
    const char *const input = cairn_call_value(&t->call, OPTION_INPUT, CAIRN_ANY_PROGRAM);

    options->streams = (cairn_stream_options){
        .label = {cairn_task_get(first, TASK_OUTPUT_LABEL), cairn_task_get(first, TASK_ERRORS_LABEL)},
        .file = {translation_pattern_outside(t, cairn_task_get(first, TASK_OUTPUT)),
                 translation_pattern_outside(t, cairn_task_get(first, TASK_ERRORS))},
        .appends = translation_appends(&t->call)};
    if (!parse_input(input != NULL ? input : t->call.dialect->default_input, &options->streams)) {
        options->streams.input = CAIRN_INPUT_NONE;
    }
}
