import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.persistence.typed.PersistenceId;
import org.apache.pekko.persistence.typed.javadsl.EventHandler;
import org.apache.pekko.persistence.typed.javadsl.EventSourcedBehavior;
import org.apache.pekko.persistence.typed.state.javadsl.CommandHandler;
import org.apache.pekko.persistence.typed.state.javadsl.DurableStateBehavior;

/** Persistent actors that count their calls, and save the count in 500 bytes before they answer. */
final class Savers {
  private static final int SAVED_BYTES = 500;

  record Save(ActorRef<Long> replyTo, boolean thenStop) {}

  private static byte[] encode(long count) {
    byte[] digits = Long.toString(count).getBytes(StandardCharsets.US_ASCII);
    byte[] bytes = Arrays.copyOf(digits, SAVED_BYTES);
    Arrays.fill(bytes, digits.length, SAVED_BYTES, (byte) 'x');
    return bytes;
  }

  private static long decode(byte[] bytes) {
    long count = 0;
    for (int i = 0; bytes[i] != 'x'; i++) count = count * 10 + bytes[i] - '0';
    return count;
  }

  /** An actor that overwrites its row, as a grain does. */
  static final class DurableState extends DurableStateBehavior<Save, byte[]> {
    DurableState(String key) {
      super(PersistenceId.ofUniqueId(key));
    }

    @Override
    public byte[] emptyState() {
      return encode(0);
    }

    @Override
    public CommandHandler<Save, byte[]> commandHandler() {
      return (state, save) -> {
        long count = decode(state) + 1;
        var saved = Effect().persist(encode(count));
        return (save.thenStop() ? saved.thenStop() : saved).thenReply(save.replyTo(), after -> count);
      };
    }
  }

  /** An actor that appends an event. The journal commits the events of many actors together. */
  static final class EventSourced extends EventSourcedBehavior<Save, byte[], Long> {
    EventSourced(String key) {
      super(PersistenceId.ofUniqueId(key));
    }

    @Override
    public Long emptyState() {
      return 0L;
    }

    @Override
    public org.apache.pekko.persistence.typed.javadsl.CommandHandler<Save, byte[], Long> commandHandler() {
      return (count, save) -> {
        var saved = Effect().persist(encode(count + 1));
        return (save.thenStop() ? saved.thenStop() : saved).thenReply(save.replyTo(), after -> after);
      };
    }

    @Override
    public EventHandler<Long, byte[]> eventHandler() {
      return (count, event) -> decode(event);
    }
  }
}
