armazem_test(power_loss_test
  LABEL crash
  SOURCES checkpoint_power_loss_test.cc commit_pipeline_test.cc power_loss_test.cc redis_power_loss_test.cc
          ../../support/unreliable_file_system.cc
  USES armazem_rocksdb armazem_rocksdb_driver armazem_resp)

add_library(failing_allocation MODULE failing_allocation.cc)
set_target_properties(failing_allocation PROPERTIES LIBRARY_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/bin")
