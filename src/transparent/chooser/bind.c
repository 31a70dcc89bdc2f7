/* The tables of symbols of MPI's libraries are changed in memory, until their names lead to the
 * front. That serves every later lookup: lazy binding, dlopen with any flags, and dlsym on any
 * handle. References that the loader has resolved to those libraries already are resolved again.
 * Those that it has resolved to a profiler stay. */
#include "transparent/chooser/parts.h"

#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/rank/relocations.h"
#include "transparent/chooser/front.h"

#include <sys/mman.h>
#include <unistd.h>

#define LIBRARIES_MAX 16

/* The new address of a library's function, or NULL to keep it. */
typedef void *replacement(const char *name, const void *context);

static bool replace_functions(const cairn_symbols *library, replacement *replace, const void *context)
{
    const ElfW(Phdr) *segment = cairn_symbols_segment(library, (uintptr_t)library->table);
    const size_t count = cairn_symbols_count(library);
    const uintptr_t start = (uintptr_t)library->table & ~((uintptr_t)sysconf(_SC_PAGESIZE) - 1);
    const size_t bytes = (uintptr_t)(library->table + count) - start;
    const ElfW(Word) flags = segment != NULL ? segment->p_flags : 0;
    const int access = PROT_READ | ((flags & PF_W) != 0 ? PROT_WRITE : 0) | ((flags & PF_X) != 0 ? PROT_EXEC : 0);

    if (mprotect((void *)start, bytes, access | PROT_WRITE) != 0) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        ElfW(Sym) *symbol = &library->table[i];
        const bool is_function = symbol->st_shndx != SHN_UNDEF && ELF64_ST_TYPE(symbol->st_info) == STT_FUNC;
        const void *function = is_function ? replace(library->names + symbol->st_name, context) : NULL;

        if (function != NULL) {
            symbol->st_value = (uintptr_t)function - library->object.dlpi_addr;
        }
    }
    (void)mprotect((void *)start, bytes, access);
    return true;
}

static bool is_profiling_name(const char *name)
{
    return cairn_starts_with(name, "PMPI_") || cairn_starts_with(name, "PMPIX_");
}

/* _init and _fini are the only names that two libraries may have in common by chance. */
static void *of_front(const char *name, const void *context)
{
    const chooser_binding *binding = context;

    return name[0] != '_' || name[1] == 'Z' ? cairn_symbols_address(&binding->front, name) : NULL;
}

/* Open MPI loads components that need its own PMPI functions. So those names are changed only if
 * the chooser is going to see the components. */
static void *instead_of_libmpi(const char *name, const void *context)
{
    const chooser_binding *binding = context;

    if (is_profiling_name(name) && !binding->sees_loads && binding->family == CAIRN_MPI_OPEN_MPI) {
        return NULL;
    }
    void *const function = of_front(name + is_profiling_name(name), binding);

    return function != NULL ? function : chooser_lacking(binding, name);
}

bool chooser_bind_library(chooser_binding *binding)
{
    const size_t bytes = cairn_symbols_count(&binding->libmpi) * sizeof *binding->originals;

    binding->originals = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (binding->originals == MAP_FAILED) {
        return false;
    }
    memcpy(binding->originals, binding->libmpi.table, bytes);
    return replace_functions(&binding->libmpi, instead_of_libmpi, binding);
}

static void *if_starting(const char *name, const void *refuse)
{
    static const char *const starting[] = {"MPI_Init",          "MPI_Init_thread", "MPI_Session_init", "shmem_init",
                                           "shmem_init_thread", "start_pes",       "oshmem_shmem_init"};

    for (size_t i = 0; i < CAIRN_COUNT_OF(starting); i++) {
        if (strcmp(name + is_profiling_name(name), starting[i]) == 0) {
            return *(void *const *)refuse;
        }
    }
    return NULL;
}

/* ---------------------------------------------------------------- references */

typedef struct pass {
    const chooser_binding *binding; /* NULL if the libraries are blocked */
    const cairn_symbols *only;      /* the one object to correct, or NULL */
    cairn_symbols libraries[LIBRARIES_MAX];
    size_t library_count;
    bool is_inside; /* the present object is the front or a part of MPI */
} pass;

static void *resolve_again(const char *name, const ElfW(Sym) * symbol, const uintptr_t *entry, void *context)
{
    const pass *in = context;

    if (in->is_inside && is_profiling_name(name)) {
        const cairn_symbols *libmpi = &in->binding->libmpi;
        const ElfW(Sym) *own = cairn_symbols_find(libmpi, name);

        return own != NULL ? (void *)(libmpi->object.dlpi_addr + in->binding->originals[own - libmpi->table].st_value)
                           : NULL;
    }
    for (size_t i = 0; ELF64_ST_TYPE(symbol->st_info) != STT_OBJECT && i < in->library_count; i++) {
        const cairn_symbols *library = &in->libraries[i];

        if (cairn_symbols_segment(library, *entry) != NULL) {
            void *const function = cairn_symbols_address(library, name);

            return cairn_symbols_segment(library, (uintptr_t)function) == NULL ? function : NULL;
        }
    }
    return NULL;
}

static bool is_same(const cairn_symbols *one, const cairn_symbols *other)
{
    return one->object.dlpi_phdr == other->object.dlpi_phdr;
}

/* The front also replaces some functions of MPI's Fortran library, and all of libcairnmpi, which a
 * program behind a script may be linked with. */
static int add_library(struct dl_phdr_info *object, size_t size, void *context)
{
    pass *in = context;
    const cairn_symbols library = cairn_symbols_of(object);

    (void)size;
    if (in->library_count < LIBRARIES_MAX && !is_same(&library, &in->binding->front) &&
        !is_same(&library, &in->binding->libmpi) &&
        (cairn_symbols_find(&library, "pmpi_type_commit_") != NULL ||
         cairn_starts_with(library.soname, "libcairnmpi."))) {
        in->libraries[in->library_count++] = library;
        if (in->only == NULL || is_same(&library, in->only)) {
            (void)replace_functions(&library, of_front, in->binding);
        }
    }
    return 0;
}

static int correct_object(struct dl_phdr_info *object, size_t size, void *context)
{
    pass *in = context;

    (void)size;
    if (in->only != NULL && object->dlpi_phdr != in->only->object.dlpi_phdr) {
        return 0;
    }
    const cairn_symbols symbols = cairn_symbols_of(object);
    __typeof__(cairn_front_rebind) *rebind = NULL;

    if (in->binding != NULL) {
        in->is_inside = is_same(&symbols, &in->binding->front) || cairn_is_inside_mpi(&symbols);
        *(void **)&rebind = of_front("cairn_front_rebind", in->binding);
    }
    cairn_relocations_rebind(object, resolve_again, in);
    if (rebind != NULL) {
        rebind(object);
    }
    return 0;
}

/* The loader's lock in dl_iterate_phdr keeps two threads from changing the same pages. */
void chooser_bind_objects(const chooser_binding *binding, const cairn_symbols *object)
{
    pass all = {.binding = binding, .only = object, .libraries = {binding->libmpi}, .library_count = 1};

    (void)dl_iterate_phdr(add_library, &all);
    (void)dl_iterate_phdr(correct_object, &all);
}

void chooser_block(const cairn_symbols *libmpi, void (*refuse)(void))
{
    if (replace_functions(libmpi, if_starting, (const void *)&refuse)) {
        (void)dl_iterate_phdr(correct_object, &(pass){.libraries = {*libmpi}, .library_count = 1});
    }
}
