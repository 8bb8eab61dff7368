# Unit tests stand beside the code as src/**/*_test.cc. Here: what takes more than one layer.
add_subdirectory(archive)
add_subdirectory(checker)
add_subdirectory(contract)
add_subdirectory(crash)
add_subdirectory(faults)
add_subdirectory(simulation)
add_subdirectory(support)
