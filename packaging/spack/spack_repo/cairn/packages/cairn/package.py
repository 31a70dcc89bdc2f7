# How Spack builds Cairn. docs/install.md says how to use it.
from spack.package import *

try:
    from spack_repo.builtin.build_systems.cmake import CMakePackage
except ImportError:
    pass  # before 1.0, spack.package has it


class Cairn(CMakePackage):
    """Checkpoint/restart for MPI. When a rank, a host or the whole job fails, the job resumes from
    its newest snapshot and gives the same answer."""

    license("Apache-2.0")

    version("0.2.0")

    variant("shared", default=False, description="Build a shared libcairn")
    variant(
        "transparent",
        default=True,
        description="Checkpoint unmodified programs",
        when="platform=linux target=x86_64:",
    )
    variant("fortran", default=True, description="Compile the Fortran module")
    variant("uring", default=True, description="Read ahead by io_uring")
    variant("serve", default=True, description="Build cairn serve")
    variant("curl", default=True, description="Reach a job over HTTP with --url")
    variant("dw", default=True, description="Name source lines in reports of hangs")
    variant("otf2", default=False, description="Export traces to OTF2")

    depends_on("c", type="build")
    depends_on("fortran", type="build", when="+fortran")
    depends_on("cmake@3.22:", type="build")
    depends_on("pkgconfig", type="build")

    depends_on("openmpi@4.1:5.0", type=("build", "link", "run"))
    depends_on("hdf5@1.10.5:")
    depends_on("xxhash@0.8:")
    depends_on("jansson")
    depends_on("hwloc")
    depends_on("zlib-api")
    depends_on("zstd")
    depends_on("liburing@2.2:", when="+uring")
    depends_on("libmicrohttpd@0.9.71:", when="+serve")
    depends_on("curl@7.61:", when="+curl")
    depends_on("elfutils", when="+dw")
    depends_on("otf2@3.0:", when="+otf2")

    def cmake_args(self):
        return [
            self.define("BUILD_TESTING", False),
            self.define_from_variant("BUILD_SHARED_LIBS", "shared"),
            self.define("CAIRN_TRANSPARENT", self.spec.satisfies("+transparent")),
            self.define_from_variant("CAIRN_WITH_FORTRAN", "fortran"),
            self.define_from_variant("CAIRN_WITH_URING", "uring"),
            self.define_from_variant("CAIRN_WITH_MICROHTTPD", "serve"),
            self.define_from_variant("CAIRN_WITH_CURL", "curl"),
            self.define_from_variant("CAIRN_WITH_DW", "dw"),
            self.define_from_variant("CAIRN_WITH_OTF2", "otf2"),
        ]
