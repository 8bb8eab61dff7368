# libFuzzer targets; preset `fuzz`, and ./run.sh to run them. The preset `asan` builds them too, and runs their corpora.
if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  message(FATAL_ERROR "ARMAZEM_FUZZ needs Clang; use the preset 'fuzz'")
endif()

# Coverage in our libraries too, not only in the targets.
if(ARMAZEM_FUZZ_COVERAGE)
  target_compile_options(armazem_flags INTERFACE -fsanitize=fuzzer-no-link)
endif()

add_custom_target(fuzz_targets)

function(armazem_fuzz name)
  cmake_parse_arguments(arg "" "" "SOURCES;USES" ${ARGN})
  add_executable(${name} ${name}.cc ${arg_SOURCES})
  target_include_directories(${name} PRIVATE "${CMAKE_SOURCE_DIR}/src" "${CMAKE_SOURCE_DIR}/tests")
  target_link_libraries(${name} PRIVATE ${arg_USES} armazem_flags)
  target_link_options(${name} PRIVATE -fsanitize=fuzzer)
  add_dependencies(fuzz_targets ${name})
  # Given files, a target runs each of them once. Given none, it would fuzz without end.
  file(GLOB corpus CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name}/*")
  if(NOT corpus)
    message(FATAL_ERROR "${name} needs examples in tests/fuzz/corpus/${name}/")
  endif()
  add_test(NAME ${name}.AcceptsItsCorpus COMMAND ${name} ${corpus})
  set_tests_properties(${name}.AcceptsItsCorpus PROPERTIES LABELS corpus TIMEOUT 300)
endfunction()

armazem_fuzz(fuzz_batch_body USES armazem_http_protocol)
armazem_fuzz(fuzz_collection USES armazem_http_protocol)
armazem_fuzz(fuzz_config USES armazem_config_file)
armazem_fuzz(fuzz_import USES armazem_cli_formats)
armazem_fuzz(fuzz_key USES armazem_http_protocol)
armazem_fuzz(fuzz_list USES armazem_http)
armazem_fuzz(fuzz_message USES armazem_message_codec)
armazem_fuzz(fuzz_pages USES armazem_collections)
armazem_fuzz(fuzz_put_body USES armazem_http_protocol)
armazem_fuzz(fuzz_spellings USES armazem_http_protocol)
armazem_fuzz(fuzz_request USES armazem_http_protocol)
# The codec alone: librocksdb is not instrumented and not needed.
armazem_fuzz(fuzz_record_codec SOURCES "${CMAKE_SOURCE_DIR}/src/adapters/rocksdb/record_codec.cc" USES armazem_core)
armazem_fuzz(fuzz_receipt SOURCES "${CMAKE_SOURCE_DIR}/src/service/receipt.cc" USES armazem_core)
armazem_fuzz(fuzz_redis USES armazem_redis armazem_hiredis)
armazem_fuzz(fuzz_redis_names USES armazem_core)
# The parser alone; the rest of the layer brings Lua and the services along.
armazem_fuzz(fuzz_resp_request SOURCES "${CMAKE_SOURCE_DIR}/src/resp/protocol/request_parser.cc" USES armazem_core)
# The functions alone, on a plain Lua state.
set(lua_functions "${CMAKE_SOURCE_DIR}/src/resp/scripts")
armazem_fuzz(fuzz_lua_pattern SOURCES lua_harness.cc "${lua_functions}/pattern.cc" "${lua_functions}/string_search.cc"
  USES armazem_core PkgConfig::ARMAZEM_LUA)
armazem_fuzz(fuzz_cjson SOURCES lua_harness.cc "${lua_functions}/cjson_decode.cc" "${lua_functions}/cjson_encode.cc"
  USES armazem_core Boost::json PkgConfig::ARMAZEM_LUA)
armazem_fuzz(fuzz_cmsgpack
  SOURCES lua_harness.cc "${lua_functions}/cmsgpack_pack.cc" "${lua_functions}/cmsgpack_unpack.cc"
  USES armazem_core PkgConfig::ARMAZEM_LUA)
armazem_fuzz(fuzz_struct SOURCES lua_harness.cc "${lua_functions}/struct.cc" USES armazem_core PkgConfig::ARMAZEM_LUA)
armazem_fuzz(fuzz_fields USES armazem_http_protocol)
# The table alone; the rest of the layer brings every driver along.
armazem_fuzz(fuzz_settings
  SOURCES "${CMAKE_SOURCE_DIR}/src/app/length_metrics.cc" "${CMAKE_SOURCE_DIR}/src/app/machine_sizes.cc"
          "${CMAKE_SOURCE_DIR}/src/app/settings.cc"
  USES armazem_http armazem_resp)
armazem_fuzz(fuzz_urls USES armazem_rabbitmq armazem_rabbitmq_driver armazem_redis armazem_postgres)
