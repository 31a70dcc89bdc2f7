# Puts a prefix before global symbols of an object file or an archive, in place.
#
# cmake -DFILE=path -DNM=nm -DOBJCOPY=objcopy -DKIND=defined|undefined -DPREFIX=text
#       [-DONLY=regex] [-DEXCEPT=regex] -P PrefixSymbols.cmake
execute_process(COMMAND ${NM} -P -g --${KIND}-only ${FILE} OUTPUT_VARIABLE symbols COMMAND_ERROR_IS_FATAL ANY)
string(REGEX MATCHALL "[^\n]+" symbols "${symbols}")
list(FILTER symbols INCLUDE REGEX "^[^ ]+ [A-Za-z]( |$)") # the other lines name the members of an archive
if(ONLY)
  list(FILTER symbols INCLUDE REGEX "${ONLY}")
endif()
if(EXCEPT)
  list(FILTER symbols EXCLUDE REGEX "${EXCEPT}")
endif()
list(TRANSFORM symbols REPLACE "^([^ ]+) .*$" "\\1 ${PREFIX}\\1")
list(REMOVE_DUPLICATES symbols)
list(JOIN symbols "\n" renames)
file(WRITE ${FILE}.names "${renames}\n")
execute_process(COMMAND ${OBJCOPY} --redefine-syms=${FILE}.names ${FILE} COMMAND_ERROR_IS_FATAL ANY)
