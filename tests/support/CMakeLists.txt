# Stand-ins for the tiers. Like the real ones they send everything through the codecs.
add_library(armazem_test_doubles STATIC faulty_store.cc memory_cache.cc memory_queue.cc)
target_include_directories(armazem_test_doubles PUBLIC "${CMAKE_SOURCE_DIR}/tests")
target_link_libraries(armazem_test_doubles PUBLIC armazem_memory armazem_collections PRIVATE armazem_flags armazem_message_codec)
armazem_precompiled(armazem_test_doubles)

# Only this file knows the place of the checkout, so ccache has all other tests in a new folder.
add_library(armazem_source_tree STATIC source_tree.cc)
target_include_directories(armazem_source_tree PUBLIC "${CMAKE_SOURCE_DIR}/tests")
target_compile_definitions(armazem_source_tree PRIVATE ARMAZEM_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
target_link_libraries(armazem_source_tree PRIVATE armazem_flags)
