import io.lettuce.core.HSetExArgs;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.sync.RedisHashCommands;
import io.lettuce.core.cluster.ClusterClientOptions;
import io.lettuce.core.cluster.ClusterTopologyRefreshOptions;
import io.lettuce.core.cluster.RedisClusterClient;
import java.time.Duration;
import java.util.Map;

/** Writes through Lettuce. */
public final class LettuceWriter {
  /** A crashed primary sends no redirect, so the client polls the topology. */
  static ClusterClientOptions clusterOptions() {
    var refresh = ClusterTopologyRefreshOptions.builder().enablePeriodicRefresh(Duration.ofSeconds(5));
    return ClusterClientOptions.builder().topologyRefreshOptions(refresh.build()).build();
  }

  private static RedisHashCommands<String, String> connectToCluster() {
    var nodes = Workload.NODES.stream().map(node -> RedisURI.create("redis://" + node + "?timeout=5s"));
    var client = RedisClusterClient.create(nodes.toList());
    client.setOptions(clusterOptions());
    return client.connect().sync();
  }

  private static RedisHashCommands<String, String> connectToGroup() {
    var uri =
        "redis-sentinel://%s/%d?sentinelMasterId=%s&timeout=5s"
            .formatted(RotatingSentinels.HOST, Workload.DATABASE, Workload.GROUP_NAME);
    return RedisClient.create(RotatingSentinels.resources(Workload.NODES), uri).connect().sync();
  }

  public static void main(String[] args) throws InterruptedException {
    var commands = Workload.IS_CLUSTER ? connectToCluster() : connectToGroup();
    var ttl = HSetExArgs.Builder.ex(Workload.TTL);
    Workload.run((key, number) -> commands.hsetex(key, ttl, Map.of(number, number)));
  }
}
