/* Gets the job's script: from a file, from standard input, or from a command that is to be wrapped. */
#include "command/cli/sbatch/call/call.h"

#include "command/cli/sbatch/request.h"
#include "command/cli/sbatch/script/path.h"
#include "command/cli/sbatch/submission.h"
#include "foundation/os/file.h"
#include "foundation/os/shell.h"

#include <errno.h>
#include <unistd.h>

#define SCRIPT_BYTES_MAX ((size_t)16 << 20)

static int take_script(call *c, const char *name, const char *text, size_t bytes)
{
    const char *const fault = c->syntax != NULL ? request_check_text(text, bytes) : request_check_script(text, bytes);
    char cwd[CAIRN_PATH_BYTES];

    if (c->stands_in && bytes == 0) { /* by these words of sbatch, a step learns that it needs input */
        fprintf(stderr, "sbatch: error: Batch script is empty!\n");
        return CAIRN_EXIT_FAILURE;
    }
    if (submission_is_wrapper(text)) {
        return call_fail("", "Cairn has written this script itself. If a wrapper in PATH has passed it back to Cairn, "
                             "let that wrapper first remove its own directory from PATH");
    }
    if (fault != NULL || getcwd(cwd, sizeof cwd) == NULL) {
        return fault != NULL ? call_fail(name, fault) : call_fail("the working directory", strerror(errno));
    }
    if (c->syntax != NULL) {
        qsub_read_script(&c->directives, c->syntax, request_value(&c->line.seen, "prefix"), text);
    } else {
        request_read_script(&c->directives, text);
    }
    FIELDS_SET(&c->submission, name, "%s", cairn_path_base(name));
    FIELDS_SET(&c->submission, cwd, "%s", cwd);
    fields_add_all(&c->submission.header, &c->directives.passed);
    for (; *text != '\0'; text += strcspn(text, "\n"), text += *text == '\n') {
        cairn_strings_add(&c->submission.script, "%.*s", (int)strcspn(text, "\n"), text);
    }
    for (size_t i = 1; c->operands[0] != NULL && c->operands[i] != NULL; i++) {
        cairn_strings_add(&c->submission.arguments, "%s", c->operands[i]);
    }
    return CONTINUE;
}

/* sbatch looks in PATH too. */
static const char *find_script(const char *name, char found[CAIRN_PATH_BYTES])
{
    const char *list = name != NULL && strchr(name, '/') == NULL && access(name, F_OK) != 0 ? getenv("PATH") : NULL;

    for (; list != NULL && *list != '\0'; list += strcspn(list, ":"), list += *list == ':') {
        (void)cairn_path_format(found, NULL, "%.*s/%s", (int)strcspn(list, ":"), list, name);
        if (access(found, R_OK) == 0) {
            return found;
        }
    }
    return name;
}

/* `qsub -b y COMMAND` gives the words to a shell as they are, and `qsub -- COMMAND` to none. */
static int wrap_operands(call *c)
{
    const bool is_quoted = c->syntax->is_posix || fields_equal(request_value(&c->line.seen, "uses-shell"), "no");
    const char *const *const words = c->operands;
    static const char *const none[] = {NULL};
    cairn_pack text = {0};

    if (words[0] == NULL) {
        return REFUSE("the command is missing");
    }
    for (const char *const *word = words; !is_quoted && *word != NULL; word++) {
        cairn_pack_printf(&text, "%s%s", word == words ? "" : " ", *word);
    }
    if (is_quoted) {
        cairn_pack_printf(&text, "#!/bin/sh\n");
        cairn_shell_join(&text, words);
    }
    c->operands = none;
    const int status = cairn_pack_string(&text) != NULL
                           ? take_script(c, c->syntax->is_posix ? "STDIN" : words[0], (char *)text.data, text.bytes)
                           : call_fail("", "no memory for the script");
    free(text.data);
    return status;
}

/* Returns NULL if the script comes from standard input. */
static const char *path_of_script(const call *c, char found[CAIRN_PATH_BYTES])
{
    if (c->syntax == NULL) {
        return find_script(c->operands[0], found);
    }
    return fields_equal(c->operands[0], "-") ? NULL : c->operands[0];
}

/* The names of a wrapped command and of standard input are those that sbatch gives their jobs. */
static int read_script(call *c)
{
    const char *const command = request_value(&c->line.seen, "wrap");
    char found[CAIRN_PATH_BYTES];
    const char *const path = path_of_script(c, found);
    const char *const unnamed = c->syntax != NULL ? "STDIN" : "sbatch";
    cairn_pack wrapped = {0};
    cairn_error error;
    char *text = NULL;
    size_t bytes = 0;
    int status;

    if (command != NULL) {
        cairn_pack_printf(&wrapped, "#!/bin/sh\n# This script was created by sbatch --wrap.\n\n%s\n", command);
        text = cairn_pack_string(&wrapped);
        status = path != NULL || text == NULL ? call_fail("--wrap", "it takes no script and no arguments")
                                              : take_script(c, "wrap", text, wrapped.bytes);
    } else if ((path != NULL ? cairn_file_read(path, SCRIPT_BYTES_MAX, &text, &bytes, &error)
                             : cairn_file_read_fd(STDIN_FILENO, "standard input", SCRIPT_BYTES_MAX, &text, &bytes,
                                                  &error)) != CAIRN_OK) {
        status = call_fail("", error.text);
    } else {
        status = take_script(c, path != NULL ? path : unnamed, text, bytes);
        script_path_note(&c->submission, path);
    }
    free(text);
    return status;
}

int call_get_script(call *c)
{
    c->resumes = request_has(&c->line.seen, "resume");
    if (c->line.is_heterogeneous || c->line.refusal[0] != '\0') {
        return CONTINUE; /* to its refusal */
    }
    if (c->resumes) {
        return call_recall_script(c);
    }
    if (fields_equal(request_value(&c->line.seen, "binary"), "yes")) {
        return wrap_operands(c);
    }
    if (c->syntax != NULL && c->syntax->is_posix && c->operands[0] != NULL && c->operands[1] != NULL) {
        return REFUSE("%s: options must precede the script, which takes no arguments", c->operands[1]);
    }
    return read_script(c);
}
