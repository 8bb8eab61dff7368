# One call of perform_bulk. The arguments are the number of jobs and the bytes of each.
require_relative "backlog"

jobs, bytes = ARGV.map { |argument| Integer(argument) }
arguments = Array.new(jobs) { [SecureRandom.hex(bytes / 2)] }
timed("perform_bulk") { Mail.perform_bulk(arguments) }
expect(Sidekiq::Queue.new.size, jobs)
expect(Sidekiq::Queue.new.map(&:args).reverse == arguments, true)
puts "passed #{jobs}"
