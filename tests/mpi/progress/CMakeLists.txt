# The generator of programs (progress.h): as it is, and with safe points for libcairnmpi.
file(GLOB parts CONFIGURE_DEPENDS *.c)
list(FILTER parts EXCLUDE REGEX "/main[.]c$")
add_library(progress_parts OBJECT ${parts})
target_link_libraries(progress_parts PRIVATE cairn_flags MPI::MPI_C)

add_executable(plain_progress main.c $<TARGET_OBJECTS:progress_parts>)
target_link_libraries(plain_progress PRIVATE cairn_flags MPI::MPI_C Threads::Threads)
add_executable(layer_progress main.c $<TARGET_OBJECTS:progress_parts>)
target_compile_definitions(layer_progress PRIVATE SAFE_POINTS)
target_link_libraries(layer_progress PRIVATE cairn_flags cairnmpi Threads::Threads)
set_target_properties(plain_progress layer_progress PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
