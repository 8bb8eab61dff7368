armazem_layer(access
  SOURCES access.cc addresses.cc key_ring.cc password.cc request_id.cc restore_hint.cc
  USES armazem_io
  PRIVATE_USES armazem_saved_text Boost::json OpenSSL::Crypto)

armazem_test(access_test
  LABEL unit
  SOURCES addresses_test.cc api_key_test.cc key_file_test.cc key_ring_test.cc password_test.cc rate_limiter_test.cc
  USES armazem_access)
