armazem_layer(algorithms
  SOURCES bitmap.cc common_subsequence.cc geo.cc hyperloglog.cc pattern.cc
  USES armazem_core)

armazem_test(algorithms_test
  LABEL unit
  SOURCES bitmap_test.cc common_subsequence_test.cc geo_test.cc hyperloglog_test.cc
  USES armazem_algorithms)
