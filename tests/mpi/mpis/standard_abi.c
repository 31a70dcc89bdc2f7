/* Prints what a program gets from the parts of the standard ABI that other interfaces lack or do in
 * another way. It must be the same under --transparent as with the MPI alone. It needs 2 ranks. */
#include <mpi.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#define PREDEFINED_END 4096 /* the standard reserves the handles below this */

#define SAY(...) (rank == 0 ? printf(__VA_ARGS__) : 0)

/* A handle survives the conversion to an int, and the null handle is its own number. */
#define CONVERT(kind, handle, null)                                                                                    \
    SAY(#kind ": %d %d %d %#x %d\n", MPI_##kind##_fromint(MPI_##kind##_toint(handle)) == (handle),                     \
        (unsigned)MPI_##kind##_toint(handle) >= PREDEFINED_END, (intptr_t)(handle) >= PREDEFINED_END,                  \
        MPI_##kind##_toint(null), MPI_##kind##_fromint((int)(intptr_t)(null)) == (null))

#if MPI_VERSION < 5 /* the linters have an older mpi.h */
// NOLINTBEGIN(readability-identifier-naming, readability-named-parameter)
#define DECLARE(kind, type)                                                                                            \
    int MPI_##kind##_toint(type);                                                                                      \
    type MPI_##kind##_fromint(int)
DECLARE(Comm, MPI_Comm);
DECLARE(Type, MPI_Datatype);
DECLARE(File, MPI_File);
DECLARE(Group, MPI_Group);
DECLARE(Info, MPI_Info);
DECLARE(Message, MPI_Message);
DECLARE(Request, MPI_Request);
DECLARE(Win, MPI_Win);
int MPI_Abi_get_version(int *, int *), MPI_Abi_get_info(MPI_Info *), MPI_Abi_get_fortran_info(MPI_Info *);
int MPI_Abi_get_fortran_booleans(int, void *, void *, int *);
int MPI_Status_set_elements_c(MPI_Status *, MPI_Datatype, MPI_Count);
// NOLINTEND(readability-identifier-naming, readability-named-parameter)
#endif

static int rank;

static void say_keys(MPI_Info info, const char *const *keys)
{
    for (; *keys != NULL; keys++) {
        char value[16] = "none";

        MPI_Info_get_string(info, *keys, &(int){sizeof value}, value, &(int){0});
        SAY("%s: %s\n", *keys, value);
    }
    MPI_Info_free(&info);
}

static void ask_about_interface(void)
{
    int numbers[3] = {-1, -1, -1};
    MPI_Info info;

    MPI_Abi_get_version(&numbers[0], &numbers[1]);
    SAY("version %d.%d\n", numbers[0], numbers[1]);
    MPI_Abi_get_info(&info);
    say_keys(info, (const char *[]){"mpi_aint_size", "mpi_count_size", "mpi_offset_size", NULL});
    MPI_Abi_get_fortran_info(&info);
    say_keys(info, (const char *[]){"mpi_integer_size", "mpi_double_precision_size", "mpi_real8_supported", NULL});
    MPI_Abi_get_fortran_booleans(sizeof(int), &numbers[0], &numbers[1], &numbers[2]);
    SAY("booleans %d %d %d\n", numbers[0], numbers[1], numbers[2]);
}

static void convert_handles(void)
{
    MPI_Comm comm;
    MPI_Datatype type;
    MPI_File file;
    MPI_Group group;
    MPI_Info info;
    MPI_Message message;
    MPI_Request request;
    MPI_Win window;

    MPI_Comm_dup(MPI_COMM_WORLD, &comm);
    MPI_Type_contiguous(2, MPI_INT, &type);
    MPI_File_open(comm, "/dev/null", MPI_MODE_RDONLY, MPI_INFO_NULL, &file);
    MPI_Comm_group(comm, &group);
    MPI_Info_create(&info);
    MPI_Issend(NULL, 0, MPI_INT, 1 - rank, 0, comm, &request);
    MPI_Mprobe(1 - rank, MPI_ANY_TAG, comm, &message, MPI_STATUS_IGNORE);
    MPI_Win_create_dynamic(MPI_INFO_NULL, comm, &window);
    CONVERT(Comm, comm, MPI_COMM_NULL);
    CONVERT(Type, type, MPI_DATATYPE_NULL);
    CONVERT(File, file, MPI_FILE_NULL);
    CONVERT(Group, group, MPI_GROUP_NULL);
    CONVERT(Info, info, MPI_INFO_NULL);
    CONVERT(Message, message, MPI_MESSAGE_NULL);
    CONVERT(Request, request, MPI_REQUEST_NULL);
    CONVERT(Win, window, MPI_WIN_NULL);
    MPI_Mrecv(NULL, 0, MPI_INT, &message, MPI_STATUS_IGNORE);
    MPI_Wait(&request, MPI_STATUS_IGNORE);
    MPI_Win_free(&window);
    MPI_Info_free(&info);
    MPI_Group_free(&group);
    MPI_File_close(&file);
    MPI_Type_free(&type);
    MPI_Comm_free(&comm);
}

/* All handles that may be datatypes, whichever the standard has assigned. */
static void describe_types(void)
{
    MPI_Comm_set_errhandler(MPI_COMM_SELF, MPI_ERRORS_RETURN);
    for (int number = MPI_Type_toint(MPI_AINT); number <= MPI_Type_toint(MPI_COMPLEX32); number++) {
        char name[MPI_MAX_OBJECT_NAME];
        MPI_Datatype type = MPI_Type_fromint(number);
        MPI_Aint extent = 0;
        int size = 0;

        if (MPI_Type_size(type, &size) == MPI_SUCCESS) {
            MPI_Type_get_name(type, name, &(int){0});
            MPI_Type_get_extent(type, &(MPI_Aint){0}, &extent);
            SAY("%#x %s %d %d\n", number, name, size, (int)extent);
        }
    }
    MPI_Comm_set_errhandler(MPI_COMM_SELF, MPI_ERRORS_ARE_FATAL);
}

/* These constants are small numbers in the place of addresses. */
static void use_false_addresses(void)
{
    int keys[2];
    int found[2] = {0};
    void *values[2] = {NULL};
    MPI_Comm comm;
    MPI_Datatype type;

    MPI_Comm_create_keyval(MPI_COMM_DUP_FN, MPI_COMM_NULL_DELETE_FN, &keys[0], NULL);
    MPI_Type_create_keyval(MPI_TYPE_DUP_FN, MPI_TYPE_NULL_DELETE_FN, &keys[1], NULL);
    MPI_Comm_set_attr(MPI_COMM_WORLD, keys[0], &keys[0]);
    MPI_Type_set_attr(MPI_INT, keys[1], &keys[1]);
    MPI_Comm_dup(MPI_COMM_WORLD, &comm);
    MPI_Type_dup(MPI_INT, &type);
    MPI_Comm_get_attr(comm, keys[0], (void *)&values[0], &found[0]);
    MPI_Type_get_attr(type, keys[1], (void *)&values[1], &found[1]);
    SAY("copied attributes: %d %d\n", found[0] && values[0] == &keys[0], found[1] && values[1] == &keys[1]);
    MPI_Type_free(&type);
    MPI_Comm_free(&comm);

    MPI_Dist_graph_create_adjacent(MPI_COMM_WORLD, 1, &(int){1 - rank}, MPI_UNWEIGHTED, 1, &(int){1 - rank},
                                   MPI_UNWEIGHTED, MPI_INFO_NULL, 0, &comm);
    MPI_Dist_graph_neighbors_count(comm, &(int){0}, &(int){0}, &found[0]);
    SAY("weighted: %d\n", found[0]);
    MPI_Comm_free(&comm);
}

static void use_status(void)
{
    MPI_Status status;
    MPI_Count count = 0;
    int is_cancelled = 0;

    memset(&status, 0xff, sizeof status);
    MPI_Status_set_cancelled(&status, 0);
    MPI_Status_set_elements_c(&status, MPI_DOUBLE, 5000000000);
    MPI_Test_cancelled(&status, &is_cancelled);
    SAY("cancelled: %d", is_cancelled);
    MPI_Status_set_cancelled(&status, 1);
    MPI_Test_cancelled(&status, &is_cancelled);
    MPI_Get_count_c(&status, MPI_DOUBLE, &count);
    SAY(", then %d with %lld elements\n", is_cancelled, (long long)count);
}

int main(int argc, char **argv)
{
    int level = -1;

    MPI_Init_thread(&argc, &argv, MPI_THREAD_MULTIPLE, &level);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    SAY("threads: %d\n", level);
    ask_about_interface();
    convert_handles();
    describe_types();
    use_false_addresses();
    use_status();
    return MPI_Finalize();
}
