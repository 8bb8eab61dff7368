# Our own code under simulated time, tiers, network and crashes. With ARMAZEM_PLANTED_BUGS it must find each of them.
# It has one thread and an allocator of its own, so ThreadSanitizer has nothing to do here.
if(ARMAZEM_SANITIZE MATCHES "thread")
  return()
endif()

# Its neighbours use the checker's Outcome by the same name.
set_source_files_properties(store_server.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

armazem_program(simulation
  SOURCES
    arena.cc
    broker.cc
    cache_server.cc
    campaign.cc
    clients.cc
    deployment.cc
    element_jobs.cc
    errands.cc
    fault_injector.cc
    job_ledger.cc
    job_run.cc
    job_server.cc
    ledger_clients.cc
    ledger_run.cc
    main.cc
    plan.cc
    processes.cc
    real_world.cc
    run.cc
    shrink.cc
    simulated_feed.cc
    store_server.cc
    stored_pages.cc
    world.cc
  USES armazem_worker armazem_service armazem_collections armazem_message_codec armazem_checker armazem_io CLI11::CLI11)

# It would otherwise be noticed only when the step `random/simulation` has its turn.
add_test(NAME simulation.PlantedBugsFitTheSources
  COMMAND patch -p1 --fuzz=1 --dry-run -d "${CMAKE_SOURCE_DIR}/src" -i "${CMAKE_CURRENT_SOURCE_DIR}/planted.patch")
set_tests_properties(simulation.PlantedBugsFitTheSources PROPERTIES LABELS unit)
