armazem_layer(service
  SOURCES
    applier.cc
    cache_generations.cc
    change_hub.cc
    collection_reads.cc
    enqueuer.cc
    expirer.cc
    generation_record.cc
    group_commit.cc
    hand_over.cc
    leased_entries.cc
    lister.cc
    op_ids.cc
    operation_list.cc
    operations.cc
    passing_rule.cc
    purger.cc
    queue_barrier.cc
    reader.cc
    receipt.cc
    store_clock.cc
    stream_group_reads.cc
    transactor.cc
    trusted_cache.cc
    upload_step.cc
    value_lengths.cc
    waiter_counts.cc
    waiter_lines.cc
    writer.cc
  USES armazem_ports armazem_collections
  PRIVATE_USES OpenSSL::Crypto)

armazem_test(service_test
  LABEL unit
  SOURCES
    applier_test.cc
    change_hub_test.cc
    change_hub_turns_test.cc
    enqueuer_silence_test.cc
    enqueuer_stress_test.cc
    enqueuer_test.cc
    group_commit_test.cc
    lister_test.cc
    op_ids_test.cc
    operations_test.cc
    purger_test.cc
    reader_cache_test.cc
    reader_test.cc
    trusted_cache_test.cc
    writer_queue_test.cc
    writer_test.cc
  USES armazem_service armazem_test_doubles armazem_io)

armazem_test(service_transaction_test
  LABEL unit
  SOURCES commit_wait_test.cc expirer_test.cc group_commit_fairness_test.cc operation_list_test.cc passing_rule_test.cc
          queued_writes_test.cc commit_pacing_test.cc receipt_test.cc waiter_lines_test.cc
  USES armazem_service armazem_test_doubles armazem_io)

armazem_test(leased_entries_test
  LABEL unit
  SOURCES leased_entries_test.cc
  USES armazem_service armazem_test_doubles armazem_io)
