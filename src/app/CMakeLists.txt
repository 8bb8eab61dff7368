armazem_layer(app
  SOURCES ../cli/server_commands.cc budgets.cc command_line.cc credentials.cc doctor.cc doctor_report.cc environment.cc housekeeping.cc node.cc
          program.cc settings.cc clock_check.cc ticker.cc tiers.cc worker_node.cc
  USES armazem_http armazem_resp armazem_worker armazem_cli armazem_rocksdb armazem_postgres armazem_redis armazem_rabbitmq armazem_memory armazem_io)

add_executable(armazem main.cc)
target_link_libraries(armazem PRIVATE armazem_app armazem_flags)
armazem_precompiled(armazem)

armazem_test(app_test
  LABEL unit
  SOURCES ../cli/server_commands_test.cc settings_test.cc
  USES armazem_app armazem_test_doubles)
