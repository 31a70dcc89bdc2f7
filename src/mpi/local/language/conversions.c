/* Handles and statuses in Fortran's form, and the inquiries of MPI 5 about the binary interface. In
 * MPICH's family both languages have the same numbers and the same layout. */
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
    ALIAS(same_handle, kind##_c2f);                                                                                    \
    ALIAS(same_handle, kind##_f2c);                                                                                    \
    ALIAS(same_handle, kind##_toint);                                                                                  \
    ALIAS(same_handle, kind##_fromint)

static int same_handle(int handle)
{
    return handle;
}

HANDLE_CONVERSIONS(Comm);
HANDLE_CONVERSIONS(Errhandler);
HANDLE_CONVERSIONS(Group);
HANDLE_CONVERSIONS(Info);
HANDLE_CONVERSIONS(Message);
HANDLE_CONVERSIONS(Op);
HANDLE_CONVERSIONS(Request);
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

/* -1: it is not the standard one. */
LOCAL(Abi_get_version, int *major, int *minor)
{
    if (major == NULL || minor == NULL) {
        return local_error(MPI_ERR_ARG, LOCAL_CALL);
    }
    *major = *minor = -1;
    return MPI_SUCCESS;
}

/* A row for mpi_NAME_size or mpi_NAME_supported. */
typedef struct type_row {
    const char *key;
    MPI_Datatype type;
} type_row;

static int describe_types(const type_row *rows, size_t count, MPI_Info *info)
{
    int code = PMPI_Info_create(info);

    for (size_t i = 0; i < count && code == MPI_SUCCESS; i++) {
        char value[16] = "false";
        int size = 0;

        if (strstr(rows[i].key, "_size") != NULL) {
            (void)PMPI_Type_size(rows[i].type, &size);
            (void)snprintf(value, sizeof value, "%d", size);
        } else if (rows[i].type != MPI_DATATYPE_NULL) {
            (void)snprintf(value, sizeof value, "true");
        }
        code = PMPI_Info_set(*info, rows[i].key, value);
    }
    return code;
}

LOCAL(Abi_get_info, MPI_Info *info)
{
    static const type_row rows[] = {
        {"mpi_aint_size", MPI_AINT}, {"mpi_count_size", MPI_COUNT}, {"mpi_offset_size", MPI_OFFSET}};

    return describe_types(rows, sizeof rows / sizeof rows[0], info);
}

LOCAL(Abi_get_fortran_info, MPI_Info *info)
{
    static const type_row rows[] = {
        {"mpi_logical_size", MPI_LOGICAL},
        {"mpi_integer_size", MPI_INTEGER},
        {"mpi_real_size", MPI_REAL},
        {"mpi_double_precision_size", MPI_DOUBLE_PRECISION},
        {"mpi_integer1_supported", MPI_INTEGER1},
        {"mpi_integer2_supported", MPI_INTEGER2},
        {"mpi_integer4_supported", MPI_INTEGER4},
        {"mpi_integer8_supported", MPI_INTEGER8},
        {"mpi_real4_supported", MPI_REAL4},
        {"mpi_real8_supported", MPI_REAL8},
        {"mpi_real16_supported", MPI_REAL16},
        {"mpi_complex8_supported", MPI_COMPLEX8},
        {"mpi_complex16_supported", MPI_COMPLEX16},
        {"mpi_complex32_supported", MPI_COMPLEX32},
        {"mpi_double_complex_supported", MPI_DOUBLE_COMPLEX},
    };

    return describe_types(rows, sizeof rows / sizeof rows[0], info);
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
