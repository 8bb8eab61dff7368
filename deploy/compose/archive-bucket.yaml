# Added to compose.yaml by ./start.sh --docker --archive s3://…. The nodes reach the bucket through a network of their own.
services:
  postgres-1: &node
    networks: {archive: {}}
  postgres-2: *node
  postgres-3: *node

networks:
  archive: {}
