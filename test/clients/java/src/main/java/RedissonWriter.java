import org.redisson.Redisson;
import org.redisson.client.codec.StringCodec;
import org.redisson.config.Config;

/** Writes through Redisson, with its default timeouts and retries. Each write is a Lua script. */
public final class RedissonWriter {
  public static void main(String[] args) throws InterruptedException {
    var nodes = Workload.NODES.stream().map(node -> "redis://" + node).toArray(String[]::new);
    var config = new Config().setCodec(StringCodec.INSTANCE);
    if (Workload.IS_CLUSTER) {
      config.useClusterServers().addNodeAddress(nodes).setDatabase(Workload.DATABASE);
    } else {
      config
          .useSentinelServers()
          .setMasterName(Workload.GROUP_NAME)
          .addSentinelAddress(nodes)
          .setDatabase(Workload.DATABASE);
    }
    var client = Redisson.create(config);
    Workload.run((key, number) -> client.getMapCacheNative(key).fastPut(number, number, Workload.TTL));
  }
}
