#include "command/supervisor/build_tool.h"

#include "command/supervisor/waiter.h"
#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/durable.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/paths.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MAKES        CAIRN_ARGV("make", "gmake")
#define OTHER_TOOLS  CAIRN_ARGV("ninja", "ninja-build", "snakemake")
#define SHELLS       CAIRN_ARGV("sh", "dash", "bash")
#define TIMERS       CAIRN_ARGV("time", "timeout")
#define NAMING_WORDS 3   /* as in `python -m snakemake` */
#define OF_SIGNAL    128 /* is added to its number in an exit status */

static bool has_tool, has_make, is_child_of_make, has_own_status;

static bool runs_one_of(pid_t process, unsigned words, const char *const *names)
{
    size_t bytes = 0;
    char *const line = cairn_proc_read(process, "cmdline", &bytes);
    bool is_found = false;

    for (size_t at = 0; line != NULL && at < bytes && words-- > 0; at += strlen(line + at) + 1) {
        for (const char *const *name = names; *name != NULL; name++) {
            is_found = is_found || strcmp(cairn_path_base(line + at), *name) == 0;
        }
    }
    free(line);
    return is_found;
}

/* Whether a shell's line may ask for a command's status, or goes on beside the command. */
static bool takes_charge(const char *line)
{
    for (const char *const *sign = CAIRN_ARGV("||", "$?", "PIPESTATUS", "! ", "if ", "while ", "until "); *sign != NULL;
         sign++) {
        if (strstr(line, *sign) != NULL) {
            return true;
        }
    }
    for (const char *at = line; *at != '\0'; at++) {
        if (cairn_starts_with(at, "&&") || cairn_starts_with(at, ">&") || cairn_starts_with(at, "&>") ||
            cairn_starts_with(at, "|&")) {
            at++;
        } else if (*at == '&') {
            return true;
        }
    }
    return false;
}

/* Whether it is `time` or the like, or a shell whose line does not take charge. */
static bool only_waits(pid_t process)
{
    if (!runs_one_of(process, 1, SHELLS)) {
        return runs_one_of(process, 1, TIMERS);
    }
    size_t bytes = 0;
    char *const words = cairn_proc_read(process, "cmdline", &bytes);
    const char *option = "";
    const char *last = "";

    for (size_t at = 0; words != NULL && at < bytes; at += strlen(words + at) + 1) {
        option = last;
        last = words + at;
    }
    const bool waits = option[0] == '-' && strchr(option, 'c') != NULL && !takes_charge(last);

    free(words);
    return waits;
}

/* Returns the child of make that only waits for this command, or 0. */
static pid_t find_recipe(pid_t command)
{
    for (pid_t process = cairn_proc_parent(command); only_waits(process); process = cairn_proc_parent(process)) {
        if (runs_one_of(cairn_proc_parent(process), 1, MAKES)) {
            return process;
        }
    }
    return 0;
}

void cairn_build_tool_find(void)
{
    if (cairn_waiter_has_begun()) { /* the job starts again in another mode */
        return;
    }
    is_child_of_make = runs_one_of(getppid(), 1, MAKES);
    for (pid_t ancestor = getppid(); ancestor > 0 && !has_make; ancestor = cairn_proc_parent(ancestor)) {
        has_make = runs_one_of(ancestor, 1, MAKES);
        has_tool = has_tool || has_make || runs_one_of(ancestor, NAMING_WORDS, OTHER_TOOLS);
    }
}

void cairn_build_tool_note_stop(const char *dir, int signal)
{
    const char *const text = has_make && signal != 0 && signal != SIGUSR2 ? "make\n" : "";
    char mark[CAIRN_PATH_BYTES];

    if (has_tool && cairn_rundir_path(mark, dir, RUNDIR_BUILD_TOOL, NULL) == CAIRN_OK) {
        (void)cairn_replace_file(mark, text, strlen(text), NULL);
    }
}

void cairn_build_tool_note_end(cairn_console *console, const char *dir, int status, bool is_own)
{
    has_own_status = is_own;
    if (has_tool && console->has_advised_start_over && !is_own && status != CAIRN_EXIT_OK &&
        status != CAIRN_EXIT_STOPPED) {
        cairn_console_print(console, CAIRN_ERROR, "instead of --start-over, you can use `cairn rm %s` and build again",
                            dir);
    }
}

void cairn_build_tool_exit(int status)
{
    const bool is_of_signal = status > OF_SIGNAL && status <= OF_SIGNAL + SIGTERM;

    if (status <= 0 || (has_own_status && !is_of_signal)) {
        return;
    }
    if (is_child_of_make) {
        cairn_waiter_die_of(is_of_signal ? status - OF_SIGNAL : SIGTERM);
        return;
    }
    /* Without Cairn, the rest of the line would follow the program's death, or the end of its reader. */
    const bool is_unfinished = !has_own_status && status != OF_SIGNAL + SIGPIPE;
    const pid_t recipe = has_make && is_unfinished ? find_recipe(cairn_waiter_command()) : 0;

    if (recipe != 0) {
        (void)kill(recipe, SIGTERM);
    }
}
