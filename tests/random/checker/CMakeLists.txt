# The judge of histories (check.h), and a program that judges files of them.
add_library(armazem_checker STATIC
  accepted_order.cc check.cc explain.cc key_history.cc ledger.cc meetings.cc search.cc version_check.cc)
target_include_directories(armazem_checker PUBLIC "${CMAKE_SOURCE_DIR}/tests")
target_link_libraries(armazem_checker PUBLIC armazem_core PRIVATE armazem_flags)
armazem_precompiled(armazem_checker)

# Histories as files, apart: who judges histories in memory needs no JSON.
add_library(armazem_history_files STATIC edn.cc json_lines.cc ledger_json.cc)
target_link_libraries(armazem_history_files PUBLIC armazem_checker PRIVATE armazem_flags Boost::json)
armazem_precompiled(armazem_history_files)

armazem_program(armazem-check SOURCES main.cc USES armazem_history_files CLI11::CLI11)

armazem_test(checker_test
  LABEL unit
  SOURCES json_lines_test.cc ledger_test.cc linearizability_test.cc promises_test.cc random_history.cc
  USES armazem_history_files)

armazem_test(checker_property_test
  LABEL property
  SOURCES property_test.cc random_history.cc
  USES armazem_history_files)
