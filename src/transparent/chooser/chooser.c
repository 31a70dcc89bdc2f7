/* The front is chosen when libmpi is about to be initialised. All objects of that dlopen, or of the
 * program's start, are relocated then, and no code that uses libmpi has run.
 *
 * The _init function of every shared object calls __gmon_start__ if that exists, so defining it
 * shows each load without a wrapper of dlopen. A program that is compiled with -pg has its own.
 * Then the choice is made in this library's constructor, or at the latest in MPI_Init.
 *
 * An MPI that cannot be served is refused only when it is started: tools load one and never do. */
#include "transparent/chooser/parts.h"

#include "foundation/os/rank/linker_heap.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/steps/native.h"
#include "transparent/image/agent/agent.h"

#include <cairn/status.h>
#include <dlfcn.h>
#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#pragma GCC visibility push(default)
int MPI_Init(int *argc, char ***argv);
int PMPI_Init(int *argc, char ***argv);
int MPI_Init_thread(int *argc, char ***argv, int required, int *provided);
int PMPI_Init_thread(int *argc, char ***argv, int required, int *provided);
void object_loaded(void) __asm__("__gmon_start__");
const char *sanitizer_options(void) __asm__("__asan_default_options");
#pragma GCC visibility pop

static chooser_binding binding; /* its family is set when a front is being loaded */
static bool is_bound;
static char refusal[480];

/* A shared AddressSanitizer would refuse to start after a preloaded library. */
const char *sanitizer_options(void)
{
    return "verify_asan_link_order=0";
}

/* A script may discard both the standard error and the exit status, so the companion is told. */
static void refuse(void)
{
    if (cairn_agent_owner() > 0) {
        cairn_agent_need_own_mpi();
        cairn_agent_note_refusal(refusal);
    } else {
        (void)dprintf(STDERR_FILENO, "cairn: %s\n", refusal);
    }
    _exit(CAIRN_EXIT_USAGE);
}

/* OpenSHMEM reaches the other ranks without MPI's functions. Some compilers link it in any case. */
static void refuse_openshmem(void)
{
    (void)snprintf(refusal, sizeof refusal, "%.40s uses OpenSHMEM, which Cairn does not support",
                   program_invocation_short_name);
    refuse();
}

__attribute__((format(printf, 2, 3))) static void block(const cairn_symbols *libmpi, const char *format, ...)
{
    if (refusal[0] == '\0') {
        const int length = snprintf(refusal, sizeof refusal, "%.40s has loaded %.200s, ", program_invocation_short_name,
                                    libmpi->object.dlpi_name);
        va_list arguments;

        va_start(arguments, format);
        (void)vsnprintf(refusal + length, sizeof refusal - (size_t)length, format, arguments);
        va_end(arguments);
    }
    chooser_block(libmpi, refuse);
}

/* After a restore Cairn may be in another directory than when this library was loaded. */
static const char *find_front(const char *name, char path[PATH_MAX])
{
    cairn_symbols self;

    if (cairn_agent_tools() != NULL) {
        (void)snprintf(path, PATH_MAX, "%s/%s", cairn_agent_tools(), name);
    } else if (cairn_symbols_at(&binding, &self)) {
        const char *const slash = strrchr(self.object.dlpi_name, '/');

        (void)snprintf(path, PATH_MAX, "%.*s%s", slash != NULL ? (int)(slash + 1 - self.object.dlpi_name) : 0,
                       self.object.dlpi_name, name);
    }
    return path;
}

/* libmpi must stay loaded, and the front must see its variables, such as MPI_UNWEIGHTED. The
 * front is global for the names that libmpi lacks: Open MPI 5 has dropped MPIX_Bcast_init of 4.1. */
static void load_front(const cairn_symbols *libmpi, const char *path)
{
    (void)dlopen(libmpi->object.dlpi_name, RTLD_LAZY | RTLD_NOLOAD | RTLD_GLOBAL | RTLD_NODELETE);
    void *const front = dlopen(path, RTLD_LAZY | RTLD_GLOBAL);
    const void *const inside = front != NULL ? dlsym(front, "cairn_front_lacks") : NULL;

    if (inside == NULL || !cairn_symbols_at(inside, &binding.front)) {
        block(libmpi, "for which Cairn cannot load its front: %s", dlerror());
    } else if (!chooser_bind_library(&binding)) {
        block(libmpi, "whose symbols Cairn cannot change: %s", strerror(errno));
    } else {
        is_bound = true;
        chooser_bind_objects(&binding, NULL);
    }
}

static bool has_no_launcher(void)
{
    return cairn_agent_script_dir() != NULL && getenv(CAIRN_CONFIG_JOINED_PORT) == NULL;
}

/* A launcher with this variable starts its ranks without this library. */
static bool keeps_own_mpi(void)
{
    if (!has_no_launcher()) {
        return false;
    }
    const char *const order = getenv(CAIRN_CONFIG_NATIVE);

    return cairn_agent_keeps_own_mpi() ||
           (order != NULL && (strcmp(order, "1") == 0 || strcmp(order, CAIRN_NATIVE_COMMANDS) == 0));
}

static void choose(const cairn_symbols *libmpi, cairn_mpi_family family)
{
    const char *const front = cairn_mpi_family_front(family);
    char path[PATH_MAX] = "";

    if (binding.family != CAIRN_MPI_NONE) {
        if (libmpi->table != binding.libmpi.table) {
            block(libmpi, "and also %s: " CAIRN_TWO_MPIS_CURE, binding.libmpi.object.dlpi_name);
        }
        return;
    }
    if (front != NULL && !keeps_own_mpi() && access(find_front(front, path), F_OK) == 0) {
        if (has_no_launcher()) {
            cairn_agent_note_lone_front();
        }
        binding.family = family;
        binding.libmpi = *libmpi;
        cairn_linker_heap_begin();
        load_front(libmpi, path);
        cairn_linker_heap_end();
    } else if (cairn_agent_script_dir() != NULL) {
        return; /* a command of a job script is a job of one process, which its own MPI can run */
    } else if (front == NULL) {
        block(libmpi, "which is %s: " CAIRN_MPI_FAMILIES_CURE, cairn_mpi_family_name(family));
    } else {
        block(libmpi, "which is %s: " CAIRN_MPI_NO_FRONT_CURE, cairn_mpi_family_name(family), front);
    }
}

/* This may run before the C library's constructor, so it calls little until it sees an MPI. */
void object_loaded(void)
{
    cairn_symbols object;

    if (!cairn_symbols_at(__builtin_return_address(0), &object)) {
        return;
    }
    const cairn_mpi_family family = cairn_mpi_family_of(&object);
    const int error_number = errno;

    if (family != CAIRN_MPI_NONE) {
        binding.sees_loads = true;
        choose(&object, family);
    } else if (is_bound) {
        chooser_bind_objects(&binding, &object);
    }
    if (family == CAIRN_MPI_NONE && cairn_symbols_find(&object, "shmem_barrier_all") != NULL &&
        cairn_agent_owner() > 0 && !keeps_own_mpi()) {
        chooser_block(&object, refuse_openshmem);
    }
    errno = error_number;
}

/* Finds the MPI libraries in turn: dlopen must not be called within dl_iterate_phdr. */
typedef struct search {
    size_t skipped;
    cairn_symbols found;
} search;

static int take_next_mpi(struct dl_phdr_info *object, size_t size, void *context)
{
    search *next = context;

    (void)size;
    next->found = cairn_symbols_of(object);
    return cairn_mpi_family_of(&next->found) != CAIRN_MPI_NONE && next->skipped-- == 0;
}

static void choose_among_loaded(void)
{
    search next = {0};

    for (size_t i = 1; dl_iterate_phdr(take_next_mpi, &next) != 0; next.skipped = i++) {
        choose(&next.found, cairn_mpi_family_of(&next.found));
    }
}

__attribute__((constructor)) static void start(void)
{
    const int error_number = errno;

    choose_among_loaded();
    errno = error_number;
}

/* Returns the function that the caller would have got without this library, or NULL. RTLD_NEXT does
 * not see the libraries of a Python module, such as its profiler or its serial stub. */
static void *find_next(const char *name, const void *caller)
{
    void *const global = dlsym(RTLD_NEXT, name);
    cairn_symbols object;

    if ((global != NULL && global != cairn_symbols_address(&binding.front, name)) ||
        !cairn_symbols_at(caller, &object) || object.object.dlpi_name[0] == '\0') {
        return global;
    }
    void *const handle = dlopen(object.object.dlpi_name, RTLD_LAZY | RTLD_NOLOAD);
    void *const own = handle != NULL ? dlsym(handle, name) : NULL;

    return own != NULL ? own : global;
}

static void *admit(const char *name, const void *caller)
{
    choose_among_loaded();
    if (refusal[0] != '\0') {
        refuse();
    }
    if (is_bound && !binding.sees_loads) {
        chooser_bind_objects(&binding, NULL);
    }
    void *const function =
        is_bound && name[0] == 'P' ? cairn_symbols_address(&binding.front, name + 1) : find_next(name, caller);

    if (function == NULL) {
        (void)snprintf(refusal, sizeof refusal, "%.40s calls %s, but has loaded no MPI", program_invocation_short_name,
                       name);
        refuse();
    }
    return function;
}

static int init(const char *name, const void *caller, int *argc, char ***argv)
{
    int (*next)(int *, char ***) = NULL;

    *(void **)&next = admit(name, caller);
    return next(argc, argv);
}

static int init_thread(const char *name, const void *caller, int *argc, char ***argv, int required, int *provided)
{
    int (*next)(int *, char ***, int, int *) = NULL;

    *(void **)&next = admit(name, caller);
    return next(argc, argv, required, provided);
}

int MPI_Init(int *argc, char ***argv)
{
    return init("MPI_Init", __builtin_return_address(0), argc, argv);
}

int PMPI_Init(int *argc, char ***argv)
{
    return init("PMPI_Init", __builtin_return_address(0), argc, argv);
}

int MPI_Init_thread(int *argc, char ***argv, int required, int *provided)
{
    return init_thread("MPI_Init_thread", __builtin_return_address(0), argc, argv, required, provided);
}

int PMPI_Init_thread(int *argc, char ***argv, int required, int *provided)
{
    return init_thread("PMPI_Init_thread", __builtin_return_address(0), argc, argv, required, provided);
}
