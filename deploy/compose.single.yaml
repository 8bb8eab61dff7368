# One server in the place of Redis (docs/use/copy-from-redis.md). Other services reach it at redis:6379.
# Build the image first: docker build -f deploy/Dockerfile -t armazem .
services:
  redis:
    image: armazem
    environment:
      ARMAZEM_REDIS_PASSWORD: ${REDIS_PASSWORD:?set it to the password of your Redis}
      ARMAZEM_REDIS_ALLOW_FLUSH: "true"
    volumes:
      - armazem-data:/var/lib/armazem
    healthcheck:
      test: [CMD, armazem, health]
      interval: 5s
    restart: unless-stopped
volumes:
  armazem-data:
