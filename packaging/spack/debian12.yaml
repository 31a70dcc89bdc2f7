# What Debian 12 has of what Cairn needs, so that Spack downloads nothing. docs/reference/packages.md says how
# to use it. zlib-api is a name that zlib and others provide: Spack would prefer to build another.
packages:
  cmake: {buildable: false, externals: [{spec: cmake@4.4.4, prefix: /usr/local}]}
  curl: {buildable: false, externals: [{spec: curl@7.88.1, prefix: /usr}]}
  elfutils: {buildable: false, externals: [{spec: elfutils@0.188, prefix: /usr}]}
  gmake: {buildable: false, externals: [{spec: gmake@4.3, prefix: /usr}]}
  hdf5: {buildable: false, externals: [{spec: hdf5@1.10.8~mpi, prefix: /usr}]}
  hwloc: {buildable: false, externals: [{spec: hwloc@2.9.0, prefix: /usr}]}
  jansson: {buildable: false, externals: [{spec: jansson@2.14, prefix: /usr}]}
  libfabric: {buildable: false, externals: [{spec: libfabric@1.17.0, prefix: /usr}]}
  libmicrohttpd: {buildable: false, externals: [{spec: libmicrohttpd@0.9.75, prefix: /usr}]}
  liburing: {buildable: false, externals: [{spec: liburing@2.3, prefix: /usr}]}
  mpi: {buildable: false, require: openmpi}
  mpich: {buildable: false, externals: [{spec: mpich@4.0.2, prefix: /usr}]}
  openmpi: {buildable: false, externals: [{spec: openmpi@4.1.4, prefix: /usr}]}
  otf2: {buildable: false, externals: [{spec: otf2@3.0.2, prefix: /usr}]}
  pkgconf: {buildable: false, externals: [{spec: pkgconf@1.8.1, prefix: /usr}]}
  xxhash: {buildable: false, externals: [{spec: xxhash@0.8.1, prefix: /usr}]}
  zlib: {buildable: false, externals: [{spec: zlib@1.2.13, prefix: /usr}]}
  zlib-api: {buildable: false}
  zstd: {buildable: false, externals: [{spec: zstd@1.5.4, prefix: /usr}]}
