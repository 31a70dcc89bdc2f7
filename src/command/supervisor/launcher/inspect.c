#include "command/supervisor/launcher/inspect.h"

#include "command/supervisor/launcher/program.h"
#include "foundation/base/string_list.h"
#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/rundir/config.h"

#include <strings.h>

static bool starts_with_any(const char *text, const char *const *prefixes)
{
    while (*prefixes != NULL && !cairn_starts_with(text, *prefixes)) {
        prefixes++;
    }
    return *prefixes != NULL;
}

/* Whether a symbol stands for an MPI function: MPI_Send or PMPI_Send in C, and mpi_send_ or
 * mpi_send_f08_ in Fortran. */
static bool names_function(const char *symbol, const char *function)
{
    const size_t length = strlen(function);

    symbol += cairn_starts_with(symbol, "PMPI") || cairn_starts_with(symbol, "pmpi_");
    return strcmp(symbol, function) == 0 ||
           (cairn_starts_with(symbol, "mpi_") && strncasecmp(symbol, function, length) == 0 &&
            (strcmp(symbol + length, "_") == 0 || cairn_starts_with(symbol + length, "_f08")));
}

static bool defines(const void *library, const char *name)
{
    cairn_elf_symbol symbol;

    for (size_t at = 0; cairn_elf_next(library, &at, &symbol);) {
        if (symbol.section != NULL && strcmp(symbol.name, name) == 0) {
            return true;
        }
    }
    return false;
}

/* For a name that the front does not define. Under --transparent the chooser makes it fail. */
static bool is_stubbed(const cairn_elf *front, const char *symbol, const cairn_inspection *found)
{
    cairn_elf libmpi = {0};
    const bool is_stub = cairn_mpi_needs_front(found->family, symbol) && defines(front, "cairn_front_lacks") &&
                         cairn_elf_open(&libmpi, found->mpi_path) && defines(&libmpi, symbol);

    cairn_elf_close(&libmpi);
    return is_stub;
}

/* A front defines the functions that it lacks as stubs that end the job, in a section of their
 * own (mpi/front/missing.c). */
static bool is_missing(const cairn_elf *front, const char *symbol, const cairn_inspection *found)
{
    cairn_elf_symbol defined;

    for (size_t at = 0; cairn_elf_next(front, &at, &defined);) {
        if (defined.section != NULL && cairn_starts_with(defined.name, "MPI") && names_function(symbol, defined.name)) {
            return strcmp(defined.section, "cairn_missing") == 0;
        }
    }
    return is_stubbed(front, symbol, found);
}

/* Open MPI's mpi.h gives C++ code the classes of the namespace MPI, with inline virtual methods.
 * The compiler emits all of those, used or not, and some call functions that the front lacks. */
static bool is_from_cxx_bindings(const cairn_elf *file, const char *symbol)
{
    cairn_elf_symbol other;

    if (!starts_with_any(symbol, CAIRN_ARGV("MPI_Comm_accept", "MPI_Comm_connect", "MPI_Comm_spawn"))) {
        return false;
    }
    for (size_t at = 0; cairn_elf_next(file, &at, &other);) {
        if (starts_with_any(other.name, CAIRN_ARGV("_ZN3MPI", "_ZNK3MPI"))) {
            return true;
        }
    }
    return false;
}

static void inspect_symbols(const cairn_elf *file, const cairn_elf *front, cairn_inspection *found)
{
    cairn_elf_symbol symbol;
    bool calls_mpi = false;

    for (size_t at = 0; cairn_elf_next(file, &at, &symbol);) {
        if (symbol.section != NULL ||
            (strcasestr(symbol.name, "mpi_") == NULL && strstr(symbol.name, "MPIX_") == NULL)) {
            continue;
        }
        calls_mpi = true;
        if (!is_from_cxx_bindings(file, symbol.name) && is_missing(front, symbol.name, found) &&
            found->missing++ < CAIRN_MISSING_NAMED) {
            (void)cairn_text_append(found->missing_names, sizeof found->missing_names, "%s%s",
                                    found->missing > 1 ? ", " : "", symbol.name);
        }
    }
    /* The static libraries of Cairn and of CUDA leave no dynamic symbols, only these strings. */
    found->uses_cairn = found->uses_cairn || (calls_mpi && cairn_elf_holds(file, CAIRN_CONFIG_MARKER));
    /* Only the libcairn of release 0.1.0 has this word as a string of its own. */
    found->has_old_cairn = found->has_old_cairn || (calls_mpi && cairn_elf_holds(file, "cairn-beat"));
    found->uses_gpu = found->uses_gpu || (calls_mpi && cairn_elf_holds(file, "libcuda.so.1"));
}

static void inspect_mpi(const char *path, cairn_inspection *found)
{
    cairn_elf library = {0};
    const cairn_mpi_family family =
        cairn_elf_open(&library, path) ? cairn_mpi_family_by(defines, &library) : CAIRN_MPI_NONE;

    cairn_elf_close(&library);
    if (family != CAIRN_MPI_NONE && found->uses_mpi) {
        (void)snprintf(found->second_mpi, sizeof found->second_mpi, "%s", cairn_path_base(path));
    } else if (family != CAIRN_MPI_NONE && realpath(path, found->mpi_path) != NULL) {
        found->uses_mpi = true;
        found->family = family;
        (void)snprintf(found->mpi_name, sizeof found->mpi_name, "%s", cairn_path_base(path));
    }
}

static void inspect_library(const char *path, const cairn_elf *front, cairn_inspection *found)
{
    const char *const name = cairn_path_base(path);
    cairn_elf library;

    found->uses_cairn = found->uses_cairn || cairn_starts_with(name, "libcairn");
    found->uses_cairnmpi = found->uses_cairnmpi || cairn_starts_with(name, "libcairnmpi.");
    found->uses_gpu =
        found->uses_gpu || starts_with_any(name, CAIRN_ARGV("libcudart.", "libcuda.", "libamdhip64.", "libze_loader."));
    /* MPI's own libraries refer to all of MPI. */
    if (!starts_with_any(name, CAIRN_ARGV("libmpi", "libopen-", "libmca_")) && cairn_elf_open(&library, path)) {
        inspect_symbols(&library, front, found);
        cairn_elf_close(&library);
    }
}

/* What to inspect beside the program's MPI. */
typedef struct depth {
    bool is_whole;      /* otherwise only its first MPI library is */
    const char *fronts; /* the directory with a front for each family, or NULL */
} depth;

/* The program's loader lists the libraries that it would load, those of LD_PRELOAD included, in
 * lines such as "\tlibm.so.6 => /lib/libm.so.6 (0x00007f5d)". Returns false if it fails. */
static bool list_libraries(const char *loader, const char *program, cairn_strings *paths)
{
    const cairn_child list = {.argv = CAIRN_ARGV(loader, "--list", program)};
    char *output = NULL;
    const bool is_listed = cairn_child_run(&list, false, 0, &output, NULL) == 0;

    for (char *rest = output, *line; is_listed && (line = strsep(&rest, "\n")) != NULL;) {
        const char *const path = strchr(line, '/');
        const char *const address = strrchr(line, '(');

        if (path != NULL && address != NULL && address > path + 1) {
            cairn_strings_add(paths, "%.*s", (int)(address - 1 - path), path);
        }
    }
    free(output);
    return is_listed;
}

static void inspect_linked(const cairn_elf *program, const cairn_strings *libraries, depth wanted,
                           cairn_inspection *found)
{
    char path[CAIRN_PATH_BYTES];
    cairn_elf front = {0};

    for (size_t i = 0; i < libraries->count && (wanted.is_whole || !found->uses_mpi); i++) {
        inspect_mpi(libraries->items[i], found);
    }
    if (!wanted.is_whole) {
        return;
    }
    if (wanted.fronts != NULL && cairn_mpi_family_front(found->family) != NULL) {
        found->has_front =
            cairn_elf_open(&front, cairn_path_join(path, wanted.fronts, cairn_mpi_family_front(found->family)));
    }
    for (size_t i = 0; i < libraries->count; i++) {
        inspect_library(libraries->items[i], &front, found);
    }
    inspect_symbols(program, &front, found);
    cairn_elf_close(&front);
}

static cairn_inspection inspect(const char *name, depth wanted)
{
    char path[CAIRN_PATH_BYTES];
    cairn_inspection found = {0};
    cairn_strings libraries = {0};
    cairn_elf program;

    if (cairn_find_in_path(name, path) && cairn_elf_open(&program, path)) {
        const char *const loader = cairn_elf_loader(&program);

        found.is_static = loader == NULL;
        /* Every MPI has this text for MPI_Comm_get_name, also when its symbols are stripped. */
        found.has_static_mpi = found.is_static && cairn_elf_holds(&program, "MPI_COMM_WORLD");
        if (loader != NULL && list_libraries(loader, path, &libraries)) {
            inspect_linked(&program, &libraries, wanted, &found);
        }
        found.embeds_mpi =
            wanted.fronts != NULL && !found.is_static && !found.uses_mpi &&
            cairn_elf_holds(&program, "MPI_COMM_WORLD") &&
            (cairn_elf_holds(&program, "MPIR_CVAR_ASYNC_PROGRESS") || cairn_elf_holds(&program, "ompi_mpi_init: "));
        cairn_elf_close(&program);
    }
    cairn_strings_free(&libraries);
    return found;
}

cairn_inspection cairn_inspect(const char *name)
{
    return inspect(name, (depth){.is_whole = true});
}

cairn_inspection cairn_inspect_with_front(const char *name, const char *fronts)
{
    return inspect(name, (depth){.is_whole = true, .fronts = fronts});
}

cairn_inspection cairn_inspect_mpi(const char *name)
{
    return inspect(name, (depth){0});
}

cairn_status cairn_inspection_check_mpi(const cairn_inspection *found, const char *name, cairn_error *error)
{
    if (found->has_old_cairn) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s has the libcairn of release 0.1.0: link it again",
                          cairn_path_base(name));
    }
    if (found->uses_mpi && found->family != cairn_own_mpi_family()) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s is linked with %s, " CAIRN_OTHER_MPI_CURE, cairn_path_base(name),
                          found->mpi_name, cairn_other_mpi_advice(found->family));
    }
    return CAIRN_OK;
}

void cairn_inspection_describe_gap(const cairn_inspection *found, char *text, size_t capacity)
{
    (void)snprintf(text, capacity, "Cairn does not have %s", found->missing_names);
    if (found->missing > CAIRN_MISSING_NAMED) {
        (void)cairn_text_append(text, capacity, " and %u more", found->missing - CAIRN_MISSING_NAMED);
    }
}
