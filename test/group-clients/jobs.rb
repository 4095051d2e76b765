# Loaded by Sidekiq, a worker that prints each job's number. Otherwise queues each number on standard input, and prints the outcome.
require 'sidekiq'

name, *addresses = ENV.fetch('GROUP').split
sentinels = addresses.map { |address| address.split(':') }.map { |host, port| { host: host, port: port.to_i } }
Sidekiq.redis = { url: "redis://#{name}", sentinels: sentinels, role: :master }
Sidekiq.logger.level = Logger::FATAL
$stdout.sync = true

class Record
  include Sidekiq::Worker

  def perform(number)
    $stdout.write "#{number}\n"
  end
end

unless Sidekiq.server?
  $stdin.each_line do |line|
    Record.perform_async(line.to_i)
    puts 'OK'
  rescue StandardError => e
    puts e.message.inspect
  end
end
