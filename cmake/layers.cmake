# armazem_layer(NAME SOURCES … USES …): one static library per folder of src/. USES are the arrows of docs/internals/architecture.md:
# what is not named there is not linked, and its libraries are not on the include path.
function(armazem_layer name)
  cmake_parse_arguments(arg "" "" "SOURCES;USES;PRIVATE_USES" ${ARGN})
  add_library(armazem_${name} STATIC ${arg_SOURCES})
  target_include_directories(armazem_${name} PUBLIC "${ARMAZEM_SOURCES}")
  target_link_libraries(armazem_${name} PUBLIC ${arg_USES} PRIVATE armazem_flags ${arg_PRIVATE_USES})
  armazem_precompiled(armazem_${name})
  if(armazem_${name} IN_LIST hot_layers)
    target_compile_options(armazem_${name} PRIVATE $<$<CONFIG:Release>:-O2>)
  endif()
endfunction()

# armazem_program(NAME SOURCES … USES …): what tests and benchmarks run beside the server.
function(armazem_program name)
  cmake_parse_arguments(arg "" "" "SOURCES;USES" ${ARGN})
  add_executable(${name} ${arg_SOURCES})
  target_include_directories(${name} PRIVATE "${ARMAZEM_SOURCES}" "${CMAKE_SOURCE_DIR}/tests")
  target_link_libraries(${name} PRIVATE ${arg_USES} armazem_flags)
  armazem_precompiled(${name})
endfunction()

# Their own code is run once and has no need to be fast; what they test is compiled as users get it.
set(test_options ${ARMAZEM_TEST_OPTIMIZATION})

if(ARMAZEM_TESTS)
  find_package(GTest REQUIRED)
  include(GoogleTest)
endif()

# armazem_compile_as_test(TARGET LIBRARY…)
function(armazem_compile_as_test name)
  target_include_directories(${name} PRIVATE "${ARMAZEM_SOURCES}" "${CMAKE_SOURCE_DIR}/tests")
  target_link_libraries(${name} PRIVATE ${ARGN} armazem_flags armazem_source_tree GTest::gtest GTest::gmock)
  target_compile_options(${name} PRIVATE ${test_options})
  armazem_precompiled_test(${name})
endfunction()

# armazem_test_cases(NAME SOURCES … USES …): cases that are compiled once for all test programs that use NAME.
function(armazem_test_cases name)
  cmake_parse_arguments(arg "" "" "SOURCES;USES" ${ARGN})
  add_library(${name} OBJECT ${arg_SOURCES})
  armazem_compile_as_test(${name} ${arg_USES})
endfunction()

add_custom_target(unit_tests)  # the programs with the label unit

# armazem_test(NAME LABEL … SOURCES … USES …): a GoogleTest program; every case is one ctest entry.
function(armazem_test name)
  if(NOT ARMAZEM_TESTS)
    return()
  endif()
  cmake_parse_arguments(arg "" "LABEL" "SOURCES;USES" ${ARGN})
  add_executable(${name} ${arg_SOURCES})
  armazem_compile_as_test(${name} ${arg_USES} GTest::gtest_main)
  if(arg_LABEL STREQUAL "unit")
    add_dependencies(unit_tests ${name})
  endif()
  # The limit only ends a test that hangs. Random histories compute for minutes, and share the cores with other tests.
  set(seconds 300)
  if(arg_LABEL MATCHES "^(property|crash)$")
    set(seconds 1800)
  endif()
  gtest_discover_tests(${name} TEST_PREFIX "${name}." PROPERTIES LABELS "${arg_LABEL}" TIMEOUT ${seconds} DISCOVERY_TIMEOUT 60)
endfunction()
