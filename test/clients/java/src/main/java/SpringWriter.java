import java.time.Duration;
import java.util.Map;
import org.springframework.data.redis.connection.RedisClusterConfiguration;
import org.springframework.data.redis.connection.RedisHashCommands.HashFieldSetOption;
import org.springframework.data.redis.connection.RedisSentinelConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceClientConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.core.StringRedisTemplate;
import org.springframework.data.redis.core.types.Expiration;

/** Writes through Spring Data Redis on Lettuce, its default driver. */
public final class SpringWriter {
  private static LettuceConnectionFactory createFactory() {
    var client = LettuceClientConfiguration.builder().commandTimeout(Duration.ofSeconds(5));
    if (Workload.IS_CLUSTER) {
      client.clientOptions(LettuceWriter.clusterOptions());
      return new LettuceConnectionFactory(new RedisClusterConfiguration(Workload.NODES), client.build());
    }
    client.clientResources(RotatingSentinels.resources(Workload.NODES));
    var group =
        new RedisSentinelConfiguration().master(Workload.GROUP_NAME).sentinel(RotatingSentinels.HOST, 26379);
    group.setDatabase(Workload.DATABASE);
    return new LettuceConnectionFactory(group, client.build());
  }

  public static void main(String[] args) throws InterruptedException {
    var factory = createFactory();
    factory.start();
    var hashes = new StringRedisTemplate(factory).opsForHash();
    var ttl = Expiration.from(Workload.TTL);
    Workload.run(
        (key, number) -> hashes.putAndExpire(key, Map.of(number, number), HashFieldSetOption.UPSERT, ttl));
  }
}
