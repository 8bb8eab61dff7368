# The application of three_queues.py, with Sidekiq's default settings.
require "sidekiq"

class Plain
  include Sidekiq::Worker

  def perform(number)
    File.write(ENV.fetch("DONE_FILE"), "#{number}\n", mode: "a")
    sleep Float(ENV.fetch("JOB_SECONDS"))
    sleep 0.05 while File.exist?("#{ENV.fetch("DONE_FILE")}.hold")
  end
end

unless Sidekiq.server?
  exec("sidekiq", "--require", File.expand_path(__FILE__), "--concurrency", "1") if ARGV[0] == "work"
  delay, delayed, *immediate = ARGV.map { |word| Integer(word) }
  immediate.each { |number| Plain.perform_async(number) }
  Plain.perform_in(delay, delayed)
end
