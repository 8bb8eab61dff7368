# What needs no server: the parsers and formats, which clients use too.
armazem_layer(http_protocol
  SOURCES
    handlers/collection_json.cc
    handlers/json_body.cc
    handlers/stream_json.cc
    handlers/value_text.cc
    protocol/charsets.cc
    protocol/digests.cc
    protocol/field_values.cc
    protocol/problem.cc
    protocol/request_parser.cc
    protocol/spellings.cc
  USES armazem_access armazem_io
  PRIVATE_USES armazem_collections armazem_saved_text Boost::json OpenSSL::Crypto)

armazem_layer(http
  SOURCES
    handlers/admin.cc
    handlers/atomic_batch.cc
    handlers/batch.cc
    handlers/batch_results.cc
    handlers/collection_parts.cc
    handlers/collection_query.cc
    handlers/collections.cc
    handlers/gzip.cc
    handlers/list.cc
    handlers/list_query.cc
    handlers/queues.cc
    handlers/search.cc
    handlers/store.cc
    handlers/upload.cc
    handlers/watch.cc
    server/access.cc
    server/admission.cc
    server/api.cc
    server/connection.cc
    server/connection_close.cc
    server/metrics.cc
    server/no_room.cc
    server/refusals.cc
    server/routes.cc
    server/server.cc
  USES armazem_admission armazem_http_protocol armazem_monitoring armazem_server armazem_service
  PRIVATE_USES Boost::headers armazem_algorithms armazem_assets ZLIB::ZLIB
)

armazem_test(http_protocol_test
  LABEL unit
  SOURCES
    handlers/batch_body_test.cc
    protocol/chunked_body_test.cc
    handlers/entry_json_test.cc
    protocol/field_values_test.cc
    protocol/head_scan_test.cc
    protocol/message_test.cc
    protocol/percent_test.cc
    protocol/problem_test.cc
    handlers/put_body_test.cc
    protocol/request_parser_test.cc
    protocol/spellings_test.cc
  USES armazem_http_protocol Boost::json)

armazem_test(http_server_test
  LABEL unit
  SOURCES
    server/access_test.cc
    handlers/admin_test.cc
    handlers/batch_test.cc
    handlers/list_test.cc
    server/metrics_test.cc
    server/router_test.cc
    server/routes_test.cc
    handlers/store_test.cc
    handlers/watch_test.cc
  USES armazem_http armazem_test_doubles)
