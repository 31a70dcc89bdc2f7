/* A job may wait for hours before it shows that Cairn cannot save its script. So the options, DIR
 * and the script's lines are searched at the submission for what is known not to work. The patterns
 * only guess what a shell would do, and therefore lead to warnings and never to a refusal. */
#include "command/cli/sbatch/warnings.h"

#include "command/cli/sbatch/containers.h"
#include "command/cli/sbatch/submitter.h"
#include "command/supervisor/translation/preview.h"
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/host/filesystem.h"

#include <regex.h>
#include <unistd.h>

#define WARN(...) cairn_strings_add(warnings, __VA_ARGS__)
#define COMMAND   "^([^#]*[;&|(`]|[[:space:]]*(then|do|else))?[[:space:]]*"

static void check_script(const batch_submission *submission, bool is_chain, cairn_strings *warnings)
{
    const struct {
        const char *pattern, *text; /* NULL: the rule does not apply */
    } rules[] = {
        {COMMAND "(ssh|pdsh|clush)[[:space:]]", "what it starts on other hosts is not saved; use mpirun or srun"},
        {"^[^#]*(sbatch[^|;]*<[[:space:]]*\"?[$][{]?0|[$][{]?0[^;]*[|][[:space:]]*sbatch)",
         "a job that is submitted through standard input runs without Cairn; give sbatch the script's path"},
        {is_chain ? "^[^#]*(scontrol[[:space:]]+show|squeue).*SLURM_JOB_?ID" : NULL,
         "with --no-requeue, SLURM_JOB_ID stays that of the first job, which Slurm forgets after its end"},
        {submitter()->syntax != NULL ? COMMAND "qsub[[:space:]]" : NULL,
         "the job that it submits runs without Cairn, unless you write `cairn qsub`"},
        {COMMAND "(qrerun|qmod[[:space:]]+-rj?)[[:space:]].*JOB_?ID",
         "after a rerun the script continues, and does not begin again"},
        {"^[^#]*(srun|mpirun|mpiexec)[[:space:]][^;&|]*scontrol[[:space:]]+requeue",
         "after a requeue from within a step the script continues, and does not begin again"},
        {"^[^#]*inotifywait.*close_write", "a step that resumes or rolls back closes its unfinished files too"},
        {COMMAND "(cairn_batch|cairn[[:space:]]+run)[[:space:]]",
         "the script is saved already: call mpirun or srun instead, or submit it without `cairn`"},
    };

    for (size_t i = 0; i < CAIRN_COUNT_OF(rules); i++) {
        regex_t pattern;

        if (rules[i].pattern == NULL || regcomp(&pattern, rules[i].pattern, REG_EXTENDED | REG_NOSUB) != 0) {
            continue;
        }
        for (size_t k = 0; k < submission->script.count; k++) {
            const char *const line = submission->script.items[k];

            if (regexec(&pattern, line, 0, NULL, 0) == 0) {
                WARN("line %zu (%.40s): %s", k + 1, line + strspn(line, " \t"), rules[i].text);
                break;
            }
        }
        regfree(&pattern);
    }
}

static void check_launchers(const batch_submission *submission, cairn_strings *warnings)
{
    cairn_pack joined = {0};
    cairn_strings images = {0};
    cairn_error refusal;
    size_t number = 0;
    size_t first = 0;

    FIELDS_EACH(line, submission->script) {
        const size_t length = strlen(line);
        const bool continues = length > 0 && line[length - 1] == '\\';

        number++;
        first = joined.bytes == 0 ? number : first;
        cairn_pack_bytes(&joined, line, length - continues);
        if (continues) {
            continue;
        }
        if (cairn_pack_string(&joined) != NULL && cairn_preview_finds_refusal((const char *)joined.data, &refusal)) {
            WARN("line %zu: %s. That step cannot be saved", first, refusal.text);
        }
        if (cairn_pack_ok(&joined) && containers_find_obstacle((const char *)joined.data, &images, &refusal)) {
            WARN("line %zu: %s", first, refusal.text);
        }
        joined.bytes = 0;
    }
    cairn_strings_free(&images);
    free(joined.data);
}

static void check_dir(const char *dir, cairn_strings *warnings)
{
    char path[CAIRN_PATH_BYTES];
    char parent[CAIRN_PATH_BYTES];

    (void)cairn_path_format(path, NULL, "%s", dir);
    while (access(path, F_OK) != 0 && strlen(path) > 1) {
        (void)cairn_path_format(path, NULL, "%s", cairn_path_parent(parent, path));
    }
    if (access(path, W_OK) != 0) {
        WARN("%s cannot be written here; if that holds for the job, give --cairn-dir", dir);
    } else if (cairn_fs_type_at(path) == CAIRN_FS_TMPFS) {
        WARN("%s is in this node's memory: give a --cairn-dir that all nodes share", dir);
    }
}

void warnings_collect(const batch_submission *submission, const cairn_strings *seen, cairn_strings *warnings)
{
    const char *const resources = request_value(seen, "gres");
    const char *const array = request_value(seen, "array");
    const bool is_chain = request_has(seen, "no-requeue");
    bool has_gpus = resources != NULL && strstr(resources, "gpu") != NULL;

    for (size_t i = 0; i < seen->count; i++) {
        has_gpus = has_gpus || cairn_starts_with(seen->items[i], "gpus");
    }
    const struct {
        bool applies;
        const char *text;
    } rules[] = {
        {has_gpus && cairn_strings_find(&submission->options, "own-restart") == NULL,
         "a command that uses a GPU cannot be saved. If it continues from its own restart files, add --own-restart. "
         "Otherwise it must fit in one allocation, since it begins again after an interruption"},
        {request_has(seen, "signal") && submission->total_time == NULL,
         "--signal is not sent, since the run continues after each time limit. If the script needs it to end, give "
         "--cairn-total-time"},
        {request_has(seen, "container"), "--container: it must have Cairn, Slurm and DIR at the same paths"},
        {is_chain && request_has(seen, "mail-type"),
         "--mail-type: with --no-requeue, all jobs of the chain but the last are reported as failed"},
        {is_chain && array != NULL && strchr(array, '%') != NULL,
         "--array: with --no-requeue, the limit of simultaneous tasks counts only the first job of each"},
        {is_chain && request_has(seen, "export-file"),
         "--export-file: with --no-requeue, it must be a file that lasts as long as the run"},
    };
    for (size_t i = 0; i < CAIRN_COUNT_OF(rules); i++) {
        if (rules[i].applies) {
            WARN("%s", rules[i].text);
        }
    }
    check_dir(submission->dir != NULL ? submission->dir : submission->parent, warnings);
    check_script(submission, is_chain, warnings);
    check_launchers(submission, warnings);
}
