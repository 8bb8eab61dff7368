# The package and the image are optimised at link time, with the profile in profile.tar.xz (docs/design/program.md).
# ARMAZEM_PROFILE=use builds them. ARMAZEM_PROFILE=generate builds the program with which scripts/profile.sh records it.
if(NOT ARMAZEM_PROFILE)
  return()
endif()
if(NOT ARMAZEM_PROFILE MATCHES "^(use|generate)$")
  message(FATAL_ERROR "ARMAZEM_PROFILE is '${ARMAZEM_PROFILE}'. Use 'use' or 'generate', or leave it empty.")
endif()
if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  message(FATAL_ERROR "ARMAZEM_PROFILE needs GCC, but the compiler is ${CMAKE_CXX_COMPILER_ID}.")
endif()

# GCC finds the counts of a local function by the path of its file. So no path may contain the place of the checkout:
# unity files include relative paths, and with_profile.sh rewrites those on the command line.
set(CMAKE_UNITY_BUILD_RELOCATABLE ON)

set(profile_archive "${CMAKE_SOURCE_DIR}/cmake/profile.tar.xz")
set(profile_digest none)

if(ARMAZEM_PROFILE STREQUAL "generate")
  add_compile_options(-fprofile-generate -fprofile-update=atomic)
  add_link_options(-fprofile-generate)
  # These passes run after the counters are placed. Without them the profile is the same, and the build is shorter.
  add_compile_options(--param=inline-unit-growth=0 --param=large-unit-insns=0 -fno-code-hoisting -fno-crossjumping -fno-gcse
    -fno-ipa-icf -fno-peephole2 -fno-rerun-cse-after-loop -fno-schedule-insns2 -fno-tree-dominator-opts -fno-tree-pre
    -fno-tree-tail-merge -fno-tree-vectorize)
else()
  file(REMOVE_RECURSE "${CMAKE_BINARY_DIR}/profile")
  file(MAKE_DIRECTORY "${CMAKE_BINARY_DIR}/profile")
  file(GLOB archives CONFIGURE_DEPENDS "${profile_archive}")
  if(archives)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${profile_archive}")
    file(SHA256 "${profile_archive}" profile_digest)
    execute_process(COMMAND "${CMAKE_COMMAND}" -E tar xf "${profile_archive}"
      WORKING_DIRECTORY "${CMAKE_BINARY_DIR}/profile" RESULT_VARIABLE failed)
    if(failed)
      file(REMOVE_RECURSE "${CMAKE_BINARY_DIR}/profile")  # The last file may be incomplete.
    endif()
  endif()

  # Without -fprofile-partial-training, GCC would optimise for size all that the training has not run. It would also
  # unroll and peel the loops of that code, which only lengthens the build.
  add_compile_options(-flto -fprofile-use -fprofile-correction -fprofile-partial-training -fno-unroll-loops -fno-peel-loops
    -Wno-error=coverage-mismatch)
  # Code that the training has run only rarely is not optimised for size either.
  add_link_options(--param=hot-bb-count-ws-permille=1000)
  # As with mold, the path to the C++ library must not override LD_LIBRARY_PATH.
  add_link_options(-Wl,--enable-new-dtags)
  # The functions that GCC creates while it links must be hardened, too.
  add_link_options("$<FILTER:$<TARGET_PROPERTY:armazem_flags,INTERFACE_COMPILE_OPTIONS>,INCLUDE,^-f>")

  # The link generates all code, and ccache does not keep that. GCC's own cache does, if its path has no spaces.
  set(link_cache link-cache)
  if(DEFINED ENV{ARMAZEM_LINK_CACHE})
    set(link_cache "$ENV{ARMAZEM_LINK_CACHE}")
  endif()
  set(CMAKE_CXX_LINKER_LAUNCHER bash "${CMAKE_CURRENT_LIST_DIR}/cached_link.sh" "${link_cache}/${gcc_version}")

  # Only with this compiler's plugin can ar list the symbols of such objects.
  ask_gcc(archiver -print-prog-name=ar)
  ask_gcc(plugin -print-prog-name=liblto_plugin.so)
  if(NOT IS_ABSOLUTE "${plugin}")
    ask_gcc(plugin -print-file-name=liblto_plugin.so)
  endif()
  set(CMAKE_CXX_ARCHIVE_CREATE "\"${archiver}\" qcs --plugin \"${plugin}\" <TARGET> <OBJECTS>")
  set(CMAKE_CXX_ARCHIVE_FINISH "")

  add_custom_target(profile_report ALL
    COMMAND "${CMAKE_COMMAND}" "-DREQUIRED=${ARMAZEM_REQUIRE_PROFILE}" -P "${CMAKE_CURRENT_LIST_DIR}/profile_report.cmake"
    COMMENT "Checking the profile" VERBATIM)
  add_dependencies(profile_report armazem)
endif()

# The digest only changes the command, so that a new profile compiles everything again.
file(RELATIVE_PATH way_to_sources "${CMAKE_BINARY_DIR}" "${CMAKE_SOURCE_DIR}")
string(REGEX REPLACE "/$" "" way_to_sources "${way_to_sources}")
list(PREPEND CMAKE_CXX_COMPILER_LAUNCHER "${CMAKE_COMMAND}" -E env "PROFILE_DIGEST=${profile_digest}"
  bash "${CMAKE_CURRENT_LIST_DIR}/with_profile.sh" ${ARMAZEM_PROFILE} "${CMAKE_BINARY_DIR}" "${CMAKE_SOURCE_DIR}" "${way_to_sources}")
