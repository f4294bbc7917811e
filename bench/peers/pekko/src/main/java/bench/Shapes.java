package bench;

import static bench.Stage.ASKERS;
import static bench.Stage.TELLERS;

import bench.Harness.Outcome;
import bench.Harness.Setup;
import bench.Harness.Work;
import bench.Harness.Workload;
import bench.Stage.Tally;
import com.typesafe.config.ConfigFactory;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.IntFunction;
import org.apache.pekko.actor.ActorRef;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.actor.Identify;
import org.apache.pekko.actor.Props;
import org.apache.pekko.actor.UntypedAbstractActor;
import org.apache.pekko.pattern.Patterns;
import scala.concurrent.Future;
import scala.concurrent.duration.FiniteDuration;

/** The shapes of bench/shapes for Pekko's classic actors, on which the typed ones run. These are the shapes in one process. */
public final class Shapes {
  private static final long PATIENCE_MILLIS = 60_000;
  private static final long WARM_UP_MILLIS = 1500;

  record Item(long value, long total, String text) {}

  record Question(long value, long total, String text) {}

  record Result(long value, long total) {}

  record Crash(long total) {}

  record Order(long total, String customer, List<String> tags, long[] amounts) {}

  static ActorSystem start(int workers, String settings) {
    return ActorSystem.create("bench", ConfigFactory.parseString("""
        pekko { loglevel = off, stdout-loglevel = off, log-dead-letters = off, jvm-shutdown-hooks = off }
        pekko.coordinated-shutdown.run-by-jvm-shutdown-hook = off
        pekko.actor.default-dispatcher { throughput = 64, fork-join-executor { parallelism-min = %d, parallelism-max = %d } }
        """.formatted(workers, workers) + settings).withFallback(ConfigFactory.load()));
  }

  static Future<Object> ask(ActorRef actor, Object message) {
    return Patterns.ask(actor, message, PATIENCE_MILLIS);
  }

  static Future<Object> tell(ActorRef actor, Object message) {
    actor.tell(message, ActorRef.noSender());
    return null;
  }

  static final class Counter extends UntypedAbstractActor {
    private final Tally tally;

    Counter(Tally tally) {
      this.tally = tally;
    }

    @Override
    public void onReceive(Object message) {
      switch (message) {
        case Item m -> tally.add(m.value + m.text.length(), m.total);
        case Question m -> {
          tally.add(m.value + m.text.length(), m.total);
          tell(sender(), m.value + tally.receiver);
        }
        case Order m -> {
          long sum = m.customer.length();
          for (long amount : m.amounts) sum += amount;
          for (String tag : m.tags) sum += tag.length();
          tally.add(sum, m.total);
        }
        default -> unhandled(message);
      }
    }
  }

  /** The state that outlives the restarts of an actor. */
  static final class Crashes {
    final Tally tally;
    long total;

    Crashes(Tally tally) {
      this.tally = tally;
    }
  }

  static final class PlannedCrash extends RuntimeException {
    PlannedCrash() {
      super("a planned crash", null, false, false); // without a stack trace
    }
  }

  /** The default strategy restarts at once and without a limit. */
  static final class Fragile extends UntypedAbstractActor {
    private final Crashes crashes;

    Fragile(Crashes crashes) {
      this.crashes = crashes;
    }

    @Override
    public void preStart() {
      long total = crashes.total;
      if (total > 0 && crashes.tally.add(1, total)) tell(self(), new Crash(total));
    }

    @Override
    public void onReceive(Object message) {
      crashes.total = ((Crash) message).total;
      throw new PlannedCrash();
    }
  }

  static final class Job extends UntypedAbstractActor {
    static final Props PROPS = Props.create(Job.class, Job::new);

    @Override
    public void onReceive(Object message) {
      Item m = (Item) message;
      tell(context().parent(), new Result(m.value + m.text.length(), m.total));
      context().stop(self());
    }
  }

  static final class Parent extends UntypedAbstractActor {
    private final Tally tally;

    Parent(Tally tally) {
      this.tally = tally;
    }

    @Override
    public void onReceive(Object message) {
      if (message instanceof Result m) tally.add(m.value, m.total);
      else tell(context().actorOf(Job.PROPS), message);
    }
  }

  static final class Alarm extends UntypedAbstractActor {
    private final Tally tally;

    Alarm(Tally tally) {
      this.tally = tally;
    }

    @Override
    public void onReceive(Object message) {
      if (message instanceof Result m) tally.add(m.value, m.total);
      if (message instanceof Item m) {
        context().system().scheduler().scheduleOnce(new FiniteDuration(1 + m.value % 10, TimeUnit.MILLISECONDS), self(),
            new Result(m.value + m.text.length(), m.total), Stage.AT_ONCE, ActorRef.noSender());
      }
    }
  }

  static final class Front extends UntypedAbstractActor {
    private final ActorRef back;

    Front(ActorRef back) {
      this.back = back;
    }

    @Override
    public void onReceive(Object message) {
      Patterns.pipe(ask(back, message), Stage.AT_ONCE).to(sender());
    }
  }

  static ActorRef[] populate(ActorSystem system, int count, IntFunction<Props> propsOf) {
    ActorRef[] actors = new ActorRef[count];
    for (int i = 0; i < count; i++) actors[i] = system.actorOf(propsOf.apply(i));
    // An actor at the top starts later, and the last one last.
    Patterns.ask(actors[count - 1], new Identify(0), Duration.ofMillis(PATIENCE_MILLIS)).toCompletableFuture().join();
    return actors;
  }

  static <A extends UntypedAbstractActor> IntFunction<Props> withTally(Class<A> type, Function<Tally, A> create) {
    return i -> Props.create(type, () -> create.apply(new Tally(i)));
  }

  private record OneProcess(Setup setup, ActorSystem system, Stage stage, String text) {
    static OneProcess of(Setup setup) {
      ActorSystem system = start(setup.workers(), "");
      Stage stage = new Stage(system.dispatcher(), Stage::awaitReports, () -> 0, WARM_UP_MILLIS);
      return new OneProcess(setup, system, stage, "x".repeat(setup.scatter().bytes()));
    }

    ActorRef[] spawn(IntFunction<Props> propsOf) {
      return populate(system, setup.scatter().population(), propsOf);
    }

    /** Serves for topics too: the event stream takes a shorter way than a topic's actor. */
    Outcome fanOut() throws Exception {
      for (ActorRef actor : spawn(withTally(Counter.class, Counter::new))) system.eventStream().subscribe(actor, Item.class);
      return stage.measure(setup, size -> Plan.broadcast(setup.scatter(), size), 1, (_, value, total, _) -> {
        system.eventStream().publish(new Item(value, total, text));
        return null;
      });
    }

    Outcome payloads() throws Exception {
      ActorRef[] ledgers = spawn(withTally(Counter.class, Counter::new));
      return stage.measure(setup, size -> Plan.scattered(setup.scatter(), size, value -> value + text.length() + 108), TELLERS,
          (receiver, value, total, _) -> tell(ledgers[receiver], new Order(total, "customer-of-the-shop" + text,
              List.of("delivery-before-noon", "wrapped-as-a-present", "paid-with-a-giftcard"), new long[] {value, 1, 2, 3, 4, 5, 6, 7})));
    }

    Outcome restarts() throws Exception {
      ActorRef[] actors = spawn(i -> {
        Crashes crashes = new Crashes(new Tally(i));
        return Props.create(Fragile.class, () -> new Fragile(crashes));
      });
      return stage.measure(setup, size -> Plan.scattered(setup.scatter(), size, _ -> 1), TELLERS,
          (receiver, _, total, first) -> first ? tell(actors[receiver], new Crash(total)) : null);
    }

    Outcome tellItems(IntFunction<Props> propsOf) throws Exception {
      ActorRef[] actors = spawn(propsOf);
      return stage.measure(setup, size -> Plan.items(setup.scatter(), size), TELLERS,
          (receiver, value, total, _) -> tell(actors[receiver], new Item(value, total, text)));
    }

    Outcome nestedAsks() throws Exception {
      ActorRef[] backs = spawn(withTally(Counter.class, Counter::new));
      ActorRef[] fronts = spawn(i -> Props.create(Front.class, () -> new Front(backs[i])));
      return stage.measure(setup, size -> Plan.items(setup.scatter(), size), ASKERS,
          (receiver, value, total, _) -> ask(fronts[receiver], new Question(value, total, text)));
    }
  }

  public static void main(String[] arguments) throws Exception {
    Thread.currentThread().setUncaughtExceptionHandler((_, error) -> {
      System.err.println(error);
      Runtime.getRuntime().halt(1); // the threads of the system would keep the process alive
    });
    if (arguments.length == 2 && arguments[0].equals("--serve")) RemoteShapes.serve(Integer.parseInt(arguments[1]));
    Map<String, Work> local = Map.of(
        "topic", setup -> OneProcess.of(setup).fanOut(),
        "events", setup -> OneProcess.of(setup).fanOut(),
        "payloads", setup -> OneProcess.of(setup).payloads(),
        "restarts", setup -> OneProcess.of(setup).restarts(),
        "children", setup -> OneProcess.of(setup).tellItems(withTally(Parent.class, Parent::new)),
        "timers", setup -> OneProcess.of(setup).tellItems(withTally(Alarm.class, Alarm::new)),
        "nested-asks", setup -> OneProcess.of(setup).nestedAsks());
    List<Workload> workloads = new ArrayList<>();
    for (Map<String, Work> shapes : List.of(local, RemoteShapes.shapes())) {
      shapes.forEach((name, work) -> workloads.add(new Workload(name, 100_000, work, false)));
    }
    Harness.main("pekko", arguments, workloads);
  }
}
