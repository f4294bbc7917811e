package bench;

import com.sun.management.OperatingSystemMXBean;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;

/** Provides the same options and output as Quern's own programs (bench/harness). */
final class Harness {
  record Setup(int workers, long size, int throughput, Scatter scatter) {}

  /** The options that only the workloads of bench/shapes read. */
  record Scatter(int population, long seed, boolean skew, int bytes, int wave) {}

  static final class Outcome {
    final long messages;
    final double seconds;
    double cpuSeconds;
    String wrong = "";
    final Map<String, Double> figures = new TreeMap<>();

    Outcome(long messages, Stopwatch watch) {
      this.messages = messages;
      seconds = (System.nanoTime() - watch.wall) * 1e-9;
      cpuSeconds = (cpuNanos() - watch.cpu) * 1e-9;
    }

    /** Compares a result with its expected value. Only the first difference is kept. */
    Outcome check(String what, long found, long wanted) {
      if (found != wanted && wrong.isEmpty()) wrong = what + ": " + found + ", should be " + wanted;
      return this;
    }
  }

  static final class Stopwatch {
    final long cpu = cpuNanos();
    final long wall = System.nanoTime();
  }

  interface Work {
    Outcome run(Setup setup) throws Exception;
  }

  record Workload(String name, long size, Work work, boolean warmUp) {}

  /** Stores every latency of a run. */
  static final class Latencies {
    private final long[] values;
    private int count = 0;

    Latencies(long expected) {
      values = new long[(int) expected];
      Arrays.fill(values, 1);
    }

    void add(long nanos) {
      values[count++] = nanos;
    }

    void addTo(Outcome outcome) {
      Arrays.sort(values, 0, count);
      outcome.figures.put("p50_ns", at(0.5));
      outcome.figures.put("p99_ns", at(0.99));
      outcome.figures.put("p999_ns", at(0.999));
    }

    private double at(double share) {
      return count == 0 ? 0 : values[(int) (share * (count - 1))];
    }
  }

  static long cpuNanos() {
    return ((OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean()).getProcessCpuTime();
  }

  /** Returns a field of /proc/self/status in bytes: "VmRSS" or "VmHWM". */
  static long memory(String key) throws IOException {
    for (String line : Files.readAllLines(Path.of("/proc/self/status"))) {
      if (line.startsWith(key + ":")) return Long.parseLong(line.replaceAll("\\D", "")) * 1024;
    }
    return 0;
  }

  static long leaves(long size) {
    long leaves = 10;
    while (leaves * 10 <= size) leaves *= 10;
    return leaves;
  }

  static void main(String system, String[] arguments, List<Workload> workloads) throws Exception {
    long size = 0;
    int workers = 2;
    int warmUps = 4; // more than for the other systems, because of the JIT compiler
    int runs = 1;
    int throughput = 5;
    Map<String, Integer> further =
        new TreeMap<>(Map.of("--population", 1000, "--seed", 1, "--skew", 0, "--bytes", 12, "--wave", 0));
    String name = "";
    for (int i = 0; i < arguments.length; i++) {
      switch (arguments[i]) {
        case "--list" -> {
          workloads.forEach(w -> System.out.println(w.name + " " + w.size));
          return;
        }
        case "--size" -> size = Long.parseLong(arguments[++i]);
        case "--workers" -> workers = Integer.parseInt(arguments[++i]);
        case "--warm-up" -> warmUps = Integer.parseInt(arguments[++i]);
        case "--runs" -> runs = Integer.parseInt(arguments[++i]);
        case "--throughput" -> throughput = Integer.parseInt(arguments[++i]);
        case String word when further.containsKey(word) -> further.put(word, Integer.parseInt(arguments[++i]));
        default -> name = arguments[i];
      }
    }
    Scatter scatter = new Scatter(further.get("--population"), further.get("--seed"), further.get("--skew") != 0,
        further.get("--bytes"), further.get("--wave"));
    for (Workload workload : workloads) {
      if (!workload.name.equals(name)) continue;
      Setup setup = new Setup(workers, size == 0 ? workload.size : size, throughput, scatter);
      Setup tenth = new Setup(workers, Math.max(1, setup.size / 10), throughput, scatter);
      for (int i = 0; workload.warmUp && i < warmUps; i++) workload.work.run(tenth);
      boolean right = true;
      for (int i = 0; i < runs; i++) right &= print(system, workload, setup, workload.work.run(setup));
      System.exit(right ? 0 : 1);
    }
    System.err.println("no workload \"" + name + "\": --list names them");
    System.exit(2);
  }

  private static boolean print(String system, Workload workload, Setup setup, Outcome outcome) throws IOException {
    StringBuilder line = new StringBuilder();
    line.append(String.format(Locale.ROOT,
        "{\"system\":\"%s\",\"workload\":\"%s\",\"workers\":%d,\"size\":%d,\"messages\":%d,\"seconds\":%.9f,"
            + "\"cpu_seconds\":%.9f,\"rss_bytes\":%d,",
        system, workload.name, setup.workers, setup.size, outcome.messages, outcome.seconds, outcome.cpuSeconds,
        memory("VmHWM")));
    outcome.figures.forEach((key, value) -> line.append('"').append(key).append("\":").append(value).append(','));
    if (!outcome.wrong.isEmpty()) line.append("\"wrong\":\"").append(outcome.wrong).append("\",");
    System.out.println(line.append("\"ok\":").append(outcome.wrong.isEmpty()).append('}'));
    return outcome.wrong.isEmpty();
  }
}
