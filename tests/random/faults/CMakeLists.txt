# What the fault campaign (campaign.py) runs beside the cluster: clients that record what they see, and proxies.
armazem_program(armazem-fault-clients
  SOURCES clients_main.cc crowd.cc http_connection.cc key_pool.cc recording_client.cc history_files.cc final_reads.cc
          blocking_socket.cc redis_client.cc redis_connection.cc
  USES armazem_history_files CLI11::CLI11)

armazem_program(armazem-fault-proxy
  SOURCES proxy_main.cc ../../support/tcp_proxy.cc ../../support/wire_proxy.cc
  USES armazem_io)

armazem_test(fault_proxy_test
  LABEL unit
  SOURCES proxy_test.cc ../../support/tcp_proxy.cc
  USES armazem_io)
