#include "libraries.h"

#include <pnetcdf.h>

static void check(int code)
{
    require(code == NC_NOERR, ncmpi_strerror(code));
}

/* In independent mode each rank opens the file for itself. */
void use_pnetcdf(void)
{
    static int values[ROWS * COLUMNS];
    const int next = (rank + 1) % ranks;
    const MPI_Offset shape[2] = {ROWS, COLUMNS};
    const MPI_Offset own_start[2] = {0, (MPI_Offset)rank * COLUMNS};
    const MPI_Offset next_start[2] = {0, (MPI_Offset)next * COLUMNS};
    int dimensions[2];
    int variables[2];
    int file;

    check(ncmpi_create(MPI_COMM_WORLD, "out/matrix.nc", NC_CLOBBER, MPI_INFO_NULL, &file));
    check(ncmpi_def_dim(file, "row", ROWS, &dimensions[0]));
    check(ncmpi_def_dim(file, "column", (MPI_Offset)ranks * COLUMNS, &dimensions[1]));
    check(ncmpi_def_var(file, "collective", NC_INT, 2, dimensions, &variables[0]));
    check(ncmpi_def_var(file, "independent", NC_INT, 2, dimensions, &variables[1]));
    check(ncmpi_enddef(file));
    fill_columns(values, rank);
    check(ncmpi_put_vara_int_all(file, variables[0], own_start, shape, values));
    check(ncmpi_begin_indep_data(file));
    check(ncmpi_put_vara_int(file, variables[1], own_start, shape, values));
    check(ncmpi_close(file));

    check(ncmpi_open(MPI_COMM_WORLD, "out/matrix.nc", NC_NOWRITE, MPI_INFO_NULL, &file));
    for (int i = 0; i < 2; i++) {
        fill_columns(values, rank);
        check(ncmpi_get_vara_int_all(file, variables[i], next_start, shape, values));
        compare_columns(values, next, "the numbers of PnetCDF");
    }
    check(ncmpi_close(file));
}
