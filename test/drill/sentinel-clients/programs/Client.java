// See ../clients.ts for what this program does.
import java.util.*;
import java.util.function.*;
import redis.clients.jedis.*;

public class Client {
  public static void main(String[] args) throws Exception {
    var name = System.getenv("CACHE_MASTER_NAME");
    var login = DefaultJedisClientConfig.builder().password(System.getenv("CACHE_PASSWORD")).build();
    var sentinels = new LinkedHashSet<HostAndPort>();
    for (var each : System.getenv("CACHE_SENTINELS").split(",")) sentinels.add(HostAndPort.from(each));
    BiFunction<String, String, Object> push;
    Function<String, Object> get;
    // Jedis cannot read from replicas, and has timeouts by default. So the two ways are its two classes for Sentinel.
    if (args[1].equals("defaults")) {
      var cache = new JedisSentineled(name, login, sentinels, login);
      push = cache::rpush;
      get = cache::get;
    } else {
      var pool = new JedisSentinelPool(name, sentinels, login, login);
      push = (list, value) -> borrow(pool, cache -> cache.rpush(list, value));
      get = key -> borrow(pool, cache -> cache.get(key));
    }
    for (var next = 0; ; next++) {
      var n = next;
      step("W", n, () -> push.apply(args[2], "" + n));
      step("R", n, () -> get.apply("seed:" + n % 20));
      Thread.sleep(10);
    }
  }

  static Object borrow(JedisSentinelPool pool, Function<Jedis, Object> use) {
    try (var cache = pool.getResource()) {
      return use.apply(cache);
    }
  }

  static void step(String kind, int n, Supplier<Object> command) {
    try {
      System.out.println(kind + " " + n + " " + command.get());
    } catch (RuntimeException error) {
      System.out.println(kind + " " + n + " - " + error.toString().replace('\n', ' '));
    }
  }
}
