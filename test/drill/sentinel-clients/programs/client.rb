# See ../clients.ts for what this program does.
require 'redis'

$stdout.sync = true
_, way, list = ARGV
name, password = ENV['CACHE_MASTER_NAME'], ENV['CACHE_PASSWORD']
sentinels = ENV['CACHE_SENTINELS'].split(',').map { |each| { host: each.split(':')[0], port: each.split(':')[1].to_i, password: } }
options = way == 'replicas' ? { connect_timeout: 1 } : {}
open = ->(role) { Redis.new(url: "redis://#{name}", sentinels:, role:, password:, **options) }
master = open.(:master)
reader = way == 'replicas' ? open.(:slave) : master

0.step do |n|
  { W: -> { master.rpush(list, n) }, R: -> { reader.get("seed:#{n % 20}") } }.each do |kind, step|
    puts "#{kind} #{n} #{step.()}"
  rescue StandardError => error
    puts "#{kind} #{n} - #{error.message}"
  end
  sleep 0.01
end
