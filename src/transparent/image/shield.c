/* The agent has this file too, so it makes its system calls without the C library. */
#include "transparent/image/shield.h"

#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define HEAD_BYTES 512

typedef union head {
    Elf64_Ehdr elf;
    char text[HEAD_BYTES];
} head;

/* Only a dynamic program starts an agent, which lowers the shield. */
typedef enum linking { UNKNOWN, STATIC, DYNAMIC } linking;

static bool read_at(long fd, void *into, size_t bytes, uint64_t offset)
{
    return CAIRN_SYSTEM_CALL(SYS_pread64, fd, into, bytes, offset) == (long)bytes;
}

static linking read_dynamic_section(long fd, uint64_t offset)
{
    for (Elf64_Dyn entry = {0}; read_at(fd, &entry, sizeof entry, offset); offset += sizeof entry) {
        if (entry.d_tag == DT_NULL || cairn_shows_library(&entry)) {
            return entry.d_tag == DT_NULL ? STATIC : DYNAMIC;
        }
    }
    return UNKNOWN;
}

static linking read_segments(long fd, const Elf64_Ehdr *header)
{
    Elf64_Phdr segment = {0};

    if (memcmp(header->e_ident, ELFMAG, SELFMAG) != 0 || header->e_ident[EI_CLASS] != ELFCLASS64 ||
        header->e_machine != CAIRN_ARCH_ELF_MACHINE) {
        return UNKNOWN;
    }
    for (uint64_t i = 0; i < header->e_phnum; i++) {
        if (!read_at(fd, &segment, sizeof segment, header->e_phoff + (i * sizeof segment))) {
            return UNKNOWN;
        }
        if (segment.p_type == PT_DYNAMIC) {
            return read_dynamic_section(fd, segment.p_offset);
        }
    }
    return STATIC;
}

static linking read_file(const char *path, head *start)
{
    struct stat file = {0};

    *start = (head){.text = ""};
    if (CAIRN_SYSTEM_CALL(SYS_newfstatat, AT_FDCWD, path, &file) != 0 || !S_ISREG(file.st_mode) ||
        (file.st_mode & (S_ISUID | S_ISGID)) != 0) {
        return UNKNOWN;
    }
    const long fd = CAIRN_SYSTEM_CALL(SYS_openat, AT_FDCWD, path, O_RDONLY | O_CLOEXEC);

    if (fd < 0) {
        return UNKNOWN;
    }
    (void)CAIRN_SYSTEM_CALL(SYS_read, fd, start->text, sizeof start->text - 1);
    const linking found = read_segments(fd, &start->elf);

    (void)CAIRN_SYSTEM_CALL(SYS_close, fd);
    return found;
}

static linking linking_of(const char *path)
{
    head start;
    char interpreter[HEAD_BYTES] = "";
    const linking found = read_file(path, &start);

    if (strncmp(start.text, "#!", 2) != 0) {
        return found;
    }
    const char *const name = start.text + 2 + strspn(start.text + 2, " \t");

    memcpy(interpreter, name, strcspn(name, " \t\n"));
    return read_file(interpreter, &start);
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
