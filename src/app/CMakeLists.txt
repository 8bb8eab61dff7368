armazem_layer(app
  SOURCES archive_checks.cc archiving.cc outbox_folder.cc restore_command.cc restore_point.cc restoring.cc
          ../cli/server_commands.cc budgets.cc command_line.cc credentials.cc data_limit.cc doctor.cc doctor_report.cc drivers.cc
          environment.cc housekeeping.cc node.cc program.cc settings.cc clock_check.cc ticker.cc tiers.cc worker_node.cc
          allocator.cc cgroup_limits.cc process_files.cc
          failover_checks.cc length_metrics.cc machine_sizes.cc redundancy.cc redundancy_watch.cc
          open_ports.cc redis_server.cc redis_server_settings.cc settings_groups.cc settings_rules.cc shared_cache.cc
  USES armazem_http armazem_resp armazem_worker armazem_cli armazem_rocksdb armazem_memory armazem_archive
       armazem_bucket armazem_drop_in armazem_io
  PRIVATE_USES Boost::json)
target_compile_definitions(armazem_app PRIVATE ARMAZEM_CLUSTER_DRIVERS=$<BOOL:${ARMAZEM_CLUSTER_DRIVERS}>)

# A target in every build, so that the linters know how to read it.
armazem_layer(absent_adapters SOURCES absent_adapters.cc USES armazem_http armazem_worker)
set_target_properties(armazem_absent_adapters PROPERTIES EXCLUDE_FROM_ALL ON)
if(ARMAZEM_CLUSTER_DRIVERS)
  target_link_libraries(armazem_app PUBLIC armazem_postgres armazem_redis armazem_rabbitmq)
else()
  target_link_libraries(armazem_app PUBLIC armazem_absent_adapters)
endif()

add_executable(armazem main.cc rocksdb_checksum.cc)
target_link_libraries(armazem PRIVATE armazem_allocator armazem_app armazem_message_codec armazem_flags)
armazem_precompiled(armazem)
if(NOT ARMAZEM_SANITIZE)
  target_sources(armazem PRIVATE jemalloc_setup.cc)
endif()

armazem_test(app_test
  LABEL unit
  SOURCES ../cli/server_commands_test.cc cgroup_limits_test.cc restore_point_test.cc settings_test.cc
  USES armazem_app armazem_test_doubles)
