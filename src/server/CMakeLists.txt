armazem_layer(server
  SOURCES clients.cc handshake.cc limit_refusals.cc listener.cc socket_queues.cc
  USES armazem_access armazem_io Boost::headers)

armazem_test(server_test
  LABEL unit
  SOURCES budget_test.cc read_buffer_test.cc
  USES armazem_server armazem_test_doubles)
