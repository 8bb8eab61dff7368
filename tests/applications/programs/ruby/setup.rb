# tests/applications/endpoint.py describes the environment.
require "sidekiq"
require "sidekiq/api"

QUEUE = ENV.fetch("KEY_PREFIX").chomp(":")

Sidekiq.configure_client { |config| config.redis = { url: ENV.fetch("REDIS_URL") } }
Sidekiq.configure_server do |config|
  config.redis = { url: ENV.fetch("REDIS_WORKER_URL") }
  config.options[:poll_interval_average] = 0.2
end

def worker_command(file)
  ["sidekiq", "--require", File.expand_path(file), "--queue", QUEUE, "--concurrency", "10"]
end
