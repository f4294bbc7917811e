package bench;

import static bench.Shapes.ask;
import static bench.Shapes.tell;
import static bench.Stage.ASKERS;
import static bench.Stage.TELLERS;
import static java.nio.charset.StandardCharsets.UTF_8;

import bench.Harness.Outcome;
import bench.Harness.Setup;
import bench.Harness.Work;
import bench.Shapes.Counter;
import bench.Shapes.Item;
import bench.Shapes.Question;
import bench.Stage.Tally;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Arrays;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.pekko.actor.ActorRef;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.actor.Address;
import org.apache.pekko.actor.AddressFromURIString;
import org.apache.pekko.actor.ExtendedActorSystem;
import org.apache.pekko.actor.Props;
import org.apache.pekko.actor.UntypedAbstractActor;
import org.apache.pekko.cluster.Cluster;
import org.apache.pekko.cluster.sharding.ClusterSharding;
import org.apache.pekko.cluster.sharding.ClusterShardingSettings;
import org.apache.pekko.cluster.sharding.ShardRegion;
import org.apache.pekko.pattern.Patterns;
import org.apache.pekko.serialization.ByteBufferSerializer;
import org.apache.pekko.serialization.Serialization;
import org.apache.pekko.serialization.SerializerWithStringManifest;

/** The shapes between two members of a cluster, on Artery's TCP. The grains are sharded entities. */
public final class RemoteShapes {
  private static final String KIND = "user";
  private static final String KEY_PREFIX = "user-";
  private static final int SHARDS = 20; // ten per node
  private static final long WARM_UP_MILLIS = 5000;

  // Artery drops what does not fit its queue, so the senders need a --wave below that size.
  private static final String SETTINGS = """
      pekko.actor {
        provider = cluster
        serializers.shapes = "bench.RemoteShapes$Codec"
        serialization-bindings { "bench.Shapes$Item" = shapes, "bench.Shapes$Question" = shapes, "bench.RemoteShapes$Keyed" = shapes }
      }
      pekko.remote.artery { canonical { hostname = "127.0.0.1", port = 0 }, advanced.outbound-message-queue-size = 32768 }
      pekko.cluster { roles = [%s], jmx.enabled = off, gossip-interval = 200ms, leader-actions-interval = 200ms }
      pekko.cluster { periodic-tasks-initial-delay = 100ms, failure-detector.acceptable-heartbeat-pause = 60s }
      pekko.cluster.sharding { role = far, passivation.strategy = none, retry-interval = 200ms }
      pekko.cluster.sharding.distributed-data.durable.keys = []
      """;

  enum Kind { TELL, ASK, INQUIRE }

  /** A message for an entity. With INQUIRE, the entity asks a clerk in the asker's process. */
  record Keyed(String key, Kind kind, long value, long total, String text) {}

  /** Writes straight into Artery's buffers. */
  public static final class Codec extends SerializerWithStringManifest implements ByteBufferSerializer {
    @Override
    public int identifier() {
      return 7001;
    }

    @Override
    public String manifest(Object message) {
      return message instanceof Keyed ? "k" : message instanceof Item ? "i" : "q";
    }

    private static ByteBuffer put(ByteBuffer buffer, String text) {
      byte[] bytes = text.getBytes(UTF_8);
      return buffer.putInt(bytes.length).put(bytes);
    }

    private static String text(ByteBuffer buffer) {
      byte[] bytes = new byte[buffer.getInt()];
      buffer.get(bytes);
      return new String(bytes, UTF_8);
    }

    @Override
    public void toBinary(Object message, ByteBuffer buffer) {
      switch (message) {
        case Keyed m -> put(put(buffer, m.key).put((byte) m.kind.ordinal()).putLong(m.value).putLong(m.total), m.text);
        case Item m -> put(buffer.putLong(m.value()).putLong(m.total()), m.text());
        case Question m -> put(buffer.putLong(m.value()).putLong(m.total()), m.text());
        default -> throw new IllegalArgumentException("no message of the shapes: " + message);
      }
    }

    @Override
    public Object fromBinary(ByteBuffer buffer, String manifest) {
      return switch (manifest) {
        case "k" -> new Keyed(text(buffer), Kind.values()[buffer.get()], buffer.getLong(), buffer.getLong(), text(buffer));
        case "i" -> new Item(buffer.getLong(), buffer.getLong(), text(buffer));
        default -> new Question(buffer.getLong(), buffer.getLong(), text(buffer));
      };
    }

    @Override
    public byte[] toBinary(Object message) {
      ByteBuffer buffer = ByteBuffer.allocate(1 << 18).order(ByteOrder.LITTLE_ENDIAN);
      toBinary(message, buffer);
      return Arrays.copyOf(buffer.array(), buffer.position());
    }

    @Override
    public Object fromBinary(byte[] bytes, String manifest) {
      return fromBinary(ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN), manifest);
    }
  }

  private static final ShardRegion.MessageExtractor BY_KEY = new ShardRegion.HashCodeMessageExtractor(SHARDS) {
    @Override
    public String entityId(Object message) {
      return message instanceof Keyed m ? m.key : null;
    }
  };

  private static volatile ActorRef[] clerks; // in the other process

  static final class User extends UntypedAbstractActor {
    private final Tally tally = new Tally(Integer.parseInt(self().path().name().substring(KEY_PREFIX.length())));

    @Override
    public void onReceive(Object message) {
      Keyed m = (Keyed) message;
      int receiver = tally.receiver;
      tally.add(m.value + m.text.length(), m.total);
      if (m.kind == Kind.ASK) tell(sender(), m.value + receiver);
      if (m.kind == Kind.INQUIRE) {
        var value = ask(clerks[receiver % ASKERS], new Question(m.value, m.total, m.text));
        Patterns.pipe(value.map(answer -> (Long) answer + receiver, Stage.AT_ONCE), Stage.AT_ONCE).to(sender());
      }
    }
  }

  static final class Clerk extends UntypedAbstractActor {
    @Override
    public void onReceive(Object message) {
      tell(sender(), ((Question) message).value());
    }
  }

  private static void join(ActorSystem system, Address address) throws InterruptedException {
    CountDownLatch up = new CountDownLatch(1);
    Cluster.get(system).registerOnMemberUp(up::countDown);
    Cluster.get(system).join(address);
    up.await();
  }

  private static String pathsOf(ActorRef[] actors) {
    return Arrays.stream(actors).map(Serialization::serializedActorPath).collect(Collectors.joining(","));
  }

  private static ActorRef[] resolve(ActorSystem system, String paths) {
    var provider = ((ExtendedActorSystem) system).provider();
    return Arrays.stream(paths.split(",")).map(path -> provider.resolveActorRef(path)).toArray(ActorRef[]::new);
  }

  /** Runs the process of the receivers. It answers each line of its input with a line, and never returns. */
  static void serve(int workers) throws Exception {
    ActorSystem system = Shapes.start(workers, SETTINGS.formatted("far"));
    join(system, Cluster.get(system).selfAddress());
    ClusterSharding.get(system).start(KIND, Props.create(User.class, User::new), ClusterShardingSettings.create(system), BY_KEY);
    System.out.println(Cluster.get(system).selfAddress());
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    for (String line; (line = input.readLine()) != null;) {
      String[] words = line.split(" ");
      System.out.println(switch (words[0]) {
        case "await" -> Stage.awaitReports(Long.parseLong(words[1]));
        case "sessions" -> pathsOf(Shapes.populate(system, Integer.parseInt(words[1]), Shapes.withTally(Counter.class, Counter::new)));
        case "clerks" -> (clerks = resolve(system, words[1])).length;
        default -> Harness.cpuNanos();
      });
    }
    Runtime.getRuntime().halt(0);
  }

  private final Setup setup;
  private final String text;
  private final Process other;
  private final BufferedReader answers;
  private final PrintStream commands;
  private final ActorSystem system;
  private final ActorRef users;
  private final Stage stage;

  private RemoteShapes(Setup setup) throws Exception {
    this.setup = setup;
    text = "x".repeat(setup.scatter().bytes());
    other = new ProcessBuilder(ProcessHandle.current().info().command().orElseThrow(), "-cp", System.getProperty("java.class.path"),
        Shapes.class.getName(), "--serve", Integer.toString(setup.workers())).redirectError(ProcessBuilder.Redirect.INHERIT).start();
    answers = other.inputReader();
    commands = new PrintStream(other.getOutputStream(), true);
    system = Shapes.start(setup.workers(), SETTINGS.formatted("near"));
    join(system, AddressFromURIString.parse(answers.readLine()));
    users = ClusterSharding.get(system).startProxy(KIND, Optional.of("far"), BY_KEY);
    stage = new Stage(system.dispatcher(), reports -> Long.parseLong(command("await " + reports)), () -> Long.parseLong(command("cpu")),
        WARM_UP_MILLIS);
  }

  private String command(String line) {
    commands.println(line);
    try {
      return answers.readLine();
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }

  private Stage.Send send(Kind kind, IntFunction<String> keyOf) {
    return (receiver, value, total, _) -> {
      Keyed message = new Keyed(keyOf.apply(receiver), kind, value, total, text);
      return kind == Kind.TELL ? tell(users, message) : ask(users, message);
    };
  }

  private static String keyOf(int receiver) {
    return KEY_PREFIX + receiver;
  }

  private Outcome tellActors() throws Exception {
    ActorRef[] sessions = resolve(system, command("sessions " + setup.scatter().population()));
    return stage.measure(setup, size -> Plan.items(setup.scatter(), size), TELLERS,
        (receiver, value, total, _) -> tell(sessions[receiver], new Item(value, total, text)));
  }

  /** Each message to an entity names its key, so a sender can keep only that. */
  private Outcome callGrains(Kind kind, boolean keepsKeys) throws Exception {
    if (kind == Kind.INQUIRE) command("clerks " + pathsOf(Shapes.populate(system, ASKERS, _ -> Props.create(Clerk.class, Clerk::new))));
    String[] keys = IntStream.range(0, setup.scatter().population()).mapToObj(RemoteShapes::keyOf).toArray(String[]::new);
    stage.prepare(Plan.eachOnce(setup.scatter(), keys.length, 0), ASKERS, send(Kind.ASK, RemoteShapes::keyOf));
    return stage.measure(setup, size -> Plan.items(setup.scatter(), size), kind == Kind.TELL ? TELLERS : ASKERS,
        send(kind, keepsKeys ? receiver -> keys[receiver] : RemoteShapes::keyOf));
  }

  /** The warm-ups take the keys behind those of the measurement. */
  private Outcome firstAsks() throws Exception {
    AtomicLong unused = new AtomicLong(setup.size());
    return stage.measure(setup, size -> Plan.eachOnce(setup.scatter(), size, size == setup.size() && size > 1 ? 0 : unused.getAndAdd(size)),
        ASKERS, send(Kind.ASK, RemoteShapes::keyOf));
  }

  private interface Shape {
    Outcome run(RemoteShapes both) throws Exception;
  }

  private static Work between(Shape shape) {
    return setup -> {
      RemoteShapes both = new RemoteShapes(setup);
      Outcome outcome = shape.run(both);
      both.commands.close();
      both.other.waitFor();
      return outcome;
    };
  }

  static Map<String, Work> shapes() {
    return Map.of(
        "remote-actor-tells", between(RemoteShapes::tellActors),
        "remote-grain-tells", between(both -> both.callGrains(Kind.TELL, true)),
        "remote-key-tells", between(both -> both.callGrains(Kind.TELL, false)),
        "remote-asks", between(both -> both.callGrains(Kind.ASK, true)),
        "remote-first-asks", between(RemoteShapes::firstAsks),
        "remote-nested-asks", between(both -> both.callGrains(Kind.INQUIRE, true)));
  }
}
