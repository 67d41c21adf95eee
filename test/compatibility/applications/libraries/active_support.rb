# The cache of Rails.
require 'active_support'
require 'active_support/core_ext'

cache = ActiveSupport::Cache.lookup_store(
  :redis_cache_store, url: ENV['REDIS_URL'], error_handler: ->(exception:, **) { raise exception }
)
users = (1..50).to_h { |i| ["user:#{i}", i] }

cache.write_multi(users)
raise 'read_multi' unless cache.read_multi(*users.keys) == users
raise 'fetch_multi' unless cache.fetch_multi('user:1', 'page', expires_in: 60) { 0 }.values == [1, 0]
raise 'unless_exist' if cache.write('user:1', 0, unless_exist: true)
raise 'increment' unless cache.increment('visits', 2, expires_in: 60) == 2
raise 'delete_multi' unless cache.delete_multi(users.keys.first(10)) == 10
cache.delete_matched('user:*')
raise 'delete_matched' unless cache.read_multi(*users.keys).empty?
cache.clear
raise 'clear' if cache.exist?('page')
