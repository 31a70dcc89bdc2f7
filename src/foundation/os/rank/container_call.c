/* The tables have the options whose whole effect a command gets by joining the mounts of a holder,
 * with its environment (docs/internals/containers.md). A call with any other option runs as it is.
 * The holder checks the rest, since variables and a site's settings can stand for options. */
#include "foundation/os/rank/container_call.h"

#include "foundation/base/text.h"
#include "foundation/os/path.h"

#include <stdio.h>
#include <unistd.h>

#define VALUES_MAX 2

/* By the number of their values. Each name is between two spaces. */
typedef struct option_table {
    const char *names[VALUES_MAX + 1];
} option_table;

static const option_table global_options = {
    {" -d -q -s -v --debug --quiet --silent --verbose --nocolor ", " -c --config ", ""}};

static const option_table action_options = {
    {" -c -e -u -w --contain --cleanenv --userns --writable --writable-tmpfs --no-home --no-eval --no-umask --no-init "
     "--nv --rocm --no-nv --no-rocm --disable-cache --no-https --unsquash -p --pid --no-pid "
     "--no-privs --ignore-subuid --ignore-fakeroot-command --ignore-userns ",
     " -B -H -S -W -o --bind --home --scratch --workdir --overlay --mount --no-mount --env --env-file --pwd --cwd "
     "--app --authfile --no-env --tmpdir ",
     ""}};

static const option_table bwrap_options = {
    {" --unshare-user --unshare-user-try --share-net --clearenv --die-with-parent ",
     " --chdir --unsetenv --tmpfs --dir --dev --proc --mqueue --remount-ro --perms --size ",
     " --bind --bind-try --ro-bind --ro-bind-try --dev-bind --dev-bind-try --symlink --setenv --chmod "}};

static bool is_bwrap(const char *executable)
{
    return strcmp(cairn_path_base(executable), "bwrap") == 0;
}

bool cairn_container_is_known(const char *executable)
{
    const char *const name = cairn_path_base(executable);

    return strcmp(name, "apptainer") == 0 || strcmp(name, "singularity") == 0 || is_bwrap(executable);
}

static bool lists(const char *names, const char *name, size_t length)
{
    char wanted[64];

    (void)snprintf(wanted, sizeof wanted, " %.*s ", (int)length, name);
    return length + 2 < sizeof wanted && strstr(names, wanted) != NULL;
}

/* Returns the number of an option's values, or -1 if the table lacks it. */
static int count_values(const option_table *table, const char *name, size_t length)
{
    int count = VALUES_MAX;

    while (count >= 0 && !lists(table->names[count], name, length)) {
        count--;
    }
    return count;
}

/* Returns how many of the following words belong to an option, or -1. Letters may be joined, and a
 * value may be attached, as in -eB/data and --bind=/data. */
static int count_following(const option_table *table, const char *word)
{
    if (word[1] == '-') {
        const size_t length = strcspn(word, "=");
        const int count = count_values(table, word, length);

        return count > 0 && word[length] == '=' ? 0 : count;
    }
    for (const char *letter = word + 1; *letter != '\0'; letter++) {
        const int count = count_values(table, (const char[]){'-', *letter}, 2);

        if (count != 0) {
            return count > 0 && letter[1] != '\0' ? 0 : count;
        }
    }
    return 0;
}

/* Moves *at behind the options. Returns false at one that the table lacks. */
static bool skip_options(const option_table *table, char *const *argv, size_t *at)
{
    while (argv[*at] != NULL && argv[*at][0] == '-' && strcmp(argv[*at], "--") != 0) {
        int count = count_following(table, argv[*at]);

        if (count < 0) {
            return false;
        }
        for (; count >= 0 && argv[*at] != NULL; count--) {
            ++*at;
        }
    }
    return true;
}

/* The index of the subcommand's next option. */
static size_t next_option(char *const *argv, size_t at)
{
    return at + 1 + (size_t)count_following(&action_options, argv[at]);
}

/* Whether a word is one of these options without a value, or has one among its letters. */
static bool is_flag(const char *word, const char *names)
{
    if (word[1] == '-' || strchr(word, '=') != NULL) {
        return lists(names, word, strlen(word));
    }
    for (char name[] = {'-', *++word}; *word != '\0' && count_values(&action_options, name, 2) == 0;
         name[1] = *++word) {
        if (lists(names, name, 2)) {
            return true;
        }
    }
    return false;
}

static bool has_flag(const cairn_container_call *call, char *const *argv, const char *names)
{
    for (size_t at = call->subcommand + 1; at < call->options_end; at = next_option(argv, at)) {
        if (is_flag(argv[at], names)) {
            return true;
        }
    }
    return false;
}

static void refuse(cairn_container_call *call, const char *cause, const char *word)
{
    call->verdict = CAIRN_CALL_IS_UNSAVED;
    (void)snprintf(call->obstacle, sizeof call->obstacle, "%s %.*s", cause, (int)strcspn(word, "="), word);
}

static void refuse_option(cairn_container_call *call, const char *word)
{
    if (!lists(" -h --help --version ", word, strlen(word))) {
        refuse(call, "it has the option", word);
    }
}

static size_t skip_hyphens(char *const *argv, size_t at)
{
    return at + (argv[at] != NULL && strcmp(argv[at], "--") == 0);
}

static void parse_bwrap(cairn_container_call *call, char *const *argv)
{
    call->prefix = 1;
    if (!skip_options(&bwrap_options, argv, &call->prefix)) {
        refuse_option(call, argv[call->prefix]);
        return;
    }
    call->command = skip_hyphens(argv, call->prefix);
    call->verdict = argv[call->command] != NULL ? CAIRN_CALL_IS_HELD : CAIRN_CALL_STARTS_NOTHING;
}

static void parse_apptainer(cairn_container_call *call, char *const *argv)
{
    size_t at = 1;

    if (!skip_options(&global_options, argv, &at) || argv[at] == NULL ||
        !lists(" exec run shell test ", argv[at], strlen(argv[at]))) {
        return;
    }
    const char *const subcommand = argv[at];

    call->subcommand = at++;
    call->program = strcmp(subcommand, "run") == 0 ? CAIRN_CONTAINER_RUNSCRIPT : NULL;
    if (!skip_options(&action_options, argv, &at)) {
        refuse_option(call, argv[at]);
        return;
    }
    call->options_end = at;
    /* The runtime decides between options that contradict each other, and the holder sees how. */
    call->needs_init = has_flag(call, argv, " -p --pid ") && !has_flag(call, argv, " --no-pid --pid=false ");
    call->needs_unpacking = has_flag(call, argv, " --writable-tmpfs ");
    at = skip_hyphens(argv, at);
    call->image = argv[at];
    if (call->image == NULL) {
        return;
    }
    call->prefix = call->command = at + 1;
    if (call->program == NULL && strcmp(subcommand, "exec") != 0) {
        refuse(call, "only exec and run are saved, and not", subcommand);
    } else if (cairn_starts_with(call->image, "instance://")) {
        refuse(call, "it joins", call->image);
    } else if (geteuid() == 0 && has_flag(call, argv, " --no-privs --no-privs=true ")) {
        refuse_option(call, "--no-privs"); /* root keeps its capabilities at a join */
    } else if (call->program != NULL || argv[call->command] != NULL) {
        call->verdict = CAIRN_CALL_IS_HELD;
    }
}

/* The owner runs the runtime, without the caller's descriptors. */
static bool names_descriptor(const char *word)
{
    return strstr(word, "/dev/fd/") != NULL || strstr(word, "/dev/stdin") != NULL ||
           strstr(word, "/proc/self/") != NULL;
}

cairn_container_call cairn_container_parse(const char *executable, char *const *argv)
{
    cairn_container_call call = {.verdict = CAIRN_CALL_STARTS_NOTHING};

    if (is_bwrap(executable)) {
        parse_bwrap(&call, argv);
    } else {
        parse_apptainer(&call, argv);
    }
    for (size_t i = 1; call.verdict == CAIRN_CALL_IS_HELD && i < call.prefix; i++) {
        if (names_descriptor(argv[i])) {
            refuse(&call, "it reads from a descriptor by", argv[i]);
        }
    }
    return call;
}

/* A set-user-ID Apptainer makes no user namespace unless it is told to. Without one, no process can
 * join its mounts. And under the journal's filter it would not get its privileges. */
static void add_subcommand(cairn_strings *words, const char *subcommand)
{
    cairn_strings_add(words, "%s", subcommand);
    if (geteuid() != 0) {
        cairn_strings_add(words, "--userns");
    }
}

static void add_words(cairn_strings *words, char *const *argv, size_t begin, size_t end)
{
    for (size_t i = begin; i < end; i++) {
        cairn_strings_add(words, "%s", argv[i]);
    }
}

/* Whether a restore omits this option or variable. Its value follows a '=', or else is `next`. */
static bool is_outdated(const char *word, const char *next)
{
    const size_t length = strcspn(word, "=");

    if (lists(" --tmpdir TMPDIR APPTAINER_TMPDIR SINGULARITY_TMPDIR ", word, length)) {
        return access(word[length] == '=' ? word + length + 1 : next, W_OK) != 0;
    }
    return lists(" --env-file APPTAINER_ENV_FILE SINGULARITY_ENV_FILE ", word, length);
}

void cairn_container_add_variables(cairn_strings *variables, char *const *given, bool is_restore)
{
    for (; *given != NULL; given++) {
        if (!is_restore || !is_outdated(*given, "")) {
            cairn_strings_add(variables, "%s", *given);
        }
    }
}

void cairn_container_add_prefix(cairn_strings *words, const char *executable, char *const *prefix, size_t count,
                                const char *tools, bool is_restore)
{
    if (is_bwrap(executable)) {
        add_words(words, prefix, 0, count);
        cairn_strings_add(words, "--ro-bind");
        cairn_strings_add(words, "%s", tools);
        cairn_strings_add(words, "%s", tools);
        return;
    }
    const cairn_container_call call = cairn_container_parse(executable, prefix);

    add_words(words, prefix, 0, call.subcommand);
    add_subcommand(words, "exec");
    cairn_strings_add(words, "--bind=%s", tools);
    for (size_t at = call.subcommand + 1; at < call.options_end; at = next_option(prefix, at)) {
        if (!is_restore || !is_outdated(prefix[at], prefix[at + 1])) {
            add_words(words, prefix, at, next_option(prefix, at));
        }
    }
    if (call.needs_init) {
        cairn_strings_add(words, "--pid=false");
    }
    add_words(words, prefix, call.options_end, count);
}

void cairn_container_add_unsaved(cairn_strings *words, const cairn_container_call *call, char *const *argv)
{
    for (size_t i = 0; argv[i] != NULL; i++) {
        if (i > 0 && i == call->subcommand) {
            add_subcommand(words, argv[i]);
        } else {
            cairn_strings_add(words, "%s", argv[i]);
        }
    }
}
