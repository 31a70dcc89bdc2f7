# How rattler-build builds Cairn on conda-forge's packages. docs/reference/install.md says how to use
# it. packaging/release writes the source and the homepage.
context:
  version: "0.3.0"

package:
  name: cairn
  version: ${{ version }}

source:
  path: ../..

build:
  number: 0
  skip: not linux
  script: |
    cmake -B build -G Ninja $CMAKE_ARGS -DCMAKE_BUILD_TYPE=Release -DCMAKE_C_FLAGS_RELEASE="-O2 -DNDEBUG" \
      -DCMAKE_INSTALL_PREFIX="$PREFIX" -DCMAKE_INSTALL_LIBDIR=lib -DBUILD_TESTING=OFF \
      -DMPI_C_COMPILER="$PREFIX/bin/mpicc" -DCAIRN_MPICH_INCLUDE="$BUILD_PREFIX/include" \
      -DCAIRN_WITH_FABRIC=ON -DCAIRN_WITH_URING=ON -DCAIRN_WITH_MICROHTTPD=ON -DCAIRN_WITH_CURL=ON \
      -DCAIRN_WITH_DW=ON -DCAIRN_WITH_OTF2=OFF -DCAIRN_WITH_FORTRAN=OFF
    cmake --build build --parallel "$CPU_COUNT"
    cmake --install build

requirements:
  build:
    - ${{ compiler('c') }}
    - ${{ stdlib('c') }}
    - cmake >=3.22
    - git # to ask a clone for its commit
    - ninja
    - pkg-config
    - mpich 4.3.* # only its mpi.h, for programs of MPICH's family
  host:
    - openmpi 5.0.*
    - hdf5 * nompi*
    - xxhash
    - jansson
    - libhwloc
    - libxml2-devel # hwloc.pc names it
    - zlib
    - zstd
    - libfabric 1.22.* # later builds of this package have no headers
    - liburing
    - libmicrohttpd
    - libcurl
    - elfutils
    - liblzma-devel # libdw.pc names it
  run:
    - openmpi <5.1
    - libfabric
  ignore_run_exports:
    from_package: [libfabric, liblzma-devel, libxml2-devel] # none of them is linked

tests:
  - package_contents:
      bin: [cairn]
      lib: [cairnmpi]
      include: [cairn/cairn.h]
  - script:
      - cairn --version
      - cairn run -n 2 -- heat --steps 10
      - if: x86_64
        then: cairn run --transparent -n 1 -- true

about:
  summary: Checkpoint/restart for MPI
  description: |
    When a rank, a host or the whole job fails, the job resumes from its newest snapshot and gives
    the same answer.
  license: Apache-2.0
  license_file: LICENSE
