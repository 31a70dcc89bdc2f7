/* libcairn-serial.so is preloaded into a job script's commands, in place of libcairn-remote.so.
 * An MPI program that has no launcher is a job of one process, and needs nothing of its companion.
 * So it keeps its own MPI, and this library only makes Open MPI start in a way that an image can
 * hold. It links no MPI. Fortran's bindings call the PMPI names. */
#include "foundation/os/rank/other_mpi.h"
#include "transparent/serial/lone_settings.h"

#pragma GCC visibility push(default)
int MPI_Init(int *argc, char ***argv);
int PMPI_Init(int *argc, char ***argv);
int MPI_Init_thread(int *argc, char ***argv, int required, int *provided);
int PMPI_Init_thread(int *argc, char ***argv, int required, int *provided);
/* NOLINTNEXTLINE(*-reserved-identifier,cert-dcl*,*-identifier-naming): the sanitizer's name */
const char *__asan_default_options(void);
#pragma GCC visibility pop

/* A shared AddressSanitizer would refuse to start after a preloaded library. */
/* NOLINTNEXTLINE(*-reserved-identifier,cert-dcl*,*-identifier-naming): the sanitizer's name */
const char *__asan_default_options(void)
{
    return "verify_asan_link_order=0";
}

/* Returns the symbol that the program would have got without this library, or NULL. */
static void *find(const char *name)
{
    void *symbol = dlsym(RTLD_NEXT, name);

    /* RTLD_NEXT does not see the libraries of a Python module. */
    for (const struct link_map *object = cairn_loaded_objects(); symbol == NULL && object != NULL;
         object = object->l_next) {
        /* The program's own handle would find this library again. */
        if (object->l_name[0] != '\0' && strstr(object->l_name, "/libcairn-") == NULL) {
            symbol = cairn_loaded_symbol(object, name);
        }
    }
    return symbol;
}

/* Open MPI would read the setting for shared file pointers only at the first MPI_File_open, and
 * then complain that it has no session directory. */
static void settle_file_pointers(void)
{
    void *const framework = find("ompi_sharedfp_base_framework");
    int (*read_settings)(void *, int) = NULL;

    *(void **)&read_settings = find("mca_base_framework_register");
    if (framework != NULL && read_settings != NULL) {
        (void)read_settings(framework, 0);
    }
}

static void tell_agent(void)
{
    void (*note)(void) = NULL;

    *(void **)&note = dlsym(RTLD_DEFAULT, "cairn_agent_note_lone_mpi");
    if (note != NULL) {
        note();
    }
}

/* `provided` is NULL for the functions that have no such parameter. */
static int init(const char *name, int *argc, char ***argv, int required, int *provided)
{
    static bool is_within; /* a profiler's MPI_Init calls PMPI_Init */
    union {
        void *symbol;
        int (*plain)(int *, char ***);
        int (*with_threads)(int *, char ***, int, int *);
    } next = {find(name)};
    const bool is_lone = !is_within && find(CAIRN_OPEN_MPI_SYMBOL) != NULL;
    char **removed = NULL;

    tell_agent();
    if (next.symbol == NULL || (is_lone && (removed = lone_settings_apply(LONE_ALL_WINDOWS)) == NULL)) {
        (void)dprintf(STDERR_FILENO, "cairn: %s calls %s, but %s\n", program_invocation_short_name, name,
                      next.symbol == NULL ? "has loaded no MPI" : "has no memory");
        _exit(CAIRN_EXIT_FAILURE);
    }
    is_within = true;
    const int code = provided != NULL ? next.with_threads(argc, argv, required, provided) : next.plain(argc, argv);
    is_within = false;
    if (is_lone) {
        settle_file_pointers();
        (void)lone_settings_undo(removed);
    }
    return code;
}

int MPI_Init(int *argc, char ***argv)
{
    return init("MPI_Init", argc, argv, 0, NULL);
}

int PMPI_Init(int *argc, char ***argv)
{
    return init("PMPI_Init", argc, argv, 0, NULL);
}

int MPI_Init_thread(int *argc, char ***argv, int required, int *provided)
{
    return init("MPI_Init_thread", argc, argv, required, provided != NULL ? provided : &(int){0});
}

int PMPI_Init_thread(int *argc, char ***argv, int required, int *provided)
{
    return init("PMPI_Init_thread", argc, argv, required, provided != NULL ? provided : &(int){0});
}
