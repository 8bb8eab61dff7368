cmake_minimum_required(VERSION 4.4)
project(armazem VERSION 0.7.0 LANGUAGES C CXX ASM
        DESCRIPTION "A durable key-value store with a REST API, from one binary to a cluster")

option(ARMAZEM_CLUSTER_DRIVERS "Build with libpq, hiredis and rabbitmq-c, which only a cluster needs" ON)
option(ARMAZEM_TESTS "Build the tests" ON)
option(ARMAZEM_BENCH "Build the benchmark programs" ON)
option(ARMAZEM_FUZZ "Link the fuzz targets with libFuzzer (Clang only)" OFF)
option(ARMAZEM_SWAGGER_UI "Embed Swagger UI, fetched from npm at build time" ON)
option(ARMAZEM_WERROR "Treat warnings as errors" OFF)
option(ARMAZEM_PLANTED_BUGS "Build the simulation with bugs that it must find" OFF)
option(ARMAZEM_UNITY "Compile several files of a folder together: half the processor time" ON)
option(ARMAZEM_QUICK_BUILD "With GCC, leave out the optimisations that take longest to compile" ON)
option(ARMAZEM_REQUIRE_PROFILE "Fail if the profile no longer fits the sources" OFF)
set(ARMAZEM_PROFILE "" CACHE STRING "use: optimise at link time, with the profile; generate: record one")
set(ARMAZEM_COMMIT "" CACHE STRING "Commit that --version shows; empty: asked of git")
set(ARMAZEM_TEST_OPTIMIZATION "-Og;-foptimize-sibling-calls" CACHE STRING "How the code of the tests themselves is compiled")
set(ARMAZEM_SANITIZE "" CACHE STRING "Sanitizers, e.g. address,undefined or thread")

if(NOT ARMAZEM_CLUSTER_DRIVERS)
  message(STATUS "Without the cluster's drivers: one server only. Tests, benchmarks and fuzz targets need the drivers")
  set(ARMAZEM_TESTS OFF)
  set(ARMAZEM_BENCH OFF)
  set(ARMAZEM_FUZZ OFF)
endif()

list(APPEND CMAKE_MODULE_PATH "${CMAKE_SOURCE_DIR}/cmake")
include(cxx_library)   # GCC 16, and its C++ library beside the program
include(toolchain)     # ccache, linker, language standard, output folders
include(hardening)     # target armazem_flags: warnings, hardening or sanitizers
include(profile)       # link-time optimisation with a profile, for the package and the image
include(dependencies)  # everything third-party, in one place
include(precompiled)   # headers that are parsed once
include(layers)        # armazem_layer(), armazem_program(), armazem_test()

include(web/assets.cmake)  # target armazem_assets

set(ARMAZEM_SOURCES "${CMAKE_SOURCE_DIR}/src")
if(ARMAZEM_PLANTED_BUGS)
  include(tests/random/simulation/plant.cmake)  # changes ARMAZEM_SOURCES
endif()

enable_testing()
add_subdirectory("${ARMAZEM_SOURCES}" src)
if(ARMAZEM_PROFILE STREQUAL "use")
  # Otherwise each commit would change the code that the link generates, and miss its cache.
  set_source_files_properties("${CMAKE_BINARY_DIR}/build_info.cc" TARGET_DIRECTORY armazem_io
    PROPERTIES COMPILE_OPTIONS -fno-lto SKIP_PRECOMPILE_HEADERS ON)
endif()
add_subdirectory(bench/load)
if(ARMAZEM_TESTS)
  add_subdirectory(tests)
endif()
if(ARMAZEM_TESTS OR ARMAZEM_FUZZ)
  add_subdirectory(tests/random/fuzz)
endif()
if(ARMAZEM_BENCH)
  add_subdirectory(bench)
endif()

include(install)
