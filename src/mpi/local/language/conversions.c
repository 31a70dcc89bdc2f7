/* Handles and statuses in Fortran's form, and the inquiries of MPI 5 about the binary interface.
 * Both languages have the same numbers and the same layout. MPI_Abi_get_version is left to the
 * program's library. */
#include "mpi/local/local.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

/* Makes `function` MPI_NAME and PMPI_NAME. In mpi.h these are macros, or have types that differ by
 * release, so their names in C are others. */
#define ALIAS(function, name)                                                                                          \
    extern __typeof__(function) public_##name __asm__("MPI_" #name)                                                    \
        __attribute__((visibility("default"), alias(#function)));                                                      \
    extern __typeof__(function) private_##name __asm__("PMPI_" #name) __attribute__((alias(#function)))
#define HANDLE_CONVERSIONS(kind)                                                                                       \
    ALIAS(to_int, kind##_c2f);                                                                                         \
    ALIAS(from_int, kind##_f2c);                                                                                       \
    ALIAS(to_int, kind##_toint);                                                                                       \
    ALIAS(from_int, kind##_fromint)

/* The handles of these kinds have one type. */
static int to_int(MPI_Comm handle)
{
    return (int)handle;
}

static MPI_Comm from_int(int number)
{
    return number;
}

HANDLE_CONVERSIONS(Comm);
HANDLE_CONVERSIONS(Errhandler);
HANDLE_CONVERSIONS(Group);
HANDLE_CONVERSIONS(Info);
HANDLE_CONVERSIONS(Message);
HANDLE_CONVERSIONS(Op);
HANDLE_CONVERSIONS(Request);
HANDLE_CONVERSIONS(Session); /* there is only MPI_SESSION_NULL */
HANDLE_CONVERSIONS(Type);
HANDLE_CONVERSIONS(Win);

static int copy_status(const MPI_Status *from, MPI_Status *to, const char *call)
{
    if (from == NULL || to == NULL || local_is_ignored_status(from) || local_is_ignored_status(to)) {
        return local_error(MPI_ERR_ARG, call);
    }
    *to = *from;
    return MPI_SUCCESS;
}

#define STATUS_CONVERSION(name)                                                                                        \
    static int status_##name(const MPI_Status *from, MPI_Status *to)                                                   \
    {                                                                                                                  \
        return copy_status(from, to, "MPI_Status_" #name);                                                             \
    }                                                                                                                  \
    ALIAS(status_##name, Status_##name)

STATUS_CONVERSION(c2f);
STATUS_CONVERSION(f2c);
STATUS_CONVERSION(c2f08);
STATUS_CONVERSION(f082c);
STATUS_CONVERSION(f2f08);
STATUS_CONVERSION(f082f);

/* ---------------------------------------------------------------- the binary interface */

/* Sets mpi_NAME_SUFFIX for each of the names, which are separated by spaces. */
static int set_keys(MPI_Info info, const char *names, const char *suffix, const char *value)
{
    int code = MPI_SUCCESS;

    while (*names != '\0' && code == MPI_SUCCESS) {
        const size_t length = strcspn(names, " ");
        char key[MPI_MAX_INFO_KEY];

        (void)snprintf(key, sizeof key, "mpi_%.*s_%s", (int)length, names, suffix);
        code = PMPI_Info_set(info, key, value);
        names += length + (names[length] == ' ');
    }
    return code;
}

LOCAL(Abi_get_info, MPI_Info *info)
{
    const int code = PMPI_Info_create(info);

    _Static_assert(sizeof(MPI_Aint) == 8, "as are MPI_Count and MPI_Offset");
    return code != MPI_SUCCESS ? code : set_keys(*info, "aint count offset", "size", "8");
}

LOCAL(Abi_get_fortran_info, MPI_Info *info)
{
    static const char optional_types[] = "logical1 logical2 logical4 logical8 logical16 integer1 integer2 integer4 "
                                         "integer8 integer16 real2 real4 real8 real16 complex4 complex8 complex16 "
                                         "complex32 double_complex";
    int code = PMPI_Info_create(info);

    code = code != MPI_SUCCESS ? code : set_keys(*info, "logical integer real", "size", "4");
    code = code != MPI_SUCCESS ? code : set_keys(*info, "double_precision", "size", "8");
    return code != MPI_SUCCESS ? code : set_keys(*info, optional_types, "supported", "true");
}

LOCAL(Abi_get_fortran_booleans, int size, void *true_value, void *false_value, int *is_set)
{
    if (true_value == NULL || false_value == NULL || is_set == NULL) {
        return local_error(MPI_ERR_ARG, LOCAL_CALL);
    }
    if (size != sizeof(MPI_Fint)) {
        return local_error(MPI_ERR_ABI, LOCAL_CALL);
    }
    *(MPI_Fint *)true_value = 1;
    *(MPI_Fint *)false_value = 0;
    *is_set = 1;
    return MPI_SUCCESS;
}

/* Both are set already, as in an MPICH that was built with Fortran. */
LOCAL(Abi_set_fortran_booleans, int size, void *true_value, void *false_value)
{
    (void)size;
    (void)true_value;
    (void)false_value;
    return local_error(MPI_ERR_ABI, LOCAL_CALL);
}

LOCAL(Abi_set_fortran_info, MPI_Info info)
{
    (void)info;
    return local_error(MPI_ERR_ABI, LOCAL_CALL);
}
