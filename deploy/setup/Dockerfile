# The service `setup` of compose.yaml: the scripts and templates that write the system's passwords and configuration.
ARG BASE=debian:bookworm-slim
FROM ${BASE}
RUN apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends python3 \
 && rm -rf /var/lib/apt/lists/*
COPY scripts /source/scripts
COPY deploy /source/deploy
ENV PYTHONPATH=/source/scripts PYTHONDONTWRITEBYTECODE=1 LANG=C.UTF-8
WORKDIR /armazem
CMD ["python3", "-m", "containers.setup"]
