/* `cairn sbatch` and `cairn qsub` make a submission (submission.h) of the user's script and options,
 * and call the batch system's command. run_steps lists the steps, which are in call/. */
#include "command/cli/sbatch/call/call.h"

#include "command/cli/cli.h"
#include "command/cli/sbatch/request.h"
#include "command/cli/sbatch/stand_in.h"
#include "foundation/base/array.h"
#include "foundation/base/parse.h"

static int show_help(call *c)
{
    pid_t pid;
    cairn_error error;

    if (request_has(&c->line.seen, "help") && !c->stands_in) {
        const char *const form = request_value(&c->line.seen, "help");

        return cairn_usage_help(c->usage, form[0] != '\0' ? form : NULL);
    }
    for (const char *const *option = CAIRN_ARGV("--help", "--version", "--usage"); *option != NULL; option++) {
        if (request_has(&c->line.seen, *option + 2) && c->syntax == NULL) {
            return stand_in_pass_on(CAIRN_ARGV(*option));
        }
        if (request_has(&c->line.seen, *option + 2)) {
            return cairn_child_start(&(cairn_child){.argv = CAIRN_ARGV(submitter()->command, *option)}, &pid, &error) ==
                           CAIRN_OK
                       ? cairn_child_wait_reported(pid, submitter()->command)
                       : call_fail("", error.text);
        }
    }
    return CONTINUE;
}

static int run_steps(const cairn_usage *usage, const char *const *words, bool stands_in)
{
    static int (*const steps[])(call *) = {show_help,
                                           call_get_script,
                                           call_merge_requests,
                                           call_choose_requeue,
                                           call_read_own_options,
                                           call_follow_repeated_line,
                                           call_imply_paused_clock,
                                           call_check_own_options,
                                           call_read_withheld,
                                           call_add_first_words,
                                           call_complete,
                                           call_submit};
    call c = {.usage = usage, .syntax = submitter()->syntax, .stands_in = stands_in};
    int status = CONTINUE;

    c.operands =
        words + (c.syntax != NULL ? qsub_read_words(&c.line, c.syntax, words) : request_read_words(&c.line, words));
    for (size_t i = 0; status == CONTINUE && i < CAIRN_COUNT_OF(steps); i++) {
        status = steps[i](&c);
    }
    request_discard(&c.line);
    request_discard(&c.variables);
    request_discard(&c.directives);
    cairn_strings_free(&c.seen);
    FIELDS_FREE(&c.submission);
    FIELDS_FREE(&c.state);
    FIELDS_FREE(&c.queued);
    cairn_strings_free(&c.words);
    return status;
}

int cairn_cli_sbatch(int argc, char **argv)
{
    const bool stands_in = argc > 1 && strcmp(argv[1], STAND_IN_OPTION) == 0;
    const char *const *const words = (const char *const *)argv + 1 + stands_in;

    if (argc == 2 && strcmp(argv[1], "--print-path") == 0) {
        return stand_in_print_path();
    }
    /* What a wrapper adds for sbatch is passed on, but not what it adds for `cairn sbatch`. */
    if (stand_in_has_returned()) {
        return stand_in_pass_on(stands_in ? words : NULL);
    }
    if (argc > 1 && strcmp(argv[1], "-h") == 0) {
        return cairn_usage_help(&cairn_sbatch_usage, cairn_usage_form(argv[1], NULL));
    }
    (void)submitter_choose("sbatch");
    return run_steps(&cairn_sbatch_usage, words, stands_in);
}

int cairn_cli_qsub(int argc, char **argv)
{
    const char *form = argc > 1 ? argv[1] : "";

    if (cairn_take_text(&form, "--help")) {
        return cairn_usage_help(&cairn_qsub_usage, cairn_take_text(&form, "=") ? form : NULL);
    }
    if (submitter_choose("qsub") == NULL) {
        fprintf(stderr, "cairn: qsub: PATH has neither the qconf of Grid Engine nor the qsub of OpenPBS or PBS "
                        "Professional. With another qsub, call `cairn COMMAND` in the job, or use `cairn sbatch`\n");
        return CAIRN_EXIT_FAILURE;
    }
    return run_steps(&cairn_qsub_usage, (const char *const *)argv + 1, false);
}
