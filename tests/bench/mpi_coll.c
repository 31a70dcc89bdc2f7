/* `mpi_coll` times collective calls, short and long; `mpi_coll FILE` an interleaved collective write.
 * Each figure is the median of several batches, each of which ends when the last rank is done. */
#include "mpi.h"

#define BATCHES 5
#define PIECES  16384 /* of 64 bytes, that a rank writes */

typedef void (*call)(int count);

static int rank, size;
static double *in, *out;
static MPI_File file;

static void allreduce(int count)
{
    MPI_Allreduce(in, out, count, MPI_DOUBLE, MPI_SUM, MPI_COMM_WORLD);
    mpi_must(out[count - 1] == size * (size + 1) / 2.0, "allreduce");
}

/* The root changes, so that the calls cannot run ahead of each other. */
static void broadcast(int count)
{
    static int root;

    root = (root + 5) % size;
    MPI_Bcast(rank == root ? in : out, count, MPI_DOUBLE, root, MPI_COMM_WORLD);
    mpi_must(rank == root || out[count - 1] == root + 1, "broadcast");
}

static void allgather(int count)
{
    MPI_Allgather(in, count, MPI_DOUBLE, out, count, MPI_DOUBLE, MPI_COMM_WORLD);
    mpi_must(out[size * count - 1] == size, "allgather");
}

static void alltoall(int count)
{
    MPI_Alltoall(in, count, MPI_DOUBLE, out, count, MPI_DOUBLE, MPI_COMM_WORLD);
    mpi_must(out[size * count - 1] == size, "alltoall");
}

static void write_all(int count)
{
    mpi_must(MPI_File_write_at_all(file, 0, in, count, MPI_DOUBLE, MPI_STATUS_IGNORE) == MPI_SUCCESS, "write");
}

static int compare(const void *left, const void *right)
{
    const double a = *(const double *)left;
    const double b = *(const double *)right;

    return (a > b) - (a < b);
}

static void measure(const char *what, call one, int count, int calls)
{
    double took[BATCHES + 1]; /* the first is to warm up */

    for (int batch = 0; batch <= BATCHES; batch++) {
        MPI_Barrier(MPI_COMM_WORLD);
        const double begun = MPI_Wtime();

        for (int i = 0; i < calls; i++) {
            one(count);
        }
        MPI_Barrier(MPI_COMM_WORLD);
        took[batch] = (MPI_Wtime() - begun) / calls;
    }
    qsort(took + 1, BATCHES, sizeof *took, compare);
    mpi_took(what, took[1 + BATCHES / 2]);
}

static void measure_write(const char *name)
{
    MPI_Datatype piece;
    MPI_Datatype view;

    MPI_Type_contiguous(8, MPI_DOUBLE, &piece);
    MPI_Type_create_resized(piece, 0, 64 * (MPI_Aint)size, &view);
    MPI_Type_commit(&view);
    mpi_must(MPI_File_open(MPI_COMM_WORLD, name, MPI_MODE_CREATE | MPI_MODE_RDWR, MPI_INFO_NULL, &file) == MPI_SUCCESS,
             name);
    MPI_File_set_view(file, 64 * (MPI_Offset)rank, MPI_DOUBLE, view, "native", MPI_INFO_NULL);
    measure("write", write_all, 8 * PIECES, 2);
    MPI_File_read_at(file, 8 * PIECES - 1, out, 1, MPI_DOUBLE, MPI_STATUS_IGNORE);
    mpi_must(out[0] == rank + 1, "write");
    MPI_File_close(&file);
    MPI_Type_free(&view);
    MPI_Type_free(&piece);
}

int main(int argc, char **argv)
{
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    const size_t most = 131072 + 8192 * (size_t)size;

    in = mpi_memory(most * sizeof *in);
    out = mpi_memory(most * sizeof *out);
    for (size_t i = 0; i < most; i++) {
        in[i] = rank + 1;
    }
    if (argc > 1) {
        measure_write(argv[1]);
    } else {
        measure("allreduce of 8 B", allreduce, 1, 32);
        measure("allreduce of 1 MiB", allreduce, 131072, 2);
        measure("broadcast of 8 B", broadcast, 1, 64);
        measure("broadcast of 1 MiB", broadcast, 131072, 2);
        measure("allgather of 8 B", allgather, 1, 32);
        measure("allgather of 64 KiB", allgather, 8192, 2);
        measure("alltoall of 8 B", alltoall, 1, 16);
        measure("alltoall of 64 KiB", alltoall, 8192, 2);
    }
    MPI_Finalize();
    return 0;
}
