/* MPI 4's additions for communicators, and what MPICH does where the standard leaves a choice. */
#include "calls.h"

#if !defined(OPEN_MPI) && MPI_VERSION >= 4

static void add_communicator(MPI_Comm *made)
{
    int numbers[2] = {-1, -1};

    if (*made != MPI_COMM_NULL) {
        MPI_Comm_rank(*made, &numbers[0]);
        MPI_Allreduce(&rank, &numbers[1], 1, MPI_INT, MPI_SUM, *made);
        MPI_Comm_free(made);
    }
    add(numbers, sizeof numbers);
}

static void add_class(int code)
{
    int class;

    MPI_Error_class(code, &class);
    add_int(class);
}

static void from_groups(void)
{
    MPI_Group all;
    MPI_Group first;
    MPI_Group others;
    MPI_Comm made;

    MPI_Comm_group(on, &all);
    MPI_Group_incl(all, 1, (int[]){0}, &first);
    MPI_Group_excl(all, 1, (int[]){0}, &others);
    MPI_Comm_create_from_group(rank == 0 ? first : others, "part", MPI_INFO_NULL, MPI_ERRORS_RETURN, &made);
    add_class(MPI_Send(&rank, 1, MPI_INT, size, 0, made));
    add_communicator(&made);
    MPI_Intercomm_create_from_groups(rank == 0 ? first : others, 0, rank == 0 ? others : first, 0, "both",
                                     MPI_INFO_NULL, MPI_ERRORS_RETURN, &made);
    add_communicator(&made);
    MPI_Group_free(&all);
    MPI_Group_free(&first);
    MPI_Group_free(&others);
    say("communicators from groups");
}

static void guided_splits(void)
{
    MPI_Comm made;
    MPI_Info info;

    MPI_Info_create(&info);
    MPI_Comm_split_type(on, MPI_COMM_TYPE_HW_GUIDED, 0, info, &made);
    add_communicator(&made);
    MPI_Info_set(info, "mpi_hw_resource_type", "mpi_shared_memory");
    MPI_Comm_split_type(on, MPI_COMM_TYPE_HW_GUIDED, -rank, info, &made);
    add_communicator(&made);
    MPI_Info_set(info, "mpi_hw_resource_type", "abacus");
    MPI_Comm_split_type(on, MPI_COMM_TYPE_HW_GUIDED, 0, info, &made);
    add_communicator(&made);
    MPI_Info_free(&info);
    say("guided splits");
}

static void empty_grid(void)
{
    MPI_Comm line;
    MPI_Comm point;

    MPI_Cart_create(on, 1, &size, (int[]){0}, 0, &line);
    MPI_Cart_sub(line, (int[]){0}, &point);
    add_communicator(&point);
    MPI_Comm_free(&line);
    say("a grid without dimensions");
}

void newer_calls(void)
{
    if (size > 1) {
        from_groups();
    }
    guided_splits();
    empty_grid();
}

#else

void newer_calls(void)
{
}

#endif
