armazem_layer(monitoring
  SOURCES health.cc overview.cc prometheus.cc report.cc slow_requests.cc traffic.cc
  USES armazem_access armazem_client armazem_ports
  PRIVATE_USES Boost::headers prometheus-cpp::core)

armazem_test(monitoring_test
  LABEL unit
  SOURCES report_test.cc
  USES armazem_monitoring)
