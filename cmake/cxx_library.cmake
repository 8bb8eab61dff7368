# The program needs libstdc++ and libgcc of GCC 16, which are newer than Debian's. So they are installed in lib/armazem.
#
# They must be the shared ones. Debian's libraries then use them, too, and exceptions can pass between these and the
# program. With -static-libstdc++ -static-libgcc, an exception from toml++ aborts the program.
set(gcc "${CMAKE_CXX_COMPILER}")
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  set(gcc g++)  # Clang serves clang-tidy and the fuzzers, with the library of this compiler.
endif()

function(ask_gcc answer option)
  execute_process(COMMAND "${gcc}" ${option} OUTPUT_VARIABLE said OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  set(${answer} "${said}" PARENT_SCOPE)
endfunction()

ask_gcc(gcc_version -dumpfullversion)
if(gcc_version VERSION_LESS 16)
  message(FATAL_ERROR "Armazém needs GCC 16, but ${gcc} is ${gcc_version}. scripts/toolchain.sh installs it. "
                      "Then delete ${CMAKE_BINARY_DIR}, which remembers the old compiler.")
endif()

if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  ask_gcc(libgcc -print-libgcc-file-name)
  cmake_path(GET libgcc PARENT_PATH gcc_folder)
  cmake_path(NORMAL_PATH gcc_folder)
  add_compile_options("$<$<COMPILE_LANGUAGE:CXX>:--gcc-install-dir=${gcc_folder}>")
  add_link_options("--gcc-install-dir=${gcc_folder}")
endif()

set(cxx_library_folder lib/armazem/gcc)  # One level higher, CPack would take them for libraries of the system.
set(CMAKE_INSTALL_RPATH "$ORIGIN/../${cxx_library_folder}")
# Otherwise CMake pads the path with empty entries, and the loader would search the current directory.
set(CMAKE_BUILD_WITH_INSTALL_RPATH ON)
set(copies "${CMAKE_BINARY_DIR}/${cxx_library_folder}")
file(MAKE_DIRECTORY "${copies}")
foreach(name IN ITEMS libstdc++.so.6 libgcc_s.so.1)
  ask_gcc(library -print-file-name=${name})
  # A running program may have the last copy mapped, so that must not be overwritten.
  execute_process(COMMAND "${CMAKE_STRIP}" --strip-unneeded -o "${CMAKE_BINARY_DIR}/${name}" "${library}" COMMAND_ERROR_IS_FATAL ANY)
  file(RENAME "${CMAKE_BINARY_DIR}/${name}" "${copies}/${name}")
  list(APPEND cxx_libraries "${copies}/${name}")
endforeach()
