armazem_layer(server
  SOURCES clients.cc closed_clients.cc handshake.cc limit_refusals.cc listener.cc memory_budget.cc memory_wait.cc
  USES armazem_access armazem_io Boost::headers)

armazem_test(server_test
  LABEL unit
  SOURCES budget_test.cc closed_clients_test.cc memory_budget_test.cc memory_schedule_test.cc read_buffer_test.cc
  USES armazem_server armazem_test_doubles)
