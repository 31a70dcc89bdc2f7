/* The prototypes of the functions that one file of the front or of the local half calls in another.
 * The definitions of all others are checked when they are compiled with another mpi.h. */
#ifndef CAIRN_MPI_STANDARD_FUNCTIONS_H
#define CAIRN_MPI_STANDARD_FUNCTIONS_H

#include <mpi.h>

#pragma GCC diagnostic ignored "-Wmissing-prototypes"

// NOLINTBEGIN(readability-identifier-naming, readability-named-parameter)
int MPI_Barrier(MPI_Comm);
int MPI_Comm_dup(MPI_Comm, MPI_Comm *);
int MPI_Comm_free(MPI_Comm *);
int MPI_Comm_group(MPI_Comm, MPI_Group *);
int MPI_Comm_idup(MPI_Comm, MPI_Comm *, MPI_Request *);
int MPI_Comm_set_errhandler(MPI_Comm, MPI_Errhandler);
int MPI_Comm_set_info(MPI_Comm, MPI_Info);
int MPI_Comm_split(MPI_Comm, int, int, MPI_Comm *);
int MPI_File_get_position_shared(MPI_File, MPI_Offset *);
int MPI_Group_free(MPI_Group *);
int MPI_Group_size(MPI_Group, int *);
int MPI_Group_translate_ranks(MPI_Group, int, const int *, MPI_Group, int *);
int MPI_Wait(MPI_Request *, MPI_Status *);

int PMPI_Comm_call_errhandler(MPI_Comm, int);
int PMPI_Comm_create_errhandler(MPI_Comm_errhandler_function *, MPI_Errhandler *);
int PMPI_Comm_create_keyval(MPI_Comm_copy_attr_function *, MPI_Comm_delete_attr_function *, int *, void *);
int PMPI_Comm_free(MPI_Comm *);
int PMPI_Comm_free_keyval(int *);
int PMPI_Comm_get_attr(MPI_Comm, int, void *, int *);
int PMPI_Comm_get_errhandler(MPI_Comm, MPI_Errhandler *);
int PMPI_Comm_get_info(MPI_Comm, MPI_Info *);
int PMPI_Comm_get_name(MPI_Comm, char *, int *);
int PMPI_Comm_set_errhandler(MPI_Comm, MPI_Errhandler);
int PMPI_Comm_set_info(MPI_Comm, MPI_Info);
int PMPI_Comm_set_name(MPI_Comm, const char *);
int PMPI_Comm_split(MPI_Comm, int, int, MPI_Comm *);
int PMPI_Errhandler_free(MPI_Errhandler *);
int PMPI_Error_class(int, int *);
int PMPI_Error_string(int, char *, int *);
int PMPI_File_call_errhandler(MPI_File, int);
int PMPI_File_close(MPI_File *);
int PMPI_File_create_errhandler(MPI_File_errhandler_function *, MPI_Errhandler *);
int PMPI_File_delete(const char *, MPI_Info);
int PMPI_File_get_byte_offset(MPI_File, MPI_Offset, MPI_Offset *);
int PMPI_File_get_errhandler(MPI_File, MPI_Errhandler *);
int PMPI_File_get_position(MPI_File, MPI_Offset *);
int PMPI_File_get_size(MPI_File, MPI_Offset *);
int PMPI_File_open(MPI_Comm, const char *, int, MPI_Info, MPI_File *);
int PMPI_File_preallocate(MPI_File, MPI_Offset);
int PMPI_File_read(MPI_File, void *, int, MPI_Datatype, MPI_Status *);
int PMPI_File_read_at(MPI_File, MPI_Offset, void *, int, MPI_Datatype, MPI_Status *);
int PMPI_File_seek(MPI_File, MPI_Offset, int);
int PMPI_File_set_errhandler(MPI_File, MPI_Errhandler);
int PMPI_File_set_info(MPI_File, MPI_Info);
int PMPI_File_set_size(MPI_File, MPI_Offset);
int PMPI_File_set_view(MPI_File, MPI_Offset, MPI_Datatype, MPI_Datatype, const char *, MPI_Info);
int PMPI_File_sync(MPI_File);
int PMPI_File_write(MPI_File, const void *, int, MPI_Datatype, MPI_Status *);
int PMPI_File_write_at(MPI_File, MPI_Offset, const void *, int, MPI_Datatype, MPI_Status *);
int PMPI_Finalize(void);
int PMPI_Get_library_version(char *, int *);
int PMPI_Get_processor_name(char *, int *);
int PMPI_Info_create(MPI_Info *);
int PMPI_Info_free(MPI_Info *);
int PMPI_Info_get(MPI_Info, const char *, int, char *, int *);
int PMPI_Info_set(MPI_Info, const char *, const char *);
int PMPI_Init_thread(int *, char ***, int, int *);
int PMPI_Op_commutative(MPI_Op, int *);
int PMPI_Op_free(MPI_Op *);
int PMPI_Pack(const void *, int, MPI_Datatype, void *, int, int *, MPI_Comm);
int PMPI_Query_thread(int *);
int PMPI_Reduce_local(const void *, void *, int, MPI_Datatype, MPI_Op);
int PMPI_Status_set_cancelled(MPI_Status *, int);
int PMPI_Status_set_elements_x(MPI_Status *, MPI_Datatype, MPI_Count);
int PMPI_Type_commit(MPI_Datatype *);
int PMPI_Type_contiguous(int, MPI_Datatype, MPI_Datatype *);
int PMPI_Type_create_hindexed(int, const int *, const MPI_Aint *, MPI_Datatype, MPI_Datatype *);
int PMPI_Type_create_keyval(MPI_Type_copy_attr_function *, MPI_Type_delete_attr_function *, int *, void *);
int PMPI_Type_create_struct(int, const int *, const MPI_Aint *, const MPI_Datatype *, MPI_Datatype *);
int PMPI_Type_free(MPI_Datatype *);
int PMPI_Type_get_attr(MPI_Datatype, int, void *, int *);
int PMPI_Type_get_contents(MPI_Datatype, int, int, int, int *, MPI_Aint *, MPI_Datatype *);
int PMPI_Type_get_envelope(MPI_Datatype, int *, int *, int *, int *);
int PMPI_Type_get_extent(MPI_Datatype, MPI_Aint *, MPI_Aint *);
int PMPI_Type_get_name(MPI_Datatype, char *, int *);
int PMPI_Type_get_true_extent(MPI_Datatype, MPI_Aint *, MPI_Aint *);
int PMPI_Type_get_true_extent_x(MPI_Datatype, MPI_Count *, MPI_Count *);
int PMPI_Type_match_size(int, int, MPI_Datatype *);
int PMPI_Type_set_attr(MPI_Datatype, int, void *);
int PMPI_Type_size(MPI_Datatype, int *);
int PMPI_Type_size_x(MPI_Datatype, MPI_Count *);
int PMPI_Type_vector(int, int, int, MPI_Datatype, MPI_Datatype *);
int PMPI_Unpack(const void *, int, int *, void *, int, MPI_Datatype, MPI_Comm);
int PMPI_Win_allocate(MPI_Aint, int, MPI_Info, MPI_Comm, void *, MPI_Win *);
int PMPI_Win_call_errhandler(MPI_Win, int);
int PMPI_Win_create_errhandler(MPI_Win_errhandler_function *, MPI_Errhandler *);
int PMPI_Win_create_keyval(MPI_Win_copy_attr_function *, MPI_Win_delete_attr_function *, int *, void *);
int PMPI_Win_free(MPI_Win *);
int PMPI_Win_free_keyval(int *);
int PMPI_Win_get_attr(MPI_Win, int, void *, int *);
int PMPI_Win_get_errhandler(MPI_Win, MPI_Errhandler *);
int PMPI_Win_get_name(MPI_Win, char *, int *);
int PMPI_Win_set_errhandler(MPI_Win, MPI_Errhandler);

/* The standard ABI has no conversions for Fortran, but the local half has them for the front. */
MPI_Fint PMPI_Comm_c2f(MPI_Comm);
MPI_Fint PMPI_Op_c2f(MPI_Op);
MPI_Fint PMPI_Type_c2f(MPI_Datatype);
MPI_Fint PMPI_Win_c2f(MPI_Win);
MPI_Op PMPI_Op_f2c(MPI_Fint);
MPI_Datatype PMPI_Type_f2c(MPI_Fint);
int PMPI_Status_c2f(const MPI_Status *, MPI_Fint *);
int PMPI_Status_f2c(const MPI_Fint *, MPI_Status *);
// NOLINTEND(readability-identifier-naming, readability-named-parameter)

#endif
