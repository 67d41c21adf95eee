# Sidekiq with two queues, which its worker reads with one BRPOP. It finds REDIS_URL by itself.
require 'sidekiq'

Redis.silence_deprecations = true

class Work
  include Sidekiq::Worker

  def perform(number)
    File.write('done', "#{number}\n", mode: 'a')
  end
end

unless Sidekiq.server?
  $stdout.sync = true
  $stdin.each_line do |line|
    number = line.to_i
    Work.set(queue: number.even? ? 'default' : 'mailers').perform_async(number)
    puts "accepted #{number}"
  rescue StandardError => e
    puts "refused #{number} #{e.inspect}"
  end
end
