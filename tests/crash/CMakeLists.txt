armazem_test(power_loss_test
  LABEL crash
  SOURCES power_loss_test.cc redis_power_loss_test.cc ../support/unreliable_file_system.cc
  USES armazem_rocksdb armazem_rocksdb_driver armazem_resp)
