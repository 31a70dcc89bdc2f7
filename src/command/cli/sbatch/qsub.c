#include "command/cli/sbatch/qsub.h"

#include "foundation/base/parse.h"
#include "foundation/base/text.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>
#include <sys/stat.h>

#define WORD_BYTES     32
#define RESOURCE_BYTES 256
#define SPACES         " \t\f\v\r"

typedef struct reader {
    batch_request *request;
    const qsub_syntax *syntax;
    cairn_strings *passed;
    bool is_directive, has_withheld;
} reader;

static bool is_listed(const char *list, const char *word)
{
    char padded[WORD_BYTES];

    return snprintf(padded, sizeof padded, " %s ", word) < WORD_BYTES && strstr(list, padded) != NULL;
}

static void refuse(batch_request *request, const char *word, const char *why)
{
    if (request->refusal[0] == '\0') {
        (void)snprintf(request->refusal, sizeof request->refusal, "%.60s: %s", word, why);
    }
}

/* ---------------------------------------------------------------- options */

static const qsub_option *find_option(const qsub_syntax *syntax, const char *word)
{
    for (const qsub_option *row = syntax->options; row->word != NULL; row++) {
        if (strcmp(row->word, word) == 0) {
            return row;
        }
    }
    return NULL;
}

/* A site's version may have more options. In a directive, such a one has all words up to the next
 * option. On the command line it has one, unless that is a file. */
static size_t guess_values(const reader *r, const char *const *values)
{
    struct stat file;
    size_t count = 0;

    while (values[count] != NULL && values[count][0] != '-') {
        count++;
    }
    if (r->is_directive || count == 0) {
        return count;
    }
    return stat(values[0], &file) != 0 || !S_ISREG(file.st_mode);
}

static size_t count_values(const reader *r, const char *word, const char *const *values)
{
    static const size_t counts[] = {
        [QSUB_VALUE] = 1, [QSUB_YES_OR_NO] = 1, [QSUB_RESOURCES] = 1, [QSUB_TWO_VALUES] = 2, [QSUB_LIST_ENTRY] = 3};
    const qsub_option *const row = find_option(r->syntax, word);

    if (row != NULL) {
        return counts[row->value];
    }
    if (strcmp(word, "-binding") == 0 && values[0] != NULL) { /* Grid Engine's has an optional first value */
        return is_listed(" env pe set ", values[0]) ? 2 : 1;
    }
    if (is_listed(r->syntax->flags, word) || is_listed(r->syntax->others, word)) {
        return is_listed(r->syntax->others, word);
    }
    return guess_values(r, values);
}

/* Whether a list has a resource with `part` in its name, and a value other than 0 or false. PBS has
 * further resources within a value, as in "select=2:ngpus=1+1:ncpus=4". */
static bool wants_resource(const qsub_syntax *syntax, const char *list, const char *part)
{
    for (const char *at = list; *at != '\0'; at += *at != '\0') {
        const size_t length = strcspn(at, syntax->is_posix ? ", :+" : ", ");
        char resource[RESOURCE_BYTES];
        char *value = resource;

        (void)snprintf(resource, sizeof resource, "%.*s", (int)length, at);
        if (strcasestr(strsep(&value, "="), part) != NULL &&
            (value == NULL || (strcmp(value, "0") != 0 && strcasecmp(value, "false") != 0))) {
            return true;
        }
        at += length;
    }
    return false;
}

/* What a row notes of a value, or NULL if it does not match. */
static const char *match(const qsub_syntax *syntax, const qsub_option *row, const char *value)
{
    if (row->part == NULL) {
        return value;
    }
    if (row->value == QSUB_RESOURCES) {
        return wants_resource(syntax, value, row->part) ? "yes" : NULL;
    }
    const char *const found = strstr(value, row->part);

    return found != NULL ? found + strlen(row->part) : NULL;
}

static qsub_use note(reader *r, const char *word, const char *value)
{
    const qsub_option *first = NULL;

    for (const qsub_option *row = r->syntax->options; row->word != NULL; row++) {
        const char *noted = strcmp(row->word, word) == 0 ? match(r->syntax, row, value) : NULL;

        if (noted == NULL) {
            continue;
        }
        first = first != NULL ? first : row;
        if (row->value == QSUB_YES_OR_NO) {
            noted = noted[0] != '\0' && strchr("yYtT1", noted[0]) != NULL ? "yes" : "no";
        }
        if (row->use == QSUB_REFUSED) {
            refuse(r->request, row->part != NULL ? value : word, row->meaning);
        } else if (row->meaning != NULL) {
            request_set(&r->request->seen, row->meaning, noted);
        }
    }
    return first != NULL ? first->use : QSUB_EACH_JOB;
}

static void take_option(reader *r, const char *word, const char *const *values, size_t count)
{
    const qsub_use use = note(r, word, count > 0 ? values[0] : "");
    cairn_strings *const list = use == QSUB_EACH_JOB ? r->passed : &r->request->first;

    if (count == 3 && is_listed(" l_hard l_soft ", values[0])) { /* QSUB_LIST_ENTRY */
        char resource[RESOURCE_BYTES];

        (void)snprintf(resource, sizeof resource, "%s=%s", values[1], values[2]);
        (void)note(r, "-l", resource);
    }
    r->has_withheld = r->has_withheld || use != QSUB_EACH_JOB;
    for (size_t i = 0; i <= count && (use == QSUB_EACH_JOB || use == QSUB_FIRST_JOB); i++) {
        cairn_strings_add(list, "%s", i == 0 ? word : values[i - 1]);
    }
}

/* In "depend=afterok:1,afterany:2,block=true", only a comma before NAME= begins another
 * attribute. */
static void take_attributes(reader *r, const char *list)
{
    cairn_strings attributes = {0};

    for (const char *start = list, *at = list;; at++) {
        if (*at == '\0' || (*at == ',' && at[1 + strspn(at + 1, " abcdefghijklmnopqrstuvwxyz_")] == '=')) {
            cairn_strings_add(&attributes, "%.*s", (int)(at - start), start);
            start = at + strspn(at, ", ");
        }
        if (*at == '\0') {
            break;
        }
    }
    for (size_t i = 0; i < attributes.count; i++) {
        take_option(r, "-W", (const char *const *)attributes.items + i, 1);
    }
    r->passed->has_failed |= attributes.has_failed;
    cairn_strings_free(&attributes);
}

/* These return the number of words that they have read. */
static size_t read_option(reader *r, const char *word, const char *const *values)
{
    const size_t needed = count_values(r, word, values);
    size_t count = 0;

    while (count < needed && values[count] != NULL) {
        count++;
    }
    if (count < needed) {
        refuse(r->request, word, "a value is missing");
    } else if (r->syntax->is_posix && strcmp(word, "-W") == 0) {
        take_attributes(r, values[0]);
    } else {
        take_option(r, word, values, count);
    }
    return 1 + count;
}

static size_t read_letters(reader *r, const char *const *words)
{
    const char *at = words[0] + 1;

    for (; at[1] != '\0'; at++) {
        if (read_option(r, (char[]){'-', *at, '\0'}, (const char *const[]){at + 1, NULL}) > 1) {
            return 1;
        }
    }
    return read_option(r, (char[]){'-', *at, '\0'}, words + 1);
}

static size_t read_words(reader *r, const char *const *words)
{
    size_t at = 0;

    while (words[at] != NULL && words[at][0] == '-' && words[at][1] != '\0') {
        const size_t own = request_read_own(r->request, words + at);

        if (own > 0) {
            r->has_withheld = true;
            at += own;
        } else if (strcmp(words[at], "--") == 0) {
            (void)note(r, "--", "yes");
            return at + 1;
        } else if (words[at][1] == '-') {
            refuse(r->request, words[at++], "qsub has no such option, and those of Cairn begin with --cairn-");
        } else {
            at += r->syntax->is_posix ? read_letters(r, words + at) : read_option(r, words[at], words + at + 1);
        }
    }
    return at;
}

size_t qsub_read_words(batch_request *request, const qsub_syntax *syntax, const char *const *words)
{
    return read_words(&(reader){.request = request, .syntax = syntax, .passed = &request->passed}, words);
}

/* ---------------------------------------------------------------- directives */

/* Both systems read either kind of quotes, and neither has an escape within them. */
static void rewrite_directive(batch_request *request, const char *prefix, const cairn_strings *words)
{
    cairn_pack line = {0};

    cairn_pack_printf(&line, "%s", prefix);
    for (size_t i = 0; i < words->count; i++) {
        const char *const word = words->items[i];
        const char quote = strchr(word, '"') != NULL ? '\'' : '"';

        if (strchr(word, quote) != NULL) {
            refuse(request, word, "an option with both kinds of quotes needs a directive of its own");
        } else if (word[0] == '\0' || strpbrk(word, " \t\\'\"#") != NULL) {
            cairn_pack_printf(&line, " %c%s%c", quote, word, quote);
        } else {
            cairn_pack_printf(&line, " %s", word);
        }
    }
    cairn_strings_take(&request->passed, &line);
}

/* Returns whether the line stays as it is. Otherwise a line with its remaining options takes its
 * place, since the order of directives decides which of them counts. */
static bool read_directive(batch_request *request, const qsub_syntax *syntax, const char *prefix, const char *text)
{
    char **const words = request_split_directive(text);
    cairn_strings passed = {0};
    reader r = {.request = request, .syntax = syntax, .passed = &passed, .is_directive = true};
    /* As the first directive, it removes only the site's defaults. */
    const bool only_clears = words != NULL && words[0] != NULL && words[1] == NULL && strcmp(words[0], "-clear") == 0 &&
                             request->seen.count == 0;
    const char *const other = words != NULL && !only_clears ? words[read_words(&r, (const char *const *)words)] : NULL;

    if (r.has_withheld && other != NULL) {
        refuse(request, other, "a directive has only options");
    }
    if (r.has_withheld && passed.count > 0) {
        rewrite_directive(request, prefix, &passed);
    }
    request->passed.has_failed |= passed.has_failed;
    cairn_strings_free(&passed);
    free((void *)words);
    return !r.has_withheld;
}

/* Copies a line, and with `joins` those that a backslash joins to it. Returns the next line. */
static const char *take_line(const char *at, bool joins, cairn_pack *line)
{
    for (bool continues = true; continues; at += *at == '\n') {
        const size_t length = strcspn(at, "\n");

        continues = joins && length > 0 && at[length - 1] == '\\' && at[length] == '\n';
        cairn_pack_printf(line, "%.*s", (int)(length - continues), at);
        at += length;
    }
    return at;
}

/* For POSIX, a line that begins with a colon is no command. */
static bool is_command(const qsub_syntax *syntax, const char *line)
{
    return strchr("#\n", line[strspn(line, SPACES)]) == NULL && !(syntax->is_posix && line[0] == ':');
}

static const char *default_prefix(const qsub_syntax *syntax)
{
    const char *const given = syntax->is_posix ? getenv(QSUB_PREFIX_VARIABLE) : NULL;

    return given != NULL ? given : syntax->directive;
}

/* Sites' wrappers of qsub read other comments of the header too. */
void qsub_read_script(batch_request *request, const qsub_syntax *syntax, const char *prefix, const char *script)
{
    bool is_header = true;

    prefix = prefix != NULL ? prefix : default_prefix(syntax);
    for (const char *next = script; *next != '\0';) {
        const char *const start = next;
        const size_t skipped = syntax->is_posix ? strspn(start, SPACES) : 0;
        const bool is_directive =
            (is_header || !syntax->is_posix) && prefix[0] != '\0' && cairn_starts_with(start + skipped, prefix);
        cairn_pack line = {0};

        next = take_line(start, is_directive && syntax->is_posix, &line);
        const char *rest = cairn_pack_string(&line);
        bool stays = false;

        is_header = is_header && (is_directive || !is_command(syntax, start));
        if (rest == NULL) {
            request->passed.has_failed = true;
        } else if (is_directive) {
            stays = read_directive(request, syntax, prefix, rest + skipped + strlen(prefix));
        } else if (is_header && cairn_take_text(&rest, "#CAIRN") && isblank((unsigned char)*rest)) {
            request_read_own_directive(request, rest);
        } else {
            stays = is_header && start != script && *start == '#' && !cairn_starts_with(start, "#cairn ");
        }
        if (stays) {
            cairn_strings_add(&request->passed, "%s", (const char *)line.data);
        }
        free(line.data);
    }
}

/* ---------------------------------------------------------------- for the submitters */

void qsub_add_default(batch_submission *submission, const cairn_strings *seen, const char *meaning, const char *word,
                      const char *value)
{
    if (!request_has(seen, meaning)) {
        cairn_strings_add(&submission->words, "%s", word);
        cairn_strings_add(&submission->words, "%s", value);
    }
}

uint64_t qsub_count_tasks(const char *range)
{
    uint64_t first = 0;
    uint64_t last = 0;
    uint64_t step = 1;

    if (!cairn_take_u64(&range, &first) || !cairn_take_text(&range, "-") || !cairn_take_u64(&range, &last)) {
        return 1;
    }
    (void)(cairn_take_text(&range, ":") && cairn_take_u64(&range, &step));
    return last >= first && step > 0 ? ((last - first) / step) + 1 : 1;
}
