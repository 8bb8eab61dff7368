# Unit tests stand beside the code as src/**/*_test.cc. Here: what takes more than one layer.
add_subdirectory(support)

include_directories(random store)
add_subdirectory(random/checker)
add_subdirectory(random/faults)
add_subdirectory(random/simulation)
add_subdirectory(store/archive)
add_subdirectory(store/contract)
add_subdirectory(store/crash)
