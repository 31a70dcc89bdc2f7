# The compiler and the oldest glibc for recipe.yaml. In a feedstock, conda-forge's pins say this.
c_compiler: [gcc]
c_compiler_version: ["16"]
c_stdlib: [sysroot]
c_stdlib_version: ["2.28"]
