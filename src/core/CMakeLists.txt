armazem_layer(core
  SOURCES agreed_time.cc apply.cc clock_guard.cc collection.cc head.cc hybrid_clock.cc key.cc list_cursor.cc metrics.cc
          page.cc record.cc redis_names.cc result.cc stream_members.cc sweep.cc text.cc time_bounds.cc transaction.cc units.cc version.cc
          mutation_receipt.cc running_flushes.cc workspace.cc write_step.cc
  USES Boost::container)

armazem_test(core_test
  LABEL unit
  SOURCES apply_test.cc base64_test.cc deadline_test.cc hybrid_clock_test.cc json_text_test.cc key_test.cc
          redis_names_test.cc
          list_cursor_test.cc record_test.cc result_test.cc units_test.cc utf8_test.cc version_order_test.cc version_test.cc
          word_scan_test.cc
  USES armazem_core Boost::json)

armazem_test(core_transaction_test
  LABEL unit
  SOURCES agreed_time_test.cc clock_guard_test.cc edits_property_test.cc sweep_test.cc time_bounds_test.cc
          running_flushes_test.cc write_step_test.cc
  USES armazem_core)

# Seeded; ARMAZEM_PROPERTY_SEQUENCES, ARMAZEM_LINEARIZABILITY_RUNS and ARMAZEM_SEED choose how many and which.
armazem_test(core_property_test
  LABEL property
  SOURCES apply_linearizability_test.cc apply_property_test.cc
  USES armazem_core)
if(ARMAZEM_TESTS)
  set_target_properties(core_property_test PROPERTIES UNITY_BUILD OFF)  # two models of the same, with the same names
endif()
