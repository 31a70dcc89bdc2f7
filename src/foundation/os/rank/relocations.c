#include "foundation/os/rank/relocations.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/mman.h>
#include <unistd.h>

#define SYMBOL_OF(info) (sizeof(void *) == 8 ? (info) >> 32 : (info) >> 8)

typedef ElfW(Phdr) segment;

typedef struct table {
    ElfW(Addr) at;
    size_t bytes, entry;
} table;

/* What a library's dynamic section points to. */
typedef struct tables {
    const ElfW(Sym) * symbols;
    const char *names;
    table calls, others;
} tables;

static const segment *segment_of(const struct dl_phdr_info *library, ElfW(Word) type)
{
    for (size_t i = 0; i < library->dlpi_phnum; i++) {
        if (library->dlpi_phdr[i].p_type == type) {
            return &library->dlpi_phdr[i];
        }
    }
    return NULL;
}

static tables tables_of(const struct dl_phdr_info *library, const ElfW(Dyn) * item)
{
    tables found = {0};

    for (; item->d_tag != DT_NULL; item++) {
        const ElfW(Addr) value = item->d_un.d_ptr;
        const ElfW(Addr) address = value < library->dlpi_addr ? library->dlpi_addr + value : value;

        switch (item->d_tag) {
        case DT_SYMTAB:
            found.symbols = (const void *)address;
            break;
        case DT_STRTAB:
            found.names = (const void *)address;
            break;
        case DT_JMPREL:
            found.calls.at = address;
            break;
        case DT_PLTRELSZ:
            found.calls.bytes = value;
            break;
        case DT_PLTREL:
            found.calls.entry = value == DT_RELA ? sizeof(ElfW(Rela)) : sizeof(ElfW(Rel));
            break;
        case DT_RELA:
        case DT_REL:
            found.others.at = address;
            break;
        case DT_RELASZ:
        case DT_RELSZ:
            found.others.bytes = value;
            break;
        case DT_RELAENT:
        case DT_RELENT:
            found.others.entry = value;
            break;
        default:
            break;
        }
    }
    return found;
}

/* The loader may have made the table read-only after filling it, in whole pages. */
void cairn_relocations_set(const struct dl_phdr_info *library, uintptr_t at, uintptr_t address)
{
    const segment *relro = segment_of(library, PT_GNU_RELRO);
    const uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE);
    const uintptr_t first = relro == NULL ? 0 : library->dlpi_addr + relro->p_vaddr;
    const bool read_only = relro != NULL && at >= first && at < ((first + relro->p_memsz) & ~(page - 1));
    void *start = (void *)(at & ~(page - 1));

    if (*(uintptr_t *)at == address || (read_only && mprotect(start, page, PROT_READ | PROT_WRITE) != 0)) {
        return;
    }
    *(uintptr_t *)at = address;
    if (read_only) {
        (void)mprotect(start, page, PROT_READ);
    }
}

static void rebind_table(const struct dl_phdr_info *library, const tables *all, const table *relocations,
                         cairn_relocations_choice *choose, void *context)
{
    for (size_t i = 0; relocations->entry > 0 && i < relocations->bytes / relocations->entry; i++) {
        const ElfW(Rela) *one = (const void *)(relocations->at + i * relocations->entry);
        const ElfW(Sym) *symbol = &all->symbols[SYMBOL_OF(one->r_info)];

        if (symbol->st_name == 0 || ELF64_ST_TYPE(symbol->st_info) == STT_TLS) {
            continue;
        }
        const uintptr_t entry = library->dlpi_addr + one->r_offset;
        const uintptr_t address = (uintptr_t)choose(all->names + symbol->st_name, symbol, (const void *)entry, context);
        const uintptr_t addend = relocations->entry == sizeof *one ? (uintptr_t)one->r_addend : 0;

        if (address != 0) {
            cairn_relocations_set(library, entry, address + addend);
        }
    }
}

void cairn_relocations_rebind(const struct dl_phdr_info *library, cairn_relocations_choice *choose, void *context)
{
    const segment *dynamic = segment_of(library, PT_DYNAMIC);

    if (dynamic == NULL) {
        return;
    }
    const tables all = tables_of(library, (const void *)(library->dlpi_addr + dynamic->p_vaddr));

    if (all.symbols != NULL && all.names != NULL) {
        rebind_table(library, &all, &all.calls, choose, context);
        rebind_table(library, &all, &all.others, choose, context);
    }
}
