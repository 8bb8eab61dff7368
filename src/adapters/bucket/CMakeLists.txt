armazem_layer(bucket
  SOURCES directory_bucket.cc s3_bucket.cc s3_client.cc s3_options.cc
  USES armazem_ports armazem_io
  PRIVATE_USES armazem_saved_text OpenSSL::Crypto CURL::libcurl)
