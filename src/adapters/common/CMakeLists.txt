armazem_layer(message_codec
  SOURCES crc32c.cc message_codec.cc
  USES armazem_core
  PRIVATE_USES PkgConfig::ARMAZEM_ISAL)

armazem_test(message_codec_test
  LABEL unit
  SOURCES crc32c_test.cc message_codec_test.cc
  USES armazem_message_codec)
