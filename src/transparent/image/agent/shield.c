/* The signal filter is a handler, which a new program lacks until its agent has started. So the
 * filtered signals are blocked from just before an exec until then. */
#include "transparent/image/agent/parts.h"

#include <elf.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILTERED (CAIRN_SIGNAL_BIT(SIGTERM) | CAIRN_SIGNAL_BIT(SIGUSR1) | CAIRN_SIGNAL_BIT(SIGUSR2))
/* The last signal without the one before it tells the shield from a mask of the program's own. */
#define SHIELD   (FILTERED | CAIRN_SIGNAL_BIT(64))
#define TELLTALE (SHIELD | CAIRN_SIGNAL_BIT(63))

#define HEAD_BYTES 512 /* PT_INTERP is among the first program headers */

typedef union head {
    Elf64_Ehdr elf;
    char text[HEAD_BYTES];
} head;

static bool read_head(const char *path, head *start)
{
    struct stat file = {0};

    *start = (head){.text = ""};
    return CAIRN_SYSTEM_CALL(SYS_stat, path, &file) == 0 && S_ISREG(file.st_mode) &&
           (file.st_mode & (S_ISUID | S_ISGID)) == 0 && cairn_agent_read(path, start->text, sizeof start->text) > 0;
}

/* Whether the dynamic loader will run, and so start an agent that lowers the shield. */
static bool is_dynamic(const char *path)
{
    head start;
    Elf64_Phdr segment = {0};

    if (!read_head(path, &start)) {
        return false;
    }
    if (strncmp(start.text, "#!", 2) == 0) {
        char interpreter[HEAD_BYTES] = "";
        const char *const name = start.text + 2 + strspn(start.text + 2, " \t");

        memcpy(interpreter, name, strcspn(name, " \t\n"));
        if (!read_head(interpreter, &start)) {
            return false;
        }
    }
    if (memcmp(start.text, ELFMAG, SELFMAG) != 0 || start.elf.e_machine != EM_X86_64) {
        return false;
    }
    for (uint64_t i = 0, at = start.elf.e_phoff;
         i < start.elf.e_phnum && at < sizeof start - sizeof segment && segment.p_type != PT_INTERP;
         i++, at += sizeof segment) {
        memcpy(&segment, start.text + at, sizeof segment);
    }
    return segment.p_type == PT_INTERP;
}

static bool is_dynamic_in_path(const char *name)
{
    char path[PATH_MAX];

    for (const char *at = getenv("PATH"); at != NULL && *at != '\0';) {
        const size_t length = strcspn(at, ":");

        if (length + strlen(name) + 2 <= sizeof path) {
            (void)stpcpy(stpcpy(mempcpy(path, at, length), length > 0 ? "/" : ""), name);
            if (CAIRN_SYSTEM_CALL(SYS_access, path, X_OK) == 0) {
                return is_dynamic(path);
            }
        }
        at += length + (at[length] == ':');
    }
    return false;
}

uint64_t cairn_shield_mask(uint64_t mask, const char *path, bool searches)
{
    const cairn_tree_control *const control = cairn_agent_attach();

    /* A container may lack the agent's directory. */
    if (control == NULL || !control->has_signal_filter || (mask & TELLTALE) != 0 || !cairn_is_readable(path, 1) ||
        CAIRN_SYSTEM_CALL(SYS_access, control->tools, X_OK) != 0) {
        return mask;
    }
    return (searches && strchr(path, '/') == NULL ? is_dynamic_in_path(path) : is_dynamic(path)) ? mask | SHIELD : mask;
}

void cairn_shield_lower(void)
{
    uint64_t mask = 0;

    if (CAIRN_SYSTEM_CALL(SYS_rt_sigprocmask, SIG_BLOCK, NULL, &mask, 8) == 0 && (mask & TELLTALE) == SHIELD) {
        (void)cairn_agent_set_mask(mask & ~SHIELD);
    }
}

void cairn_shield_note_death(int32_t real_id, int signal)
{
    const cairn_tree_control *const control = cairn_self.control;

    if (control == NULL || control->has_ended) {
        return;
    }
    const bool is_hidden = control->script.dir[0] != '\0'
                               ? cairn_signal_is_kill(signal)
                               : control->has_signal_filter && (CAIRN_SIGNAL_BIT(signal) & FILTERED) != 0;

    while (is_hidden && cairn_ring_has(&control->deaths, real_id, signal)) {
        (void)cairn_agent_set_mask(UINT64_MAX);
        (void)CAIRN_SYSTEM_CALL(SYS_pause);
    }
}
