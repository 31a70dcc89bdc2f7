# Compiles for aarch64 against the tree that tests/arm/root has unpacked. The preset `arm` uses it.
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR aarch64)
get_filename_component(CMAKE_SYSROOT ${CMAKE_CURRENT_LIST_DIR}/../../build/arm-root/tree REALPATH)
set(CAIRN_OLDEST_GCC 15 CACHE STRING "the newest cross compiler that .ci/install can get")
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_INCLUDE ONLY)

set(libraries ${CMAKE_SYSROOT}/usr/lib/aarch64-linux-gnu)
set(ENV{PKG_CONFIG_SYSROOT_DIR} ${CMAKE_SYSROOT})
set(ENV{PKG_CONFIG_LIBDIR} ${libraries}/pkgconfig:${CMAKE_SYSROOT}/usr/share/pkgconfig)
# Distributions compile with pointer authentication and BTI. The compiler does not know the
# directories in which Debian keeps the files of one processor.
set(CMAKE_C_FLAGS_INIT "-mbranch-protection=standard -isystem ${CMAKE_SYSROOT}/usr/include/aarch64-linux-gnu \
-isystem ${CMAKE_SYSROOT}/usr/include")
foreach(kind EXE SHARED MODULE)
  set(CMAKE_${kind}_LINKER_FLAGS_INIT "-B${libraries} -Wl,-rpath-link,${libraries}")
endforeach()

# The compiler wrappers of MPI and HDF5 cannot run here.
set(MPI_SKIP_COMPILER_WRAPPER ON)
set(MPI_C_HEADER_DIR ${libraries}/openmpi/include CACHE PATH "")
set(MPI_C_LIB_NAMES mpi CACHE STRING "")
set(MPI_mpi_LIBRARY ${libraries}/libmpi.so CACHE FILEPATH "")
set(CAIRN_MPICH_INCLUDE ${CMAKE_SYSROOT}/usr/include/aarch64-linux-gnu/mpich CACHE STRING "")
set(HDF5_C_COMPILER_EXECUTABLE /bin/false CACHE FILEPATH "")
set(HDF5_C_INCLUDE_DIR ${CMAKE_SYSROOT}/usr/include/hdf5/serial CACHE PATH "")
set(HDF5_hdf5_LIBRARY_RELEASE ${libraries}/libhdf5_serial.so CACHE FILEPATH "")
