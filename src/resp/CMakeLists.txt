armazem_layer(resp
  SOURCES
    commands/call.cc
    commands/collections.cc
    commands/command.cc
    commands/hashes.cc
    commands/keys.cc
    commands/keyspace.cc
    commands/sets.cc
    commands/strings.cc
    commands/subcommands.cc
    connection.cc
    metrics.cc
    name_digest.cc
    output.cc
    permissions.cc
    planner.cc
    protocol/request_parser.cc
    protocol/words.cc
    proxy_line.cc
    run.cc
    run_recorder.cc
    runner.cc
    scripts/bit.cc
    scripts/cjson_decode.cc
    scripts/cjson_encode.cc
    scripts/cmsgpack_pack.cc
    scripts/cmsgpack_unpack.cc
    scripts/conversions.cc
    scripts/interpreter.cc
    scripts/library.cc
    scripts/pattern.cc
    scripts/redis_api.cc
    scripts/script_store.cc
    scripts/shebang.cc
    scripts/string_search.cc
    scripts/struct.cc
    scripts/usage.cc
    session/identity.cc
    session/multi.cc
    session/session.cc
    session/shares.cc
    session/spare_cursors.cc
    session_commands/connection.cc
    session_commands/scripts.cc
    session_commands/server.cc
    session_commands/transactions.cc
    store_calls.cc
  USES armazem_service armazem_server armazem_monitoring Boost::headers
  PRIVATE_USES PkgConfig::ARMAZEM_LUA OpenSSL::Crypto)

armazem_test(resp_test LABEL unit
  SOURCES
    commands/command_test.cc
    commands/options_test.cc
  USES armazem_resp)
