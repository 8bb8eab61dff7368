# Headers that most sources include are parsed once, for all targets: a build takes half the time. Only those of the
# standard library and of third parties, so that no change of ours builds everything again. Each source still includes
# what it uses: clang-tidy reads them without.
set(precompiled_headers
  <algorithm> <array> <atomic> <charconv> <chrono> <coroutine> <cstdint> <cstring> <deque> <functional> <map> <memory>
  <mutex> <optional> <random> <span> <sstream> <string> <string_view> <thread> <unordered_map> <utility> <variant> <vector>
  <condition_variable> <expected> <filesystem> <format> <fstream> <set> <unordered_set> <boost/container/small_vector.hpp>)

# Clang's precompiled headers contain the path of their build folder, so ccache could not use them in another one.
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang" OR CMAKE_DISABLE_PRECOMPILE_HEADERS)
  function(armazem_precompiled target)
  endfunction()
  function(armazem_precompiled_test target)
  endfunction()
  return()
endif()

# GCC takes them only at the level of optimisation that made them. So one layer makes them for each level.
function(armazem_precompiled target)
  set(maker armazem_algorithms)
  if(target IN_LIST hot_layers)
    set(maker armazem_core)
  endif()
  if(target STREQUAL maker)
    target_precompile_headers(${target} PRIVATE ${precompiled_headers})
  else()
    target_precompile_headers(${target} REUSE_FROM ${maker})
  endif()
endfunction()

# The same with GoogleTest, made by a target that does nothing else.
function(armazem_precompiled_test target)
  if(NOT TARGET armazem_test_headers)
    file(CONFIGURE OUTPUT "${CMAKE_BINARY_DIR}/test_headers.cc" CONTENT "")
    add_library(armazem_test_headers OBJECT "${CMAKE_BINARY_DIR}/test_headers.cc")
    target_link_libraries(armazem_test_headers PRIVATE armazem_core armazem_flags GTest::gtest GTest::gmock)
    target_compile_options(armazem_test_headers PRIVATE ${test_options})
    target_precompile_headers(armazem_test_headers PRIVATE ${precompiled_headers} <gmock/gmock.h> <gtest/gtest.h>)
  endif()
  target_precompile_headers(${target} REUSE_FROM armazem_test_headers)
endfunction()
