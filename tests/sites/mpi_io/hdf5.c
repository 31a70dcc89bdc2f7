/* Debian's headers of the serial and the parallel HDF5 differ only in their configuration. The
 * packages with the latter would change which HDF5 pkg-config finds for all other programs of the
 * machine. */
#define H5_HAVE_PARALLEL 1

#include "libraries.h"

#include <hdf5.h>

static const char *const names[] = {"collective", "independent"};

static void move_columns(hid_t set, bool writes, bool is_collective)
{
    static int values[ROWS * COLUMNS];
    const int owner = writes ? rank : (rank + 1) % ranks;
    const hsize_t shape[2] = {ROWS, COLUMNS};
    const hid_t in_memory = H5Screate_simple(2, shape, NULL);
    const hid_t in_file = H5Dget_space(set);
    const hid_t transfer = H5Pcreate(H5P_DATASET_XFER);

    H5Sselect_hyperslab(in_file, H5S_SELECT_SET, (hsize_t[]){0, (hsize_t)owner * COLUMNS}, NULL, shape, NULL);
    H5Pset_dxpl_mpio(transfer, is_collective ? H5FD_MPIO_COLLECTIVE : H5FD_MPIO_INDEPENDENT);
    fill_columns(values, rank);
    if (writes) {
        require(H5Dwrite(set, H5T_NATIVE_INT, in_memory, in_file, transfer, values) >= 0, "H5Dwrite");
    } else {
        require(H5Dread(set, H5T_NATIVE_INT, in_memory, in_file, transfer, values) >= 0, "H5Dread");
        compare_columns(values, owner, "the numbers of HDF5");
    }
    require(H5Pclose(transfer) >= 0 && H5Sclose(in_file) >= 0 && H5Sclose(in_memory) >= 0 && H5Dclose(set) >= 0,
            "H5Dclose");
}

void use_hdf5(void)
{
    const hid_t access = H5Pcreate(H5P_FILE_ACCESS);
    const hid_t creation = H5Pcreate(H5P_DATASET_CREATE);
    const hid_t space = H5Screate_simple(2, (hsize_t[]){ROWS, (hsize_t)ranks * COLUMNS}, NULL);

    H5Pset_fapl_mpio(access, MPI_COMM_WORLD, MPI_INFO_NULL);
    H5Pset_obj_track_times(creation, false); /* so that two runs give the same bytes */
    hid_t file = H5Fcreate("out/matrix.h5", H5F_ACC_TRUNC, H5P_DEFAULT, access);

    for (int i = 0; i < 2; i++) {
        move_columns(H5Dcreate2(file, names[i], H5T_NATIVE_INT, space, H5P_DEFAULT, creation, H5P_DEFAULT), true,
                     i == 0);
    }
    require(H5Fclose(file) >= 0, "H5Fclose");
    file = H5Fopen("out/matrix.h5", H5F_ACC_RDONLY, access);
    for (int i = 0; i < 2; i++) {
        move_columns(H5Dopen2(file, names[i], H5P_DEFAULT), false, i != 0);
    }
    require(H5Fclose(file) >= 0 && H5Sclose(space) >= 0 && H5Pclose(creation) >= 0 && H5Pclose(access) >= 0,
            "H5Fclose");
}
