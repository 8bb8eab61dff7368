# Sidekiq's calls for many jobs. The argument is the number of jobs.
require_relative "backlog"
require "sidekiq/scheduled"

JOBS = Integer(ARGV[0])
TENTH = JOBS / 10
BATCH = 10_000

# The states that `counts` does not name must be empty afterwards.
def step(call, **counts, &action)
  result = timed(call, &action)
  stats = Sidekiq::Stats.new
  found = { waiting: stats.enqueued, scheduled: stats.scheduled_size, retries: stats.retry_size, dead: stats.dead_size }
  expect(found.reject { |_, count| count.zero? }, counts)
  result
end

def work
  worker = spawn("sidekiq", "--require", File.join(__dir__, "backlog.rb"), out: File::NULL)
  until Sidekiq::Queue.new.size.zero?
    raise "the worker has ended" if Process.wait(worker, Process::WNOHANG)
    sleep 0.1
  end
  Process.kill("TERM", worker)
  expect(Process.wait2(worker).last.success?, true)
end

def schedule(count, from)
  count.times.each_slice(BATCH).flat_map do |numbers|
    times = numbers.map { |number| from.to_f + number / 100.0 }
    Sidekiq::Client.push_bulk("class" => Mail, "args" => numbers.zip, "at" => times)
  end
end

def work_and_retry
  arguments = Array.new(JOBS) { |number| [number % 10 == 0 ? "fail" : "hello"] }
  step("perform_bulk", waiting: JOBS) { Mail.perform_bulk(arguments) }
  step("worker", retries: TENTH) { work }
  step("RetrySet#retry_all", waiting: TENTH) { Sidekiq::RetrySet.new.retry_all }
  step("worker, failing", retries: TENTH) { work }
  dead = [TENTH, Sidekiq::DeadSet.max_jobs - 1].min
  step("RetrySet#kill_all", dead: dead) { Sidekiq::RetrySet.new.kill_all }
  step("DeadSet#retry_all", waiting: dead) { Sidekiq::DeadSet.new.retry_all }
  Sidekiq::Queue.new.clear
end

def inspect_and_clear
  queue = Sidekiq::Queue.new
  ids = step("push_bulk", waiting: JOBS) { Sidekiq::Client.push_bulk("class" => Mail, "args" => JOBS.times.zip) }
  expect(timed("Queue#each") { queue.map(&:jid) }.reverse == ids, true)
  oldest = timed("Queue#find_job") { queue.find_job(ids.first) }
  step("JobRecord#delete", waiting: JOBS - 1) { oldest.delete }
  step("Queue#clear") { queue.clear }
end

def promote
  ids = step("push_bulk, at", scheduled: JOBS) { schedule(TENTH, Time.now - DAY) + schedule(9 * TENTH, Time.now + DAY) }
  set = Sidekiq::ScheduledSet.new
  expect(timed("ScheduledSet#each") { set.count }, JOBS)
  expect(timed("ScheduledSet#scan") { set.scan("Mail").map(&:jid) }.uniq.size, JOBS)
  expect(timed("ScheduledSet#fetch") { set.fetch(0..(Time.now + 2 * DAY).to_f) }.size, JOBS)
  expect(timed("ScheduledSet#find_job") { set.find_job(ids.last) }.jid, ids.last)
  step("enqueue_jobs", waiting: TENTH, scheduled: 9 * TENTH) { Sidekiq::Scheduled::Enq.new.enqueue_jobs }
  step("ScheduledSet#clear", waiting: TENTH) { set.clear }
end

work_and_retry
inspect_and_clear
promote
puts "passed #{JOBS}"
