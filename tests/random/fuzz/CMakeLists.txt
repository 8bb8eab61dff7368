# Each fuzz_*.cc is a fuzz target. The preset `fuzz` links them with libFuzzer, and ./run.sh runs them. Every other build
# links them with replay.cc, and runs their corpora as tests.
add_library(armazem_fuzzing STATIC lua_harness.cc)
target_include_directories(armazem_fuzzing PUBLIC "${CMAKE_SOURCE_DIR}/tests" ..)
target_link_libraries(armazem_fuzzing
  PUBLIC armazem_app armazem_hiredis armazem_rabbitmq_driver Boost::json armazem_lua OpenSSL::Crypto
  PRIVATE armazem_flags)
armazem_precompiled(armazem_fuzzing)

if(NOT ARMAZEM_FUZZ)
  target_sources(armazem_fuzzing PRIVATE replay.cc)
  set_source_files_properties(replay.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)  # Most targets need no Lua.
elseif(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  target_link_options(armazem_fuzzing INTERFACE -fsanitize=fuzzer)
  # The fuzzer needs the coverage of our libraries too, not only of the targets.
  target_compile_options(armazem_flags INTERFACE -fsanitize=fuzzer-no-link)
else()
  message(FATAL_ERROR "ARMAZEM_FUZZ needs Clang; use the preset 'fuzz'")
endif()

add_custom_target(fuzz_targets)
file(GLOB sources CONFIGURE_DEPENDS fuzz_*.cc)
foreach(source IN LISTS sources)
  cmake_path(GET source STEM name)
  armazem_program(${name} SOURCES "${source}" USES armazem_fuzzing)
  add_dependencies(fuzz_targets ${name})
  # Given files, libFuzzer runs each of them once. Given none, it would fuzz without end.
  file(GLOB corpus CONFIGURE_DEPENDS "corpus/${name}/*")
  if(NOT corpus)
    message(FATAL_ERROR "${name} needs examples in tests/random/fuzz/corpus/${name}/")
  endif()
  add_test(NAME ${name}.AcceptsItsCorpus COMMAND ${name} ${corpus})
  set_tests_properties(${name}.AcceptsItsCorpus PROPERTIES LABELS corpus TIMEOUT 300)
endforeach()
