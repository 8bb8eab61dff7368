armazem_layer(collections
  SOURCES any_shape.cc container.cc list.cc member_walk.cc members.cc name_hash.cc sorted_set.cc stream.cc
          stream_groups.cc stream_progress.cc stream_sections.cc tree.cc tree_check.cc tree_edits.cc
  USES armazem_core)

armazem_test(collections_model_test
  LABEL unit
  SOURCES model_test.cc paging_test.cc small_paged_test.cc
  USES armazem_collections)

armazem_test(tree_check_test
  LABEL unit
  SOURCES tree_check_test.cc
  USES armazem_collections)
