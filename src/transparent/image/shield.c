/* The agent has this file too, so it makes its system calls without the C library. */
#include "transparent/image/shield.h"

#include <elf.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define HEAD_BYTES 512 /* PT_INTERP is among the first program headers */

typedef union head {
    Elf64_Ehdr elf;
    char text[HEAD_BYTES];
} head;

static bool read_head(const char *path, head *start)
{
    struct stat file = {0};

    *start = (head){.text = ""};
    if (CAIRN_SYSTEM_CALL(SYS_newfstatat, AT_FDCWD, path, &file) != 0 || !S_ISREG(file.st_mode) ||
        (file.st_mode & (S_ISUID | S_ISGID)) != 0) {
        return false;
    }
    const long fd = CAIRN_SYSTEM_CALL(SYS_openat, AT_FDCWD, path, O_RDONLY | O_CLOEXEC);

    if (fd < 0) {
        return false;
    }
    const long bytes = CAIRN_SYSTEM_CALL(SYS_read, fd, start->text, sizeof start->text - 1);

    (void)CAIRN_SYSTEM_CALL(SYS_close, fd);
    return bytes > 0;
}

/* Only the dynamic loader starts an agent, which lowers the shield. */
typedef enum linking { UNKNOWN, STATIC, DYNAMIC } linking;

static linking linking_of(const char *path)
{
    head start;
    Elf64_Phdr segment = {0};

    if (!read_head(path, &start)) {
        return UNKNOWN;
    }
    if (strncmp(start.text, "#!", 2) == 0) {
        char interpreter[HEAD_BYTES] = "";
        const char *const name = start.text + 2 + strspn(start.text + 2, " \t");

        memcpy(interpreter, name, strcspn(name, " \t\n"));
        if (!read_head(interpreter, &start)) {
            return UNKNOWN;
        }
    }
    if (memcmp(start.text, ELFMAG, SELFMAG) != 0 || start.elf.e_machine != CAIRN_ARCH_ELF_MACHINE) {
        return UNKNOWN;
    }
    for (uint64_t i = 0, at = start.elf.e_phoff;
         i < start.elf.e_phnum && at < sizeof start - sizeof segment && segment.p_type != PT_INTERP;
         i++, at += sizeof segment) {
        memcpy(&segment, start.text + at, sizeof segment);
    }
    return segment.p_type == PT_INTERP ? DYNAMIC : STATIC;
}

static linking find_linking(const char *name, bool searches)
{
    char path[PATH_MAX];

    if (!searches || strchr(name, '/') != NULL) {
        return linking_of(name);
    }
    for (const char *at = getenv("PATH"); at != NULL && *at != '\0';) {
        const size_t length = strcspn(at, ":");

        if (length + strlen(name) + 2 <= sizeof path) {
            (void)stpcpy(stpcpy(mempcpy(path, at, length), length > 0 ? "/" : ""), name);
            if (CAIRN_SYSTEM_CALL(SYS_faccessat, AT_FDCWD, path, X_OK) == 0) {
                return linking_of(path);
            }
        }
        at += length + (at[length] == ':');
    }
    return UNKNOWN;
}

bool cairn_is_static(const char *path, bool searches)
{
    return find_linking(path, searches) == STATIC;
}

bool cairn_shield_applies(const cairn_tree_control *control, const char *path, bool searches)
{
    /* A container may lack the agent's directory. */
    return control->has_signal_filter && CAIRN_SYSTEM_CALL(SYS_faccessat, AT_FDCWD, control->tools, X_OK) == 0 &&
           find_linking(path, searches) == DYNAMIC;
}
