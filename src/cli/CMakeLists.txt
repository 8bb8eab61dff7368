# CLI11 is the most expensive header. Its only user runs once, so it need not be fast.
armazem_layer(command SOURCES command.cc help_pages.cc USES armazem_core PRIVATE_USES armazem_io CLI11::CLI11)
target_compile_options(armazem_command PRIVATE -O1)

armazem_layer(config_file SOURCES config_file.cc USES armazem_saved_text PRIVATE_USES armazem_toml)
target_compile_options(armazem_config_file PRIVATE -O1)

# What reads and writes the formats of answers and files, and talks to no server.
armazem_layer(cli_formats
  SOURCES
    answer_formats.cc
    export_formats.cc
    flat_parts.cc
    gathered_parts.cc
    import/armazem_export.cc
    import/collection_json.cc
    import/consul.cc
    import/dump_file.cc
    import/entry_fields.cc
    import/env_file.cc
    import/etcd.cc
    import/formats.cc
    import/json_items.cc
    import/json_object.cc
    import/json_source.cc
    import/records.cc
    import/redis_answer.cc
    import/redis_dumps.cc
    import/table.cc
    import/table_layout.cc
    import/table_row.cc
    import/text_input.cc
    spool.cc
  USES armazem_http_protocol armazem_saved_text
  PRIVATE_USES armazem_redis_files Boost::json OpenSSL::Crypto ZLIB::ZLIB)

armazem_layer(cli
  SOURCES
    client.cc
    command_group.cc
    export/blocking_redis.cc
    export/redis_commands.cc
    export/redis_export.cc
    export/redis_target.cc
    files.cc
    flags.cc
    import/collection_upload.cc
    import/dry_run.cc
    import/import_command.cc
    import/redis_address.cc
    import/redis_connection.cc
    import/redis_part_reader.cc
    import/redis_source.cc
    import/redis_stream_reader.cc
    import/redis_survey.cc
    key_commands.cc
    large_value.cc
    lock_command.cc
    lock_lease.cc
    stream_commands.cc
    transfer_commands.cc
  USES armazem_cli_formats armazem_client armazem_command armazem_config_file armazem_http_protocol
  PRIVATE_USES Boost::json OpenSSL::Crypto ZLIB::ZLIB)

armazem_test(cli_test
  LABEL unit
  SOURCES client_test.cc
  USES armazem_cli)
