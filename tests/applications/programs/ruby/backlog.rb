# What the programs with many jobs share. tests/applications/backlogs/README.md describes their output.
# Sidekiq's own program loads this file, too, and both find the server in REDIS_URL.
require "sidekiq"
require "sidekiq/api"

DAY = 86_400
$stdout.sync = true
Redis.silence_deprecations = true if defined?(Redis) # Sidekiq 6.4 would cause a warning for each job.

class Mail
  include Sidekiq::Worker
  sidekiq_retry_in { DAY }

  def perform(text)
    raise "on purpose" if text == "fail"
  end
end

def expect(got, wanted)
  raise "got #{got.inspect}, wanted #{wanted.inspect}" unless got == wanted
end

def timed(call)
  began = Time.now.to_f
  yield.tap { puts JSON.generate(call: call, began: began, seconds: Time.now.to_f - began) }
end
