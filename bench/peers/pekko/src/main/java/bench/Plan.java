package bench;

import bench.Harness.Scatter;
import java.util.ArrayList;
import java.util.List;
import java.util.function.LongUnaryOperator;

/** The operations of a run and their checksum, as in bench/shapes/plan.h. */
final class Plan {
  static final long MODULUS = 999_983;
  private static final int BROADCAST_WAVE = 256;

  /** The operations are arrays of numbers, so that no collector visits them. */
  static final class Wave {
    final int[] receiver;
    final int[] value;
    final int[] total;
    final boolean[] first;
    long receivers;

    Wave(long size) {
      receiver = new int[(int) size];
      value = new int[(int) size];
      total = new int[(int) size];
      first = new boolean[(int) size];
    }
  }

  final List<Wave> waves = new ArrayList<>();
  final long messages;
  long checksum;
  private long state;

  private Plan(Scatter scatter, long messages) {
    this.messages = messages;
    state = scatter.seed() % 2_147_483_646 + 1;
  }

  static long checksumOf(long receiver, long count, long sum) {
    return (receiver + 1) * ((sum * 31 + count) % MODULUS) % MODULUS;
  }

  private int below(int bound) {
    state = state * 48_271 % 2_147_483_647;
    return (int) (state % bound);
  }

  private int receiver(Scatter scatter) {
    if (!scatter.skew()) return below(scatter.population());
    for (;;) {
      int low = 1 << below(Integer.SIZE - Integer.numberOfLeadingZeros(scatter.population()));
      int rank = low + below(low);
      if (rank <= scatter.population()) return rank - 1;
    }
  }

  private Wave newWave(long size) {
    waves.add(new Wave(size));
    return waves.getLast();
  }

  /** Draws receivers and values. `weigh` returns what a receiver adds to its sum for a value. */
  static Plan scattered(Scatter scatter, long size, LongUnaryOperator weigh) {
    Plan plan = new Plan(scatter, size);
    int[] counts = new int[scatter.population()];
    long[] sums = new long[scatter.population()];
    long length = scatter.wave() == 0 ? size : scatter.wave();
    for (long left = size; left > 0; left -= length) {
      Wave wave = plan.newWave(Math.min(left, length));
      for (int i = 0; i < wave.value.length; i++) {
        int receiver = wave.receiver[i] = plan.receiver(scatter);
        wave.value[i] = 1 + plan.below(1000);
        wave.first[i] = counts[receiver]++ == 0;
        sums[receiver] += weigh.applyAsLong(wave.value[i]);
      }
      for (int i = 0; i < wave.value.length; i++) wave.total[i] = counts[wave.receiver[i]];
      for (int receiver : wave.receiver) {
        if (counts[receiver] == 0) continue;
        wave.receivers++;
        plan.checksum += checksumOf(receiver, counts[receiver], sums[receiver]);
        sums[receiver] = counts[receiver] = 0;
      }
    }
    return plan;
  }

  static Plan items(Scatter scatter, long size) {
    return scattered(scatter, size, value -> value + scatter.bytes());
  }

  static Plan eachOnce(Scatter scatter, long size, long first) {
    Plan plan = new Plan(scatter, size);
    Wave wave = plan.newWave(size);
    wave.receivers = size;
    for (int i = 0; i < size; i++) {
      wave.receiver[i] = (int) first + i;
      wave.value[i] = 1 + plan.below(1000);
      wave.total[i] = 1;
      plan.checksum += checksumOf(first + i, 1, wave.value[i] + scatter.bytes());
    }
    return plan;
  }

  static Plan broadcast(Scatter scatter, long size) {
    long publishes = Math.max(1, size / scatter.population());
    Plan plan = new Plan(scatter, publishes * scatter.population());
    for (long left = publishes; left > 0; left -= BROADCAST_WAVE) {
      Wave wave = plan.newWave(Math.min(left, BROADCAST_WAVE));
      wave.receivers = scatter.population();
      long sum = 0;
      for (int i = 0; i < wave.value.length; i++) {
        wave.value[i] = 1 + plan.below(1000);
        wave.total[i] = wave.value.length;
        sum += wave.value[i] + scatter.bytes();
      }
      for (int i = 0; i < scatter.population(); i++) plan.checksum += checksumOf(i, wave.value.length, sum);
    }
    return plan;
  }
}
