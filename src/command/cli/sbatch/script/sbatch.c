/* The calls of sbatch in a script. Its own script is submitted by `cairn sbatch`, a dependency on
 * an earlier job of a run is moved to the present one, and --wait outlasts a stop (wait.h). */
#include "command/cli/sbatch/script/parts.h"

#include "command/cli/run/remember.h"
#include "command/cli/sbatch/request.h"
#include "command/cli/sbatch/script/path.h"
#include "command/cli/sbatch/script/wait.h"
#include "command/cli/sbatch/stand_in.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"

#include <inttypes.h>
#include <sys/stat.h>

#define SCRIPT_BYTES_MAX ((size_t)16 << 20)

typedef struct submitting {
    const script_call *call;
    batch_request line;
    char *const *operands; /* the script and its arguments */
    char path[CAIRN_PATH_BYTES];
    char *text; /* of that script; NULL: there is no such file */
} submitting;

/* The command line overrides the environment, which overrides the script. `text` may be NULL. */
static bool waits(const submitting *s, const char *text)
{
    batch_request others = {0};

    request_read_script(&others, text != NULL ? text : "");
    request_read_environment(&others, s->call->request->environment.items);
    const char *const value = request_value(&others.seen, "wait");
    const bool is_set = value != NULL && strcmp(value, "0") != 0 && strcmp(value, "no") != 0;

    request_discard(&others);
    return is_set || request_has(&s->line.seen, "wait");
}

/* A script on standard input is known only once sbatch has asked for it. */
static bool record_job(void *context, const char *output)
{
    const submitting *const s = context;
    char path[CAIRN_PATH_BYTES];
    char *input = NULL;

    (void)cairn_rundir_child(path, s->call->step, RUNDIR_STEP_INPUT, 0, NULL);
    if (s->text == NULL) {
        (void)cairn_file_read(path, SCRIPT_BYTES_MAX, &input, NULL, NULL);
    }
    const bool is_waiting = waits(s, s->text != NULL ? s->text : input);

    free(input);
    return is_waiting && script_wait_record(s->call->step, output);
}

/* The next job has this one's options. If DIR was chosen, the next one lies beside it. */
static void add_cairn(const script_call *call, cairn_strings *words)
{
    char parent[CAIRN_PATH_BYTES];

    cairn_strings_add(words, "%s", call->submission.cairn);
    cairn_strings_add(words, "sbatch");
    if (stand_in_is(call->request->launcher)) {
        cairn_strings_add(words, STAND_IN_OPTION);
    }
    FIELDS_EACH(option, call->submission.options) {
        const cairn_usage_row *const row = run_find_option(option);

        /* The other job may have a program that cannot continue from its files. */
        const bool is_for_this_job = cairn_starts_with(option, "base-") || strcmp(option, "own-restart") == 0;

        if (row != NULL && !run_is_one_time(row) && !is_for_this_job) {
            cairn_strings_add(words, "--cairn-%s", option);
        }
    }
    if (call->submission.total_time != NULL) {
        cairn_strings_add(words, "--cairn-total-time=%s", call->submission.total_time);
    }
    if (call->submission.parent == NULL) {
        (void)cairn_path_parent(parent, call->dir);
        cairn_strings_add(words, "--cairn-dir=%s/after-%s-%" PRIx64, parent, call->start.id, cairn_wall_ns());
    }
}

/* The options that request.h withholds follow the others. */
static void add_options(const submitting *s, bool drops_quiet, const char *after, cairn_strings *words)
{
    fields_add_all(words, &s->line.passed);
    for (const char *const *name = CAIRN_ARGV("hold", "parsable", "quiet", "test-only", "wait"); *name != NULL;
         name++) {
        if (request_has(&s->line.seen, *name) && !(drops_quiet && strcmp(*name, "quiet") == 0)) {
            cairn_strings_add(words, "--%s", *name);
        }
    }
    for (const char *const *name = CAIRN_ARGV("array", "begin", "open-mode", "signal", "wrap"); *name != NULL; name++) {
        if (request_has(&s->line.seen, *name)) {
            cairn_strings_add(words, "--%s=%s", *name, request_value(&s->line.seen, *name));
        }
    }
    if (after != NULL) {
        cairn_strings_add(words, "--dependency=%s", after);
    }
    words->has_failed |= s->line.seen.has_failed;
}

static void add_words(char *const *words, cairn_strings *list)
{
    for (; *words != NULL; words++) {
        cairn_strings_add(list, "%s", *words);
    }
}

/* With --quiet, sbatch would not tell the id of the job that it waits for. */
static cairn_status submit(submitting *s, int *result, cairn_error *error)
{
    const script_call *const call = s->call;
    const char *const after = request_value(&s->line.seen, "dependency");
    const bool is_unread = s->text == NULL && !request_has(&s->line.seen, "wrap");
    const bool is_own = s->text != NULL && call->has_submission && !s->line.is_heterogeneous &&
                        script_path_is_own(&call->submission, s->path, s->text);
    const bool may_wait = is_unread || waits(s, s->text);
    const cairn_step_watch watch = {.record = record_job,
                                    .context = s,
                                    .is_quiet =
                                        may_wait && request_has(&s->line.seen, "quiet") && !s->line.is_heterogeneous,
                                    .omitted = "cairn: sbatch: warning: "}; /* the user has had them */
    cairn_pack translated = {0};
    const bool is_translated = after != NULL && !s->line.is_heterogeneous && chain_translate(after, &translated);
    cairn_step_request request = *call->request;

    request.arguments = (cairn_strings){0};
    if (is_own) {
        add_cairn(call, &request.arguments);
    } else {
        cairn_strings_add(&request.arguments, "%s", call->request->arguments.items[0]);
    }
    if (watch.is_quiet || is_translated) {
        add_options(s, watch.is_quiet, is_translated ? (const char *)translated.data : after, &request.arguments);
        add_words(s->operands, &request.arguments);
    } else {
        add_words(call->request->arguments.items + 1, &request.arguments);
    }
    free(translated.data);
    if (is_own && !request.arguments.has_failed) {
        request.launcher = request.arguments.items[0];
    }
    const cairn_status status = request.arguments.has_failed
                                    ? cairn_fail(error, CAIRN_E_NOMEM, "no memory for the arguments of sbatch")
                                    : cairn_step_execute(call->step, &request, &watch, result, error);

    cairn_strings_free(&request.arguments);
    return status;
}

static cairn_status begin(const script_call *call, int *result, cairn_error *error)
{
    char *const *const words = call->request->arguments.items + 1;
    submitting s = {.call = call};
    struct stat file;

    s.operands = words + request_read_words(&s.line, (const char *const *)words);
    const char *const name = s.operands[0];

    if (name != NULL) {
        (void)cairn_path_format(s.path, NULL, "%s/%s", name[0] == '/' ? "" : call->request->workdir, name);
        if (stat(s.path, &file) == 0 && S_ISREG(file.st_mode)) { /* only sbatch may read a pipe */
            (void)cairn_file_read(s.path, SCRIPT_BYTES_MAX, &s.text, NULL, NULL);
        }
    }
    const cairn_status status = submit(&s, result, error);

    free(s.text);
    request_discard(&s.line);
    return status;
}

cairn_status script_sbatch(const script_call *call, int *result, cairn_error *error)
{
    const cairn_status status = cairn_rundir_has(call->step, RUNDIR_SBATCH_AWAITED)
                                    ? script_wait_continue(call->step, result, error)
                                    : begin(call, result, error);

    if (status == CAIRN_E_STOPPED) {
        script_wait_leave(call->step);
    }
    return status;
}
