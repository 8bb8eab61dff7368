armazem_layer(async
  SOURCES event.cc scope.cc
  USES armazem_core)

armazem_test(async_test
  LABEL unit
  SOURCES fair_queue_test.cc task_test.cc turns_test.cc wait_test.cc
  USES armazem_async)
