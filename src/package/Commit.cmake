# cmake -DSOURCE=TREE -DTO=FILE -P Commit.cmake
# writes the C file that defines cairn_source_commit (foundation/base/build.h). Every build runs
# this. The file is touched only if its text changes, so that nothing is linked again for no reason.
set(archived "$Format:%H$") # git archive puts the commit here (.gitattributes)

# Only the tree's own repository is asked: not one around it, nor one that the environment names.
function(ask_git result)
  unset(ENV{GIT_INDEX_FILE})
  execute_process(COMMAND git --no-optional-locks --git-dir=.git --work-tree=. ${ARGN} WORKING_DIRECTORY ${SOURCE}
                  OUTPUT_VARIABLE text RESULT_VARIABLE status ERROR_QUIET)
  if(NOT status EQUAL 0)
    set(text failed)
  endif()
  set(${result} "${text}" PARENT_SCOPE)
endfunction()

set(found "${archived}")
set(changes "")
if(NOT archived MATCHES "^[0-9a-f]+$" AND EXISTS ${SOURCE}/.git)
  ask_git(found rev-parse --verify HEAD)
  # What programs are made of. A new file counts, since modules take all files of their directories.
  ask_git(changes status --porcelain --untracked-files=normal -- CMakeLists.txt include jobs slurm src)
endif()

set(commit unknown)
if(found MATCHES "^[0-9a-f]+\n?$")
  string(SUBSTRING ${found} 0 12 commit)
  if(NOT changes STREQUAL "")
    string(APPEND commit -dirty)
  endif()
endif()
file(CONFIGURE OUTPUT ${TO} CONTENT "const char cairn_source_commit[] = \"${commit}\";\n")
