/* Nothing in the file is trusted: each offset is checked before it is followed. */
#include "foundation/os/elf.h"

#include <fcntl.h>
#include <link.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define OWN_CLASS (sizeof(void *) == 8 ? ELFCLASS64 : ELFCLASS32)

typedef ElfW(Ehdr) elf_head;
typedef ElfW(Shdr) elf_section;
typedef ElfW(Phdr) elf_segment;
typedef ElfW(Dyn) elf_dynamic;
typedef ElfW(Sym) elf_symbol;

/* A part of the file, or NULL: it is not within. */
static const void *part(const cairn_elf *file, size_t offset, size_t bytes)
{
    return offset > file->bytes || bytes > file->bytes - offset ? NULL : file->data + offset;
}

/* Entry `index` of a table whose entries have `size` bytes, or NULL. */
static const void *entry(const cairn_elf *file, size_t table, size_t size, size_t index)
{
    const bool fits = table <= file->bytes && table % sizeof(void *) == 0 && index <= file->bytes / size;

    return fits ? part(file, table + index * size, size) : NULL;
}

static const elf_section *section_at(const cairn_elf *file, size_t index)
{
    const elf_head *head = part(file, 0, sizeof *head);

    return head == NULL || index >= head->e_shnum ? NULL : entry(file, head->e_shoff, sizeof(elf_section), index);
}

static const elf_section *section_of(const cairn_elf *file, ElfW(Word) type)
{
    const elf_section *section;

    for (size_t i = 0; (section = section_at(file, i)) != NULL; i++) {
        if (section->sh_type == type) {
            return section;
        }
    }
    return NULL;
}

/* A text of the string table `table`, or NULL. */
static const char *text_at(const cairn_elf *file, size_t table, size_t offset)
{
    const elf_section *strings = section_at(file, table);
    const char *all = strings == NULL ? NULL : part(file, strings->sh_offset, strings->sh_size);

    return all == NULL || offset >= strings->sh_size || memchr(all + offset, '\0', strings->sh_size - offset) == NULL
               ? NULL
               : all + offset;
}

bool cairn_elf_open(cairn_elf *file, const char *path)
{
    const unsigned char *ident;
    struct stat status;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    void *data = MAP_FAILED;

    *file = (cairn_elf){0};
    if (fd >= 0 && fstat(fd, &status) == 0 && S_ISREG(status.st_mode) && status.st_size > 0) {
        data = mmap(NULL, (size_t)status.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
    }
    if (fd >= 0) {
        (void)close(fd);
    }
    if (data == MAP_FAILED) {
        return false;
    }
    *file = (cairn_elf){.data = data, .bytes = (size_t)status.st_size};
    ident = part(file, 0, sizeof(elf_head));
    if (ident == NULL || memcmp(ident, ELFMAG, SELFMAG) != 0 || ident[EI_CLASS] != OWN_CLASS) {
        cairn_elf_close(file);
        return false;
    }
    return true;
}

void cairn_elf_close(cairn_elf *file)
{
    if (file->data != NULL) {
        (void)munmap((void *)(uintptr_t)file->data, file->bytes);
    }
    *file = (cairn_elf){0};
}

const char *cairn_elf_loader(const cairn_elf *file)
{
    const elf_head *head = part(file, 0, sizeof *head);

    for (size_t i = 0; head != NULL && i < head->e_phnum; i++) {
        const elf_segment *segment = entry(file, head->e_phoff, sizeof *segment, i);

        if (segment != NULL && segment->p_type == PT_INTERP) {
            const char *path = part(file, segment->p_offset, segment->p_filesz);

            return path != NULL && memchr(path, '\0', segment->p_filesz) != NULL ? path : NULL;
        }
    }
    return NULL;
}

const char *cairn_elf_needed(const cairn_elf *file, size_t *at)
{
    const elf_section *section = section_of(file, SHT_DYNAMIC);

    while (section != NULL && *at < section->sh_size / sizeof(elf_dynamic)) {
        const elf_dynamic *item = entry(file, section->sh_offset, sizeof *item, (*at)++);

        if (item != NULL && item->d_tag == DT_NEEDED) {
            return text_at(file, section->sh_link, item->d_un.d_val);
        }
    }
    return NULL;
}

bool cairn_elf_next(const cairn_elf *file, size_t *at, cairn_elf_symbol *symbol)
{
    const elf_head *head = part(file, 0, sizeof *head);
    const elf_section *section = section_of(file, SHT_DYNSYM);

    while (section != NULL && *at < section->sh_size / sizeof(elf_symbol)) {
        const elf_symbol *item = entry(file, section->sh_offset, sizeof *item, (*at)++);
        const char *name = item == NULL ? NULL : text_at(file, section->sh_link, item->st_name);
        const elf_section *home = item == NULL ? NULL : section_at(file, item->st_shndx);
        const char *where = home == NULL ? NULL : text_at(file, head->e_shstrndx, home->sh_name);

        if (name != NULL && *name != '\0') {
            *symbol = (cairn_elf_symbol){name, item->st_shndx == SHN_UNDEF ? NULL : where == NULL ? "" : where};
            return true;
        }
    }
    return false;
}

const char *cairn_elf_function_at(const cairn_elf *file, uint64_t address)
{
    const elf_section *table = section_of(file, SHT_SYMTAB);
    const elf_symbol *item;
    const char *found = NULL;

    table = table != NULL ? table : section_of(file, SHT_DYNSYM);
    for (size_t i = 0; table != NULL && i < table->sh_size / sizeof *item &&
                       (item = entry(file, table->sh_offset, sizeof *item, i)) != NULL;
         i++) {
        const bool has_it = ELF64_ST_TYPE(item->st_info) == STT_FUNC && address - item->st_value < item->st_size;
        const char *name = has_it ? text_at(file, table->sh_link, item->st_name) : NULL;

        /* Of aliases such as __read and read, the shortest is the one that programs use. */
        found = name != NULL && (found == NULL || strlen(name) < strlen(found)) ? name : found;
    }
    return found;
}

const unsigned char *cairn_elf_build_id(const cairn_elf *file, size_t bytes)
{
    const elf_section *section;

    for (size_t i = 0; (section = section_at(file, i)) != NULL; i++) {
        const unsigned char *data = part(file, section->sh_offset, sizeof(ElfW(Nhdr)) + sizeof "GNU" + bytes);
        ElfW(Nhdr) note = {0};

        if (section->sh_type == SHT_NOTE && data != NULL) {
            memcpy(&note, data, sizeof note);
        }
        if (note.n_type == NT_GNU_BUILD_ID && note.n_namesz == sizeof "GNU" && note.n_descsz >= bytes) {
            return data + sizeof note + sizeof "GNU";
        }
    }
    return NULL;
}

bool cairn_elf_holds(const cairn_elf *file, const char *text)
{
    const elf_section *section;
    size_t at = 0;

    for (size_t i = 0; (section = section_at(file, i)) != NULL; i++) {
        const bool is_skipped =
            section->sh_type == SHT_PROGBITS && (section->sh_flags & (SHF_ALLOC | SHF_EXECINSTR)) != SHF_ALLOC;

        if (is_skipped && section->sh_offset >= at && part(file, section->sh_offset, section->sh_size) != NULL) {
            if (memmem(file->data + at, section->sh_offset - at, text, strlen(text) + 1) != NULL) {
                return true;
            }
            at = section->sh_offset + section->sh_size;
        }
    }
    return memmem(file->data + at, file->bytes - at, text, strlen(text) + 1) != NULL;
}
