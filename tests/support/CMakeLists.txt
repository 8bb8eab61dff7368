# Stand-ins for the tiers. Like the real ones they send everything through the codecs.
add_library(armazem_test_doubles STATIC faulty_store.cc memory_cache.cc memory_queue.cc)
target_include_directories(armazem_test_doubles PUBLIC "${CMAKE_SOURCE_DIR}/tests")
target_link_libraries(armazem_test_doubles PUBLIC armazem_memory armazem_collections PRIVATE armazem_flags armazem_message_codec)
armazem_precompiled(armazem_test_doubles)
