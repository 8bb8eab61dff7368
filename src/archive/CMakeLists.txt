armazem_layer(archive
  SOURCES
    archiver.cc
    auditor.cc
    chain_reader.cc
    claim.cc
    inventory.cc
    marks.cc
    note.cc
    object.cc
    outbox.cc
    ownership.cc
    packer.cc
    pruner.cc
    publish.cc
    restore.cc
    search.cc
    sender.cc
    start_notes.cc
    takeover.cc
    verification.cc
  USES armazem_ports armazem_io
  PRIVATE_USES OpenSSL::Crypto PkgConfig::ARMAZEM_ZSTD)

armazem_test(archive_test
  LABEL unit
  SOURCES ../adapters/bucket/s3_options_test.cc chain_test.cc ownership_test.cc start_notes_test.cc
  USES armazem_archive armazem_bucket)
