/* Writes the wrapper, reads it back, and gives it to sbatch or qsub on standard input. It carries
 * the whole submission as comments, so a queued job needs nothing in DIR:
 *
 *     #!/bin/bash -p
 *     #SBATCH --requeue --job-name job.sh
 *     #SBATCH -N2                                   from the user's script
 *     exec /usr/bin/cairn slurm-job run "$0"
 *     #cairn format=1
 *     #cairn script=mpirun ./solver                 and all other fields (fields.c)
 *
 * The job may start after Cairn has been upgraded, so later releases must read this form. */
#include "command/cli/sbatch/submission.h"

#include "command/cli/sbatch/request.h"
#include "command/cli/sbatch/script/path.h"
#include "command/cli/sbatch/stand_in.h"
#include "command/scheduler/call.h"
#include "foundation/base/duration.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/shell.h"

#include <errno.h>
#include <math.h>
#include <strings.h>
#include <sys/mman.h>
#include <unistd.h>

#define PREFIX          "#cairn "
#define RUN_WORDS       " slurm-job run \"$0\"\n"
#define BYTES_MAX       ((size_t)64 << 20)
#define REQUEUE_SECONDS 30 /* for the processes to end, and the job to be requeued */

double submission_lead(const batch_submission *submission)
{
    double grace = 0;

    FIELDS_EACH(option, submission->options) {
        (void)cairn_take_text(&option, "base-"); /* it comes first, so the user's own overrides it */
        (void)(cairn_take_text(&option, "grace=") && cairn_take_duration(&option, &grace));
    }
    return grace + REQUEUE_SECONDS;
}

/* A plain number would be minutes for sbatch and seconds for Cairn, and Slurm's forms with one
 * colon are as ambiguous. */
bool submission_parse_total_time(const char *text, double *seconds)
{
    if (strcasecmp(text, "unlimited") == 0) {
        *seconds = HUGE_VAL;
        return true;
    }
    if (strchr(text, ':') != strrchr(text, ':')) {
        return cairn_slurm_parse_time_left(text, seconds) && *seconds > 0;
    }
    return strpbrk(text, "dhms") != NULL && cairn_parse_duration(text, 1, 1e9, seconds);
}

double submission_total_time(const batch_submission *submission, double standard)
{
    double seconds = 0;

    return submission->total_time != NULL && submission_parse_total_time(submission->total_time, &seconds) ? seconds
                                                                                                           : standard;
}

void submission_print_script(const batch_submission *submission, cairn_pack *text)
{
    FIELDS_EACH(line, submission->script) {
        cairn_pack_printf(text, "%s\n", line);
    }
}

/* The user's own lines and options override the first ones. With -p, bash reads no BASH_ENV, and
 * unlike dash it passes on exported functions such as `module`. Grid Engine may give the wrapper to
 * any shell, also to csh. */
void submission_wrap(const batch_submission *submission, cairn_pack *text)
{
    cairn_pack_printf(text, "#!/bin/bash -p\n");
    if (submitter_of(submission->system)->syntax == NULL) {
        cairn_pack_printf(text, "#SBATCH%s --job-name", fields_equal(submission->requeue, "no") ? "" : " --requeue");
        request_quote(text, submission->name);
        cairn_pack_printf(text, "\n");
    }
    FIELDS_EACH(line, submission->header) {
        cairn_pack_printf(text, "%s\n", line);
    }
    cairn_pack_printf(text, "exec ");
    cairn_shell_join(text, CAIRN_ARGV(submission->cairn));
    cairn_pack_printf(text, RUN_WORDS);
    fields_print(FIELDS_OF(submission), PREFIX, text);
}

bool submission_is_wrapper(const char *text)
{
    return strstr(text, RUN_WORDS PREFIX) != NULL;
}

cairn_status submission_unwrap(const char *path, batch_submission *submission, cairn_error *error)
{
    char *text = NULL;
    cairn_status status = cairn_file_read(path, BYTES_MAX, &text, NULL, error);

    status = status == CAIRN_OK ? fields_parse(FIELDS_OF(submission), text, PREFIX, path, error) : status;
    free(text);
    return status;
}

static int enter(void *directory)
{
    return chdir(directory) == 0 ? 0 : errno;
}

static int call_command(const batch_submission *submission, const cairn_strings *argv, cairn_strings *environment,
                        int input, int errors, char **output, cairn_error *error)
{
    const char *const *const words = (const char *const *)argv->items;
    const bool is_sbatch = submitter()->syntax == NULL;
    char program[CAIRN_PATH_BYTES];

    if (is_sbatch && stand_in_bypass(words + 1, program, environment, error) != CAIRN_OK) {
        return -1;
    }
    const cairn_scheduler_call call = {.child = {.argv = words,
                                                 .program = is_sbatch ? program : NULL,
                                                 .env = (const char *const *)environment->items,
                                                 .fds = {{STDIN_FILENO, input}, {STDERR_FILENO, errors}},
                                                 .before_exec = enter,
                                                 .context = (void *)submission->cwd},
                                       .has_user_arguments = true};

    return cairn_scheduler_run(&call, output, error);
}

int submission_send(const batch_submission *submission, const cairn_strings *words, int errors, char **output)
{
    cairn_strings argv = {0};
    cairn_strings environment = {0};
    cairn_pack script = {0};
    cairn_error error;
    int status = -1;

    cairn_strings_add(&argv, "%s", submitter()->command);
    submitter()->prepare_call(submission, &argv, &environment);
    fields_add_all(&argv, &submission->words);
    if (submission->requeue != NULL) {
        cairn_strings_add(&argv, "--%srequeue", strcmp(submission->requeue, "no") == 0 ? "no-" : "");
    }
    fields_add_all(&argv, words);
    FIELDS_EACH(variable, submission->variables) {
        cairn_strings_remove(&environment, variable);
        cairn_strings_add(&environment, "%s", variable);
    }
    script_path_pass(submission, &environment);
    submission_wrap(submission, &script);
    int input = memfd_create("script", MFD_CLOEXEC);

    *output = NULL;
    if (argv.has_failed || environment.has_failed || !cairn_pack_ok(&script) || input < 0 ||
        !cairn_write_all(input, script.data, script.bytes) || lseek(input, 0, SEEK_SET) != 0) {
        (void)cairn_fail(&error, CAIRN_E_NOMEM, "no memory for the script");
    } else {
        status = call_command(submission, &argv, &environment, input, errors, output, &error);
    }
    if (status < 0) {
        (void)dprintf(errors, "cairn: %s: %s\n", submitter()->command, error.text);
    }
    cairn_close(&input);
    free(script.data);
    cairn_strings_free(&argv);
    cairn_strings_free(&environment);
    return status < 0 ? CAIRN_EXIT_FAILURE : status;
}
