/* Calls of PMPI_* are led to this layer: those of MPI's Fortran libraries, and those of programs
 * and profilers that use MPI's profiling interface. MPI's own would see one process.
 *
 * A library calls functions of others through a table of addresses that the dynamic loader has
 * filled, and its relocations say which entry is whose. Those of PMPI_* get the address of the
 * function of this layer, or of MPI where that is left to it. */
#include "mpi/fortran.h"

#include <dlfcn.h>
#include <link.h>
#include <stdbool.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define SYMBOL_OF(info) (sizeof(void *) == 8 ? (info) >> 32 : (info) >> 8)

typedef ElfW(Phdr) segment;

/* A loaded library. */
typedef struct library {
    const struct dl_phdr_info *info;
    const ElfW(Sym) * symbols;
    const char *names;
    bool is_fortran; /* one of MPI's */
} library;

typedef struct table {
    ElfW(Addr) at;
    size_t bytes, entry;
} table;

static bool begins(const char *text, const char *with)
{
    return strncmp(text, with, strlen(with)) == 0;
}

static const segment *segment_of(const struct dl_phdr_info *info, ElfW(Word) type)
{
    for (size_t i = 0; i < info->dlpi_phnum; i++) {
        if (info->dlpi_phdr[i].p_type == type) {
            return &info->dlpi_phdr[i];
        }
    }
    return NULL;
}

static void *instead_of(const library *in, void *layer, const char *name)
{
    for (const fortran_call *call = fortran_calls; in->is_fortran && call->name != NULL; call++) {
        if (strcmp(call->name, name) == 0) {
            return (void *)(uintptr_t)call->function;
        }
    }
    return dlsym(layer, name + 1); /* MPI_Send for PMPI_Send */
}

/* The loader may have made the table unchangeable when it was filled, in whole pages. */
static void set(const struct dl_phdr_info *info, void **entry, void *function)
{
    const segment *fixed = segment_of(info, PT_GNU_RELRO);
    const uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE), at = (uintptr_t)entry;
    const uintptr_t first = fixed == NULL ? 0 : info->dlpi_addr + fixed->p_vaddr;
    const bool is_fixed = fixed != NULL && at >= first && at < ((first + fixed->p_memsz) & ~(page - 1));
    void *start = (void *)(at & ~(page - 1));

    if (is_fixed && mprotect(start, page, PROT_READ | PROT_WRITE) != 0) {
        return;
    }
    *entry = function;
    if (is_fixed) {
        (void)mprotect(start, page, PROT_READ);
    }
}

static void redirect(const library *in, const table *relocations, void *layer)
{
    for (size_t i = 0; relocations->entry > 0 && i < relocations->bytes / relocations->entry; i++) {
        const ElfW(Rel) *one = (const void *)(relocations->at + i * relocations->entry);
        const char *name = in->names + in->symbols[SYMBOL_OF(one->r_info)].st_name;
        void *function = begins(name, "PMPI_") || begins(name, "PMPIX_") ? instead_of(in, layer, name) : NULL;

        if (function != NULL) {
            set(in->info, (void **)(in->info->dlpi_addr + one->r_offset), function);
        }
    }
}

/* This layer and MPI itself mean MPI's own functions. */
static bool is_below(const struct dl_phdr_info *info, const char *name)
{
    static const char *const of_mpi[] = {"libmpi.", "libompi", "libopen-", "libmca_", "mca_"};

    for (size_t i = 0; i < sizeof of_mpi / sizeof of_mpi[0]; i++) {
        if (begins(name, of_mpi[i])) {
            return true;
        }
    }
    for (size_t i = 0; i < info->dlpi_phnum; i++) {
        const segment *one = &info->dlpi_phdr[i];

        if (one->p_type == PT_LOAD && (uintptr_t)is_below - info->dlpi_addr - one->p_vaddr < one->p_memsz) {
            return true;
        }
    }
    return false;
}

static int look_at(struct dl_phdr_info *info, size_t size, void *layer)
{
    const char *slash = strrchr(info->dlpi_name, '/');
    const segment *dynamic = segment_of(info, PT_DYNAMIC);
    const char *name = slash == NULL ? info->dlpi_name : slash + 1;
    library in = {.info = info, .is_fortran = begins(name, "libmpi_")};
    table calls = {0}, others = {0};

    (void)size;
    if (dynamic == NULL || is_below(info, name)) {
        return 0;
    }
    for (const ElfW(Dyn) *item = (const void *)(info->dlpi_addr + dynamic->p_vaddr); item->d_tag != DT_NULL; item++) {
        const ElfW(Addr) value = item->d_un.d_ptr;
        const ElfW(Addr) address = value < info->dlpi_addr ? info->dlpi_addr + value : value;

        switch (item->d_tag) {
        case DT_SYMTAB:
            in.symbols = (const void *)address;
            break;
        case DT_STRTAB:
            in.names = (const void *)address;
            break;
        case DT_JMPREL:
            calls.at = address;
            break;
        case DT_PLTRELSZ:
            calls.bytes = value;
            break;
        case DT_PLTREL:
            calls.entry = value == DT_RELA ? sizeof(ElfW(Rela)) : sizeof(ElfW(Rel));
            break;
        case DT_RELA:
        case DT_REL:
            others.at = address;
            break;
        case DT_RELASZ:
        case DT_RELSZ:
            others.bytes = value;
            break;
        case DT_RELAENT:
        case DT_RELENT:
            others.entry = value;
            break;
        default:
            break;
        }
    }
    redirect(&in, &calls, layer);
    redirect(&in, &others, layer);
    return 0;
}

void fortran_redirect(void)
{
    Dl_info here;
    void *layer = dladdr((void *)(uintptr_t)fortran_redirect, &here) == 0
                      ? NULL
                      : dlopen(here.dli_fname, RTLD_LAZY | RTLD_NOLOAD);

    if (layer != NULL) {
        (void)dl_iterate_phdr(look_at, layer);
        (void)dlclose(layer);
    }
}

/* A Fortran program comes here by its first call, so it must be done before that. */
__attribute__((constructor)) static void begin(void)
{
    fortran_redirect();
}
