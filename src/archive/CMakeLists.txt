armazem_layer(archive
  SOURCES
    archiver.cc
    chain_reader.cc
    object.cc
    outbox.cc
    packer.cc
    pruner.cc
    restore.cc
    search.cc
    sender.cc
    verification.cc
  USES armazem_ports armazem_io
  PRIVATE_USES OpenSSL::Crypto PkgConfig::ARMAZEM_ZSTD)

armazem_test(archive_test
  LABEL unit
  SOURCES ../adapters/bucket/s3_options_test.cc chain_test.cc
  USES armazem_archive armazem_bucket)
