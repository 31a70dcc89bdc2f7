# How rattler-build builds Cairn on conda-forge's packages. docs/reference/packages.md says how to use
# it. packaging/release writes the source and the homepage.
context:
  version: "0.5.0"

package:
  name: cairn
  version: ${{ version }}

source:
  path: ../..

build:
  number: 0
  skip: not linux
  script: |
    export PKG_CONFIG_PATH=$PREFIX/lib/pkgconfig:$BUILD_PREFIX/lib/pkgconfig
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
    - cmake >=4.4
    - git # to ask a clone for its commit
    - ninja
    - pkg-config
    # Of these two only the headers are used. The packages of libfabric 2 have none.
    - mpich 4.*
    - libfabric 1.22.*
  host:
    - openmpi 5.0.*
    - hdf5 * nompi*
    - xxhash
    - jansson
    - libhwloc
    - libxml2-devel # hwloc.pc names it
    - zlib
    - zstd
    - liburing
    - libmicrohttpd
    - libcurl
    - elfutils
    - liblzma-devel # libdw.pc names it
  run:
    - openmpi <5.1
    - openssh # Open MPI 4 does not start without it, even on one host
    - libfabric # loaded at run time
  ignore_run_exports:
    from_package: [liblzma-devel, libxml2-devel] # neither is linked

tests:
  - package_contents:
      bin: [cairn]
      lib: [cairnmpi]
      include: [cairn/cairn.h]
  - script:
      - cairn --version
      - test -x "$(cairn sbatch --print-path)/sbatch"
      - cairn run -n 2 -- heat --steps 10
      - for name in data kv lab trace scale serve; do cairn $name --help >/dev/null || exit; done
      - cairn scan -n 2 "$PREFIX/share/cairn/data/flights"
      - if: x86_64 or aarch64
        then: cairn run --transparent -n 1 -- true

about:
  summary: Checkpoint/restart for MPI
  description: |
    When a rank, a host or the whole job fails, the job resumes from its newest snapshot and gives
    the same answer.
  license: Apache-2.0
  license_file: LICENSE
