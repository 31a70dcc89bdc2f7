# cmake --install, in two components:
#   runtime      bin/cairn, libexec/cairn/JOB, share/cairn/{slurm,examples,data}, share/doc/cairn, share/man, what bash completes, a
#                shared libcairn, libexec/cairn/transparent (cairn_tool in ../CMakeLists.txt)
#   development  headers, what links libcairn, and where find_package(Cairn) and pkg-config cairn find it
# Everything is found from where the rest lies, so the folder can be moved as a whole.
include(CMakePackageConfigHelpers)
set(share ${CMAKE_INSTALL_DATADIR}/cairn)

install(TARGETS cairn_command RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT runtime)
install(TARGETS cairn_sbatch RUNTIME DESTINATION ${CMAKE_INSTALL_LIBEXECDIR}/cairn-sbatch COMPONENT runtime)
install(PROGRAMS ${PROJECT_BINARY_DIR}/libexec/cairn-sbatch/squeue DESTINATION ${CMAKE_INSTALL_LIBEXECDIR}/cairn-sbatch
        COMPONENT runtime)
set(doc ${CMAKE_INSTALL_DATADIR}/doc/cairn)
install(FILES ${PROJECT_SOURCE_DIR}/LICENSE DESTINATION ${doc} COMPONENT runtime RENAME copyright)
foreach(page README CHANGELOG ARCHITECTURE CONTRIBUTING)
  install(FILES ${PROJECT_SOURCE_DIR}/${page}.md DESTINATION ${doc} COMPONENT runtime)
endforeach()
install(DIRECTORY ${PROJECT_SOURCE_DIR}/docs DESTINATION ${doc} COMPONENT runtime REGEX "/docs/site$" EXCLUDE)
foreach(directory data slurm) # the manual links to these
  install(FILES ${PROJECT_SOURCE_DIR}/${directory}/README.md DESTINATION ${doc}/${directory} COMPONENT runtime)
endforeach()

# Pages for man(1), and what a shell completes: build/share, made by the programs themselves, which therefore have to run here.
set(jobs)
if(CAIRN_MPI AND CAIRN_JOBS)
  get_property(jobs DIRECTORY ${PROJECT_SOURCE_DIR}/jobs PROPERTY BUILDSYSTEM_TARGETS)
endif()
set(job_files)
foreach(job ${jobs})
  list(APPEND job_files $<TARGET_FILE:${job}>)
endforeach()
set(manual ${PROJECT_BINARY_DIR}/share)
set(completion ${PROJECT_SOURCE_DIR}/src/foundation/usage/completion.bash)
add_custom_command(OUTPUT ${manual}/man/man1/cairn.1 VERBATIM
  COMMAND ${CMAKE_COMMAND} -DCOMMAND=$<TARGET_FILE:cairn_command> "-DJOBS=$<JOIN:${job_files},$<SEMICOLON>>" -DENGINE=${completion}
          -DTO=${manual} -P ${CMAKE_CURRENT_SOURCE_DIR}/Manual.cmake
  DEPENDS cairn_command ${jobs} ${completion} Manual.cmake)
add_custom_target(cairn_manual ALL DEPENDS ${manual}/man/man1/cairn.1)
set_target_properties(cairn_manual PROPERTIES EXCLUDE_FROM_ALL ${CMAKE_CROSSCOMPILING})
install(DIRECTORY ${manual}/man/ DESTINATION ${CMAKE_INSTALL_MANDIR} COMPONENT runtime)
install(DIRECTORY ${manual}/bash-completion DESTINATION ${CMAKE_INSTALL_DATADIR} COMPONENT runtime)

if(PROJECT_IS_TOP_LEVEL)
  include(Packages.cmake) # cpack
endif()
if(NOT CAIRN_MPI)
  return()
endif()
install(FILES ${PROJECT_SOURCE_DIR}/packaging/python/under_cairn.py DESTINATION ${share}/python COMPONENT runtime)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/packaging/recipes DESTINATION ${share} COMPONENT runtime USE_SOURCE_PERMISSIONS)
if(CAIRN_JOBS) # installed by jobs/CMakeLists.txt
  install(DIRECTORY ${PROJECT_SOURCE_DIR}/slurm ${PROJECT_SOURCE_DIR}/jobs/examples ${PROJECT_SOURCE_DIR}/data
          DESTINATION ${share} COMPONENT runtime USE_SOURCE_PERMISSIONS)
endif()

set(package_dir ${CMAKE_INSTALL_LIBDIR}/cmake/Cairn)
install(TARGETS cairn cairnmpi EXPORT CairnTargets
        ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT development
        LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT runtime NAMELINK_COMPONENT development)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/include/cairn DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT development)
install(EXPORT CairnTargets NAMESPACE Cairn:: DESTINATION ${package_dir} COMPONENT development)

# Who links a static library links what that needs as well; a shared one knows by itself.
get_target_property(type cairn TYPE)
set(static OFF)
if(type STREQUAL "STATIC_LIBRARY")
  set(static ON)
  # CMake strips programs and shared libraries only. What is for debuggers names folders of this machine.
  install(CODE "if(CMAKE_INSTALL_DO_STRIP)
    execute_process(COMMAND \"${CMAKE_STRIP}\" --strip-debug
                    \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/${CMAKE_INSTALL_LIBDIR}/$<TARGET_FILE_NAME:cairn>\")
  endif()" COMPONENT development)
endif()
set(modules libxxhash jansson libzstd)

# What a user's build needs to choose the same MPI.
set(mpi_name ${${cairn_mpi_family}_name})
set(mpi_mark OPEN_MPI)
if(cairn_mpi_family STREQUAL mpich)
  set(mpi_mark MPICH_NUMVERSION)
endif()
set(mpi_wrappers none none none)
if(MPI_C_COMPILER MATCHES "^(.*/)mpicc([^/]*)$")
  set(mpi_wrappers mpicc mpicxx mpif90)
  list(TRANSFORM mpi_wrappers PREPEND "${CMAKE_MATCH_1}")
  list(TRANSFORM mpi_wrappers APPEND "${CMAKE_MATCH_2}")
endif()

configure_package_config_file(CairnConfig.cmake.in CairnConfig.cmake INSTALL_DESTINATION ${package_dir})
# A project that asks for an earlier release works with this one.
write_basic_package_version_file(CairnConfigVersion.cmake COMPATIBILITY SameMajorVersion)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/CairnConfig.cmake ${CMAKE_CURRENT_BINARY_DIR}/CairnConfigVersion.cmake
              CairnFortran.cmake
        DESTINATION ${package_dir} COMPONENT development)

# HDF5 and MPI need not have modules of pkg-config: -L and -l for each of their libraries.
set(pc_requires "")
set(pc_libs "")
if(static)
  list(JOIN modules " " pc_requires)
  string(PREPEND pc_requires " ")
  foreach(library ${cairn_hdf5} ${MPI_C_LIBRARIES})
    if(library MATCHES "^/")
      get_filename_component(folder ${library} DIRECTORY)
      get_filename_component(name ${library} NAME_WE)
      string(REGEX REPLACE "^lib" "" name ${name})
      if(NOT folder IN_LIST CMAKE_C_IMPLICIT_LINK_DIRECTORIES)
        string(APPEND pc_libs " -L${folder}")
      endif()
      string(APPEND pc_libs " -l${name}")
    else()
      string(REGEX REPLACE "^-l" "" library ${library})
      string(APPEND pc_libs " -l${library}")
    endif()
  endforeach()
  string(APPEND pc_libs " -lpthread -lm -ldl")
else()
  set(pc_libs " -Wl,-rpath,\${libdir}")
endif()
# The prefix is found from where cairn.pc lies.
file(RELATIVE_PATH pc_up ${CMAKE_INSTALL_FULL_LIBDIR}/pkgconfig ${CMAKE_INSTALL_PREFIX})
configure_file(cairn.pc.in cairn.pc @ONLY)
configure_file(cairnmpi.pc.in cairnmpi.pc @ONLY)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/cairn.pc ${CMAKE_CURRENT_BINARY_DIR}/cairnmpi.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT development)
# The module has flags of its own. A program that includes cairn/cairn.f90 compiles another module of the same name,
# which the installed one would hide: gfortran searches -I before -J.
if(PROJECT_IS_TOP_LEVEL AND TARGET cairn_fortran)
  configure_file(cairn-fortran.pc.in cairn-fortran.pc @ONLY)
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/cairn-fortran.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig
          COMPONENT development)
endif()
