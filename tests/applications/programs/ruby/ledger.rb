# The producer or the worker of test_no_job_is_lost.py. Sidekiq's own program loads this file, too.
require_relative "setup"

class Note
  include Sidekiq::Worker
  sidekiq_options queue: QUEUE

  def perform(number, _padding)
    sleep 0.01
    File.write(ENV.fetch("DONE_FILE"), "#{number}\n", mode: "a")
  end
end

def add(number)
  Note.perform_async(number, SecureRandom.hex(Integer(ENV.fetch("PADDING_BYTES", "0")) / 2))
  File.write(ENV.fetch("ADDED_FILE"), "#{number}\n", mode: "a")
rescue Redis::BaseError => error
  warn error.inspect
  sleep 0.2
  retry
end

def produce
  numbers = Thread::Queue.new
  Thread.abort_on_exception = true
  5.times { Thread.new { loop { add(numbers.pop) } } }
  $stdin.each_line { |line| numbers << Integer(line) }
end

unless Sidekiq.server?
  ARGV[0] == "work" ? exec(*worker_command(__FILE__)) : produce
end
