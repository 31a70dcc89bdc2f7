/* The libraries that libcairnmpi needs for itself (HDF5, zstd and others), hidden from the program.
 *
 * As ordinary dependencies they would replace the program's libraries of the same soname or with
 * the same symbols, or be replaced by them. So the build turns each reference to them into a weak
 * one with the prefix below (package/PrivateLibraries.cmake), and this file fills those in.
 *
 * The libraries are loaded into a namespace of their own, where the loader never looks on behalf of
 * the program. A namespace has a second C library, whose heap, errno and thread keys would not
 * agree with the first. So the libraries' calls of it are bound to the program's C library.
 *
 * Before glibc 2.34 a namespace would load a second libpthread, which corrupts the first one's list
 * of threads. There they are loaded with RTLD_LOCAL, and bound to their own symbols. The loader
 * then still offers them to a later dlopen that asks for the same soname. */
#include "foundation/os/rank/linker_heap.h"
#include "foundation/os/rank/relocations.h"
#include "foundation/os/rank/symbols.h"
#include "mpi/back/parts.h"

#include <dlfcn.h>
#include <errno.h>
#include <gnu/libc-version.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#ifndef CAIRN_PRIVATE_LIBRARIES /* the build defines it: {.path = "..."}, for each library */
#define CAIRN_PRIVATE_LIBRARIES
#endif

#define PREFIX          "cairn_private_"
#define EXIT_NOT_LOADED 127 /* as from the loader */

typedef struct private_library {
    const char *path;
    cairn_symbols symbols;
    bool is_shared; /* the program had loaded the same file */
} private_library;

/* Each comes after those that it may need. The last entry is empty. */
static private_library libraries[] = {CAIRN_PRIVATE_LIBRARIES{.path = NULL}};

/* In the loader's words, which `cairn run` recognizes. */
_Noreturn static void fail(const char *what, const char *why)
{
    fprintf(stderr, "%s: error while loading shared libraries: %s%s\n", program_invocation_name, what, why);
    _exit(EXIT_NOT_LOADED);
}

/* The library that has this address. dl_iterate_phdr sees only the namespace of its caller. */
static struct dl_phdr_info library_at(const void *address)
{
    struct link_map *map = NULL;
    Dl_info info;

    if (dladdr1(address, &info, (void **)&map, RTLD_DL_LINKMAP) == 0) {
        fail("libcairnmpi", ": a loaded library cannot be found");
    }
    const ElfW(Ehdr) *header = info.dli_fbase;

    return (struct dl_phdr_info){.dlpi_addr = map->l_addr,
                                 .dlpi_name = map->l_name,
                                 .dlpi_phdr = (const void *)((const char *)header + header->e_phoff),
                                 .dlpi_phnum = header->e_phnum};
}

typedef struct binding {
    uintptr_t base;     /* of the library that is bound */
    cairn_symbols libc; /* the program's */
} binding;

/* For a private library: its own symbols, and the C library as the program sees it. */
static void *choose_for_library(const char *name, const ElfW(Sym) * symbol, const uintptr_t *entry, void *context)
{
    const binding *with = context;

    (void)entry;
    if (symbol->st_shndx == SHN_UNDEF) {
        return cairn_symbols_find(&with->libc, name) != NULL ? dlsym(RTLD_DEFAULT, name) : NULL;
    }
    return ELF64_ST_TYPE(symbol->st_info) == STT_GNU_IFUNC ? NULL : (void *)(with->base + symbol->st_value);
}

/* If the executable uses a variable of a library, the variable may have moved into the executable. */
static void *shared_address(const char *name, void *in_library)
{
    void *global = dlsym(RTLD_DEFAULT, name);

    return global != NULL && library_at(global).dlpi_name[0] == '\0' ? global : in_library;
}

static void *choose_for_cairn(const char *name, const ElfW(Sym) * symbol, const uintptr_t *entry, void *context)
{
    (void)entry;
    (void)symbol;
    (void)context;
    if (strncmp(name, PREFIX, strlen(PREFIX)) != 0) {
        return NULL;
    }
    name += strlen(PREFIX);
    for (const private_library *library = libraries; library->path != NULL; library++) {
        void *address = cairn_symbols_address(&library->symbols, name);

        if (address != NULL) {
            return library->is_shared ? shared_address(name, address) : address;
        }
    }
    fail("libcairnmpi: undefined symbol: ", name);
}

/* *space is the namespace; LM_ID_NEWLM is replaced by the one that was made. */
static bool load(private_library *library, Lmid_t *space)
{
    /* On another machine it may be elsewhere. */
    const char *name = access(library->path, F_OK) == 0 ? library->path : strrchr(library->path, '/') + 1;
    void *handle = *space == LM_ID_BASE ? dlmopen(LM_ID_BASE, name, RTLD_LAZY | RTLD_NOLOAD) : NULL;
    struct link_map *map = NULL;

    library->is_shared = handle != NULL;
    handle = library->is_shared ? handle : dlmopen(*space, name, RTLD_NOW);
    if (handle == NULL || dlinfo(handle, RTLD_DI_LMID, space) != 0 ||
        dlinfo(handle, RTLD_DI_LINKMAP, (void *)&map) != 0) {
        return false;
    }
    const struct dl_phdr_info loaded = library_at(map->l_ld);
    const struct dl_phdr_info libc = library_at(gnu_get_libc_release());

    library->symbols = cairn_symbols_of(&loaded);
    if (!library->is_shared) {
        cairn_relocations_rebind(&loaded, choose_for_library,
                                 &(binding){.base = map->l_addr, .libc = cairn_symbols_of(&libc)});
    }
    return true;
}

/* After a failure dlerror has the reason. */
static bool load_all(Lmid_t space)
{
    for (private_library *library = libraries; library->path != NULL; library++) {
        if (!load(library, &space)) {
            return false;
        }
    }
    return true;
}

__attribute__((constructor)) void libraries_load(void)
{
    static bool loaded;

    if (loaded) {
        return;
    }
    loaded = true;
    const int saved_errno = errno;
    const struct dl_phdr_info self = library_at(libraries);

    cairn_linker_heap_begin();
    /* Namespaces, and the thread-local memory for them, can also run out. */
    const bool is_apart = strverscmp(gnu_get_libc_version(), "2.34") >= 0 && load_all(LM_ID_NEWLM);

    if (!is_apart && !load_all(LM_ID_BASE)) {
        fail("", dlerror());
    }
    cairn_relocations_rebind(&self, choose_for_cairn, NULL);
    (void)dlerror(); /* failed searches are not the program's errors */
    cairn_linker_heap_end();
    errno = saved_errno;
}
