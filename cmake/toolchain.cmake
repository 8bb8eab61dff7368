set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_CXX_FLAGS_RELEASE "-O2 -DNDEBUG")
if(ARMAZEM_QUICK_BUILD AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # The parts of -O2 that make this program faster. The others take a fifth of a build.
  set(CMAKE_CXX_FLAGS_RELEASE "-O1 -finline-small-functions -fipa-sra -foptimize-sibling-calls -DNDEBUG")
endif()
# A job spends its time in these, so a quick build saves nothing on them. They get all of -O2.
set(hot_layers armazem_core armazem_collections armazem_files armazem_redis_files armazem_resp armazem_rocksdb)
# Most of the time goes into headers, which the files of a batch share. Names at namespace scope must be unique in a folder.
set(CMAKE_UNITY_BUILD ${ARMAZEM_UNITY})
set(CMAKE_UNITY_BUILD_BATCH_SIZE 16)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/bin")

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release CACHE STRING "" FORCE)
endif()

find_program(ARMAZEM_CCACHE ccache)
if(ARMAZEM_CCACHE)
  # Precompiled headers and ccache agree only when ccache is told that their time stamps do not matter.
  set(ccache_settings "CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime")
  # No result depends on the place of the checkout, so a new folder finds them all.
  list(APPEND ccache_settings "CCACHE_BASEDIR=${CMAKE_SOURCE_DIR}" CCACHE_NOHASHDIR=1)
  # Nor does it depend on when the compiler was installed, so the image and a new machine find them, too.
  list(APPEND ccache_settings "CCACHE_COMPILERCHECK=%compiler% -v")
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # ccache does not recognise GCC behind a script, and would then make the precompiled headers anew in each folder.
    list(APPEND ccache_settings CCACHE_COMPILERTYPE=gcc)
  endif()
  add_compile_options("-fmacro-prefix-map=${CMAKE_SOURCE_DIR}/=")
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env ${ccache_settings} "${ARMAZEM_CCACHE}")
endif()
set(strict 0)
if(ARMAZEM_WERROR)
  set(strict 1)
endif()
list(PREPEND CMAKE_CXX_COMPILER_LAUNCHER sh "${CMAKE_CURRENT_LIST_DIR}/compile.sh" ${strict})

find_program(ARMAZEM_MOLD mold)
# Link-time optimisation uses the compiler's own linker, so that its result does not depend on whether mold is installed.
if(ARMAZEM_MOLD AND NOT ARMAZEM_PROFILE STREQUAL "use")
  # Debian 13's mold cannot read the linker script with which GCC adds libatomic, and no program here needs that.
  add_link_options(-fuse-ld=mold $<$<CXX_COMPILER_ID:GNU>:-fno-link-libatomic>)
endif()
