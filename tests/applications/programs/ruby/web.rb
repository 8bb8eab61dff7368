# Sidekiq's web UI on the port in the argument, with some jobs to show. Sidekiq reads REDIS_URL.
require "securerandom"
require "rack"
require "rack/handler/webrick"
require "sidekiq/web"

job = { "class" => "Greet", "queue" => "mail" }
Sidekiq::Client.push_bulk(job.merge("args" => Array.new(300) { |number| ["guest #{number}"] }))
4.times { Sidekiq::Client.push(job.merge("args" => [], "at" => Time.now.to_f + 86_400)) }

app = Rack::Builder.new do
  use Rack::Session::Cookie, secret: SecureRandom.hex(32)
  run Sidekiq::Web
end
Rack::Handler::WEBrick.run(app, Host: "127.0.0.1", Port: Integer(ARGV.fetch(0)))
