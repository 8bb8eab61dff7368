# tests/applications/endpoint.py describes the environment.
require "sidekiq"
require "sidekiq/api"

QUEUE = ENV.fetch("KEY_PREFIX").chomp(":")

Sidekiq.configure_client { |config| config.redis = { url: ENV.fetch("REDIS_URL") } }
Sidekiq.configure_server { |config| config.redis = { url: ENV.fetch("REDIS_WORKER_URL") } }

def worker_command(file)
  ["sidekiq", "--require", File.expand_path(file), "--queue", QUEUE, "--concurrency", "10"]
end
