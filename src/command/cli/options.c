#include "command/cli/options.h"
#include "foundation/base/parse.h"

#include "command/cli/common.h"
#include "command/cli/suggest.h"
#include "foundation/base/invariant.h"

#include <string.h>

cli_options cairn_cli_options(const cairn_usage *usage, int argc, char **argv)
{
    cli_options o = {.code = -1, .usage = usage, .argc = argc, .argv = argv};

    /* "+": what follows the name of a job is for that job. */
    cairn_usage_getopt(&o.takes, usage, usage->operands == USAGE_JOB ? "+:" : ":");
    opterr = 0;
    optind = 0; /* getopt begins anew */
    return o;
}

static bool read_option(cli_options *o)
{
    int index = -1;

    if (o->code >= 0) {
        return false;
    }
    o->id = getopt_long(o->argc, o->argv, o->takes.letters, o->takes.options, &index);
    if (o->id == 'h') {
        o->code = cairn_usage_help(o->usage, cairn_usage_form(o->argv[optind - 1], optarg));
    } else if (o->id == '?' || o->id == ':') {
        o->code = cairn_cli_option_error(o->usage->name, o->takes.options, o->id, o->argv);
    }
    if (o->code >= 0 || o->id == -1) {
        return false;
    }
    o->name = index >= 0 ? o->takes.options[index].name : cairn_usage_name(o->usage, o->id);
    o->value = optarg;
    return true;
}

bool cairn_cli_next(cli_options *o)
{
    while (read_option(o)) {
        const cairn_usage_row *row = cairn_usage_option(o->usage, o->id);
        const char *part = o->part != NULL ? cairn_usage_part(o->usage, o->name) : NULL;
        cairn_error error;

        if (part != NULL && strcmp(part, o->part) != 0) {
            o->code = cairn_cli_usage_error(o->usage->name, "%s: --%s: an option of %s", o->part, o->name, part);
            return false;
        }
        if (row->type == USAGE_UNTYPED || o->settings == NULL) {
            return true;
        }
        if (cairn_usage_store(row, o->value, o->settings, &error) != CAIRN_OK) {
            o->code = cairn_cli_usage_error(o->usage->name, "%s", error.text);
        }
    }
    return false;
}

int cairn_cli_parse(const cairn_usage *usage, int argc, char **argv, void *settings)
{
    cli_options o = cairn_cli_options(usage, argc, argv);

    o.settings = settings;
    bool untyped = cairn_cli_next(&o);
    CAIRN_ASSERT(!untyped);
    return o.code;
}

int cairn_cli_no_subcommand(const cairn_usage *usage, const char *word, const char *expected)
{
    const char *form = word;

    if (strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0) {
        return cairn_usage_help(usage, cairn_usage_form(word, NULL));
    }
    if (cairn_take_text(&form, "--help=")) {
        return cairn_usage_help(usage, form);
    }
    return cairn_cli_usage_error(usage->name, "expected %s first, not '%s'", expected, word);
}
