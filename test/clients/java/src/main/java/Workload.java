import java.time.Duration;
import java.util.List;
import java.util.function.BiConsumer;

/** The settings and the write loop that test/clients/program.ts describes. */
final class Workload {
  private static final List<String> GROUP = List.of(System.getenv("GROUP").split(" "));
  private static final int KEY_COUNT = 16;
  private static final int PAUSE_MS = 20;

  static final boolean IS_CLUSTER = System.getenv("MODE").equals("cluster");
  static final String GROUP_NAME = GROUP.get(0);
  static final List<String> NODES = GROUP.subList(1, GROUP.size());
  static final int DATABASE = Integer.parseInt(System.getenv("DATABASE"));
  static final Duration TTL = Duration.ofHours(1);

  private Workload() {}

  /** Calls {@code write} with a key and a number, forever. A call that returns is acknowledged. */
  static void run(BiConsumer<String, String> write) throws InterruptedException {
    for (long number = 0; ; number++) {
      try {
        write.accept(System.getenv("PREFIX") + ":" + number % KEY_COUNT, Long.toString(number));
        System.out.println(number);
      } catch (RuntimeException error) {
        System.err.println(error);
      }
      Thread.sleep(PAUSE_MS);
    }
  }
}
