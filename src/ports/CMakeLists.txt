armazem_layer(ports
  SOURCES store.cc
  USES armazem_async)
