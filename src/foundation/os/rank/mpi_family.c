#include "foundation/os/rank/mpi_family.h"

#include "foundation/base/array.h"
#include "foundation/base/pattern.h"
#include "foundation/base/text.h"

bool cairn_shows_bypass(const char *text, size_t bytes)
{
    static const char open_mpi[] = "Component: " CAIRN_BYPASS_VALUE;
    static const char mpich[] = "Invalid character L in " CAIRN_BYPASS_MPICH_NAME;

    return memmem(text, bytes, open_mpi, sizeof open_mpi - 1) != NULL ||
           memmem(text, bytes, mpich, sizeof mpich - 1) != NULL;
}

/* Profilers and serial stubs define MPI_Init, and some of them PMPI_Init too. MPIR_Dup_fn is a part
 * of MPICH's binary interface: it is MPI_COMM_DUP_FN. That interface is as old as MPI 3.
 *
 * A library with the standard ABI has all functions of MPI 5.0 except the conversions for Fortran,
 * which the libmpi of Open MPI 6 has. The drafts in MPICH 4.3 and Intel MPI 2021.17 lack the latest
 * functions, and exchange values such as those of MPI_ERRORS_RETURN and MPI_ERRORS_ABORT. They have
 * private names of MPICH, but not its interface. */
cairn_mpi_family cairn_mpi_family_by(cairn_symbol_test *defines, const void *library)
{
    if (!defines(library, "PMPI_Type_commit") || !defines(library, "PMPI_Init")) {
        return CAIRN_MPI_NONE;
    }
    if (defines(library, "ompi_mpi_comm_world")) {
        return CAIRN_MPI_OPEN_MPI;
    }
    if (defines(library, "ompi_mpiext_init")) { /* release 6 has moved the handles to libopen_mpi */
        return CAIRN_MPI_OPEN_MPI_6;
    }
    if (defines(library, "MPIR_Dup_fn") && defines(library, "PMPI_Aint_add")) {
        return CAIRN_MPI_MPICH;
    }
    if (defines(library, "PMPI_Abi_get_fortran_booleans") && !defines(library, "PMPI_Comm_c2f")) {
        return CAIRN_MPI_STANDARD_ABI;
    }
    return defines(library, "MPIR_Err_create_code") && defines(library, "PMPI_Aint_add") ? CAIRN_MPI_DRAFT_ABI
                                                                                         : CAIRN_MPI_UNKNOWN;
}

static bool is_defined(const void *loaded, const char *name)
{
    return cairn_symbols_find(loaded, name) != NULL;
}

cairn_mpi_family cairn_mpi_family_of(const cairn_symbols *loaded)
{
    return cairn_mpi_family_by(is_defined, loaded);
}

cairn_mpi_family cairn_own_mpi_family(void)
{
    return CAIRN_OWN_MPI;
}

const char *cairn_mpi_family_name(cairn_mpi_family family)
{
    static const char *const names[] = {
        [CAIRN_MPI_NONE] = "no MPI",
        [CAIRN_MPI_OPEN_MPI] = "Open MPI",
        [CAIRN_MPI_OPEN_MPI_6] = "Open MPI 6 or later",
        [CAIRN_MPI_MPICH] = "an MPI of MPICH's family",
        [CAIRN_MPI_STANDARD_ABI] = "an MPI with the standard ABI",
        [CAIRN_MPI_DRAFT_ABI] = "an MPI with a draft of the standard ABI, whose constants differ from those of MPI 5.0",
        [CAIRN_MPI_UNKNOWN] = "an MPI that Cairn does not know"};

    return names[family];
}

const char *cairn_other_mpi_advice(cairn_mpi_family family)
{
    return cairn_mpi_family_front(family) != NULL ? "add --transparent, or build the program with Cairn's MPI"
                                                  : "build the program with that one";
}

const char *cairn_mpi_family_front(cairn_mpi_family family)
{
    static const char *const files[CAIRN_MPI_UNKNOWN + 1] = {[CAIRN_MPI_OPEN_MPI] = "libcairn-front-openmpi.so",
                                                             [CAIRN_MPI_MPICH] = "libcairn-front-mpich.so",
                                                             [CAIRN_MPI_STANDARD_ABI] = "libcairn-front-standard.so"};

    return files[family];
}

/* MPII_ names are those by which MPICH's bindings for Fortran and C++ call its C library. Names in
 * capitals are Fortran's own, and the predefined callbacks. Open MPI's library serves as a lone
 * rank, and the others are never initialised. */
bool cairn_mpi_needs_front(cairn_mpi_family family, const char *function)
{
    static const char left_to_any[] = "@(Get_version|Get_library_version|Abi_get_version)";
    static const char left_to_open_mpi[] =
        "@(T_*|Type_*|Info_*|Pack*|Unpack*|Status_*|Errhandler_*|Error_*|Add_error_*|*_errhandler|*_c2f|*_f2c|Address|"
        "Get_address|Get_count|Get_elements|Get_elements_x|Get_processor_name|"
        "Alloc_mem|Free_mem|Wtime|Wtick|Pcontrol|Dims_create|"
        "Is_thread_main|Op_create|Op_commutative|Reduce_local|Buffer_attach|Buffer_detach|Test_cancelled|"
        "File_delete|File_seek|File_[gs]et_info|File_get_byte_offset|File_get_position|File_get_size|"
        "File_get_type_extent|File_get_view|Register_datarep|Win_[gs]et_info|Win_[gs]et_name|Aint_*)";
    const char *const plain = function + (function[0] == 'P');

    if (!cairn_starts_with(plain, "MPI_") && !cairn_starts_with(plain, "MPIX_") && !cairn_starts_with(plain, "MPII_")) {
        return false;
    }
    const char *const rest = strchr(plain, '_') + 1;

    return strpbrk(rest, "abcdefghijklmnopqrstuvwxyz") != NULL && !cairn_pattern_matches(left_to_any, rest) &&
           (family != CAIRN_MPI_OPEN_MPI || !cairn_pattern_matches(left_to_open_mpi, rest));
}

bool cairn_is_inside_mpi(const cairn_symbols *loaded)
{
    static const char *const of_open_mpi[] = {"libompi", "libopen-", "libmca_", "mca_"};
    const char *const slash = strrchr(loaded->object.dlpi_name, '/');
    const char *const name = slash != NULL ? slash + 1 : loaded->object.dlpi_name;

    for (size_t i = 0; i < CAIRN_COUNT_OF(of_open_mpi); i++) {
        if (cairn_starts_with(name, of_open_mpi[i])) {
            return true;
        }
    }
    return cairn_mpi_family_of(loaded) != CAIRN_MPI_NONE;
}
