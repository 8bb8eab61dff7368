armazem_program(armazem_store_bench SOURCES store_bench.cc USES armazem_rocksdb armazem_service CLI11::CLI11)
armazem_program(armazem_postgres_bench SOURCES postgres_bench.cc USES armazem_postgres CLI11::CLI11)
armazem_program(armazem_queue_bench SOURCES queue_bench.cc USES armazem_rabbitmq CLI11::CLI11)
armazem_program(armazem_redis_bench SOURCES redis_bench.cc USES armazem_redis CLI11::CLI11)

# lib/job_figures.py builds it by itself. This target is for the linters.
add_library(slow_disk MODULE EXCLUDE_FROM_ALL slow_disk.cc)
