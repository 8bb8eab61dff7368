# Everything third-party, all from the distribution's packages. Each becomes one interface target, so that a layer names
# what it uses and nothing else is on its include path.
find_package(Threads REQUIRED)
find_package(Boost 1.81 CONFIG REQUIRED COMPONENTS container json)
find_package(OpenSSL REQUIRED COMPONENTS Crypto SSL)
find_package(ZLIB REQUIRED)
find_package(spdlog REQUIRED)
find_package(fmt REQUIRED)
find_package(CLI11 REQUIRED)
find_package(prometheus-cpp REQUIRED)
find_package(CURL 7.88 REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(ARMAZEM_ZSTD REQUIRED IMPORTED_TARGET libzstd)
pkg_check_modules(ARMAZEM_ISAL REQUIRED IMPORTED_TARGET libisal)  # It computes CRC-32C.
find_path(ARMAZEM_ROCKSDB_INCLUDE rocksdb/db.h REQUIRED)
find_library(ARMAZEM_ROCKSDB_LIBRARY rocksdb REQUIRED)

add_library(armazem_rocksdb_driver INTERFACE)
target_include_directories(armazem_rocksdb_driver SYSTEM INTERFACE "${ARMAZEM_ROCKSDB_INCLUDE}")
target_link_libraries(armazem_rocksdb_driver INTERFACE "${ARMAZEM_ROCKSDB_LIBRARY}")

# The dumps of Redis have strings in this compression.
find_path(ARMAZEM_LZF_INCLUDE lzf.h PATH_SUFFIXES liblzf REQUIRED)
find_library(ARMAZEM_LZF_LIBRARY lzf REQUIRED)
add_library(armazem_lzf INTERFACE)
target_include_directories(armazem_lzf SYSTEM INTERFACE "${ARMAZEM_LZF_INCLUDE}")
target_link_libraries(armazem_lzf INTERFACE "${ARMAZEM_LZF_LIBRARY}")

add_library(armazem_allocator INTERFACE)
if(NOT ARMAZEM_SANITIZE)
  find_library(ARMAZEM_JEMALLOC_LIBRARY jemalloc REQUIRED)
  target_link_libraries(armazem_allocator INTERFACE "${ARMAZEM_JEMALLOC_LIBRARY}")
endif()

if(ARMAZEM_CLUSTER_DRIVERS)
  # libpq, the client library of PostgreSQL, which CockroachDB's documentation supports too.
  find_package(PostgreSQL REQUIRED)
  add_library(armazem_libpq INTERFACE)
  target_include_directories(armazem_libpq SYSTEM INTERFACE "${PostgreSQL_INCLUDE_DIRS}")
  target_link_libraries(armazem_libpq INTERFACE "${PostgreSQL_LIBRARIES}")

  # Only its codec of the Redis protocol is used.
  find_path(ARMAZEM_HIREDIS_INCLUDE hiredis/hiredis.h REQUIRED)
  find_library(ARMAZEM_HIREDIS_LIBRARY hiredis REQUIRED)
  add_library(armazem_hiredis INTERFACE)
  target_include_directories(armazem_hiredis SYSTEM INTERFACE "${ARMAZEM_HIREDIS_INCLUDE}")
  target_link_libraries(armazem_hiredis INTERFACE "${ARMAZEM_HIREDIS_LIBRARY}")

  pkg_check_modules(ARMAZEM_RABBITMQ REQUIRED IMPORTED_TARGET librabbitmq)
  add_library(armazem_rabbitmq_driver INTERFACE)
  target_link_libraries(armazem_rabbitmq_driver INTERFACE PkgConfig::ARMAZEM_RABBITMQ)
endif()

pkg_check_modules(ARMAZEM_TOML REQUIRED IMPORTED_TARGET tomlplusplus)
add_library(armazem_toml INTERFACE)
target_link_libraries(armazem_toml INTERFACE PkgConfig::ARMAZEM_TOML)

# The build of Lua as C++: with the one as C, an error in a script would skip our destructors.
# It is linked statically, so that src/resp/scripts/string_table.cc can replace one of its functions.
pkg_check_modules(ARMAZEM_LUA REQUIRED lua5.1-c++)
find_library(ARMAZEM_LUA_ARCHIVE liblua5.1-c++.a HINTS ${ARMAZEM_LUA_LIBRARY_DIRS} REQUIRED)
set(lua_new_string _Z12luaS_newlstrP9lua_StatePKcm)
add_library(armazem_lua INTERFACE)
target_include_directories(armazem_lua SYSTEM INTERFACE ${ARMAZEM_LUA_INCLUDE_DIRS})
target_link_libraries(armazem_lua INTERFACE "${ARMAZEM_LUA_ARCHIVE}"
  "-Wl,--wrap=${lua_new_string},--undefined=__wrap_${lua_new_string}")
