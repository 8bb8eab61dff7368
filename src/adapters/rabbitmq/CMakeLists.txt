armazem_layer(rabbitmq
  SOURCES
    connection.cc
    consumer.cc
    examination.cc
    publisher.cc
    rabbitmq_queue.cc
  USES armazem_ports armazem_io
  PRIVATE_USES armazem_message_codec armazem_rabbitmq_driver)

armazem_test(rabbitmq_unit_test
  LABEL unit
  SOURCES rabbitmq_test.cc
  USES armazem_rabbitmq armazem_rabbitmq_driver)
