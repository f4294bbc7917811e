package bench;

import bench.Harness.Outcome;
import bench.Harness.Setup;
import bench.Harness.Stopwatch;
import bench.Plan.Wave;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongFunction;
import java.util.function.LongSupplier;
import java.util.function.LongUnaryOperator;
import scala.concurrent.ExecutionContext;
import scala.concurrent.Future;

/**
 * Runs plans, waits for the receivers, measures and checks, as bench/shapes/stage.h and board.h do. The senders run on
 * `dispatcher`. `otherCpuNanos` is the CPU time of the receivers' process, unless that is this one.
 */
record Stage(Executor dispatcher, LongUnaryOperator await, LongSupplier otherCpuNanos, long warmUpMillis) {
  static final int TELLERS = 4;
  static final int ASKERS = 64;
  static final ExecutionContext AT_ONCE = ExecutionContext.parasitic$.MODULE$;
  private static final int OPERATIONS_PER_TURN = 256;

  // The board of this process. `missing` is negative while reports are ahead of awaitReports().
  private static final AtomicLong reported = new AtomicLong();
  private static final AtomicLong missing = new AtomicLong();
  private static final Semaphore complete = new Semaphore(0);

  static long awaitReports(long reports) {
    if (missing.addAndGet(reports) > 0) complete.acquireUninterruptibly();
    return reported.getAndSet(0);
  }

  static final class Tally {
    final int receiver;
    private long count;
    private long sum;

    Tally(int receiver) {
      this.receiver = receiver;
    }

    /** Counts one of `total` messages, and returns true if more are to come. */
    boolean add(long value, long total) {
      sum += value;
      if (++count < total) return true;
      reported.addAndGet(Plan.checksumOf(receiver, count, sum));
      count = sum = 0;
      if (missing.decrementAndGet() == 0) complete.release();
      return false;
    }
  }

  /** Sends one operation. An ask returns its answer, and a tell returns null. */
  interface Send {
    Future<Object> send(int receiver, int value, int total, boolean first);
  }

  private void sendShare(Wave wave, int begin, int end, Send send, CountDownLatch sent) {
    int stop = Math.min(end, begin + OPERATIONS_PER_TURN);
    for (int i = begin; i < stop; i++) {
      Future<Object> answer = send.send(wave.receiver[i], wave.value[i], wave.total[i], wave.first[i]);
      if (answer == null) continue;
      int next = i + 1;
      Long wanted = (long) wave.receiver[i] + wave.value[i];
      answer.onComplete(result -> {
        if (result.isFailure() || !wanted.equals(result.get())) {
          System.err.println("an answer is " + result + ", and should be " + wanted);
          Runtime.getRuntime().halt(1);
        }
        sendShare(wave, next, end, send, sent);
        return null;
      }, AT_ONCE);
      return;
    }
    if (stop == end) sent.countDown();
    else dispatcher.execute(() -> sendShare(wave, stop, end, send, sent));
  }

  /** Returns the checksum that the receivers have reported. */
  private long run(Plan plan, int senders, Send send) throws InterruptedException {
    long checksum = 0;
    for (Wave wave : plan.waves) {
      CountDownLatch sent = new CountDownLatch(senders);
      long size = wave.value.length;
      for (int sender = 0; sender < senders; sender++) {
        int begin = (int) (size * sender / senders);
        int end = (int) (size * (sender + 1) / senders);
        dispatcher.execute(() -> sendShare(wave, begin, end, send, sent));
      }
      sent.await();
      checksum += await.applyAsLong(wave.receivers);
    }
    return checksum % Plan.MODULUS;
  }

  void prepare(Plan plan, int senders, Send send) throws InterruptedException {
    if (run(plan, senders, send) != plan.checksum % Plan.MODULUS) {
      throw new IllegalStateException("a checksum before the measurement is wrong");
    }
  }

  /** Repeats the warm-up, because of the JIT compiler. `planOf` takes a size. */
  Outcome measure(Setup setup, LongFunction<Plan> planOf, int senders, Send send) throws InterruptedException {
    long end = System.currentTimeMillis() + Math.min(warmUpMillis, setup.size()); // a tiny run only checks the result
    do {
      prepare(planOf.apply(Math.max(1, setup.size() / 10)), senders, send);
    } while (System.currentTimeMillis() < end);
    Plan plan = planOf.apply(setup.size());
    long before = otherCpuNanos.getAsLong();
    Stopwatch watch = new Stopwatch();
    long checksum = run(plan, senders, send);
    Outcome outcome = new Outcome(plan.messages, watch);
    outcome.cpuSeconds += (otherCpuNanos.getAsLong() - before) * 1e-9;
    outcome.figures.put("checksum", (double) checksum);
    return outcome.check("checksum", checksum, plan.checksum % Plan.MODULUS);
  }
}
