# Added to compose.yaml by ./start.sh --docker --archive DIRECTORY.
services:
  postgres-1: &node
    volumes: ["${ARCHIVE_DIRECTORY}:/archive"]
  postgres-2: *node
  postgres-3: *node
