# Of commands, the load generator and the overview of a cluster. It reads answers with the parsers of http/protocol/.
armazem_layer(client
  SOURCES http_client.cc
  USES armazem_http_protocol armazem_server)

armazem_test(client_test
  LABEL unit
  SOURCES http_client_test.cc
  USES armazem_client)
