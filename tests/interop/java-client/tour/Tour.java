package beegate.tour;

import ${library}.${client};
import ${library}.api.command.ClientStatusException;
import ${library}.api.command.FinalCommandStep;
import ${library}.api.command.ProblemException;
import ${library}.api.response.ActivatedJob;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletionException;
import java.util.function.BooleanSupplier;
import java.util.function.LongFunction;
import java.util.function.Supplier;

/** One tour: its client, its resource names, and helpers for all steps. */
final class Tour {
  /** Long enough for a busy machine. */
  static final Duration WAIT_LIMIT = Duration.ofSeconds(20);
  /** Instances start round robin, so this many successes in a row cover every partition. */
  private static final int ENOUGH = 12;
  /** Long enough that no job times out during the tour. */
  static final Duration JOB_TIMEOUT = Duration.ofMinutes(30);

  private static final Path RESOURCES = Path.of("tests", "interop", "resources", "clients");

  final ${client} client;
  /** Whether commands use REST where the library supports it. */
  final boolean rest;
  /** Features that the broker does not support and rejects. */
  private final List<String> lacking;
  /** Whether the gateway is beegate itself. */
  final boolean beegate;

  private final String prefix = "tour-" + UUID.randomUUID().toString().substring(0, 8) + "-";

  Tour(${client} client, boolean rest, List<String> lacking, boolean beegate) {
    this.client = client;
    this.rest = rest;
    this.lacking = lacking;
    this.beegate = beegate;
  }

  /** Whether the broker does not support a feature. The tour tests all supported ones. */
  boolean lacks(String what) {
    return lacking.contains(what);
  }

  void check(boolean condition, String what) {
    Tap.check(condition, what);
  }

  void equal(Object expected, Object found, String what) {
    Tap.equal(expected, found, what);
  }

  /** A name that is unique to this tour. */
  String name(String word) {
    return prefix + word;
  }

  /** A resource with this tour's names substituted. */
  String resource(String file) {
    try {
      return Files.readString(RESOURCES.resolve(file)).replace("\"tour-", "\"" + prefix);
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }

  /** Waits until a deployed process has reached all partitions. */
  void known(String process, int version) {
    long deadline = System.nanoTime() + WAIT_LIMIT.toNanos();
    int inARow = 0;
    while (inARow < ENOUGH) {
      try {
        client.newCreateInstanceCommand().bpmnProcessId(process).version(version).send().join();
        inARow++;
      } catch (RuntimeException error) {
        boolean unknown = String.valueOf(error).contains("Expected to find process definition");
        if (!unknown || System.nanoTime() > deadline) {
          throw error;
        }
        inARow = 0;
        pause(50);
      }
    }
  }

  /** Starts an instance of a process of this tour. */
  long start(String process, Map<String, Object> variables) {
    return client
        .newCreateInstanceCommand()
        .bpmnProcessId(name(process))
        .latestVersion()
        .variables(variables)
        .send()
        .join()
        .getProcessInstanceKey();
  }

  /** Waits for the one job of a type and activates it. */
  ActivatedJob take(String type) {
    List<ActivatedJob> jobs =
        client
            .newActivateJobsCommand()
            .jobType(name(type))
            .maxJobsToActivate(1)
            .timeout(JOB_TIMEOUT)
            .workerName("tour")
            .requestTimeout(WAIT_LIMIT)
            .send()
            .join()
            .getJobs();
    if (jobs.size() != 1) {
      throw new AssertionError("one job " + type + " was expected, not " + jobs);
    }
    return jobs.get(0);
  }

  /** Checks that the command is rejected with the matching exception and this message. */
  void refused(Refusal refusal, String words, FinalCommandStep<?> command, String what) {
    refused(refusal, words, command, rest, what);
  }

  /** Like {@code refused}, for a command that the library only sends over REST. */
  void refusedOnRest(Refusal refusal, String words, FinalCommandStep<?> command, String what) {
    refused(refusal, words, command, true, what);
  }

  private void refused(
      Refusal refusal, String words, FinalCommandStep<?> command, boolean onRest, String what) {
    String found;
    try {
      command.send().join();
      throw new AssertionError(what + ": it was not rejected");
    } catch (RuntimeException error) {
      found = messageOf(error);
    }
    String code = (onRest ? Integer.toString(refusal.rest) : refusal.grpc.toString()) + " ";
    if (!found.startsWith(code) || !found.contains(words)) {
      throw new AssertionError(what + ": expected " + code + words + ", found " + found);
    }
    check(true, what);
  }

  /** The gateway's error message. Over REST, the 8.5 library wraps its exception. */
  private static String messageOf(RuntimeException thrown) {
    var error = thrown instanceof CompletionException ? thrown.getCause() : thrown;
    if (error instanceof ClientStatusException status) {
      return status.getStatusCode() + " " + status.getStatus().getDescription();
    }
    if (error instanceof ProblemException problem) {
      return problem.code() + " " + problem.details().getDetail();
    }
    throw thrown;
  }

  /** Checks that the embedded broker reports this command as unsupported. */
  void notEmbedded(FinalCommandStep<?> command, boolean onRest, String what) {
    String words = "the embedded broker does not support it";
    refused(Refusal.INVALID_STATE, words, command, onRest, what + " is rejected with a clear message");
  }

  /**
   * Runs a command on an entity whose key clients cannot read, such as an incident or a user task.
   * Keys are sequential within a partition, so it is one of the last few before a fresh key.
   */
  long guess(long scope, LongFunction<FinalCommandStep<?>> command) {
    var set = Since86.overGrpc(client.newSetVariablesCommand(scope));
    var latest = set.variables(Map.of("asked", true));
    long newest = latest.local(true).send().join().getKey();
    for (long key = newest - 1; key > newest - 400; key--) {
      try {
        command.apply(key).send().join();
        return key;
      } catch (ClientStatusException error) {
        if (error.getStatusCode() != Refusal.NOT_FOUND.grpc) {
          throw error;
        }
      } catch (ProblemException | CompletionException error) {
        if (!messageOf(error).startsWith(Refusal.NOT_FOUND.rest + " ")) {
          throw error;
        }
      }
    }
    throw new AssertionError("not among the 400 keys before " + newest);
  }

  /** Waits for a condition. */
  static void eventually(String what, BooleanSupplier condition, Supplier<?> found) {
    long deadline = System.nanoTime() + WAIT_LIMIT.toNanos();
    while (!condition.getAsBoolean()) {
      if (System.nanoTime() > deadline) {
        throw new AssertionError("not within " + WAIT_LIMIT + ": " + what + ", but " + found.get());
      }
      pause(20);
    }
    Tap.check(true, what);
  }

  static void pause(long millis) {
    try {
      Thread.sleep(millis);
    } catch (InterruptedException error) {
      throw new AssertionError(error);
    }
  }
}
