armazem_layer(admission
  SOURCES closed_clients.cc container.cc gate.cc memory_pool.cc permit.cc requester.cc
  USES armazem_server)

armazem_test(admission_test
  LABEL unit
  SOURCES closed_clients_test.cc container_test.cc memory_model_test.cc memory_pool_test.cc requester_test.cc
  USES armazem_admission armazem_test_doubles)
