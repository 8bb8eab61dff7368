armazem_layer(redis
  SOURCES
    cluster.cc
    entry.cc
    examination.cc
    link.cc
    redis_cache.cc
    server_info.cc
  USES armazem_ports armazem_io
  PRIVATE_USES armazem_hiredis OpenSSL::Crypto)

armazem_test(redis_test
  LABEL unit
  SOURCES cluster_test.cc entry_test.cc link_test.cc redis_url_test.cc
  USES armazem_redis armazem_hiredis)
