armazem_test(archive_store_test
  LABEL crash
  SOURCES bucket_contract_test.cc store_faults_test.cc ../../support/unreliable_file_system.cc
  USES armazem_archive armazem_bucket armazem_rocksdb armazem_rocksdb_driver)

# The simulation gets one copy of these sources, with bugs that planted.h switches on.
set(code "#include \"archive/planted.h\"\n")
foreach(name auditor chain_reader claim inventory marks note object outbox ownership packer pruner publish restore search
             sender start_notes takeover verification)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${CMAKE_SOURCE_DIR}/src/archive/${name}.cc")
  file(READ "${CMAKE_SOURCE_DIR}/src/archive/${name}.cc" source)
  string(APPEND code "${source}")
endforeach()

# plant(BUG RIGHT WRONG) replaces the expression RIGHT.
function(plant bug right wrong)
  string(FIND "${code}" "${right}" at)
  if(at EQUAL -1)
    message(FATAL_ERROR "src/archive has no '${right}' any more. Plant the bug ${bug} in another place")
  endif()
  string(REPLACE "${right}" "(test::planted_bug == test::Bug::${bug} ? ${wrong} : ${right})" code "${code}")
  set(code "${code}" PARENT_SCOPE)
endfunction()
plant(prunes_a_needed_object "(*oldest_state)->restore_from" "(*oldest_state)->restore_from + 1")
plant(overlooks_a_gap "source_.read(request)" "source_.read(source_.read(request).value() ? request : ArchiveSource::Request())")
plant(old_server_goes_on "*lost != 0 || !is_owner_" "!is_owner_")
plant(ignores_claims "!claim->empty()" "false")
plant(overlooks_candidates "by_ == By::empty_newcomer" "false")
plant(any_change_is_rival "seen.is_of_rival" "true")
plant(hides_a_refusal "refusal()" "(Error{refusal().code, {}})")
plant(overlooks_numbered_notes "bucket_.first_note(prefix_)" "Result<std::string>()")
plant(forgets_inheritance "end.time_ms <= own.inherited_ms" "false")
plant(trusts_empty_objects "bytes < bytes_min_" "false")
plant(ignores_address "end.address != own.address" "false")
plant(torn_object_is_rival "means_replaced(rival.error())" "true")
plant(gives_up_at_once "now >= waits_until_ && !seen.has_stopped" "true")
plant(copies_by_count "has_many_objects && is_affordable" "has_many_objects")
plant(prunes_by_sent_age "retention.age_ms" "sent.age_ms")
plant(lists_from_zero "noted > 1" "false")
plant(overlooks_holes "sent.needs(hole)" "false")
plant(forgets_retention "options_.keep_ms(*remembered_ms)" "options_.keep_ms(0)")
plant(ignores_marks "marks_.add(age_ms(), state)" "std::optional(time_.wall_ms() - 1)")
file(CONFIGURE OUTPUT planted_archive.cc CONTENT "@code@" @ONLY)

armazem_test(archive_simulation_test
  LABEL property
  SOURCES incidents.cc own_traces_test.cc simulation.cc simulation_test.cc volume_test.cc
    "${CMAKE_CURRENT_BINARY_DIR}/planted_archive.cc"
  USES armazem_ports armazem_io OpenSSL::Crypto PkgConfig::ARMAZEM_ZSTD)
