#include "command/cli/sbatch/request.h"

#include "command/cli/run/remember.h"
#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/shell.h"

#include <ctype.h>
#include <signal.h>
#include <stdio.h>
#include <strings.h>

#define NAME_BYTES     48
#define SIGNAL_SECONDS 60 /* sbatch's default */

/* sbatch's options up to Slurm 24.05, as NAME or NAME/LETTER. The value of a flag, if it has one,
 * is in the same word. */
static const char flags[] =
    "contiguous exclusive get-user-env help/h hold/H ignore-pbs nice no-kill/k no-requeue oom-kill-step overcommit/O "
    "oversubscribe/s parsable propagate quiet/Q reboot requeue resv-ports spread-job stepmgr test-only usage "
    "use-min-nodes verbose/v version/V wait/W";
static const char with_value[] =
    "account/A acctg-freq array/a batch bb bbf begin/b chdir/D cluster-constraint clusters/M comment constraint/C "
    "container container-id core-spec/S cores-per-socket cpu-freq cpus-per-gpu cpus-per-task/c deadline delay-boot "
    "dependency/d distribution/m error/e exclude/x export export-file extra extra-node-info/B gid gpu-bind gpu-freq "
    "gpus/G gpus-per-node gpus-per-socket gpus-per-task gres gres-flags hint input/i job-name/J kill-on-invalid-dep "
    "licenses/L mail-type mail-user mcs-label mem mem-bind mem-per-cpu mem-per-gpu mincpus network nodefile/F "
    "nodelist/w nodes/N ntasks/n ntasks-per-core ntasks-per-gpu ntasks-per-node ntasks-per-socket open-mode output/o "
    "partition/p power prefer priority profile qos/q reservation resume segment signal sockets-per-node switches "
    "thread-spec threads-per-core time/t time-min tmp tres-bind tres-per-task uid wait-all-nodes wckey wrap";
static const char withheld[] =
    " array begin dependency hold open-mode parsable quiet resume signal test-only wait wrap ";
/* Options that the messages of `cairn run` advise, and that therefore need no prefix. */
static const char cures[] =
    " close-connections force ignore-cpu-features no-pause-clock other-input own-restart pause-clock start-over ";

typedef struct known_option {
    char name[NAME_BYTES]; /* "": unknown */
    bool has_value;
} known_option;

/* Finds an option by its letter, or else by its name or the start of only that name. */
static known_option find_option(char letter, const char *name, size_t length)
{
    known_option found = {0};
    size_t matches = 0;

    for (int has_value = 0; has_value <= 1; has_value++) {
        for (const char *at = has_value ? with_value : flags; *at != '\0'; at += strcspn(at, " "), at += *at == ' ') {
            const size_t own = strcspn(at, " /");

            if (letter != '\0' ? at[own] == '/' && at[own + 1] == letter
                               : length <= own && strncmp(at, name, length) == 0) {
                (void)snprintf(found.name, sizeof found.name, "%.*s", (int)own, at);
                found.has_value = has_value;
                matches++;
                if (length == own) {
                    return found;
                }
            }
        }
    }
    return matches == 1 ? found : (known_option){0};
}

static bool is_listed(const char *list, const char *name)
{
    char word[NAME_BYTES + 2];

    (void)snprintf(word, sizeof word, " %s ", name);
    return strstr(list, word) != NULL;
}

const char *request_value(const cairn_strings *seen, const char *name)
{
    const char *const item = cairn_strings_find(seen, name);
    const char *const equals = item != NULL ? strchr(item, '=') : NULL;

    return equals != NULL ? equals + 1 : NULL;
}

void request_set(cairn_strings *seen, const char *name, const char *value)
{
    cairn_strings_remove(seen, name);
    cairn_strings_add(seen, "%s=%s", name, value);
}

/* Returns whether sbatch is to get the option. It reports a missing value itself. */
static bool note(batch_request *request, const known_option *known, const char *value)
{
    if (known->name[0] == '\0' || (known->has_value && value == NULL)) {
        return true;
    }
    if (strcmp(known->name, "requeue") == 0) {
        cairn_strings_remove(&request->seen, "no-requeue");
    }
    request_set(&request->seen, known->name, value != NULL ? value : "");
    return !is_listed(withheld, known->name);
}

/* A site's plugins add options. The word after such a one is its value, unless it cannot be. */
static bool may_be_value(const char *word)
{
    char start[3];

    return word != NULL && word[0] != '-' &&
           (cairn_file_read_start(word, start, sizeof start) < 2 || strcmp(start, "#!") != 0);
}

/* These return the number of words that they have read. */
static size_t read_long(batch_request *request, const char *const *words)
{
    const char *name = words[0] + 2;
    const char *const equals = strchr(name, '=');

    if (cairn_take_text(&name, "cairn-") || is_listed(cures, name)) {
        const cairn_usage_row *const row = run_find_option(name);
        const bool has_value = row != NULL ? row->value != NULL : strcmp(name, "total-time") == 0;
        const bool has_next = equals == NULL && has_value && words[1] != NULL;

        cairn_strings_add(&request->own, "--%s%s%s", name, has_next ? "=" : "", has_next ? words[1] : "");
        return 1 + has_next;
    }
    const known_option known = find_option('\0', name, strcspn(name, "="));
    const bool is_resume = strcmp(known.name, "resume") == 0; /* its DIR is optional */
    const bool takes_next = equals == NULL && words[1] != NULL && !(is_resume && words[1][0] == '-') &&
                            (known.name[0] != '\0' ? known.has_value : may_be_value(words[1]));

    if (note(request, &known, equals != NULL ? equals + 1 : takes_next ? words[1] : is_resume ? "" : NULL)) {
        for (size_t i = 0; i <= takes_next; i++) {
            cairn_strings_add(&request->passed, "%s", words[i]);
        }
    }
    return 1 + takes_next;
}

size_t request_read_own(batch_request *request, const char *const *words)
{
    const char *name = words[0];
    char own[NAME_BYTES];

    if (!cairn_take_text(&name, "--")) {
        return 0;
    }
    (void)snprintf(own, sizeof own, "%.*s", (int)strcspn(name, "="), name);
    const bool is_own =
        cairn_starts_with(name, "cairn-") || is_listed(cures, name) || is_listed(" help resume version ", own);

    return is_own ? read_long(request, words) : 0;
}

static size_t read_short(batch_request *request, const char *const *words)
{
    for (const char *at = words[0] + 1; *at != '\0'; at++) {
        const known_option known = find_option(*at, NULL, 0);
        const bool takes_next = known.has_value && at[1] == '\0' && words[1] != NULL;
        const bool takes_rest = at[1] != '\0' && (known.has_value || *at == 'k' || known.name[0] == '\0');

        if (note(request, &known, takes_next ? words[1] : takes_rest ? at + 1 : NULL)) {
            cairn_strings_add(&request->passed, "-%c%s", *at, takes_rest ? at + 1 : "");
            if (takes_next) {
                cairn_strings_add(&request->passed, "%s", words[1]);
            }
        }
        if (takes_next || takes_rest) {
            return 1 + takes_next;
        }
    }
    return 1;
}

size_t request_read_words(batch_request *request, const char *const *words)
{
    size_t at = 0;

    while (words[at] != NULL && words[at][0] == '-' && words[at][1] != '\0') {
        if (strcmp(words[at], "--") == 0) {
            return at + 1;
        }
        at += words[at][1] == '-' ? read_long(request, words + at) : read_short(request, words + at);
    }
    for (const char *const *word = (const char *const[]){":", "hetjob", "packjob", NULL}; *word != NULL; word++) {
        request->is_heterogeneous |= words[at] != NULL && strcasecmp(words[at], *word) == 0;
    }
    return at;
}

void request_quote(cairn_pack *line, const char *word)
{
    const char *const quote = *word == '\0' || strpbrk(word, " \t\\'\"#") != NULL ? "\"" : "";

    cairn_pack_printf(line, " %s", quote);
    for (; *word != '\0'; word++) {
        cairn_pack_printf(line, "%s%c", strchr("\\\"", *word) != NULL ? "\\" : "", *word == '\n' ? '_' : *word);
    }
    cairn_pack_printf(line, "%s", quote);
}

char **request_split_directive(const char *text)
{
    size_t length = 0;

    for (char quote = '\0'; text[length] != '\n' && text[length] != '\0' && (text[length] != '#' || quote); length++) {
        if (text[length] == '\\' && text[length + 1] != '\n' && text[length + 1] != '\0') {
            length++;
        } else if (text[length] == quote || (quote == '\0' && strchr("'\"", text[length]) != NULL)) {
            quote = quote == '\0' ? text[length] : '\0';
        }
    }
    char *const line = strndup(text, length);
    char **const words = line != NULL ? cairn_shell_split(line) : NULL;

    free(line);
    return words;
}

/* Returns false if the line is to stay as it is. */
static bool rewrite_directive(batch_request *request, const char *text)
{
    char **const words = request_split_directive(text);
    cairn_strings lines = request->passed;
    cairn_pack line = {0};

    if (words == NULL) {
        return false;
    }
    request->passed = (cairn_strings){0};
    const size_t count = request_read_words(request, (const char *const *)words);
    bool is_changed = count != request->passed.count;

    cairn_pack_printf(&line, "#SBATCH");
    for (size_t i = 0; i < request->passed.count; i++) {
        request_quote(&line, request->passed.items[i]);
        is_changed = is_changed || strcmp(request->passed.items[i], words[i]) != 0;
    }
    for (size_t i = count; words[i] != NULL; i++) {
        request_quote(&line, words[i]);
    }
    if (is_changed) {
        cairn_strings_take(&lines, &line);
    } else {
        free(line.data);
    }
    lines.has_failed |= request->passed.has_failed;
    cairn_strings_free(&request->passed);
    request->passed = lines;
    free((void *)words);
    return is_changed;
}

void request_read_own_directive(batch_request *request, const char *text)
{
    char **const words = request_split_directive(text);

    if (words == NULL) {
        cairn_strings_add(&request->own, "#CAIRN%.*s", (int)strcspn(text, "\n"), text); /* is refused later */
    }
    for (size_t i = 0; words != NULL && words[i] != NULL; i++) {
        cairn_strings_add(&request->own, "%s", words[i]);
    }
    free((void *)words);
}

void request_read_script(batch_request *request, const char *script)
{
    bool is_header = true;

    for (const char *line = script; *line != '\0'; line += strcspn(line, "\n"), line += *line == '\n') {
        const char *rest = line;

        is_header = is_header && strchr("#\n", line[strspn(line, " \t")]) != NULL;
        if (is_header && cairn_take_text(&rest, "#CAIRN") && isblank((unsigned char)*rest)) {
            request_read_own_directive(request, rest);
        } else if (is_header && cairn_take_text(&rest, "#SBATCH") && rewrite_directive(request, rest)) {
            continue;
        } else if (is_header ? line != script && *line == '#' && !cairn_starts_with(line, "#cairn ")
                             : cairn_starts_with(line, "#PBS") || cairn_starts_with(line, "#BSUB")) {
            cairn_strings_add(&request->passed, "%.*s", (int)strcspn(line, "\n"), line);
        }
    }
}

/* Slurm sets the count and the array only where they apply, so a job that another one submits would
 * take that one's for its own. */
static bool is_inherited(const char *variable)
{
    return cairn_starts_with(variable, "SLURM_") && !cairn_starts_with(variable, "SLURM_JWT=") &&
           !cairn_starts_with(variable, "SLURM_RESTART_COUNT=") && !cairn_starts_with(variable, "SLURM_ARRAY_");
}

void request_read_environment(batch_request *request, char *const *variables)
{
    for (; variables != NULL && *variables != NULL; variables++) {
        const char *name = *variables;
        const char *const equals = strchr(name, '=');
        char option_name[NAME_BYTES] = "";

        if (equals != NULL && cairn_take_text(&name, "SBATCH_")) {
            for (size_t i = 0; name + i < equals && i + 1 < sizeof option_name; i++) {
                option_name[i] = (char)(name[i] == '_' ? '-' : tolower((unsigned char)name[i]));
            }
            const char *const known = strcmp(option_name, "array-inx") == 0 ? "array" : option_name;
            const bool is_read = strstr(" array open-mode signal wait ", known) != NULL && is_listed(withheld, known);

            if (is_read || !is_listed(withheld, known)) {
                request_set(&request->seen, known, equals + 1);
            }
            if (is_read) {
                continue;
            }
        } else if (equals == NULL || !is_inherited(name)) {
            continue;
        }
        cairn_strings_add(&request->passed, "%s", *variables);
    }
}

void request_discard(batch_request *request)
{
    cairn_strings_free(&request->seen);
    cairn_strings_free(&request->passed);
    cairn_strings_free(&request->own);
    cairn_strings_free(&request->first);
}

bool request_names_interpreter(const char *script)
{
    return cairn_starts_with(script, "#!") && strchr("\n", script[2 + strspn(script + 2, " \t")]) == NULL;
}

const char *request_check_script(const char *script, size_t bytes)
{
    if (bytes > 0 && !request_names_interpreter(script)) {
        return "the first line of a batch script must be #! and the path of an interpreter, such as #!/bin/sh";
    }
    return request_check_text(script, bytes);
}

const char *request_check_text(const char *script, size_t bytes)
{
    if (bytes == 0) {
        return "the script is empty";
    }
    if (strlen(script) != bytes) {
        return "a batch script must have no NUL character";
    }
    return strstr(script, "\r\n") != NULL ? "the script has DOS line breaks (\\r\\n): convert it with dos2unix" : NULL;
}

static int signal_number(const char *text, size_t length)
{
    static const struct {
        const char *name;
        int number;
    } signals[] = {{"HUP", SIGHUP},   {"INT", SIGINT},   {"QUIT", SIGQUIT}, {"ABRT", SIGABRT},  {"KILL", SIGKILL},
                   {"ALRM", SIGALRM}, {"TERM", SIGTERM}, {"USR1", SIGUSR1}, {"USR2", SIGUSR2},  {"URG", SIGURG},
                   {"CONT", SIGCONT}, {"STOP", SIGSTOP}, {"TSTP", SIGTSTP}, {"TTIN", SIGTTIN},  {"TTOU", SIGTTOU},
                   {"XCPU", SIGXCPU}, {"CHLD", SIGCHLD}, {"PIPE", SIGPIPE}, {"WINCH", SIGWINCH}};
    const size_t skipped = strncasecmp(text, "SIG", 3) == 0 ? 3 : 0;
    const char *at = text;
    uint32_t number = 0;

    for (size_t i = 0; i < CAIRN_COUNT_OF(signals); i++) {
        if (strlen(signals[i].name) + skipped == length &&
            strncasecmp(text + skipped, signals[i].name, length - skipped) == 0) {
            return signals[i].number;
        }
    }
    return cairn_take_u32(&at, &number) && at == text + length && number < NSIG ? (int)number : 0;
}

bool request_parse_signal(const char *text, batch_signal *signal)
{
    *signal = (batch_signal){.seconds = SIGNAL_SECONDS};
    for (size_t length; (length = strspn(text, "BRbr")) > 0 && text[length] == ':'; text += length + 1) {
        signal->is_for_script |= strcspn(text, "Bb") < length;
        signal->may_overlap_reservation |= strcspn(text, "Rr") < length;
    }
    const size_t length = strcspn(text, "@");

    signal->number = signal_number(text, length);
    return signal->number > 0 &&
           (text[length] == '\0' || cairn_parse_u32(text + length + 1, 0, UINT16_MAX, &signal->seconds));
}
