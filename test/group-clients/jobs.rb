# Loaded by Sidekiq. It queues jobs through Sentinel mode, and prints each one that is acknowledged. A job adds its number to a set.
require 'sidekiq'

name, *ports = ENV.fetch('GROUP').split
sentinels = ports.map { |port| { host: '127.0.0.1', port: port.to_i } }

class Record
  include Sidekiq::Worker

  def perform(number)
    Sidekiq.redis { |redis| redis.sadd('sidekiq', [number]) }
  end
end

Sidekiq.configure_server do |config|
  config.redis = { url: "redis://#{name}", sentinels: sentinels, role: :master }
  config.logger.level = Logger::FATAL
  config.on(:startup) do
    Thread.new do
      (0..).each do |number|
        Record.perform_async(number)
        $stdout.puts number
        $stdout.flush
        sleep 0.02
      rescue StandardError => e
        warn e.message
        sleep 0.1
      end
    end
  end
end
