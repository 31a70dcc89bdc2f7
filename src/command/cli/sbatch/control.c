#include "command/cli/sbatch/control.h"

#include "command/cli/sbatch/stand_in.h"
#include "command/scheduler/call.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "foundation/os/shell.h"
#include "foundation/os/time.h"

#include <fcntl.h>
#include <unistd.h>

void slurm_leave_job(cairn_strings *environment)
{
    cairn_strings_add(environment, "SLURM_*");
    cairn_strings_add(environment, "SBATCH_*");
    for (const char *const *name = CAIRN_ARGV("SLURM_CONF", "SLURM_CONF_SERVER", "SLURM_JWT"); *name != NULL; name++) {
        if (getenv(*name) != NULL) {
            cairn_strings_add(environment, "%s=%s", *name, getenv(*name));
        }
    }
}

/* A site's wrapper of sbatch may print other lines. */
bool slurm_parse_submitted(const char *output, char id[CAIRN_JOB_ID_BYTES], char cluster[CAIRN_JOB_WORD_BYTES])
{
    bool is_found = false;

    for (const char *at = output; *at != '\0'; at += strcspn(at, "\n"), at += *at == '\n') {
        uint32_t number;

        (void)cairn_take_text(&at, "Submitted batch job ");
        if (cairn_take_u32(&at, &number) &&
            (cairn_take_text(&at, ";") || cairn_take_text(&at, " on cluster ") || strchr("\n", *at) != NULL)) {
            (void)snprintf(id, CAIRN_JOB_ID_BYTES, "%u", number);
            (void)snprintf(cluster, CAIRN_JOB_WORD_BYTES, "%.*s", (int)strcspn(at, "\n"), at);
            is_found = true;
        }
    }
    return is_found;
}

bool slurm_submit_helper(const cairn_scheduler_job *like, const char *name, const char *option,
                         const char *const *arguments, char id[CAIRN_JOB_ID_BYTES])
{
    char cairn[CAIRN_PATH_BYTES] = "cairn";
    char program[CAIRN_PATH_BYTES];
    char cluster[CAIRN_JOB_WORD_BYTES];
    cairn_strings words = {0};
    cairn_strings environment = {0};
    cairn_pack command = {0};
    char *output = NULL;

    for (const char *const *word = CAIRN_ARGV("sbatch", "--parsable", "--nodes=1", "--ntasks=1", "--time=30",
                                              "--output=/dev/null", option, "--job-name", name);
         *word != NULL; word++) {
        cairn_strings_add(&words, "%s", *word);
    }
    const char *const shared[][2] = {{"partition", like->partition}, {"account", like->account}, {"qos", like->qos}};
    for (size_t i = 0; i < sizeof shared / sizeof *shared; i++) {
        if (shared[i][1][0] != '\0') {
            cairn_strings_add(&words, "--%s=%s", shared[i][0], shared[i][1]);
        }
    }
    (void)cairn_proc_program(0, cairn);
    cairn_pack_printf(&command, "--wrap=exec ");
    cairn_shell_join(&command, CAIRN_ARGV(cairn, "slurm-job"));
    cairn_pack_printf(&command, " ");
    cairn_shell_join(&command, arguments);
    cairn_strings_take(&words, &command);
    slurm_leave_job(&environment);
    const bool is_ready = !words.has_failed && stand_in_bypass((const char *const *)words.items + 1, program,
                                                               &environment, &(cairn_error){0}) == CAIRN_OK;
    const cairn_scheduler_call sbatch = {.child = {.argv = (const char *const *)words.items,
                                                   .program = program,
                                                   .env = (const char *const *)environment.items},
                                         .timeout = SLURM_CALL_SECONDS};
    const bool is_submitted = is_ready && cairn_scheduler_run(&sbatch, &output, NULL) == 0 && output != NULL &&
                              slurm_parse_submitted(output, id, cluster);

    free(output);
    cairn_strings_free(&words);
    cairn_strings_free(&environment);
    return is_submitted;
}

void slurm_log(const char *path, const char *id, const char *format, ...)
{
    char stamp[CAIRN_TIMESTAMP_BYTES];
    cairn_pack line = {0};
    va_list arguments;
    int fd = path != NULL ? open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, CAIRN_FILE_MODE) : -1;

    cairn_pack_printf(&line, "%s cairn: job %s: ", cairn_timestamp(stamp, time(NULL)), id[0] != '\0' ? id : "?");
    va_start(arguments, format);
    cairn_pack_vprintf(&line, format, arguments);
    va_end(arguments);
    cairn_pack_u8(&line, '\n');
    if (cairn_pack_ok(&line)) {
        (void)cairn_write_all(path != NULL ? fd : STDERR_FILENO, line.data, line.bytes);
    }
    cairn_close(&fd);
    free(line.data);
}
