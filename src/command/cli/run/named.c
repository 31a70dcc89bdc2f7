/* The launcher's number of ranks becomes -n, and its other options become --mpirun-args or --srun-args.
 * A line is refused if that would start other ranks than the launcher itself would. */
#include "command/cli/run/named.h"

#include "command/cli/run/detect.h"
#include "command/cli/run/linked.h"
#include "command/cli/run/remember.h"
#include "command/supervisor/launcher/program.h"
#include "command/supervisor/translation/call.h"
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/shell.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

bool run_names_state(const run_settings *settings)
{
    const char *const *const job = settings->run.job;

    if (settings->named_state) {
        return true;
    }
    /* The arguments of a command that runs once may be programs that it only compiles or copies. */
    const bool has_ranks = run_is_launcher(job) || settings->run.ranks > 0;

    return (has_ranks ? run_job_links(job) : run_program_links(*run_program_of(job))) == RUN_LINKS_CAIRN;
}

static int refuse(const char *const *job, const char *cure)
{
    fprintf(stderr, "cairn: %s saves its own state, so Cairn launches it: %s\n", *run_program_of(job), cure);
    return CAIRN_EXIT_USAGE;
}

/* The words of one dialect are seldom valid in another, and then mean the same. */
static bool parse(cairn_call *call, const char *const *job, cairn_error *error)
{
    const cairn_dialect *const dialects[] = {&cairn_dialect_srun, &cairn_dialect_mpirun, &cairn_dialect_intel};
    const bool is_srun = strcmp(cairn_path_base(job[0]), "srun") == 0;

    for (size_t i = 0; i < CAIRN_COUNT_OF(dialects); i++) {
        if (dialects[i]->is_srun == is_srun) {
            cairn_call_free(call);
            *call = (cairn_call){};
            if (cairn_call_preview(call, dialects[i], (char *const *)job + 1, error) == CAIRN_OK) {
                return true;
            }
        }
    }
    return false;
}

static bool implies_count(const cairn_call *call)
{
    for (size_t i = 0; i < call->option_count; i++) {
        if (cairn_option_places(call->options[i].row->role) && call->options[i].row->role != OPTION_PLACE) {
            return true;
        }
    }
    return false;
}

/* All options but the number of ranks, quoted as for a shell. */
static void join_others(cairn_pack *text, const cairn_call *call)
{
    for (const cairn_call_option *option = call->options; option < call->options + call->option_count; option++) {
        if (option->row->role == OPTION_COUNT) {
            continue;
        }
        cairn_pack_printf(text, "%s%s", text->bytes > 0 ? " " : "", option->name);
        if (option->values[0] != NULL && call->dialect->uses_getopt) {
            cairn_pack_printf(text, "%s", cairn_starts_with(option->name, "--") ? "=" : "");
        } else if (option->values[0] != NULL) {
            cairn_pack_printf(text, " ");
        }
        cairn_shell_join(text, CAIRN_ARGV(option->values[0], option->values[1]));
    }
}

static int take(run_settings *settings, const char *option, const char *value)
{
    return run_take_option(settings, run_find_option(option), value);
}

static int take_call(run_settings *settings, run_named_line *line)
{
    const cairn_call *const call = &line->call;
    const char *const count = cairn_call_value(call, OPTION_COUNT, CAIRN_ANY_PROGRAM);
    int status = RUN_CONTINUE;

    if (call->program_count != 1 || call->configuration != NULL) {
        return refuse(settings->run.job, "give the launcher only this program");
    }
    if (count == NULL && implies_count(call)) {
        return refuse(settings->run.job, "give the launcher the number of ranks with -n");
    }
    join_others(&line->others, call);
    if (count != NULL) {
        status = take(settings, "processes", count);
    }
    if (status == RUN_CONTINUE && call->dialect->is_srun) {
        status = take(settings, "launcher", "srun");
    }
    if (status == RUN_CONTINUE && line->others.bytes > 0) {
        status = take(settings, call->dialect->is_srun ? "srun-args" : "mpirun-args", cairn_shell_text(&line->others));
    }
    settings->run.job = (const char *const *)call->programs[0].items;
    return status;
}

int run_named_take_line(run_settings *settings, run_named_line *line)
{
    const char *const *const job = settings->run.job;
    cairn_error error = {};

    if (settings->transparent || settings->script) {
        return refuse(job, "leave out --transparent and --script");
    }
    if (!run_is_launcher(job)) {
        return settings->run.ranks == 0 ? take(settings, "processes", "1") : RUN_CONTINUE;
    }
    if (!cairn_is_launcher_name(cairn_path_base(job[0]))) {
        return refuse(job, "put variables, and commands such as `time`, before the word cairn");
    }
    if (settings->run.ranks > 0 || settings->mpirun_args != NULL || settings->srun_args != NULL) {
        return refuse(job, "give the number of ranks and the launcher's options only to the launcher");
    }
    return parse(&line->call, job, &error) ? take_call(settings, line) : refuse(job, error.text);
}

void run_named_free_line(run_named_line *line)
{
    cairn_call_free(&line->call);
    free(line->others.data);
}

int run_start_named(run_settings *settings)
{
    run_named_line line = {};
    int status = run_named_take_line(settings, &line);

    if (status == RUN_CONTINUE) {
        status = run_start(settings);
    }
    run_named_free_line(&line);
    return status;
}
