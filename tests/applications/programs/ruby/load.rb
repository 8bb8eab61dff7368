# For bench/job_queues.py: `add COUNT` or `finish COUNT`, with Sidekiq's ten threads. Prints its seconds.
require "sidekiq"

ENV["REDIS_URL"] = "redis://#{ENV.fetch("REDIS_HOST")}:#{ENV.fetch("REDIS_PORT")}"
COUNT = Integer(ENV["LOAD_JOBS"] ||= ARGV[1])
QUEUE = ENV.fetch("KEY_PREFIX")
THREADS = 10
Sidekiq.logger.level = Logger::WARN

def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)

def report(begun)
  puts JSON.generate(seconds: now - begun)
  $stdout.flush
  exit!(0)
end

class Load
  include Sidekiq::Worker
  sidekiq_options queue: QUEUE
  TIMES = []

  def perform(_data)
    report(TIMES.first) if (TIMES << now).size >= COUNT
  end
end

unless Sidekiq.server?
  exec("sidekiq", "--require", File.expand_path(__FILE__), "--queue", QUEUE) if ARGV[0] == "finish"
  Sidekiq.redis = { size: THREADS }
  begun = now
  shares = (0...THREADS).map { |first| first.step(COUNT - 1, THREADS) }
  shares.map { |share| Thread.new { share.each { Load.perform_async(SecureRandom.hex(100)) } } }.each(&:join)
  report(begun)
end
