# The producer or the worker of ledger.py. Sidekiq's own program loads this file, too.
require_relative "setup"

# The timeout must outlast a BRPOP, which takes 2 s. Otherwise a thread that is being ended pops the job that has just been
# returned and loses it, on Valkey too.
Sidekiq.options.merge!(poll_interval_average: 0.5, timeout: 8) # By default, these are 5 s and 25 s.
Redis.silence_deprecations = true

class Note
  include Sidekiq::Worker
  sidekiq_options queue: QUEUE
  sidekiq_retry_in { 1 }

  def first_try?(number)
    mark = "#{ENV.fetch("DONE_FILE")}.tried-#{number}"
    !File.exist?(mark) && File.write(mark, "")
  end

  def perform(number, plan, padding)
    raise "on purpose" if plan == "retry" && first_try?(number)
    return Note.perform_async(number, "plain", padding) if plan == "chain"

    sleep(plan == "slow" && first_try?(number) ? 10 : 0.01)
    File.write(ENV.fetch("DONE_FILE"), "#{number}\n", mode: "a")
  end
end

def add(number, plan = "plain")
  padding = "sidekiq-job-#{number}-#{SecureRandom.hex(Integer(ENV.fetch("PADDING_BYTES", "0")) / 2)}"
  Note.perform_in(plan == "schedule" ? 3 : 0, number, plan, padding)
  File.write(ENV.fetch("ADDED_FILE"), "#{number}\n", mode: "a")
rescue Redis::BaseError, SystemCallError => error
  warn error.inspect
  sleep 0.2
  retry
end

def produce
  orders = Thread::Queue.new
  Thread.abort_on_exception = true
  5.times { Thread.new { loop { add(*orders.pop) } } }
  $stdin.each_line { |line| orders << line.split }
end

unless Sidekiq.server?
  ARGV[0] == "work" ? exec(*worker_command(__FILE__)) : produce
end
