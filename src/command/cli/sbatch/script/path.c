/* A script may find its own directory by the Command that `scontrol show job` prints. Slurm stores
 * there the path from which sbatch has read the script, and no option changes it. So sbatch gets a
 * preloaded library (src/transparent/submit), which makes it read the wrapper under the path of the
 * user's script. */
#include "command/cli/sbatch/script/path.h"

#include "command/cli/sbatch/control.h"
#include "command/supervisor/companion.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/scheduler/submit.h"

#include <sys/stat.h>
#include <unistd.h>

#define ARGUMENTS_MAX 65536 /* half of the kernel's limit for a variable */

void script_path_note(batch_submission *submission, const char *path)
{
    char absolute[CAIRN_PATH_BYTES];

    if (path != NULL && cairn_path_absolute(absolute, path, NULL) == CAIRN_OK) {
        FIELDS_SET(submission, command, "%s", path[0] == '.' ? path : absolute);
    }
}

void script_path_pass(const batch_submission *submission, cairn_strings *environment)
{
    const char *const preloads = getenv("LD_PRELOAD");
    char companion[CAIRN_PATH_BYTES];
    char tools[CAIRN_PATH_BYTES];
    char library[CAIRN_PATH_BYTES];
    cairn_pack arguments = {0};

    if (submission->command == NULL || submission->system != NULL ||
        cairn_companion_find(companion, NULL) != CAIRN_OK ||
        access(cairn_path_join(library, cairn_path_parent(tools, companion), CAIRN_SUBMIT_NAME), R_OK) != 0) {
        return;
    }
    cairn_strings_add(environment, "LD_PRELOAD=%s%s%s", preloads != NULL ? preloads : "", preloads != NULL ? ":" : "",
                      library);
    cairn_strings_add(environment, CAIRN_SUBMIT_PATH "=%s", submission->command);
    FIELDS_EACH(argument, submission->arguments) {
        cairn_pack_printf(&arguments, " %s", argument);
    }
    if (arguments.bytes > 0 && cairn_pack_string(&arguments) != NULL) {
        cairn_strings_add(environment, CAIRN_SUBMIT_ARGUMENTS "=%.*s", ARGUMENTS_MAX, (char *)arguments.data + 1);
    }
    free(arguments.data);
}

static bool mentions(const batch_submission *submission, const char *word)
{
    FIELDS_EACH(line, submission->script) {
        if (line[strspn(line, " \t")] != '#' && strstr(line, word) != NULL) {
            return true;
        }
    }
    return false;
}

void script_path_check(const batch_submission *submission, const char *id)
{
    const bool asks = (mentions(submission, "scontrol") && mentions(submission, "Command")) ||
                      (mentions(submission, "squeue") && mentions(submission, "%o"));
    char *job = NULL;

    if (asks && submission->command != NULL && submission->system == NULL &&
        slurm_call(CAIRN_ARGV("scontrol", "show", "job", id), &job) && job != NULL &&
        strstr(job, " Command=(null)") != NULL) {
        fprintf(stderr,
                "cairn: sbatch: warning: the script asks Slurm for its Command, but this site's sbatch has "
                "left job %s without one. Cancel the job, and use SLURM_SUBMIT_DIR in the script\n",
                id);
    }
    free(job);
}

static bool has_text(const batch_submission *submission, const char *text)
{
    FIELDS_EACH(line, submission->script) {
        if (!cairn_take_text(&text, line) || (*text != '\0' && *text++ != '\n')) {
            return false;
        }
    }
    return *text == '\0';
}

static bool find_file(const batch_submission *submission, char real[CAIRN_PATH_BYTES])
{
    const char *const command = submission->command;
    char given[CAIRN_PATH_BYTES];

    return command != NULL &&
           realpath(command[0] == '/' ? command : cairn_path_join(given, submission->cwd, command), real) != NULL;
}

bool script_path_is_own(const batch_submission *submission, const char *path, const char *text)
{
    char own[CAIRN_PATH_BYTES];
    char other[CAIRN_PATH_BYTES];

    return has_text(submission, text) ||
           (find_file(submission, own) && realpath(path, other) != NULL && strcmp(own, other) == 0);
}

bool script_path_has_same_text(const batch_submission *one, const batch_submission *other)
{
    bool has = one->script.count == other->script.count;

    for (size_t i = 0; has && i < one->script.count; i++) {
        has = strcmp(one->script.items[i], other->script.items[i]) == 0;
    }
    return has;
}

bool script_path_is_edited(const batch_submission *submission)
{
    char path[CAIRN_PATH_BYTES];
    struct stat file;
    char *text = NULL;
    const bool is = find_file(submission, path) && stat(path, &file) == 0 && S_ISREG(file.st_mode) &&
                    cairn_file_read(path, (size_t)file.st_size + 1, &text, NULL, NULL) == CAIRN_OK &&
                    !has_text(submission, text);

    free(text);
    return is;
}
