/* Preloading does not reach a program that looks up MPI's functions in libmpi itself: by dlsym on
 * its handle, as Python's ctypes and Julia do, or in a library that was loaded with RTLD_DEEPBIND.
 * So this changes libmpi's table of symbols in memory, until its MPI_* names lead to the front. If
 * the system forbids that, the guard of companion/relay/environment.c stops such a program. */
#include "foundation/base/text.h"

#include <dlfcn.h>
#include <link.h>
#include <sys/mman.h>
#include <unistd.h>

typedef struct exports {
    void *front; /* this library's handle */
    uintptr_t in_libmpi;
    ElfW(Sym) * symbols;
    const char *names;
    size_t count;
} exports;

static const ElfW(Phdr) * segment_with(const struct dl_phdr_info *library, uintptr_t address)
{
    for (size_t i = 0; i < library->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &library->dlpi_phdr[i];

        if (segment->p_type == PT_LOAD && address - library->dlpi_addr - segment->p_vaddr < segment->p_memsz) {
            return segment;
        }
    }
    return NULL;
}

/* DT_GNU_HASH has no count: the last symbol ends the chain of the highest bucket. */
static size_t count_by_gnu_hash(const uint32_t *table)
{
    const uint32_t first = table[1];
    const uint32_t *buckets = table + 4 + (table[2] * (sizeof(ElfW(Addr)) / sizeof *table));
    const uint32_t *chains = buckets + table[0];
    uint32_t last = 0;

    for (uint32_t i = 0; i < table[0]; i++) {
        last = buckets[i] > last ? buckets[i] : last;
    }
    if (last < first) {
        return 0;
    }
    while ((chains[last - first] & 1) == 0) {
        last++;
    }
    return (size_t)last + 1;
}

static void read_dynamic(const struct dl_phdr_info *library, const ElfW(Dyn) * item, exports *all)
{
    for (; item->d_tag != DT_NULL; item++) {
        const ElfW(Addr) value = item->d_un.d_ptr;
        void *address = (void *)(value < library->dlpi_addr ? library->dlpi_addr + value : value);

        if (item->d_tag == DT_SYMTAB) {
            all->symbols = address;
        } else if (item->d_tag == DT_STRTAB) {
            all->names = address;
        } else if (item->d_tag == DT_GNU_HASH) {
            all->count = count_by_gnu_hash(address);
        } else if (item->d_tag == DT_HASH) {
            all->count = ((const uint32_t *)address)[1];
        }
    }
}

/* For a name that the front lacks, dlsym finds libmpi's own function again. */
static void lead_to_front(const struct dl_phdr_info *library, const exports *all)
{
    for (size_t i = 0; i < all->count; i++) {
        ElfW(Sym) *symbol = &all->symbols[i];
        const char *name = all->names + symbol->st_name;

        if (symbol->st_shndx != SHN_UNDEF && ELF64_ST_TYPE(symbol->st_info) == STT_FUNC &&
            (cairn_starts_with(name, "MPI_") || cairn_starts_with(name, "MPIX_"))) {
            const uintptr_t function = (uintptr_t)dlsym(all->front, name);

            if (function != 0 && segment_with(library, function) == NULL) {
                symbol->st_value = function - library->dlpi_addr;
            }
        }
    }
}

static int visit(struct dl_phdr_info *library, size_t size, void *context)
{
    exports *all = context;

    (void)size;
    if (segment_with(library, all->in_libmpi) == NULL) {
        return 0;
    }
    for (size_t i = 0; i < library->dlpi_phnum; i++) {
        if (library->dlpi_phdr[i].p_type == PT_DYNAMIC) {
            read_dynamic(library, (const void *)(library->dlpi_addr + library->dlpi_phdr[i].p_vaddr), all);
        }
    }
    const ElfW(Phdr) *segment = segment_with(library, (uintptr_t)all->symbols);

    if (segment == NULL || all->names == NULL) {
        return 1;
    }
    const uintptr_t start = (uintptr_t)all->symbols & ~((uintptr_t)sysconf(_SC_PAGESIZE) - 1);
    const size_t bytes = (uintptr_t)(all->symbols + all->count) - start;
    const int access = PROT_READ | ((segment->p_flags & PF_W) != 0 ? PROT_WRITE : 0) |
                       ((segment->p_flags & PF_X) != 0 ? PROT_EXEC : 0);

    if (mprotect((void *)start, bytes, access | PROT_WRITE) == 0) {
        lead_to_front(library, all);
        (void)mprotect((void *)start, bytes, access);
    }
    return 1;
}

__attribute__((constructor)) static void redirect_exports(void)
{
    Dl_info here;
    exports all = {0};

    if (dladdr((void *)(uintptr_t)redirect_exports, &here) != 0) {
        all.front = dlopen(here.dli_fname, RTLD_LAZY | RTLD_NOLOAD);
    }
    if (all.front != NULL) {
        all.in_libmpi = (uintptr_t)dlsym(all.front, "PMPI_Init");
        (void)dl_iterate_phdr(visit, &all);
        (void)dlclose(all.front);
    }
}
