/* What is made of a table of options: getopt's arrays, --help, a man page, and a table for a
 * shell. */
#include "foundation/usage/usage.h"
#include "support/unit.h"

#include <cairn/status.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FILL "many words that do not fit into one line, since a line has eighty columns and no more, "

static const cairn_usage_row option_rows[] = {
    USAGE_OPTION("count", 'n', 'n', "N", USAGE_TEXT, "so many, also --total. " FILL FILL "all told"),
    USAGE_OPTION("total", 0, 'n', "N", USAGE_TEXT, NULL),
    USAGE_CHOICE("kind", 0, 300, "one", "one two", "the first form of --kind"),
    USAGE_OPTION("kind", 0, 300, "SOME=N,OTHER=N,AND-SO-ON=N", USAGE_TEXT, "the second one, with a long head"),
    USAGE_FLAG("quiet", 0, 'q', ".hidden 'text' with a \\ and `code -x`"),
    USAGE_HELP('h'),
    USAGE_PART("make"),
    USAGE_OPTION("where", 0, 'w', "FOLDER", USAGE_DIRECTORY, "there"),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {{CAIRN_EXIT_OK, "done"}, {-1, FILL "otherwise others"}, {0, NULL}};

static const cairn_usage usage = {
    .name = "sample",
    .summary = "a sample",
    .synopsis = "cairn sample [OPTIONS] FILE...\ncairn sample make",
    .about = FILL FILL "and so on.\nThe second paragraph.",
    .rows = option_rows,
    .statuses = statuses,
    .operands = USAGE_FILE,
};

/* What --help=FORM prints; the caller frees it. */
static char *printed(const char *form, int *code)
{
    FILE *file = tmpfile();
    int old = dup(STDOUT_FILENO);
    char *text = calloc(1, 20000);

    CU_ASSERT_TRUE_FATAL(file != NULL && old >= 0 && text != NULL);
    (void)fflush(stdout);
    (void)dup2(fileno(file), STDOUT_FILENO);
    *code = cairn_usage_help(&usage, form);
    (void)fflush(stdout);
    (void)dup2(old, STDOUT_FILENO);
    (void)close(old);
    rewind(file);
    CU_ASSERT_TRUE(fread(text, 1, 19999, file) > 0 || *code != 0);
    (void)fclose(file);
    return text;
}

static void expect(const char *form, const char *const *parts)
{
    int code = -1;
    char *text = printed(form, &code);

    CU_ASSERT_EQUAL(code, CAIRN_EXIT_OK);
    for (; *parts != NULL; parts++) {
        if (strstr(text, *parts) == NULL) {
            fprintf(stderr, "not there: %s\nin:\n%s\n", *parts, text);
            CU_FAIL("a part is missing");
        }
    }
    free(text);
}

static void getopt_takes_each_once(void)
{
    static const struct option expected[] = {
        {"count", required_argument, NULL, 'n'}, {"total", required_argument, NULL, 'n'},
        {"kind", required_argument, NULL, 300},  {"quiet", no_argument, NULL, 'q'},
        {"help", optional_argument, NULL, 'h'},  {"where", required_argument, NULL, 'w'},
    };
    cairn_getopt takes;

    cairn_usage_getopt(&takes, &usage, "+:");
    CU_ASSERT_STRING_EQUAL(takes.letters, "+:n:h");
    for (size_t i = 0; i < sizeof expected / sizeof expected[0]; i++) {
        CU_ASSERT_PTR_NOT_NULL_FATAL(takes.options[i].name);
        CU_ASSERT_STRING_EQUAL(takes.options[i].name, expected[i].name);
        CU_ASSERT_EQUAL(takes.options[i].has_arg, expected[i].has_arg);
        CU_ASSERT_EQUAL(takes.options[i].val, expected[i].val);
    }
    CU_ASSERT_PTR_NULL(takes.options[6].name);
    CU_ASSERT_STRING_EQUAL(cairn_usage_name(&usage, 'n'), "count");
    CU_ASSERT_STRING_EQUAL(cairn_usage_part(&usage, "where"), "make");
    CU_ASSERT_PTR_NULL(cairn_usage_part(&usage, "kind"));
}

static void near_names(void)
{
    cairn_getopt takes;

    cairn_usage_getopt(&takes, &usage, "");
    CU_ASSERT_STRING_EQUAL(cairn_usage_near_option(takes.options, "--cuont=3"), "count");
    CU_ASSERT_STRING_EQUAL(cairn_usage_near_option(takes.options, "-quit"), "quiet");
    CU_ASSERT_PTR_NULL(cairn_usage_near_option(takes.options, "--another"));
}

static void help_fits(void)
{
    int code = -1;
    char *text = printed(NULL, &code), *rest = NULL;

    for (char *line = strtok_r(text, "\n", &rest); line != NULL; line = strtok_r(NULL, "\n", &rest)) {
        CU_ASSERT_TRUE(strlen(line) <= 80 && line[strlen(line) - 1] != ' ');
    }
    free(text);
    expect(NULL, (const char *const[]){"Usage: cairn sample [OPTIONS] FILE...\n       cairn sample make\n\nmany",
                                       "and so on.\n\nThe second paragraph.\n\n", "\n  -n, --count N       so many",
                                       "\n      --kind SOME=N,OTHER=N,AND-SO-ON=N\n                      the second",
                                       "\n\nmake:\n      --where FOLDER  there\n\nExit codes: 0 done; many", NULL});
}

static void page_is_escaped(void)
{
    expect("man", (const char *const[]){".TH CAIRN\\-SAMPLE 1 ", ".SH NAME\ncairn\\-sample \\- a sample\n",
                                        "\\fB\\-n\\fR, \\fB\\-\\-count\\fR \\fIN\\fR, \\fB\\-\\-total\\fR\n",
                                        "\n\\&.hidden \\(aqtext\\(aq with a \\e and \\fBcode \\-x\\fR\n", ".SS make\n",
                                        ".SH EXIT STATUS\n.TP\n\\fB0\\fR\ndone\n", NULL});
}

static void shell_knows_values(void)
{
    expect("bash",
           (const char *const[]){"_cairn_command_sample='\noptions --count -n --total --kind --quiet --help -h\n",
                                 "\noptions/make --where\ncommands make\n", "\n--count text\n-n text\n",
                                 "\n--kind words one two\n", "\n--where folder\noperands file\n'\n", NULL});
}

static void other_forms_are_refused(void)
{
    int code = -1;
    char *text = printed("html", &code);

    CU_ASSERT_EQUAL(code, CAIRN_EXIT_USAGE);
    CU_ASSERT_STRING_EQUAL(text, "");
    free(text);
}

typedef struct settings {
    bool quiet;
    const char *clock;
    uint32_t ranks, after;
    uint64_t rows;
    double seconds;
} settings;

static const cairn_usage_row typed[] = {
    USAGE_BOOL("quiet", 0, settings, quiet, ""),
    USAGE_WORD("clock", 0, settings, clock, "KIND", "none lamport vector", ""),
    USAGE_UNSIGNED("ranks", 'n', settings, ranks, "N", 1, 1000, ""),
    USAGE_UNSIGNED("rows", 0, settings, rows, "N", 0, 0x1p40, ""),
    USAGE_DOUBLE("seconds", 0, settings, seconds, "S", 0.5, 60, ""),
};

static void typed_options_are_stored(void)
{
    static const char *const values[] = {NULL, "vector", "1e2", "1099511627776", "0.5"};
    settings stored = {.after = 7};

    for (size_t i = 0; i < sizeof values / sizeof *values; i++) {
        CU_ASSERT_EQUAL(cairn_usage_store(&typed[i], values[i], &stored, NULL), CAIRN_OK);
    }
    CU_ASSERT_TRUE(stored.quiet && stored.clock == values[1] && stored.ranks == 100 && stored.after == 7);
    CU_ASSERT_TRUE(stored.rows == UINT64_C(1) << 40 && stored.seconds == 0.5);
}

static void typed_options_are_checked(void)
{
    static const struct {
        size_t row;
        const char *value, *message;
    } cases[] = {
        {1, "lamp", "--clock lamp: must be none, lamport or vector"},
        {2, "0", "--ranks 0: must be an integer from 1 to 1000"},
        {2, "2.5", "--ranks 2.5: must be an integer from 1 to 1000"},
        {2, "4294967297", "--ranks 4294967297: must be an integer from 1 to 1000"},
        {3, "-1", "--rows -1: must be an integer from 0 to 1099511627776"},
        {3, "", "--rows : must be an integer from 0 to 1099511627776"},
        {4, "nan", "--seconds nan: must be a number from 0.5 to 60"},
    };
    settings stored = {0};
    cairn_error error;

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        CU_ASSERT_EQUAL(cairn_usage_store(&typed[cases[i].row], cases[i].value, &stored, &error), CAIRN_E_INVALID);
        CU_ASSERT_STRING_EQUAL(error.text, cases[i].message);
    }
}

UNIT_MAIN("usage", {"typed options are stored", typed_options_are_stored},
          {"typed options are checked", typed_options_are_checked},
          {"getopt takes each option once", getopt_takes_each_once}, {"near names", near_names},
          {"help fits into 80 columns", help_fits}, {"a page is escaped", page_is_escaped},
          {"a shell knows values", shell_knows_values}, {"other forms are refused", other_forms_are_refused})
