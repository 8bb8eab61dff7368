armazem_layer(redis_files
  SOURCES
    command_log.cc
    dump_format.cc
    dump_input.cc
    dump_part.cc
    dump_reader.cc
    dump_streams.cc
    dump_writer.cc
    file_input.cc
    packed_items.cc
  USES armazem_core
  PRIVATE_USES armazem_lzf)

armazem_test(redis_files_test
  LABEL unit
  SOURCES command_log_test.cc dump_reader_test.cc
  USES armazem_redis_files)
