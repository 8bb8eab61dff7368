add_library(armazem_async INTERFACE)
target_link_libraries(armazem_async INTERFACE armazem_core)

armazem_test(async_test
  LABEL unit
  SOURCES fair_queue_test.cc task_test.cc turns_test.cc wait_test.cc
  USES armazem_async)
