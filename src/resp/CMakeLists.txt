armazem_layer(resp
  SOURCES
    commands/call.cc
    commands/collections.cc
    commands/command.cc
    commands/connection.cc
    commands/hashes.cc
    commands/keys.cc
    commands/keyspace.cc
    commands/scripts.cc
    commands/server.cc
    commands/sets.cc
    commands/strings.cc
    commands/subcommands.cc
    commands/transactions.cc
    protocol/request_parser.cc
    protocol/words.cc
    errands.cc
    metrics.cc
    connection.cc
    permissions.cc
    planner.cc
    run.cc
    runner.cc
    scripts/bit.cc
    scripts/cjson_decode.cc
    scripts/cjson_encode.cc
    scripts/conversions.cc
    scripts/interpreter.cc
    scripts/library.cc
    scripts/pattern.cc
    scripts/redis_api.cc
    scripts/script_store.cc
    scripts/shebang.cc
    scripts/string_search.cc
    session.cc
    spare_cursors.cc
  USES armazem_service armazem_server armazem_monitoring Boost::headers
  PRIVATE_USES PkgConfig::ARMAZEM_LUA OpenSSL::Crypto)

armazem_test(resp_test LABEL unit
  SOURCES
    commands/command_test.cc
    commands/options_test.cc
  USES armazem_resp)
