/* Limits the program's Open MPI to components that open nothing, whatever a site has built.
 *
 * Open MPI's parameters cannot express that. A framework cannot be given an empty list, a list fails
 * if one of its components was not built, and an override file beats the environment. So the other
 * components are taken out of the lists of those that are linked in, and the library that finds
 * components and parameters gets its own readdir, getenv and fopen. That lasts for the whole
 * process, since MPI_T opens frameworks before MPI_Init, and MPI_File_open after it. */
#include "foundation/base/array.h"
#include "foundation/base/pattern.h"
#include "foundation/base/text.h"
#include "foundation/os/rank/mpi_family.h"
#include "foundation/os/rank/relocations.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define FRAMEWORKS_MAX 128

/* As FRAMEWORK_COMPONENT. A framework that is not named here has no component. */
static const char *const allowed[] = {
    /* What any process of Open MPI needs. */
    "allocator_@(basic|bucket)",
    "backtrace_@(execinfo|none|printstack)",
    "dl_@(dlopen|libltdl)",
    "event_@(external|libevent2022)",
    "hwloc_@(external|hwloc201)",
    "if_@(linux_ipv6|posix_ipv4)",
    "installdirs_@(config|env)",
    "memchecker_valgrind",
    "reachable_weighted",
    "shmem_mmap",
    "threads_@(argobots|pthreads|qthreads)",
    "timer_linux",
    "accelerator_null",
    /* The runtime of release 4.1 without a daemon, and the files that PMIx may load in release 5. */
    "@(rte_orte|ess_singleton|schizo_orte|schizo_ompi|state_app|errmgr_default_app|pmix_isolated)",
    "@(compress_gzip|crs_none)",
    "@(bfrops_v[0-9]*|gds_hash|pcompress_zlib|plog_stdfd|preg_raw|psec_native|psquash_flex128|ptl_client)",
    /* Messages of a process to itself. */
    "@(pml_ob1|bml_r2|btl_self|osc_sm|part_persist|topo_basic)",
    "coll_@(basic|libnbc|self)",
    "op_@(aarch64|avx)",
    /* Files. The libraries of GPFS, IME and PVFS keep a device or a connection. */
    "io_@(ompio|romio[0-9]*)",
    "fs_@(lustre|ufs)",
    "fbtl_posix",
    "fcoll_@(dynamic|dynamic_gen2|individual|two_phase|vulcan)",
    "sharedfp_@(individual|lockedfile)",
};

/* PMIx changes the layout of its frameworks between releases, so its components are chosen by name.
 * Without a launcher it would connect to a server that the site runs for the whole host. */
static const char *const settings[] = {
    "OMPI_MCA_ess_singleton_isolated=1",
    "OMPI_MCA_orte_create_session_dirs=0",
    "OMPI_MCA_opal_cuda_support=0",
    "OMPI_MCA_mpi_ft_enable=0",
    "PMIX_MCA_gds=hash",
    "PMIX_MCA_plog=stdfd",
    "PMIX_MCA_preg=raw",
    "PMIX_MCA_psec=native",
    "PMIX_MCA_ptl=client",
    "PMIX_MCA_pcompress=",
    "PMIX_MCA_pcompress_base_silence_warning=1",
    "PMIX_SYSTEM_TMPDIR=/dev/null",
};

/* The beginnings of mca_base_component_t and mca_base_framework_t, in releases 4.1 and 5.0. */
typedef struct component {
    int version[3];
    char project[16];
    int project_version[3];
    char framework[32];
    int framework_version[3];
    char name[64];
} component;

typedef struct framework {
    const char *project, *name, *description;
    void *functions[3];
    int flags, references;
    const component **linked; /* ends with NULL */
} framework;

static const framework *frameworks[FRAMEWORKS_MAX];
static size_t framework_count;

static bool is_allowed(const char *name)
{
    bool is_found = false;

    for (size_t i = 0; i < CAIRN_COUNT_OF(allowed) && !is_found; i++) {
        is_found = cairn_pattern_matches(allowed[i], name);
    }
    return is_found;
}

/* ---------------------------------------------------------------- in place of the C library */

static struct dirent *next_allowed_file(DIR *directory)
{
    for (;;) {
        struct dirent *const entry = readdir(directory);
        const char *const prefix = entry != NULL ? strstr(entry->d_name, "mca_") : NULL;
        char name[sizeof entry->d_name];

        if (prefix == NULL) {
            return entry;
        }
        const char *const rest = prefix + strlen("mca_");

        (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(rest, "."), rest);
        if (is_allowed(name)) {
            return entry;
        }
    }
}

/* Whether the parameter chooses among the components of a framework. The user keeps the choice of
 * how files are read and written. */
static bool is_selection(const char *parameter)
{
    bool is_found = false;

    parameter += cairn_pattern_matches("@(opal|orte|ompi)_*", parameter) ? strlen("opal_") : 0;
    for (size_t i = 0; i < framework_count && !is_found; i++) {
        is_found = strcmp(parameter, frameworks[i]->name) == 0;
    }
    return is_found && !cairn_pattern_matches("@(io|fcoll)", parameter);
}

/* An empty selection means all that are found, and takes precedence over the configuration files. */
static const char *setting_of(const char *name)
{
    for (size_t i = 0; i < CAIRN_COUNT_OF(settings); i++) {
        if (cairn_starts_with(settings[i], name) && settings[i][strlen(name)] == '=') {
            return settings[i] + strlen(name) + 1;
        }
    }
    return cairn_starts_with(name, "OMPI_MCA_") && is_selection(name + strlen("OMPI_MCA_")) ? "" : getenv(name);
}

static FILE *open_unless_override(const char *path, const char *mode)
{
    if (cairn_pattern_matches("*-mca-params-override.conf", path)) {
        errno = ENOENT;
        return NULL;
    }
    return fopen(path, mode);
}

static void *replacement_of(const char *name, const ElfW(Sym) * symbol, const uintptr_t *entry, void *context)
{
    (void)symbol;
    (void)entry;
    (void)context;
    return (void *)(cairn_pattern_matches("readdir@(|64)", name) ? (uintptr_t)next_allowed_file
                    : cairn_pattern_matches("fopen@(|64)", name) ? (uintptr_t)open_unless_override
                    : cairn_pattern_matches("getenv", name)      ? (uintptr_t)setting_of
                                                                 : 0);
}

/* ---------------------------------------------------------------- the progress thread */

static int omit_thread(void)
{
    return 0;
}

/* Release 4 starts a thread for the events of its launcher, and a lone rank has none. Stopping that
 * thread later could hang, since it misses a request that comes just before its wait. */
static void *choose_omission(const char *name, const ElfW(Sym) * symbol, const uintptr_t *entry, void *context)
{
    (void)symbol;
    (void)entry;
    (void)context;
    const bool is_omitted = strcmp(name, "opal_thread_start") == 0 || strcmp(name, "opal_thread_join") == 0;

    return is_omitted ? (void *)(uintptr_t)omit_thread : NULL;
}

/* ---------------------------------------------------------------- the loaded libraries */

/* The list is changed in place, since the framework of hooks uses it before it is opened. */
static void limit_framework(const framework *one)
{
    size_t kept = 0;

    for (size_t i = 0; one->linked != NULL && one->linked[i] != NULL; i++) {
        const component *const linked = one->linked[i];
        char name[sizeof linked->framework + sizeof linked->name];

        (void)snprintf(name, sizeof name, "%s_%s", linked->framework, linked->name);
        one->linked[i] = NULL;
        if (is_allowed(name)) {
            one->linked[kept++] = linked;
        }
    }
    if (framework_count < FRAMEWORKS_MAX) {
        frameworks[framework_count++] = one;
    }
}

static int limit_library(struct dl_phdr_info *object, size_t size, void *context)
{
    const cairn_symbols library = cairn_symbols_of(object);
    const bool finds_components = cairn_symbols_find(&library, "mca_base_component_find") != NULL;
    const size_t count = finds_components || cairn_is_inside_mpi(&library) ? cairn_symbols_count(&library) : 0;

    (void)size;
    (void)context;
    /* The archive's Open MPI, with which `cairn check` makes its trial, calls getenv only through
     * the library of packaging/archive/location.c. */
    if (finds_components || cairn_symbols_find(&library, "pmix_mca_base_component_find") != NULL ||
        cairn_symbols_find(&library, "cairn_carrier_getenv") != NULL) {
        cairn_relocations_rebind(object, replacement_of, NULL);
    }
    if (cairn_symbols_find(&library, "opal_event_base_framework") != NULL) { /* release 5 has none */
        cairn_relocations_rebind(object, choose_omission, NULL);
    }
    for (size_t i = 0; i < count; i++) {
        const ElfW(Sym) *const symbol = &library.table[i];
        const char *const name = library.names + symbol->st_name;

        if (symbol->st_shndx != SHN_UNDEF && ELF64_ST_TYPE(symbol->st_info) == STT_OBJECT &&
            strstr(name, "_base_framework") != NULL &&
            cairn_pattern_matches("@(opal|orte|ompi)_*_base_framework", name)) {
            limit_framework((const framework *)(object->dlpi_addr + symbol->st_value));
        }
    }
    return 0;
}

/* The front is loaded before any code of libmpi has run. ompi_info is to list what the site has. */
__attribute__((constructor)) static void limit_components(void)
{
    if (!cairn_pattern_matches("@(ompi|oshmem)_info*", program_invocation_short_name)) {
        (void)dl_iterate_phdr(limit_library, NULL);
    }
}
