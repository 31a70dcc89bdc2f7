#include "command/cli/run/settings.h"

#include "command/cli/common.h"
#include "command/cli/run/remember.h"
#include "command/cli/suggest.h"
#include "command/supervisor/launcher/carrier.h"
#include "foundation/base/duration.h"
#include "foundation/base/parse.h"
#include "foundation/rundir/config.h"

#include <ctype.h>
#include <math.h>

#define REFUSE(...) cairn_cli_usage_error(settings->usage->name, __VA_ARGS__)

run_settings run_default_settings(const cairn_usage *usage)
{
    return (run_settings){.run = {.restarts = 10, .hang_timeout = -1, .grace = -1, .base_grace = 30, .unless_done = -1},
                          .launcher = cairn_default_launcher()->name,
                          .usage = usage};
}

static bool take_kill_order(const char **at, cairn_kill_order *order)
{
    double rank;

    if (!cairn_take_real(at, &rank) || !(rank >= 0 && rank < UINT32_MAX) || rank != floor(rank) ||
        !cairn_take_text(at, "@") || !cairn_take_duration(at, &order->at)) {
        return false;
    }
    order->rank = (uint32_t)rank;
    order->is_percent = !isalpha((unsigned char)(*at)[-1]) && cairn_take_text(at, "%");
    return order->at >= 0 && order->at <= (order->is_percent ? 100 : 1e9) && (**at == ',' || **at == '\0');
}

static int add_kill_orders(run_settings *settings, const char *text)
{
    cairn_run_options *const options = &settings->run;
    const char *at = text + strspn(text, ",");

    do {
        if (options->kill_count == CAIRN_KILLS_MAX) {
            return REFUSE("--kill: more than %d orders", CAIRN_KILLS_MAX);
        }
        if (!take_kill_order(&at, &options->kills[options->kill_count++])) {
            return REFUSE("--kill %s: must be RANK@SECONDS or RANK@PERCENT%%", text);
        }
        at += strspn(at, ",");
    } while (*at != '\0');
    return RUN_CONTINUE;
}

/* getopt_long, except for words with one dash and several letters. It would read mpirun's "-np 4"
 * as "-n p", and "-host" as "-h". */
static int next_option(int argc, char **argv, const cairn_getopt *known)
{
    char *const word = optind < argc ? argv[optind] : NULL;
    const bool is_np = word != NULL && cairn_starts_with(word, "-np");

    if (word == NULL || word[0] != '-' || strlen(word) <= 2 || word[1] == '-' || (word[1] == 'n' && !is_np)) {
        return getopt_long(argc, argv, known->letters, known->options, NULL);
    }
    optind++;
    if (!is_np) {
        return '?';
    }
    optarg = word + strlen("-np") + (word[strlen("-np")] == '=');
    if (*optarg == '\0') {
        if (optind == argc) {
            return ':';
        }
        optarg = argv[optind++];
    }
    return 'n';
}

static int refuse_option(const run_settings *settings, const cairn_getopt *known, int id, char **argv)
{
    static const char of_mpirun[] = " H host machinefile mca omca prtemca x bind-to map-by rank-by npernode N "
                                    "oversubscribe nooversubscribe wdir wd rankfile cpu-set cpu-list output tag-output "
                                    "stdin prefix timeout report-bindings display-map allow-run-as-root "
                                    "use-hwthread-cpus bynode byslot bycore ";
    const char *const word = argv[optind - 1];
    char name[40];

    (void)snprintf(name, sizeof name, " %.30s ", word + strspn(word, "-"));
    if (id == '?' && strstr(of_mpirun, name) != NULL) {
        return REFUSE("%s is an option of mpirun: put it, with its value, into --mpirun-args '...'", word);
    }
    if (id == '?' && strcmp(word, "--debug") == 0) {
        return REFUSE("--debug: no such option; did you mean cairn debug?");
    }
    if (id == ':' && cairn_starts_with(word, "-n")) {
        return REFUSE("%s: the number of ranks is missing", word);
    }
    return id == '?' && word[0] == '-' && word[1] != '-'
               ? cairn_cli_no_such_option(settings->usage->name, known->options, word)
               : cairn_cli_option_error(settings->usage->name, known->options, id, argv);
}

int run_take_option(run_settings *settings, const cairn_usage_row *row, const char *value)
{
    const cairn_usage_row *const first = run_find_option(row->name);
    const bool has_value = row->value != NULL;
    cairn_error error;

    cairn_strings_add(&settings->given, "%s%s%s", (first != NULL ? first : row)->name, has_value ? "=" : "",
                      has_value ? value : "");
    if (settings->given.has_failed) {
        (void)cairn_fail(&error, CAIRN_E_NOMEM, "no memory for the options");
        return cairn_cli_fail(settings->usage->name, &error);
    }
    if (row->id == 'v') { /* DIR remembers the variable, which an earlier release ignores */
        cairn_config_set(CONFIG_LOG, "all");
        return RUN_CONTINUE;
    }
    if (row->id == OPTION_KILL_RANK) {
        return add_kill_orders(settings, value);
    }
    if (row->id == OPTION_INCREMENTAL || row->id == OPTION_NO_INCREMENTAL) {
        settings->run.incremental = row->id == OPTION_INCREMENTAL ? "1" : "0";
        return RUN_CONTINUE;
    }
    if (row->id == OPTION_UNDO_FILES || row->id == OPTION_NO_UNDO_FILES) {
        settings->run.undo_files = row->id == OPTION_UNDO_FILES ? CAIRN_UNDO_YES : CAIRN_UNDO_NO;
        return RUN_CONTINUE;
    }
    if (row->id == OPTION_PAUSE_CLOCK || row->id == OPTION_NO_PAUSE_CLOCK) {
        settings->run.pause_clock = row->id == OPTION_PAUSE_CLOCK;
        return RUN_CONTINUE;
    }
    return cairn_usage_store(row, value, settings, &error) == CAIRN_OK ? RUN_CONTINUE : REFUSE("%s", error.text);
}

int run_read_options(run_settings *settings, int argc, char **argv, const char **operand)
{
    cairn_getopt known;
    int status = RUN_CONTINUE;

    cairn_usage_getopt(&known, settings->usage, "+:");
    optind = 1;
    opterr = 0;
    while (status == RUN_CONTINUE && optind < argc) {
        if (argv[optind][0] != '-' && operand != NULL && *operand == NULL) {
            *operand = argv[optind++];
            continue;
        }
        const int id = next_option(argc, argv, &known);
        if (id == -1) {
            break;
        }
        if (id == 'h') {
            return cairn_usage_help(settings->usage, cairn_usage_form(argv[optind - 1], optarg));
        }
        if (id == '?' || id == ':') {
            return refuse_option(settings, &known, id, argv);
        }
        status = run_take_option(settings, cairn_usage_option(settings->usage, id), optarg);
    }
    if (status == RUN_CONTINUE && settings->mpi != NULL) {
        return REFUSE("--mpi: no such option; leave it out. The MPI calls of an unmodified program go through Cairn, "
                      "unless `cairn run` has --resume-with");
    }
    return status;
}
