# Sidekiq's own program loads this file, too.
require_relative "setup"

RESULTS = "#{QUEUE}:results"

class Greet
  include Sidekiq::Worker
  sidekiq_options queue: QUEUE

  def perform(name)
    Sidekiq.redis { |redis| redis.sadd(RESULTS, [name]) }
  end
end

class Fail
  include Sidekiq::Worker
  sidekiq_options queue: QUEUE, retry: 1

  def perform
    raise "on purpose"
  end
end

def expect(got, wanted)
  raise "got #{got.inspect}, wanted #{wanted.inspect}" unless got == wanted
end

def await(what)
  deadline = Time.now + 120
  until (found = yield)
    raise "timeout: #{what}" if Time.now > deadline
    sleep 0.05
  end
  found
end

def results
  Sidekiq.redis { |redis| redis.smembers(RESULTS) }.sort
end

def check_with_worker(names)
  await("the backlog is done") { results == names.sort }
  Greet.perform_async("Inês")
  await("a waiting worker gets a job") { results.include?("Inês") }
  Greet.perform_in(0.5, "soon")
  await("a scheduled job is done") { results.include?("soon") }

  failing = Fail.perform_async
  await("a failed job waits for its retry") { Sidekiq::RetrySet.new.find_job(failing) }.add_to_queue
  await("it is given up") { Sidekiq::DeadSet.new.find_job(failing) }.delete
end

def check
  names = Array.new(200) { |number| "guest #{number}" }
  Sidekiq::Client.push_bulk("class" => Greet, "args" => names.zip)
  expect(Sidekiq::Queue.new(QUEUE).size, names.size)
  tomorrow = Greet.perform_in(86_400, "tomorrow")

  worker = spawn(*worker_command(__FILE__))
  begin
    check_with_worker(names)
    await("the worker is listed") { Sidekiq::ProcessSet.new.any? { |process| process["pid"] == worker } }
  ensure
    Process.kill("TERM", worker)
    Process.wait(worker)
  end
  expect($?.success?, true)
  expect(Sidekiq::Stats.new.processed >= names.size, true)
  expect(Sidekiq::ScheduledSet.new.find_job(tomorrow).delete, true)
  expect(Sidekiq::Queue.new(QUEUE).size, 0)
end

unless Sidekiq.server?
  check
  puts "passed sidekiq"
end
