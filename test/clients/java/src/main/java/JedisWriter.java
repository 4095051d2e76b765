import java.util.LinkedHashSet;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.RedisClusterClient;
import redis.clients.jedis.RedisSentinelClient;
import redis.clients.jedis.UnifiedJedis;
import redis.clients.jedis.params.HSetExParams;

/** Writes through Jedis, with its default timeouts and retries. */
public final class JedisWriter {
  private static UnifiedJedis connect() {
    var nodes = new LinkedHashSet<>(Workload.NODES.stream().map(HostAndPort::from).toList());
    var config = DefaultJedisClientConfig.builder().database(Workload.DATABASE).build();
    if (Workload.IS_CLUSTER) {
      return RedisClusterClient.builder().nodes(nodes).clientConfig(config).build();
    }
    return RedisSentinelClient.builder()
        .masterName(Workload.GROUP_NAME)
        .sentinels(nodes)
        .clientConfig(config)
        .build();
  }

  public static void main(String[] args) throws InterruptedException {
    var client = connect();
    var ttl = HSetExParams.hSetExParams().ex(Workload.TTL.toSeconds());
    Workload.run((key, number) -> client.hsetex(key, ttl, number, number));
  }
}
