# CLI11 is the most expensive header. Its only user runs once, so it need not be fast.
armazem_layer(command SOURCES command.cc help_pages.cc USES armazem_core PRIVATE_USES armazem_io CLI11::CLI11)
target_compile_options(armazem_command PRIVATE -O1)

armazem_layer(config_file SOURCES config_file.cc USES armazem_saved_text PRIVATE_USES PkgConfig::ARMAZEM_TOML)
target_compile_options(armazem_config_file PRIVATE -O1)

armazem_layer(cli
  SOURCES
    answer_formats.cc
    client.cc
    files.cc
    flags.cc
    key_commands.cc
    stream_commands.cc
    transfer_commands.cc
  USES armazem_command armazem_config_file armazem_http_protocol
  PRIVATE_USES Boost::json ZLIB::ZLIB)

armazem_test(cli_test
  LABEL unit
  SOURCES client_test.cc
  USES armazem_cli)
