import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.Scheduler;
import org.apache.pekko.actor.typed.javadsl.Adapter;
import org.apache.pekko.actor.typed.javadsl.AskPattern;

/**
 * The callers of one run. The program reads one run per line, "PREFIX GRAINS CALLERS FIRST COUNT_MAX SECONDS", and prints one
 * line of JSON for each. Its argument is "state" or "events". A map finds the actors, which spares Pekko cluster sharding.
 */
public final class Callers {
  private static final Duration TIMEOUT = Duration.ofSeconds(30);

  private final Function<String, ActorRef<Savers.Save>> spawn;
  private final Map<String, ActorRef<Savers.Save>> active;
  private final ActorSystem system;
  private final Scheduler scheduler;
  private final String prefix;
  private final int grains;
  private final int callers;
  private final AtomicLong next;
  private final long end;
  private final long began = System.nanoTime();
  private final long length;
  private final CountDownLatch running;
  private final Queue<Double> latenciesMs = new ConcurrentLinkedQueue<>();
  private final AtomicLong failed = new AtomicLong();

  private Callers(String[] words, Function<String, ActorRef<Savers.Save>> spawn, Map<String, ActorRef<Savers.Save>> active,
      ActorSystem system) {
    this.spawn = spawn;
    this.active = active;
    this.system = system;
    scheduler = Adapter.toTyped(system).scheduler();
    prefix = words[0];
    grains = Integer.parseInt(words[1]);
    callers = Integer.parseInt(words[2]);
    next = new AtomicLong(Long.parseLong(words[3]));
    end = next.get() + Long.parseLong(words[4]);
    length = (long) (Double.parseDouble(words[5]) * 1e9);
    running = new CountDownLatch(callers);
  }

  private void call() {
    long called = System.nanoTime();
    long number = called - began < length ? next.getAndIncrement() : end;
    if (number >= end) {
      running.countDown();
      return;
    }
    boolean isNew = grains == 0;
    var saver = isNew ? spawn.apply(prefix + "-" + number) : active.computeIfAbsent(prefix + "-" + number % grains, spawn);
    // The default executor of a CompletionStage would start a thread per call on two cores.
    AskPattern.<Savers.Save, Long>ask(saver, replyTo -> new Savers.Save(replyTo, isNew), TIMEOUT, scheduler)
        .whenCompleteAsync((count, error) -> {
          if (error == null) {
            latenciesMs.add((System.nanoTime() - called) / 1e6);
          } else {
            failed.incrementAndGet();
          }
          call();
        }, system.dispatcher());
  }

  private String run() throws InterruptedException {
    for (int i = 0; i < callers; i++) call();
    running.await();
    double seconds = (System.nanoTime() - began) / 1e9;
    return "{\"seconds\": " + seconds + ", \"failed\": " + failed + ", \"latencies_ms\": " + latenciesMs + "}";
  }

  public static void main(String[] arguments) throws IOException, InterruptedException {
    ActorSystem system = ActorSystem.create("saves");
    Function<String, Behavior<Savers.Save>> behavior =
        arguments[0].equals("state") ? Savers.DurableState::new : Savers.EventSourced::new;
    Function<String, ActorRef<Savers.Save>> spawn = key -> Adapter.spawn(system, behavior.apply(key), key);
    Map<String, ActorRef<Savers.Save>> active = new ConcurrentHashMap<>();
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      System.out.println(new Callers(line.split(" "), spawn, active, system).run());
    }
    system.terminate();
  }
}
