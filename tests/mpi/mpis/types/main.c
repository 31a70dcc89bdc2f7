/* Usage: local_types LIBMPI ROUNDS SEED */
#include "compare.h"

#include <dlfcn.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

long real_release;
static void *library;
static char description[1 << 14];

any_function *real_function(const char *name)
{
    return (any_function *)dlsym(library, name);
}

/* The local half asks the program's MPI for its release. */
int PMPI_Get_library_version(char *version, int *length)
{
    return REAL(Get_library_version)(version, length);
}

void describe(const char *format, ...)
{
    const size_t used = format == NULL ? 0 : strlen(description);
    va_list arguments;

    description[used] = '\0';
    if (format != NULL) {
        va_start(arguments, format);
        (void)vsnprintf(description + used, sizeof description - used, format, arguments);
        va_end(arguments);
    }
}

void fail(const char *file, int line, const char *condition)
{
    (void)fprintf(stderr, "%s:%d: not true: %s\n%s\n", file, line, condition, description);
    _Exit(1);
}

int pick(int low, int high)
{
    return low + (int)(random() % (high - low + 1));
}

int main(int argc, char **argv)
{
    EXPECT(argc == 4);
    library = dlopen(argv[1], RTLD_LAZY | RTLD_LOCAL);
    describe("%s", library == NULL ? dlerror() : "");
    EXPECT(library != NULL && REAL(Init)(NULL, NULL) == MPI_SUCCESS);
    for (const MPI_Comm *comm = (MPI_Comm[]){MPI_COMM_WORLD, MPI_COMM_SELF, 0}; *comm != 0; comm++) {
        (void)REAL(Comm_set_errhandler)(*comm, MPI_ERRORS_RETURN);
        (void)PMPI_Comm_set_errhandler(*comm, MPI_ERRORS_RETURN);
    }
    EXPECT(REAL(Get_library_version)(description, &(int){0}) == MPI_SUCCESS);
    real_release =
        strncmp(description, "Intel", 5) == 0 ? 3 : strtol(description + strcspn(description, "0123456789"), NULL, 10);
    describe(NULL);
    srandom((unsigned)strtoul(argv[3], NULL, 10));
    check_fixed_cases();
    compare_reductions();
    if (real_release >= 4) { /* earlier ones pack some distributed arrays wrongly */
        compare_packing((int)strtol(argv[2], NULL, 10));
    }
    return REAL(Finalize)();
}
