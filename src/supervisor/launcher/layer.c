/* Unmodified programs, and whether libcairnmpi is preloaded into them: only if --mpi or an option
 * that needs the library asks for it, and never into a program that uses Cairn.
 *
 * The dynamic symbols of the program and its libraries show which MPI functions it may call, and
 * ld.so lists those libraries. The functions that libcairnmpi lacks are in its section
 * cairn_missing (mpi/front/missing.c). */
#include "os/elf.h"
#include "os/paste.h"
#include "rundir/environment.h"
#include "supervisor/run.h"

#include <stdlib.h>
#include <string.h>

#ifndef CAIRN_LIBRARIES
#define CAIRN_LIBRARIES "../lib"
#endif

#define LAYER_FILE "libcairnmpi.so." CAIRN_LIBRARY_VERSION
#define NAMED_MAX  3 /* functions that a line names */

typedef enum fit {
    FIT_GOOD,
    FIT_OWN,    /* it uses Cairn itself */
    FIT_LACKS,  /* it may need what the layer lacks */
    FIT_HIDDEN, /* what runs in the end cannot be seen: a script */
    FIT_NEVER   /* ld.so does not load it */
} fit;

typedef struct look {
    cairn_elf layer; /* empty if it is not wanted */
    const char *mpi; /* how the name of a fitting MPI library begins, such as "libmpi.so.40" */
    bool uses_mpi, uses_cairn, uses_cairnmpi;
    bool uses_gpu;  /* and may give its memory to MPI */
    bool may_spawn; /* it has copies of the C++ bindings that start or connect processes */
    unsigned lacks;
    char names[200]; /* of the first of them */
} look;

static const char *base_of(const char *path)
{
    const char *slash = strrchr(path, '/');

    return slash == NULL ? path : slash + 1;
}

static bool begins(const char *text, const char *with)
{
    return strncmp(text, with, strlen(with)) == 0;
}

/* ---------------------------------------------------------------- functions */

/* Whether a program's name of a function means MPI's function `name`: in C MPI_Send, in Fortran
 * mpi_send_ or mpi_send_f08_. */
static bool is_name_of(const char *said, const char *name)
{
    const size_t length = strlen(name);

    said += begins(said, "PMPI_") || begins(said, "pmpi_");
    return strcmp(said, name) == 0 || (begins(said, "mpi_") && strncasecmp(said, name, length) == 0 &&
                                       (strcmp(said + length, "_") == 0 || begins(said + length, "_f08")));
}

/* The layer's own function, or false: it leaves this one to MPI. */
static bool has_function(const cairn_elf *layer, const char *said, cairn_elf_symbol *found)
{
    size_t at = 0;

    while (cairn_elf_next(layer, &at, found)) {
        if (found->section != NULL && begins(found->name, "MPI_") && is_name_of(said, found->name)) {
            return true;
        }
    }
    return false;
}

/* Whether a call of this function stops the program. The layer leads PMPI_Send to its MPI_Send. */
static bool is_lacking(const cairn_elf *layer, const char *name)
{
    cairn_elf_symbol found;

    return has_function(layer, name, &found) && strcmp(found.section, "cairn_missing") == 0;
}

/* Open MPI's mpi.h gives C++ code the classes of the namespace MPI, with inline virtual methods.
 * The compiler emits all of them, whether or not the code uses the classes. */
static bool has_cxx_bindings(const cairn_elf *file)
{
    cairn_elf_symbol symbol;
    size_t at = 0;

    while (cairn_elf_next(file, &at, &symbol)) {
        if (begins(symbol.name, "_ZN3MPI") || begins(symbol.name, "_ZNK3MPI")) {
            return true;
        }
    }
    return false;
}

/* The functions that those methods call and libcairnmpi lacks. */
static bool is_called_by_cxx_bindings(const char *name)
{
    static const char *const names[] = {"MPI_Comm_accept", "MPI_Comm_connect", "MPI_Comm_spawn",
                                        "MPI_Comm_spawn_multiple"};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (strcmp(name, names[i]) == 0) {
            return true;
        }
    }
    return false;
}

static void look_at_symbols(look *all, const cairn_elf *file)
{
    cairn_elf_symbol symbol;
    size_t at = 0, used;
    bool calls = false;

    while (cairn_elf_next(file, &at, &symbol)) {
        if (symbol.section != NULL || strcasestr(symbol.name, "mpi_") == NULL) {
            continue;
        }
        calls = true;
        if (is_called_by_cxx_bindings(symbol.name) && has_cxx_bindings(file)) {
            all->may_spawn = true;
        } else if (is_lacking(&all->layer, symbol.name) && all->lacks++ < NAMED_MAX) {
            used = strlen(all->names);
            (void)snprintf(all->names + used, sizeof all->names - used, "%s%s", used > 0 ? ", " : "", symbol.name);
        }
    }
    /* The static libcairn leaves no symbol behind, but the names of its environment. */
    all->uses_cairn = all->uses_cairn || (calls && cairn_elf_holds(file, CAIRN_ENV_LAUNCH));
    /* So does CUDA's static library, which opens this one. */
    all->uses_gpu = all->uses_gpu || (calls && cairn_elf_holds(file, "libcuda.so.1"));
}

/* ---------------------------------------------------------------- files */

static void look_at_file(look *all, const char *path)
{
    static const char *const of_mpi[] = {"libmpi", "libopen-", "libmca_"};
    static const char *const of_gpus[] = {"libcudart.", "libcuda.", "libamdhip64.", "libze_loader."};
    const char *name = base_of(path);
    cairn_elf file;

    all->uses_mpi = all->uses_mpi || begins(name, all->mpi);
    all->uses_cairn = all->uses_cairn || begins(name, "libcairn");
    all->uses_cairnmpi = all->uses_cairnmpi || begins(name, "libcairnmpi.");
    for (size_t i = 0; i < sizeof of_gpus / sizeof of_gpus[0]; i++) {
        all->uses_gpu = all->uses_gpu || begins(name, of_gpus[i]);
    }
    for (size_t i = 0; i < sizeof of_mpi / sizeof of_mpi[0]; i++) {
        if (begins(name, of_mpi[i])) {
            return;
        }
    }
    if (cairn_elf_open(&file, path)) {
        look_at_symbols(all, &file);
        cairn_elf_close(&file);
    }
}

/* The libraries of a program, as its loader would find them, also those of LD_PRELOAD. It lists
 * them without starting the program: "<tab>libm.so.6 => /lib/libm.so.6 (0x00007f5d)". */
static bool look_at_libraries(look *all, const char *loader, const char *program)
{
    char command[3 * PATH_MAX], line[2 * PATH_MAX];
    size_t used = cairn_cli_quote(command, PATH_MAX, loader);

    used += (size_t)snprintf(command + used, sizeof command - used, " --list ");
    used += cairn_cli_quote(command + used, sizeof command - used, program);
    (void)snprintf(command + used, sizeof command - used, " 2>/dev/null </dev/null");
    FILE *pipe = popen(command, "re");
    while (pipe != NULL && fgets(line, sizeof line, pipe) != NULL) {
        char *path = strchr(line, '/'), *end = strrchr(line, '(');

        if (path != NULL && end != NULL && end > path + 1) {
            end[-1] = '\0';
            look_at_file(all, path);
        }
    }
    return pipe != NULL && pclose(pipe) == 0;
}

/* The program itself, behind `env NAME=VALUE`; NULL: that does more than to set a variable for
 * it. */
static const char *behind_env(const cairn_run_options *options)
{
    char *const *job = options->job;

    if (strcmp(base_of(*job), "env") != 0) {
        return options->program;
    }
    while (*++job != NULL && strchr(*job, '=') != NULL && **job != '-' && !begins(*job, "LD_")) {
    }
    return *job == NULL || **job == '-' || strchr(*job, '=') != NULL ? NULL : *job;
}

static fit look_at_program(look *all, const char *name)
{
    char path[PATH_MAX];
    cairn_elf program;
    fit found = FIT_HIDDEN;

    if (name == NULL || !cairn_run_program_path(name, path, sizeof path) || !cairn_elf_open(&program, path)) {
        return FIT_HIDDEN;
    }
    if (cairn_elf_loader(&program) == NULL) {
        found = FIT_NEVER;
    } else if (look_at_libraries(all, cairn_elf_loader(&program), path)) {
        look_at_symbols(all, &program);
        found = all->uses_cairn                   ? FIT_OWN
                : !all->uses_mpi                  ? FIT_HIDDEN
                : all->lacks > 0 || all->uses_gpu ? FIT_LACKS
                                                  : FIT_GOOD;
    }
    cairn_elf_close(&program);
    return found;
}

/* ---------------------------------------------------------------- the choice */

/* An unmodified program gets these only from libcairnmpi. */
static bool is_asked_for(const cairn_run_options *options)
{
    return options->trace || options->costs || options->watch != NULL || options->clock != NULL || options->in_place;
}

/* These options would be ignored without libcairnmpi, but the run does not depend on them. */
static bool acts_on_ranks(const cairn_run_options *options)
{
    return options->kill_count > 0 || (options->hang_given && options->hang_timeout > 0) ||
           options->wait_timeout != NULL;
}

static bool is_wanted(const cairn_run_options *options)
{
    if (options->mpi != CAIRN_RUN_MPI_ASKED) {
        return options->mpi != CAIRN_RUN_MPI_NO;
    }
    return is_asked_for(options) || acts_on_ranks(options);
}

static void describe_lacks(const look *all, char *text, size_t bytes)
{
    size_t used = all->lacks > 0 ? (size_t)snprintf(text, bytes, "libcairnmpi does not have %s", all->names)
                                 : (size_t)snprintf(text, bytes, "libcairnmpi cannot read a GPU's memory");

    if (all->lacks > NAMED_MAX && used < bytes) {
        (void)snprintf(text + used, bytes - used, " and %u more", all->lacks - NAMED_MAX);
    }
}

static bool find_layer(look *all, char *path, size_t bytes)
{
    static const char *const folders[] = {CAIRN_LIBRARIES, "../src"};
    const char *mpi;
    size_t at = 0;

    for (size_t i = 0; i < sizeof folders / sizeof folders[0]; i++) {
        if (cairn_run_beside(folders[i], LAYER_FILE, path, bytes) && cairn_elf_open(&all->layer, path)) {
            while ((mpi = cairn_elf_needed(&all->layer, &at)) != NULL && !begins(mpi, "libmpi.")) {
            }
            if (mpi != NULL) {
                all->mpi = mpi;
                return true;
            }
            cairn_elf_close(&all->layer);
        }
    }
    path[0] = '\0';
    return false;
}

/* Without the layer its MPI_COMM_WORLD has the spares as well: the answer of another job. */
static bool would_see_spares(const cairn_run_options *options, fit found)
{
    return options->in_place && ((found == FIT_LACKS && options->mpi != CAIRN_RUN_MPI_YES) ||
                                 (found == FIT_GOOD && options->mpi == CAIRN_RUN_MPI_NO));
}

/* -1: go on. */
static int choose(cairn_run *run, const look *all, fit found)
{
    const cairn_run_options *options = &run->options;
    const bool wanted = options->mpi == CAIRN_RUN_MPI_YES;
    const char *job = options->job[0];
    char lacks[300];

    describe_lacks(all, lacks, sizeof lacks);
    if (would_see_spares(options, found)) {
        fprintf(stderr, "cairn: run: --spares: %s would see the spares as well, without libcairnmpi before it%s%s%s\n",
                job, found == FIT_LACKS ? ": " : "", found == FIT_LACKS ? lacks : "",
                found == FIT_LACKS ? ". If it never needs that, say --mpi=yes" : "");
        return CAIRN_EXIT_USAGE;
    }
    if (found == FIT_NEVER && wanted) {
        fprintf(stderr, "cairn: run: --mpi=yes: %s is linked statically: nothing can be put before it\n", job);
        return CAIRN_EXIT_USAGE;
    }
    if (found == FIT_LACKS && wanted) {
        fprintf(stderr, "cairn: run: %s; %s\n", lacks,
                all->lacks > 0 ? "a call of them ends the job" : "MPI must be given none of it");
    } else if (found == FIT_LACKS && is_wanted(options)) {
        fprintf(stderr, "cairn: run: %s runs without libcairnmpi: %s\n", job, lacks);
    } else if (found != FIT_GOOD && found != FIT_OWN && options->mpi == CAIRN_RUN_MPI_AUTO) {
        fprintf(stderr, "cairn: run: %s runs without libcairnmpi: nothing shows that it uses MPI (--mpi=yes knows)\n",
                job);
    }
    if (found == FIT_OWN || (found != FIT_GOOD && !wanted)) {
        run->layer[0] = '\0';
    }
    return -1;
}

/* Tell the user what Cairn does for a program that protects no state. */
static void announce_unmodified(cairn_run *run)
{
    const cairn_run_options *options = &run->options;
    const char *program = behind_env(options);

    if (!options->quiet) {
        cairn_run_say(run, "%s runs unmodified: Cairn takes no snapshots of it, and %s after a failure",
                      base_of(program != NULL ? program : options->job[0]),
                      options->restarts == 0    ? "does not restart it"
                      : options->resume != NULL ? "restarts it with the arguments of --resume-with"
                                                : "restarts it from the beginning");
    }
}

int cairn_run_layer_choose(cairn_run *run)
{
    cairn_run_options *options = &run->options;
    look all = {.mpi = "libmpi."};

    if (is_wanted(options) && !find_layer(&all, run->layer, sizeof run->layer) && options->mpi != CAIRN_RUN_MPI_ASKED) {
        fprintf(stderr, "cairn: run: --mpi: there is no " LAYER_FILE " beside this `cairn`\n");
        return CAIRN_EXIT_USAGE;
    }
    const fit found = look_at_program(&all, behind_env(options));
    const int code = choose(run, &all, found);

    cairn_elf_close(&all.layer);
    if (code >= 0) {
        return code;
    }
    const bool preloads = run->layer[0] != '\0';

    /* Only a call shows that the C++ bindings are used. The program then runs as if its symbols had
     * shown it. */
    run->layer_is_free = all.may_spawn && options->mpi != CAIRN_RUN_MPI_YES && !options->in_place;
    if (preloads && !options->hang_given) {
        options->hang_timeout = 0;
    }
    if (found == FIT_OWN) {
        run->kind = all.uses_cairnmpi ? CAIRN_RUN_LINKED : CAIRN_RUN_NATIVE;
    } else if (preloads || found == FIT_GOOD || found == FIT_LACKS) {
        run->kind = CAIRN_RUN_UNMODIFIED;
        announce_unmodified(run);
        /* It cannot continue without a rank, and mpirun would leave the others waiting. */
        options->survive = options->survive && preloads;
    }
    return -1;
}

bool cairn_run_layer_is_missing(const cairn_run *run, char *text, size_t bytes)
{
    const cairn_run_launch *launch = &run->launch;

    if (run->layer[0] == '\0' || launch->filter.not_loaded[0] == '\0' || launch->seen_count == launch->count) {
        return false;
    }
    (void)snprintf(text, bytes, "some host cannot start %.60s with %.120s (%s)", base_of(run->options.job[0]),
                   run->layer, launch->filter.not_loaded);
    return true;
}

/* The function that the layer lacks, as a process has noted it. */
static bool read_lacking(const cairn_run *run, char *name, int bytes)
{
    char path[PATH_MAX];
    FILE *file = cairn_run_path(run, path, sizeof path, "status/" CAIRN_STATUS_LACKS) ? fopen(path, "re") : NULL;
    bool read = file != NULL && fgets(name, bytes, file) != NULL;

    if (file != NULL) {
        (void)fclose(file);
    }
    return read;
}

bool cairn_run_layer_give_up(cairn_run *run)
{
    const char *job = run->options.job[0];
    char name[100], why[400];

    if (run->layer[0] == '\0') {
        return false;
    }
    if (cairn_run_layer_is_missing(run, why, sizeof why) && run->options.mpi != CAIRN_RUN_MPI_YES &&
        !is_asked_for(&run->options)) {
        cairn_run_say(run, "%s: it begins again without libcairnmpi", why);
    } else if (run->layer_is_free && read_lacking(run, name, sizeof name)) {
        cairn_run_say(run, "%s has called %s, which libcairnmpi does not have: it begins again without libcairnmpi",
                      job, name);
    } else {
        return false;
    }
    run->layer[0] = '\0';
    return true;
}

/* A shared AddressSanitizer refuses to start behind a preloaded library, which might hide functions
 * that it intercepts. libcairnmpi defines none of them. The library sets this default as well
 * (mpi/back/preloaded.c), for scripts that overwrite the variable; but a program may have defaults
 * of its own. */
static void allow_address_sanitizer(void)
{
    static const char option[] = "verify_asan_link_order=0";
    const char *others = getenv("ASAN_OPTIONS");
    char *text = NULL;

    if (others == NULL) {
        (void)setenv("ASAN_OPTIONS", option, 1);
    } else if (strstr(others, option) == NULL && asprintf(&text, "%s:%s", option, others) >= 0) {
        (void)setenv("ASAN_OPTIONS", text, 1);
        free(text);
    }
}

void cairn_run_layer_environment(const cairn_run *run)
{
    /* A program that knows nothing of Cairn may compute for hours while others wait for its
     * message. */
    if (run->layer[0] != '\0') {
        (void)setenv(CAIRN_ENV_WAIT_TIMEOUT, "1e9", 0);
        allow_address_sanitizer();
    }
}

char *cairn_run_layer_preload(const cairn_run *run, const char *before)
{
    const char *others = getenv("LD_PRELOAD");
    char *text = NULL;

    if (asprintf(&text, "%sLD_PRELOAD=%s%s%s", before, run->layer, others == NULL ? "" : ":",
                 others == NULL ? "" : others) < 0) {
        return NULL;
    }
    return text;
}
