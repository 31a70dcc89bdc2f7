/* Does what the kernel does for "ld.so PROGRAM". The loader then maps the program itself, and so
 * knows its $ORIGIN. */
#include "transparent/guest/host/parts.h"

#include <elf.h>
#include <limits.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/mman.h>

#define STACK_BYTES ((uint64_t)2 << 20)
#define GUARD_BYTES ((uint64_t)64 << 10)
#define MOST_PARTS  32

typedef struct elf_file {
    long fd;
    Elf64_Ehdr header;
    Elf64_Phdr parts[MOST_PARTS];
} elf_file;

static const char not_a_program[] = "it is no position-independent program with a dynamic loader";

static bool read_at(const elf_file *file, void *into, uint64_t bytes, uint64_t offset)
{
    return CAIRN_SYSTEM_CALL(SYS_pread64, file->fd, into, bytes, offset) == (long)bytes;
}

static const char *open_elf(elf_file *file, const char *path)
{
    const Elf64_Ehdr *header = &file->header;

    file->fd = guest_unjournaled(SYS_openat, (const long[5]){AT_FDCWD, (long)path, O_RDONLY | O_CLOEXEC});
    if (file->fd < 0) {
        return strerror((int)-file->fd);
    }
    const bool is_valid =
        read_at(file, &file->header, sizeof *header, 0) && memcmp(header->e_ident, ELFMAG, SELFMAG) == 0 &&
        header->e_machine == CAIRN_ARCH_ELF_MACHINE && header->e_type == ET_DYN && header->e_phnum <= MOST_PARTS &&
        read_at(file, file->parts, header->e_phnum * sizeof *file->parts, header->e_phoff);
    return is_valid ? NULL : not_a_program;
}

static const char *find_loader(const char *path, char loader[static PATH_MAX])
{
    elf_file file = {0};
    const char *cause = open_elf(&file, path);
    bool is_found = false;

    for (const Elf64_Phdr *part = file.parts; cause == NULL && part < file.parts + file.header.e_phnum; part++) {
        is_found |= part->p_type == PT_INTERP && part->p_filesz < PATH_MAX &&
                    read_at(&file, loader, part->p_filesz, part->p_offset);
    }
    (void)CAIRN_SYSTEM_CALL(SYS_close, file.fd);
    return cause != NULL || is_found ? cause : not_a_program;
}

/* What lies behind the part's bytes of the file is zeros. */
static long map_part(const elf_file *file, const Elf64_Phdr *part, uint64_t base)
{
    const int protection = ((part->p_flags & PF_R) != 0 ? PROT_READ : 0) |
                           ((part->p_flags & PF_W) != 0 ? PROT_WRITE : 0) |
                           ((part->p_flags & PF_X) != 0 ? PROT_EXEC : 0);
    const uint64_t before = part->p_vaddr % CAIRN_PAGE_BYTES;
    const uint64_t file_end = base + part->p_vaddr + part->p_filesz;
    const long result = guest_map(base + part->p_vaddr - before, before + part->p_filesz, protection,
                                  MAP_PRIVATE | MAP_FIXED, (int)file->fd, part->p_offset - before);

    if (result >= 0 && part->p_memsz > part->p_filesz && (protection & PROT_WRITE) != 0) {
        memset((void *)file_end, 0, guest_whole_pages(file_end) - file_end);
    }
    return result;
}

/* Returns the base address. */
static long map_loader(const elf_file *file)
{
    const Elf64_Phdr *end = file->parts + file->header.e_phnum;
    uint64_t bytes = 0;

    for (const Elf64_Phdr *part = file->parts; part < end; part++) {
        bytes = part->p_type == PT_LOAD ? part->p_vaddr + part->p_memsz : bytes;
    }
    const long base = guest_map(0, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    long result = base;
    for (const Elf64_Phdr *part = file->parts; result >= 0 && part < end; part++) {
        result = part->p_type == PT_LOAD ? map_part(file, part, (uint64_t)base) : result;
    }
    return result < 0 ? result : base;
}

/* The agent, the chooser and the user's tools belong to the program. */
static bool is_passed_on(const char *variable)
{
    return strncmp(variable, "LD_", strlen("LD_")) != 0 ||
           strncmp(variable, "LD_LIBRARY_PATH=", strlen("LD_LIBRARY_PATH=")) == 0;
}

static uint64_t push_text(char **texts, const char *text)
{
    char *copy = *texts;

    *texts = stpcpy(copy, text) + 1;
    return (uint64_t)copy;
}

/* A missing symbol is then an error of dlopen, and not the end of the process at a later call. */
static const char bind_now[] = "LD_BIND_NOW=1";

/* The loader expects MAP_GROWSDOWN if a library asks for an executable stack. */
static long make_stack(const char *const paths[2], const char *const *environment, const Elf64_Ehdr *loader,
                       uint64_t base)
{
    /* clang-format off */
    const uint64_t vector[] = {
        AT_PHDR, base + loader->e_phoff, AT_PHENT, sizeof(Elf64_Phdr), AT_PHNUM, loader->e_phnum,
        AT_ENTRY, base + loader->e_entry, AT_PAGESZ, CAIRN_PAGE_BYTES, AT_SYSINFO_EHDR, guest.table->vdso,
        AT_RANDOM, getauxval(AT_RANDOM), AT_CLKTCK, getauxval(AT_CLKTCK), AT_HWCAP, getauxval(AT_HWCAP), AT_SECURE, 0,
        AT_PLATFORM, (uint64_t)CAIRN_ARCH_PLATFORM, GUEST_AT_HOST, (uint64_t)guest_system_call, AT_NULL, 0,
    };
    /* clang-format on */
    uint64_t words = 6 + (sizeof vector / sizeof *vector);
    uint64_t text_bytes = strlen(paths[0]) + strlen(paths[1]) + 2 + sizeof bind_now;

    for (const char *const *variable = environment; *variable != NULL; variable++, words++) {
        text_bytes += strlen(*variable) + 1;
    }
    const long bottom = guest_map(0, STACK_BYTES + (words * sizeof(uint64_t)) + text_bytes, PROT_READ | PROT_WRITE,
                                  MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_GROWSDOWN, -1, 0);
    if (bottom < 0) {
        return bottom;
    }
    (void)CAIRN_SYSTEM_CALL(SYS_mprotect, bottom, GUARD_BYTES, PROT_NONE);
    guest.first_stack = (uint64_t)bottom + STACK_BYTES;
    uint64_t *word = (uint64_t *)guest.first_stack;
    char *texts = (char *)(word + words);

    *word++ = 2;
    *word++ = push_text(&texts, paths[0]);
    *word++ = push_text(&texts, paths[1]);
    *word++ = 0;
    for (; *environment != NULL; environment++) {
        if (is_passed_on(*environment)) {
            *word++ = push_text(&texts, *environment);
        }
    }
    *word++ = push_text(&texts, bind_now);
    *word++ = 0;
    memcpy(word, vector, sizeof vector);
    return 0;
}

const char *guest_load(const char *path, const char *const *environment)
{
    char loader[PATH_MAX] = "";
    elf_file file = {.fd = -1};
    const char *cause = find_loader(path, loader);

    cause = cause == NULL ? open_elf(&file, loader) : cause;
    if (cause == NULL) {
        const long base = map_loader(&file);
        const long result =
            base < 0 ? base : make_stack((const char *[]){loader, path}, environment, &file.header, (uint64_t)base);

        guest.entry = (uint64_t)base + file.header.e_entry;
        cause = result < 0 ? strerror((int)-result) : NULL;
    }
    (void)CAIRN_SYSTEM_CALL(SYS_close, file.fd);
    return cause;
}
