#include "command/supervisor/translation/call.h"

#include "command/scheduler/call.h"
#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/sums.h"

#include <stdio.h>
#include <unistd.h>

#define NAME_BYTES     64
#define FILE_BYTES_MAX (64 << 20)
#define SPACES         " \t\r"
#define ASK_SECONDS    120 /* a launcher may first fetch its configuration from a busy server */

/* ---------------------------------------------------------------- queries */

const cairn_call_option *cairn_call_find(const cairn_call *call, cairn_option_role role, uint32_t program)
{
    for (size_t i = call->option_count; i-- > 0;) {
        const cairn_call_option *const option = &call->options[i];

        if (option->row->role == role && (program == CAIRN_ANY_PROGRAM || option->program == program)) {
            return option;
        }
    }
    return NULL;
}

const char *cairn_call_value(const cairn_call *call, cairn_option_role role, uint32_t program)
{
    const cairn_call_option *const option = cairn_call_find(call, role, program);

    return option != NULL ? option->values[0] : NULL;
}

bool cairn_call_names_hosts(const cairn_call *call)
{
    return cairn_call_find(call, OPTION_HOSTS, CAIRN_ANY_PROGRAM) != NULL ||
           cairn_call_find(call, OPTION_HOSTFILE, CAIRN_ANY_PROGRAM) != NULL;
}

const char *cairn_map_file(const char *value)
{
    const char *const found = strcasestr(value, ":file=");

    return found != NULL ? found + strlen(":file=") : NULL;
}

const char *cairn_value_in(const cairn_strings *variables, const char *name)
{
    const char *const found = cairn_strings_find(variables, name);

    return found != NULL && found[strlen(name)] == '=' ? found + strlen(name) + 1 : NULL;
}

/* ---------------------------------------------------------------- files */

/* The old path has another parent than the present one. */
const char *cairn_call_outside(const cairn_call *call, const char *path, char buffer[CAIRN_PATH_BYTES])
{
    char above[CAIRN_PATH_BYTES];
    const char *rest = path;

    if (call->workdir->moves == 0 || (path[0] != '/' && !cairn_starts_with(path, "../"))) {
        return path;
    }
    (void)cairn_path_format(above, NULL, "%s", path[0] == '/' ? path : call->directory);
    while (cairn_take_text(&rest, "../")) {
        (void)cairn_path_parent(above, above);
    }
    (void)cairn_path_format(buffer, NULL, "%s%s%s", above, rest != path ? "/" : "", rest != path ? rest : "");
    (void)cairn_path_format(buffer, NULL, "%s", cairn_workdir_outside(call->workdir, buffer, above));
    return buffer;
}

/* A lack of memory is reported at the end. */
static const char *keep(cairn_call *call, const char *text, size_t length)
{
    cairn_strings_add(&call->texts, "%.*s", (int)length, text);
    return call->texts.has_failed ? "" : call->texts.items[call->texts.count - 1];
}

/* A batch system may put a list of hosts into each job's TMPDIR, as Grid Engine's sites do with
 * `machines`. A resumed script still has the TMPDIR of its first job, but not that file. */
static const char *find_file(const cairn_call *call, const char *path, char buffer[CAIRN_PATH_BYTES])
{
    const char *const found = cairn_call_outside(call, path, buffer);
    const char *const present = getenv("TMPDIR");
    const char *rest = path;

    if (present == NULL || call->temporary == NULL || !cairn_take_text(&rest, call->temporary) || *rest != '/') {
        return found;
    }
    return access(found, F_OK) == 0 ? found : cairn_path_join(buffer, present, rest + 1);
}

static cairn_status read_file(cairn_call *call, const char *option, const char *path, const char **contents,
                              cairn_error *error)
{
    char copy[CAIRN_PATH_BYTES];
    char outside[CAIRN_PATH_BYTES];
    char *text = NULL;
    size_t bytes = 0;
    cairn_error cause;

    if (call->step == NULL) { /* a preview */
        *contents = "";
        return CAIRN_OK;
    }
    if (cairn_starts_with(path, "/dev/fd/") || strcmp(path, "/dev/stdin") == 0 || strstr(path, "/self/fd/") != NULL) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s %s: Cairn cannot read this from descriptors: write a file",
                          option, path);
    }
    (void)cairn_rundir_numbered(copy, call->step, RUNDIR_TASK_FILE, call->files++, NULL);
    cairn_status status = cairn_file_read(copy, FILE_BYTES_MAX, &text, &bytes, error);

    if (status == CAIRN_E_NOT_FOUND) {
        status = cairn_file_read(find_file(call, path, outside), FILE_BYTES_MAX, &text, &bytes, &cause) == CAIRN_OK
                     ? cairn_sums_replace(copy, text, bytes, error)
                     : cairn_fail(error, CAIRN_E_INVALID, "%s %s", option, cause.text);
    }
    *contents = status == CAIRN_OK ? keep(call, text, bytes) : NULL;
    free(text);
    return status;
}

static cairn_status read_named_file(cairn_call *call, cairn_call_option *option, cairn_error *error)
{
    const cairn_option_role role = option->row->role;
    const char *path = option->values[0];
    char buffer[CAIRN_PATH_BYTES];

    if (role == OPTION_MAP && (path = cairn_map_file(path)) != NULL) {
        path = keep(call, path, strcspn(path, ":"));
    } else if (role == OPTION_HOSTS || role == OPTION_EXCLUDE) {
        path = call->dialect->is_srun && strchr(path, '/') != NULL ? path : NULL;
    } else if (role != OPTION_HOSTFILE && role != OPTION_APP) {
        path = NULL;
    }
    if (path != NULL) {
        const char *const found = call->step != NULL ? find_file(call, path, buffer) : path;

        option->path = keep(call, found, strlen(found));
    }
    return path != NULL ? read_file(call, option->name, path, &option->file, error) : CAIRN_OK;
}

/* ---------------------------------------------------------------- options */

static cairn_status refuse(cairn_call *call, const char *name, const char *why, cairn_error *error)
{
    call->is_unsupported = true;
    return cairn_fail(error, CAIRN_E_INVALID, "%s is not supported under Cairn: %s", name, why);
}

static const cairn_option_row *row_of_variable(const cairn_dialect *dialect, const char *name)
{
    const cairn_option_variable *variable = dialect->variables;

    while (variable->name != NULL && strcmp(variable->name, name) != 0) {
        variable++;
    }
    return variable->name != NULL ? cairn_dialect_find(dialect, variable->option) : NULL;
}

/* Hydra reads the file of a variable only if no option replaces it. */
static bool is_fallback(cairn_option_role role)
{
    return role == OPTION_APP || role == OPTION_HOSTFILE;
}

static int count_values(const cairn_call_option *option)
{
    return option->row->role == OPTION_VARIABLE && option->values[0] != NULL && strchr(option->values[0], '=') != NULL
               ? 1
               : option->row->values;
}

static cairn_status add_option(cairn_call *call, cairn_call_option option, cairn_error *error)
{
    const cairn_option_role role = option.row->role;

    if (role == OPTION_REFUSED) {
        return refuse(call, option.name, option.row->note, error);
    }
    if ((option.row->values >= 1 && option.values[0] == NULL) ||
        (count_values(&option) == 2 && option.values[1] == NULL)) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: a value is missing", option.name);
    }
    const bool is_variable = call->step == NULL && option.values[0] != NULL && option.values[0][0] == '$';

    if (role == OPTION_WAIT && !is_variable && !cairn_parse_u32(option.values[0], 0, 0, &(uint32_t){0})) {
        return refuse(call, option.name, "Cairn waits for all tasks; -K ends them when one fails", error);
    }
    call->informs |= role == OPTION_INFORMS ||
                     (role == OPTION_MPI && option.values[0] != NULL && strcmp(option.values[0], "list") == 0);
    option.program = option.name[0] != '-' && is_fallback(role) ? 0 : call->program_count - 1;
    const cairn_status status = read_named_file(call, &option, error);

    if (status != CAIRN_OK) {
        return status;
    }
    if (!CAIRN_RESERVE(call->options, call->option_capacity, call->option_count + 1)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the options");
    }
    call->options[call->option_count++] = option;
    return CAIRN_OK;
}

/* Whether a variable's value leaves its option unset. */
static bool is_off(const cairn_call *call, const char *value)
{
    const char *const *word = CAIRN_ARGV("0", "-1", "no", "off", "false", "disable", "none");

    while (*word != NULL && strcmp(*word, value) != 0) {
        word++;
    }
    return call->dialect->is_hydra ? *word != NULL : strcmp(value, "0") == 0;
}

/* A parameter is the same as its variable, and that may stand for an option. A variable that Hydra
 * sets for the ranks does not, but what is refused is so there too. */
static cairn_call_option resolve_parameter(cairn_call *call, cairn_call_option option)
{
    const cairn_option_role role = option.row->role;
    char name[2 * NAME_BYTES];

    if ((role != OPTION_PARAMETER && role != OPTION_VARIABLE) || option.values[0] == NULL ||
        (option.values[1] == NULL && count_values(&option) == 2)) {
        return option;
    }
    const size_t length = strcspn(option.values[0], "=");
    const char *const value = option.values[1] != NULL ? option.values[1] : option.values[0] + length + 1;

    (void)snprintf(name, sizeof name, "%s%.*s", option.row->note, (int)length, option.values[0]);
    const cairn_option_row *const row = row_of_variable(call->dialect, name);

    return row != NULL && !is_off(call, value) && (role == OPTION_PARAMETER || row->role == OPTION_REFUSED)
               ? (cairn_call_option){.row = row, .name = keep(call, option.values[0], length), .values = {value}}
               : option;
}

/* Takes the values of an option. `attached` is what follows its name in the same word, or NULL. */
static cairn_status take_values(cairn_call *call, cairn_call_option option, const char *attached, char *const **at,
                                cairn_error *error)
{
    if (option.row == NULL) {
        call->is_unsupported = call->step != NULL; /* a preview may have the wrong dialect */
        return cairn_fail(error, CAIRN_E_INVALID,
                          "%s is no option of the launcher that Cairn knows (its own go directly after `cairn`)",
                          option.name);
    }
    if (attached != NULL && option.row->values == 0 && option.row->role != OPTION_REFUSED) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s takes no value", option.name);
    }
    option.values[0] = attached != NULL ? keep(call, attached, strlen(attached)) : NULL;
    for (int i = attached != NULL; i < count_values(&option) && **at != NULL; i++) {
        option.values[i] = keep(call, **at, strlen(**at));
        (*at)++;
    }
    return add_option(call, resolve_parameter(call, option), error);
}

static cairn_status take_letters(cairn_call *call, const char *letters, char *const **at, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (bool has_value = false; *letters != '\0' && !has_value && status == CAIRN_OK; letters++) {
        const char *const name = keep(call, (const char[]){'-', *letters, '\0'}, 2);
        const cairn_option_row *const row = cairn_dialect_find(call->dialect, name + (*name != '\0'));

        has_value = row != NULL && row->values != 0;
        status = take_values(call, (cairn_call_option){.row = row, .name = name},
                             has_value && letters[1] != '\0' ? letters + 1 : NULL, at, error);
    }
    return status;
}

/* Only the launcher knows whether the word after an unknown option is its value. Given the option
 * alone, it starts nothing, and getopt_long complains if a value is missing. */
static cairn_status ask_for_value(const cairn_call *call, const char *name, bool *takes_value, cairn_error *error)
{
    const cairn_step_request *const request = call->request;
    cairn_strings environment = {0};
    char *output = NULL;

    cairn_strings_add(&environment, "*");
    for (size_t i = 0; i < request->environment.count; i++) {
        cairn_strings_add(&environment, "%s", request->environment.items[i]);
    }
    cairn_strings_remove(&environment, "LC_ALL");
    cairn_strings_add(&environment, "LC_ALL=C");
    const cairn_scheduler_call question = {.child = {.argv = CAIRN_ARGV(request->arguments.items[0], name),
                                                     .program = request->launcher,
                                                     .env = (const char *const *)environment.items},
                                           .timeout = ASK_SECONDS,
                                           .with_stderr = true};
    const int result = cairn_scheduler_run(&question, &output, NULL);
    const bool has_answered = result >= 0 && strstr(output, "configuration source") == NULL;

    *takes_value = has_answered && strstr(output, "requires an argument") != NULL;
    free(output);
    cairn_strings_free(&environment);
    return has_answered
               ? CAIRN_OK
               : cairn_fail(error, CAIRN_E_STATE, "%s cannot tell whether %s takes a value", request->launcher, name);
}

static cairn_status take_unknown(cairn_call *call, const char *name, const char *attached, char *const **at,
                                 cairn_error *error)
{
    static const cairn_option_row rows[] = {{OPTION_SURVEYED, VALUE_OPTIONAL, "", NULL},
                                            {OPTION_SURVEYED, 1, "", NULL}};
    bool takes_value = false;

    if (attached == NULL && call->step != NULL && ask_for_value(call, name, &takes_value, error) != CAIRN_OK) {
        return CAIRN_E_STATE;
    }
    return take_values(call, (cairn_call_option){.row = &rows[takes_value], .name = name}, attached, at, error);
}

static cairn_status take_option(cairn_call *call, char *const **at, cairn_error *error)
{
    const char *const word = *(*at)++;

    if (call->dialect->uses_getopt && word[1] != '-') {
        return take_letters(call, word + 1, at, error);
    }
    const size_t length = strcspn(word, "=");
    const char *const name = keep(call, word, length);
    const char *const bare = name + (*name != '\0') + cairn_starts_with(name, "--");
    const cairn_option_row *row = cairn_dialect_find(call->dialect, bare);

    if (call->dialect->uses_getopt && (row == NULL || strlen(bare) == 1)) {
        row = cairn_dialect_find_abbreviated(call->dialect, bare);
    }
    const char *const attached = word[length] == '=' ? word + length + 1 : NULL;

    return row == NULL && call->dialect->passes_unknown
               ? take_unknown(call, name, attached, at, error)
               : take_values(call, (cairn_call_option){.row = row, .name = name}, attached, at, error);
}

/* Takes the variables with the role `fallback`, or else all that are no fallbacks. */
static cairn_status take_variables(cairn_call *call, const cairn_strings *environment, cairn_option_role fallback,
                                   cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (const cairn_option_variable *at = call->dialect->variables; at->name != NULL && status == CAIRN_OK; at++) {
        cairn_call_option option = {.row = cairn_dialect_find(call->dialect, at->option),
                                    .name = at->name,
                                    .values = {cairn_value_in(environment, at->name)}};

        if (option.row == NULL || option.values[0] == NULL ||
            (option.row->role != fallback && (is_fallback(option.row->role) || is_fallback(fallback))) ||
            ((option.row->values == 0 || call->dialect->is_hydra) && is_off(call, option.values[0]))) {
            continue;
        }
        if (option.row->role == OPTION_HOSTS) { /* the variable always names a file */
            cairn_strings_add(&call->texts, "%s%s", option.values[0][0] == '/' ? "" : "./", option.values[0]);
            option.values[0] = call->texts.has_failed ? "" : call->texts.items[call->texts.count - 1];
        }
        status = add_option(call, option, error);
    }
    return status;
}

/* ---------------------------------------------------------------- programs */

static cairn_status add_program(cairn_call *call, cairn_error *error)
{
    if (!CAIRN_RESERVE_ZEROED(call->programs, call->program_capacity, call->program_count + 1)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the programs");
    }
    call->program_count++;
    return CAIRN_OK;
}

/* Continues the newest program. */
static cairn_status take_words(cairn_call *call, char *const *at, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (bool takes_options = true; status == CAIRN_OK && *at != NULL && !call->informs;) {
        if (strcmp(*at, ":") == 0) {
            status = add_program(call, error);
            takes_options = true;
            at++;
        } else if (takes_options && strcmp(*at, "--") == 0) {
            takes_options = false;
            at++;
        } else if (takes_options && (*at)[0] == '-' && (*at)[1] != '\0') {
            status = take_option(call, &at, error);
        } else {
            takes_options = false;
            cairn_strings_add(&call->programs[call->program_count - 1], "%s", *at++);
        }
    }
    return status;
}

/* Splits a line of a file of programs, and returns the end of that line. Only Intel's launcher
 * knows quotes, and Hydra continues a line that ends with a backslash. */
static const char *split_line(const cairn_dialect *dialect, const char *at, cairn_strings *words)
{
    for (at += strspn(at, SPACES); strchr("#\n", *at) == NULL && (dialect->is_hydra || !cairn_starts_with(at, "//"));
         at += strspn(at, SPACES)) {
        cairn_pack word = {0};

        if (dialect->is_hydra && cairn_take_text(&at, "\\\n")) {
            continue;
        }
        for (bool is_quoted = false; strchr(is_quoted           ? "\n"
                                            : dialect->is_hydra ? SPACES "\n"
                                                                : SPACES "#\n",
                                            *at) == NULL;
             at++) {
            const bool is_quote = *at == '"' && dialect == &cairn_dialect_intel;

            is_quoted ^= is_quote;
            cairn_pack_bytes(&word, at, !is_quote);
        }
        cairn_strings_take(words, &word);
    }
    return at + strcspn(at, "\n");
}

/* Each line of the file is a program with its options. Hydra's first one continues the command
 * line, so it may have only options. */
static cairn_status take_app_file(cairn_call *call, const char *text, cairn_error *error)
{
    cairn_status status = CAIRN_OK;
    bool is_first = true;

    if (!call->dialect->is_hydra && (call->program_count > 1 || call->programs[0].count > 0)) {
        return cairn_fail(error, CAIRN_E_INVALID, "--app and a program on the command line exclude each other");
    }
    for (; status == CAIRN_OK && *text != '\0'; text += *text == '\n') {
        cairn_strings words = {0};

        text = split_line(call->dialect, text, &words);
        call->texts.has_failed |= words.has_failed;
        if (words.count > 0) {
            status = !is_first && call->programs[call->program_count - 1].count > 0 ? add_program(call, error) : status;
            status = status == CAIRN_OK ? take_words(call, words.items, error) : status;
            is_first = false;
        }
        cairn_strings_free(&words);
    }
    return status;
}

/* srun gives a component without a program that of the next one. */
static cairn_status complete_programs(cairn_call *call, cairn_error *error)
{
    call->informs |= call->program_count == 1 && call->programs[0].count == 0; /* the launcher says so */
    for (uint32_t i = call->program_count; i-- > 0 && !call->informs;) {
        cairn_strings *const program = &call->programs[i];

        if (program->count == 0 && call->dialect->is_srun && i + 1 < call->program_count) {
            for (size_t k = 0; k < program[1].count; k++) {
                cairn_strings_add(program, "%s", program[1].items[k]);
            }
        }
        call->texts.has_failed |= program->has_failed;
        if (program->count == 0 && !program->has_failed) {
            return cairn_fail(error, CAIRN_E_INVALID, "a program is missing beside ':'");
        }
    }
    if (call->texts.has_failed) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the command line");
    }
    if (call->informs || cairn_call_find(call, OPTION_MULTI, CAIRN_ANY_PROGRAM) == NULL) {
        return CAIRN_OK;
    }
    return call->program_count > 1
               ? refuse(call, "--multi-prog with ':'", "use one of them", error)
               : read_file(call, "--multi-prog", call->programs[0].items[0], &call->configuration, error);
}

cairn_status cairn_call_parse(cairn_call *call, const cairn_step_request *request, const char *step,
                              const cairn_workdir *workdir, cairn_error *error)
{
    *call = (cairn_call){.dialect = cairn_dialect_of(request),
                         .request = request,
                         .step = step,
                         .workdir = workdir,
                         .directory = request->workdir,
                         .temporary = cairn_value_in(&request->environment, "TMPDIR")};
    cairn_status status = add_program(call, error);

    status = status == CAIRN_OK ? take_variables(call, &request->environment, OPTION_SURVEYED, error) : status;
    status = status == CAIRN_OK ? take_words(call, request->arguments.items + 1, error) : status;
    if (status == CAIRN_OK && cairn_call_find(call, OPTION_APP, CAIRN_ANY_PROGRAM) == NULL) {
        status = take_variables(call, &request->environment, OPTION_APP, error);
    }
    const cairn_call_option *const app = cairn_call_find(call, OPTION_APP, CAIRN_ANY_PROGRAM);

    if (status == CAIRN_OK && app != NULL) {
        status = take_app_file(call, app->file, error);
    }
    if (status == CAIRN_OK && !cairn_call_names_hosts(call)) {
        status = take_variables(call, &request->environment, OPTION_HOSTFILE, error);
    }
    return status == CAIRN_OK ? complete_programs(call, error) : status;
}

cairn_status cairn_call_preview(cairn_call *call, const cairn_dialect *dialect, char *const *words, cairn_error *error)
{
    *call = (cairn_call){.dialect = dialect};
    if (add_program(call, error) != CAIRN_OK) {
        return CAIRN_E_NOT_FOUND;
    }
    const cairn_status status = take_words(call, words, error);

    return status == CAIRN_OK || call->is_unsupported ? status : CAIRN_E_NOT_FOUND;
}

void cairn_call_free(cairn_call *call)
{
    for (uint32_t i = 0; i < call->program_count; i++) {
        cairn_strings_free(&call->programs[i]);
    }
    free(call->programs);
    free(call->options);
    cairn_strings_free(&call->texts);
    *call = (cairn_call){0};
}
