# The MPI programs that `cairn check` launches; src/CMakeLists.txt includes this file. They are built
# in libexec/check, and installed in a directory below the jobs.
cairn_module(command/probe MPI WITHOUT trial USES ${jansson})
target_compile_definitions(cairn_command_probe PRIVATE CAIRN_HAVE_TRANSPARENT=$<BOOL:${CAIRN_TRANSPARENT}>)

function(cairn_check_program name source library)
  string(REPLACE - _ target ${name}_program)
  add_executable(${target} EXCLUDE_FROM_ALL ${source})
  target_link_libraries(${target} PRIVATE ${library} cairn_flags MPI::MPI_C m)
  target_link_options(${target} PRIVATE LINKER:--as-needed)
  set_target_properties(${target} PROPERTIES OUTPUT_NAME ${name}
                        RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/libexec/check)
  add_dependencies(cairn_check_programs ${target})
  if(CAIRN_INSTALL)
    install(TARGETS ${target} DESTINATION ${CMAKE_INSTALL_LIBEXECDIR}/cairn/check COMPONENT runtime)
  endif()
  if(CAIRN_INSTALL OR PROJECT_IS_TOP_LEVEL)
    set_target_properties(${target} PROPERTIES EXCLUDE_FROM_ALL OFF)
  endif()
endfunction()

add_custom_target(cairn_check_programs)
cairn_check_program(cairn-probe $<TARGET_OBJECTS:cairn_command_probe> cairn_serial)
cairn_check_program(cairn-trial command/probe/trial/trial.c cairn_inside)
target_compile_definitions(cairn_trial_program PRIVATE TRIAL_NAMED)
if(CAIRN_TRANSPARENT)
  cairn_check_program(cairn-trial-plain command/probe/trial/trial.c cairn_serial)
  target_sources(cairn_trial_plain_program PRIVATE command/probe/trial/findings.c)
endif()
