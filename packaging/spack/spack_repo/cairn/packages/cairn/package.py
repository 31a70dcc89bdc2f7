# How Spack builds Cairn. docs/reference/packages.md says how to use it.
import os

from spack.package import *

try:
    from spack_repo.builtin.build_systems.cmake import CMakePackage
except ImportError:
    pass  # before 1.0, spack.package has it


class Cairn(CMakePackage):
    """Checkpoint/restart for MPI. When a rank, a host or the whole job fails, the job resumes from
    its newest snapshot and gives the same answer."""

    license("Apache-2.0")

    version("0.5.0")

    variant("shared", default=False, description="Build a shared libcairn")
    for family in ("x86_64", "aarch64"):
        variant(
            "transparent",
            default=True,
            description="Checkpoint unmodified programs",
            when=f"platform=linux target={family}:",
        )
    variant(
        "other_front",
        default=True,
        description="Also checkpoint programs of the other family of MPI (Open MPI or MPICH)",
        when="+transparent",
    )
    variant(
        "fabric",
        default=True,
        description="Send a transparent program's messages between hosts directly",
        when="+transparent",
    )
    variant("fortran", default=True, description="Compile the Fortran module")
    variant("uring", default=True, description="Read ahead by io_uring")
    variant("serve", default=True, description="Build cairn serve")
    variant("curl", default=True, description="Reach a job over HTTP with --url")
    variant("dw", default=True, description="Name source lines in reports of hangs")
    variant("otf2", default=False, description="Export traces to OTF2")

    depends_on("c", type="build")
    depends_on("fortran", type="build", when="+fortran")
    conflicts("%gcc@:15", msg="Cairn needs GCC 16")
    depends_on("cmake@4.4:", type="build")
    depends_on("pkgconfig", type="build")

    depends_on("mpi@3:", type=("build", "link", "run"))
    conflicts("^[virtuals=mpi] openmpi@:4.0")
    conflicts("^[virtuals=mpi] openmpi@5.1:")
    conflicts("^[virtuals=mpi] mpich@:3.2")

    # The other front is compiled with that family's mpi.h, and uses the program's own library.
    depends_on("mpich@3.3:", type="build", when="+other_front ^[virtuals=mpi] openmpi")
    for name in ("mpich", "mvapich", "mvapich2", "intel-oneapi-mpi", "cray-mpich"):
        depends_on("openmpi@4.1:5.0", type="build", when=f"+other_front ^[virtuals=mpi] {name}")

    depends_on("hdf5@1.10.5:")
    depends_on("xxhash@0.8:")
    depends_on("jansson")
    depends_on("hwloc")
    depends_on("zlib-api")
    depends_on("zstd")
    depends_on("libfabric@1.11:", when="+fabric")
    depends_on("liburing@2.2:", when="+uring")
    depends_on("libmicrohttpd@0.9.71:", when="+serve")
    depends_on("curl@7.61:", when="+curl")
    depends_on("elfutils", when="+dw")
    depends_on("otf2@3.0:", when="+otf2")

    def cmake_args(self):
        mpi = self.spec["mpi"]
        other = "mpich" if mpi.name == "openmpi" else "openmpi"
        headers = "OFF"
        for dependency in self.spec.dependencies(other, deptype="build"):
            # A distribution keeps mpi.h elsewhere, where CMake finds it.
            has_header = os.path.isfile(join_path(dependency.prefix.include, "mpi.h"))
            headers = dependency.prefix.include if has_header else "AUTO"
        return [
            self.define("BUILD_TESTING", False),
            self.define("MPI_C_COMPILER", mpi.mpicc),
            self.define(f"CAIRN_{other.upper()}_INCLUDE", headers),
            self.define_from_variant("BUILD_SHARED_LIBS", "shared"),
            self.define("CAIRN_TRANSPARENT", self.spec.satisfies("+transparent")),
            self.define("CAIRN_WITH_FABRIC", self.spec.satisfies("+fabric")),
            self.define_from_variant("CAIRN_WITH_FORTRAN", "fortran"),
            self.define_from_variant("CAIRN_WITH_URING", "uring"),
            self.define_from_variant("CAIRN_WITH_MICROHTTPD", "serve"),
            self.define_from_variant("CAIRN_WITH_CURL", "curl"),
            self.define_from_variant("CAIRN_WITH_DW", "dw"),
            self.define_from_variant("CAIRN_WITH_OTF2", "otf2"),
        ]
