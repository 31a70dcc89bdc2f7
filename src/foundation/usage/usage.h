/* What a command or a job takes, in one table. getopt's arrays, --help, the man page and what a
 * shell completes are all made of it, so that they cannot disagree:
 *
 *   getopt.c  the arrays for getopt_long
 *   help.c    --help, at most 80 columns wide; -h, which also fits 24 lines
 *   page.c    --help=man: the page for man(1)
 *   shell.c   --help=bash: what completion.bash reads
 *   nearest.c what was meant by a name that does not exist
 *   common.c  exit statuses and the environment of the processes, for the page of `cairn`
 *
 * docs/site/tables makes the manual's tables from the man pages.
 *
 * Texts are paragraphs, parted by line breaks; lines are broken where they are printed. `code` is
 * put in backquotes. */
#ifndef CAIRN_USAGE_USAGE_H
#define CAIRN_USAGE_USAGE_H

#include <cairn/status.h>
#include <getopt.h>
#include <stdbool.h>
#include <stddef.h>

#define CAIRN_USAGE_OPTIONS_MAX 96

/* The value of an option, or an operand, as a shell completes it. */
typedef enum cairn_usage_value {
    USAGE_TEXT, /* only the user knows it */
    USAGE_FILE,
    USAGE_DIRECTORY,
    USAGE_JOB, /* a program, and then what that takes */
    USAGE_NOTHING
} cairn_usage_value;

typedef enum cairn_usage_kind {
    USAGE_IS_END,
    USAGE_IS_OPTION,
    USAGE_IS_HELP,
    USAGE_IS_HEADING,
    USAGE_IS_COMMAND, /* the first operand may be `name` */
    /* The same as a heading: the options below it are taken with this first operand only. */
    USAGE_IS_PART,
    USAGE_IS_TERM,
    USAGE_IS_TEXT
} cairn_usage_kind;

/* The type of the field that receives a typed option's value. */
typedef enum cairn_usage_type {
    USAGE_UNTYPED, /* the command handles the option itself */
    USAGE_TYPE_BOOL,
    USAGE_TYPE_STRING,
    USAGE_TYPE_UNSIGNED, /* of 4 or 8 bytes */
    USAGE_TYPE_DOUBLE
} cairn_usage_type;

typedef struct cairn_usage_row {
    cairn_usage_kind kind;
    const char *name; /* of a long option, without its dashes */
    char letter;      /* of a short one, or 0 */
    int id;           /* what getopt_long returns for both */
    const char *value;
    cairn_usage_value is;
    const char *words; /* possible values, separated by spaces, or NULL */
    const char *help;  /* NULL: the row before it has the text */
    cairn_usage_type type;
    size_t offset, size; /* of the field in the command's settings */
    double min, max;
    bool is_open; /* a typed string may also have values that are not in `words` */
    bool is_time; /* a number of seconds, which may be written with units (base/duration.h) */
} cairn_usage_row;

/* clang-format off */
#define USAGE_ROW(kind_, name_, ...) {.kind = USAGE_IS_##kind_, .name = (name_), __VA_ARGS__}
#define USAGE_END                    {.kind = USAGE_IS_END}
#define USAGE_HEADING(name)          USAGE_ROW(HEADING, name, .help = NULL)
#define USAGE_PART(name)             USAGE_ROW(PART, name, .help = NULL)
#define USAGE_TERM(name, text)       USAGE_ROW(TERM, name, .help = (text))
#define USAGE_PARAGRAPH(text)        USAGE_ROW(TEXT, NULL, .help = (text))
#define USAGE_COMMAND(name, operands, text) \
    USAGE_ROW(COMMAND, name, .value = (operands), .is = USAGE_NOTHING, .help = (text))
#define USAGE_HELP(short_) \
    USAGE_ROW(HELP, "help", .letter = (short_), .id = 'h', .is = USAGE_NOTHING, .help = "show this help")

/* Options that the command handles itself, by their `id`. */
#define USAGE_OPTION(name, short_, id_, value_, is_, text) \
    USAGE_ROW(OPTION, name, .letter = (short_), .id = (id_), .value = (value_), .is = (is_), .help = (text))
#define USAGE_FLAG(name, short_, id_, text) USAGE_OPTION(name, short_, id_, NULL, USAGE_NOTHING, text)
#define USAGE_CHOICE(name, short_, id_, value_, words_, text) \
    USAGE_ROW(OPTION, name, .letter = (short_), .id = (id_), .value = (value_), .words = (words_), .help = (text))

/* Typed options: the value is checked and stored in `field` of the struct `settings`. */
#define USAGE_TYPED(type_, name, short_, settings, field, ...) \
    USAGE_ROW(OPTION, name, .letter = (short_), .id = (short_) ? (short_) : 0x1000 + (int)offsetof(settings, field), \
              .type = USAGE_TYPE_##type_, .offset = offsetof(settings, field), \
              .size = sizeof(((settings *)0)->field), __VA_ARGS__)
#define USAGE_BOOL(name, short_, settings, field, text) \
    USAGE_TYPED(BOOL, name, short_, settings, field, .is = USAGE_NOTHING, .help = (text))
#define USAGE_STRING(name, short_, settings, field, value_, is_, text) \
    USAGE_TYPED(STRING, name, short_, settings, field, .value = (value_), .is = (is_), .help = (text))
#define USAGE_WORD(name, short_, settings, field, value_, words_, text) /* a string, one of `words` */ \
    USAGE_TYPED(STRING, name, short_, settings, field, .value = (value_), .words = (words_), .help = (text))
#define USAGE_UNSIGNED(name, short_, settings, field, value_, min_, max_, text) \
    USAGE_TYPED(UNSIGNED, name, short_, settings, field, .value = (value_), .min = (min_), .max = (max_), \
                .help = (text))
#define USAGE_DOUBLE(name, short_, settings, field, value_, min_, max_, text) \
    USAGE_TYPED(DOUBLE, name, short_, settings, field, .value = (value_), .min = (min_), .max = (max_), .help = (text))
#define USAGE_TIME(name, short_, settings, field, min_, max_, text) /* a double, in seconds */ \
    USAGE_TYPED(DOUBLE, name, short_, settings, field, .value = "TIME", .min = (min_), .max = (max_), \
                .is_time = true, .help = (text))
#define USAGE_WHOLE_TIME(name, short_, settings, field, min_, max_, text) /* an unsigned, in seconds */ \
    USAGE_TYPED(UNSIGNED, name, short_, settings, field, .value = "TIME", .min = (min_), .max = (max_), \
                .is_time = true, .help = (text))
/* clang-format on */

/* A number of a macro within a text. */
#define USAGE_NUMBER(macro)  USAGE_NUMBER_(macro)
#define USAGE_NUMBER_(macro) #macro

/* An exit status and what it means here; -1: any other one. The last one's text is NULL. */
typedef struct cairn_usage_status {
    int status;
    const char *text;
} cairn_usage_status;

/* A variable, a file or an example, and what it is. The last one's name is NULL. */
typedef struct cairn_usage_entry {
    const char *name, *text;
} cairn_usage_entry;

typedef struct cairn_usage {
    const char *name;    /* "run"; NULL: `cairn` itself */
    bool job;            /* and not a subcommand */
    const char *summary; /* part of a sentence */
    const char *synopsis;
    const char *about;
    const cairn_usage_row *rows;
    const char *notes;                  /* behind the options; NULL: none */
    const cairn_usage_status *statuses; /* NULL: none of its own */
    cairn_usage_value operands;
    const cairn_usage_entry *examples; /* a command, and a sentence that says what it does */
    /* For the man page only. */
    const cairn_usage_entry *environment, *files;
    const char *see; /* pages, blanks between: "cairn-run mpirun" */
} cairn_usage;

typedef struct cairn_getopt {
    struct option options[CAIRN_USAGE_OPTIONS_MAX + 1];
    char letters[2 * CAIRN_USAGE_OPTIONS_MAX + 4];
} cairn_getopt;

/* prefix: what the letters begin with, such as "+:". */
void cairn_usage_getopt(cairn_getopt *arrays, const cairn_usage *usage, const char *prefix);

/* The option that getopt_long returned `id` for; of several with this id the first one. */
const cairn_usage_row *cairn_usage_option(const cairn_usage *usage, int id);
/* Stores the value of a typed option in `settings`. On failure, `error` names the option, the value
 * and what is allowed. */
cairn_status cairn_usage_store(const cairn_usage_row *row, const char *value, void *settings, cairn_error *error);
/* The long name of what getopt_long returned; of several with this id the first one. */
const char *cairn_usage_name(const cairn_usage *usage, int id);
/* The words of which an option's value is one (USAGE_CHOICE), or NULL. */
const char *cairn_usage_words(const cairn_usage *usage, const char *name);
/* The only first operand with which an option is taken; NULL: it always is. */
const char *cairn_usage_part(const cairn_usage *usage, const char *name);

/* Whether only Cairn itself gives this option: it has no text, and is no alias of the row before. */
bool cairn_usage_is_internal(const cairn_usage_row *row);

/* The form of help that this word of the command line asks for; `value` is that of --help=FORM. */
const char *cairn_usage_form(const char *word, const char *value);
/* Follow --help, or --help=FORM (NULL: none was said). Returns the exit status. */
int cairn_usage_help(const cairn_usage *usage, const char *form);

/* To standard output. */
void cairn_usage_print(const cairn_usage *usage);
void cairn_usage_page(const cairn_usage *usage);
void cairn_usage_shell(const cairn_usage *usage);

/* What somebody meant who typed a name that does not exist: the one that differs least from `word`,
 * or NULL: none is near. */
const char *cairn_usage_nearest(const char *word, const char *const *names, size_t count);
/* The same for "--word=value"; the name that is returned has no dashes. */
const char *cairn_usage_near_option(const struct option *options, const char *word);

/* What all statuses mean, and what processes read of their environment. */
extern const cairn_usage_status cairn_usage_statuses[];
extern const cairn_usage_entry cairn_usage_environment[];

#endif
