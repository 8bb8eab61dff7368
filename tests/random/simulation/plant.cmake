# Plants the bugs that the simulation must find: ARMAZEM_SOURCES becomes a copy of src/ with planted.patch applied. When the
# patch no longer fits, change the copy by hand (BUILD_FOLDER/planted/src) and renew the patch:
#   diff -r -U1 src build/planted/planted/src >tests/random/simulation/planted.patch
set(ARMAZEM_SOURCES "${CMAKE_BINARY_DIR}/planted/src")
file(REMOVE_RECURSE "${ARMAZEM_SOURCES}")
file(COPY "${CMAKE_SOURCE_DIR}/src" DESTINATION "${CMAKE_BINARY_DIR}/planted")
execute_process(
  COMMAND patch -p1 --fuzz=1 --no-backup-if-mismatch -d "${ARMAZEM_SOURCES}" -i "${CMAKE_CURRENT_LIST_DIR}/planted.patch"
  RESULT_VARIABLE patched OUTPUT_VARIABLE told ERROR_VARIABLE told)
if(NOT patched EQUAL 0)
  message(FATAL_ERROR "tests/random/simulation/planted.patch does not fit src/ any more; tests/random/simulation/plant.cmake says what to do.\n${told}")
endif()
add_compile_definitions(ARMAZEM_PLANTED_BUGS)
include_directories("${CMAKE_SOURCE_DIR}/tests/random")
