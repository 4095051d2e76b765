import io.lettuce.core.RedisURI;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.resource.SocketAddressResolver;
import java.net.SocketAddress;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Resolves one host name to each node in turn. Given a list of Sentinels, Lettuce asks only the first
 * that accepts a connection, even if that node is cut off and knows no primary.
 */
final class RotatingSentinels extends SocketAddressResolver {
  static final String HOST = "sentinels.invalid";

  private final List<String> nodes;
  private final AtomicInteger attempts = new AtomicInteger();

  private RotatingSentinels(List<String> nodes) {
    this.nodes = nodes;
  }

  /** Each node is given as host:port. */
  static ClientResources resources(List<String> nodes) {
    return ClientResources.builder().socketAddressResolver(new RotatingSentinels(nodes)).build();
  }

  @Override
  public SocketAddress resolve(RedisURI uri) {
    if (!HOST.equals(uri.getHost())) return super.resolve(uri);
    var node = nodes.get(Math.floorMod(attempts.getAndIncrement(), nodes.size()));
    return super.resolve(RedisURI.create("redis://" + node));
  }
}
