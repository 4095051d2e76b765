# The application of a Sidekiq worker, and its producer.
ENV['REDIS_URL'] = ENV.fetch('URL')
require 'sidekiq'

Redis.silence_deprecations = true
$stdout.sync = true

class Record
  include Sidekiq::Worker

  def perform(job)
    File.write(ENV.fetch('DONE'), "#{job}\n", mode: 'a')
  end
end

unless Sidekiq.server?
  $stdin.each_line do |line|
    Record.perform_async(line.strip)
    puts 'OK'
  rescue StandardError => e
    puts e.message.inspect
  end
end
