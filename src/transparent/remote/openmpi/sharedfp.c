/* The front keeps the shared file pointers itself. OMPIO does not know, and would create files for
 * them at each MPI_File_open: in the session directory, which a restored process may not have, or
 * beside the data, under a name that is the same in all ranks. It cannot be configured without
 * them, but accepts that none of its components suits a file. So this replaces the function that
 * chooses. */

__attribute__((visibility("default"))) int mca_sharedfp_base_file_select(void *file, void *preferred);

int mca_sharedfp_base_file_select(void *file, void *preferred)
{
    (void)file;
    (void)preferred;
    return -1; /* OMPI_ERROR */
}
