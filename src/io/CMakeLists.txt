# The commit is asked for at build time, and the file only changes when the answer does.
find_package(Git QUIET)
add_custom_target(armazem_commit
  COMMAND "${CMAKE_COMMAND}" "-DGIT=${GIT_EXECUTABLE}" "-DSOURCE=${CMAKE_SOURCE_DIR}" "-DVERSION=${PROJECT_VERSION}" "-DCOMMIT=${ARMAZEM_COMMIT}"
          "-DINTO=${CMAKE_BINARY_DIR}/build_info.cc" -P "${CMAKE_SOURCE_DIR}/cmake/build_info.cmake"
  BYPRODUCTS "${CMAKE_BINARY_DIR}/build_info.cc" VERBATIM)

armazem_layer(io
  SOURCES
    io_handle.cc
    io_loop.cc
    log.cc
    passwords.cc
    reloadable.cc
    socket.cc
    strand.cc
    thread_pool.cc
    tls.cc
    "${CMAKE_BINARY_DIR}/build_info.cc"
  USES armazem_async Threads::Threads
  PRIVATE_USES armazem_saved_text OpenSSL::Crypto OpenSSL::SSL spdlog::spdlog)
add_dependencies(armazem_io armazem_commit)
set_source_files_properties("${CMAKE_BINARY_DIR}/build_info.cc" PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

armazem_layer(files SOURCES file.cc sorter.cc USES armazem_io)
armazem_test(sorter_test LABEL unit SOURCES sorter_test.cc USES armazem_files)

armazem_layer(saved_text SOURCES password_file.cc saved_text.cc to_utf8.cc USES armazem_core)

armazem_test(io_test
  LABEL unit
  SOURCES io_handle_test.cc io_loop_test.cc net_test.cc passwords_test.cc reloadable_test.cc strand_test.cc thread_pool_test.cc tls_test.cc
  USES armazem_io)
