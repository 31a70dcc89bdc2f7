/* What the files of the MPI-IO job share. */
#ifndef CAIRN_TEST_MPI_IO_LIBRARIES_H
#define CAIRN_TEST_MPI_IO_LIBRARIES_H

#include <stdbool.h>

/* Each rank has this many columns of a matrix, so the ranks alternate within every page. */
enum { ROWS = 150, COLUMNS = 7 };

extern int rank;
extern int ranks;

void require(bool holds, const char *what);

/* These write such a matrix collectively and another one independently. Each rank then reads the
 * columns of the next one. */
void use_hdf5(void);
void use_pnetcdf(void);

/* Fills the columns of a rank with their numbers, or compares them. */
void fill_columns(int *values, int owner);
void compare_columns(const int *values, int owner, const char *what);

#endif
