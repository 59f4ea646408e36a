package beegate.tour;

import com.fasterxml.jackson.databind.ObjectMapper;
import io.camunda.client.CamundaClient;
import io.camunda.client.CamundaClientBuilder;
import io.camunda.client.CredentialsProvider;
import io.camunda.client.api.command.ClientHttpException;
import io.camunda.client.api.command.ClientStatusException;
import io.camunda.client.api.response.ActivateJobsResponse;
import io.camunda.client.api.response.ActivatedJob;
import io.grpc.Status;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import org.apache.hc.client5.http.async.AsyncExecChainHandler;

/**
 * Load for `cargo xtask interop --restarts`, over gRPC and REST with the retries off. It runs until
 * standard input closes, and logs the start and end of each call to the file TEST_TOUR_CALLS.
 * A line of input makes it await a result over both APIs, with the retries on.
 */
public final class Restarts {
  private static final int CREATORS = 2;
  private static final int POLLERS = 2;
  private static final long PAUSE_MS = 100;
  private static final long UPLOAD_PAUSE_MS = 2_000;
  /** So large that a refusal arrives during the upload. */
  private static final String LARGE = "x".repeat(200_000);
  /** Above the limit that the suite sets. */
  private static final String OVERSIZED = "x".repeat(600_000);
  /** Longer than the suite runs, so a lost job never reappears. */
  private static final Duration LOCK = Duration.ofMinutes(30);

  private static final ObjectMapper JSON = new ObjectMapper();
  private static final Path CALLS = Path.of(System.getenv("TEST_TOUR_CALLS"));

  /** The client has no setting for the retries of its HTTP library. */
  private static final AsyncExecChainHandler NO_RETRY =
      (request, entity, scope, chain, callback) -> {
        if (scope.execCount.get() > 1) {
          throw new IOException("the first attempt failed, and the HTTP library tried again");
        }
        chain.proceed(request, entity, scope, callback);
      };

  private final String name;
  private final CamundaClient client;
  /** It has its own token, so that the call that finds it expired is a large one. */
  private final CamundaClient uploader;

  private final CamundaClient retrying;

  private final AtomicInteger orders = new AtomicInteger();
  private final AtomicInteger calls = new AtomicInteger();

  private Restarts(boolean rest) {
    name = rest ? "java-rest" : "java-grpc";
    client = connect(rest, name);
    uploader = connect(rest, name + "-uploader");
    retrying = builder(rest, name + "-retrying").useDefaultRetryPolicy(true).build();
  }

  private CamundaClient connect(boolean rest, String cacheFile) {
    var builder = builder(rest, cacheFile);
    return builder.useDefaultRetryPolicy(false).withChainHandlers(NO_RETRY).build();
  }

  private CamundaClientBuilder builder(boolean rest, String cacheFile) {
    var credentials =
        CredentialsProvider.newCredentialsProviderBuilder()
            .authorizationServerUrl(System.getenv("TEST_TOUR_TOKEN_URL"))
            .credentialsCachePath(System.getenv("TEST_TOUR_TOKEN_CACHE") + "/" + cacheFile)
            .audience("zeebe-api")
            .clientId(name)
            .clientSecret("test")
            .build();
    return CamundaClient.newClientBuilder()
        .grpcAddress(URI.create("https://" + System.getenv("TEST_TOUR_GRPC")))
        .restAddress(URI.create(System.getenv("TEST_TOUR_REST")))
        .credentialsProvider(credentials)
        .preferRestOverGrpc(rest)
        .defaultRequestTimeout(Duration.ofMinutes(5))
        .defaultRequestTimeoutOffset(Duration.ofMinutes(5));
  }

  public static void main(String[] arguments) {
    var loads = List.of(new Restarts(false), new Restarts(true));
    for (var load : loads) {
      // A cold JVM can take longer to connect than a poll may last.
      load.client.newTopologyRequest().send().join();
      repeat(CREATORS, load::create);
      repeat(1, load::upload);
      repeat(POLLERS, load::poll);
      var worker = load.client.newWorker().jobType(load.name);
      worker.handler((jobs, job) -> load.complete(job)).timeout(LOCK).open();
    }
    System.out.println("load begins");
    for (var input = new Scanner(System.in); input.hasNextLine(); input.nextLine()) {
      loads.forEach(load -> start(load::awaitResult));
      System.out.println("noted");
    }
    System.exit(0);
  }

  private static void repeat(int threads, Callable<Void> step) {
    Callable<Void> loop =
        () -> {
          while (true) {
            step.call();
          }
        };
    for (int index = 0; index < threads; index++) {
      start(loop);
    }
  }

  private static void start(Callable<Void> work) {
    Runnable exitOnError =
        () -> {
          try {
            work.call();
          } catch (Exception error) {
            error.printStackTrace();
            System.exit(1);
          }
        };
    new Thread(exitOnError).start();
  }

  private Void create() throws IOException, InterruptedException {
    var order = name + "-" + orders.getAndIncrement();
    var creation =
        client
            .newCreateInstanceCommand()
            .bpmnProcessId("two-tasks")
            .latestVersion()
            .variables(Map.of("client", name, "order", order));
    call("create", Map.of("order", order), () -> creation.send().join());
    var message = client.newPublishMessageCommand().messageName("unheard").correlationKey(order);
    call("publish", Map.of(), () -> message.timeToLive(Duration.ZERO).send().join());
    Thread.sleep(PAUSE_MS);
    return null;
  }

  private Void upload() throws IOException, InterruptedException {
    call("publish large", Map.of(), () -> publish(LARGE));
    call("publish oversized", Map.of(), this::publishOversized);
    Thread.sleep(UPLOAD_PAUSE_MS);
    return null;
  }

  private Object publish(String text) {
    var message = uploader.newPublishMessageCommand().messageName("unheard").correlationKey(name);
    return message.variable("text", text).timeToLive(Duration.ZERO).send().join();
  }

  private Void publishOversized() {
    return expectError(413, Status.Code.RESOURCE_EXHAUSTED, () -> publish(OVERSIZED));
  }

  /** Awaits a result that never arrives. */
  private Void awaitResult() throws IOException {
    var order = name + "-" + orders.getAndIncrement();
    var creation =
        retrying
            .newCreateInstanceCommand()
            .bpmnProcessId("two-tasks")
            .latestVersion()
            .variables(Map.of("client", "awaited", "order", order))
            .withResult()
            .requestTimeout(LOCK);
    Runnable send = () -> creation.send().join();
    call("await", Map.of("order", order), () -> expectError(502, Status.Code.ABORTED, send));
    return null;
  }

  private static Void expectError(int status, Status.Code code, Runnable send) {
    try {
      send.run();
      throw new IllegalStateException("the call succeeded");
    } catch (ClientHttpException error) {
      if (error.code() != status) {
        throw error;
      }
    } catch (ClientStatusException error) {
      if (error.getStatusCode() != code) {
        throw error;
      }
    }
    return null;
  }

  /** Polls beside the library's worker, which hides its failed polls. */
  private Void poll() throws IOException, InterruptedException {
    var poll =
        client
            .newActivateJobsCommand()
            .jobType(name)
            .maxJobsToActivate(5)
            .timeout(LOCK)
            .requestTimeout(Duration.ofSeconds(1));
    var activated = call("activate", Map.of(), () -> poll.send().join());
    if (activated.isEmpty()) {
      Thread.sleep(PAUSE_MS);
    }
    for (var job : activated.map(ActivateJobsResponse::getJobs).orElse(List.of())) {
      complete(job);
    }
    return null;
  }

  private void complete(ActivatedJob job) throws IOException {
    var details = Map.of("order", job.getVariable("order"), "task", job.getElementId());
    call("complete", details, () -> client.newCompleteCommand(job).send().join());
  }

  /** Makes a call and records it. Returns its result, if it succeeded and has one. */
  private <T> Optional<T> call(String operation, Map<String, Object> details, Supplier<T> send)
      throws IOException {
    var line = new HashMap<>(details);
    line.putAll(Map.of("client", name, "id", calls.getAndIncrement(), "operation", operation));
    line.put("began", System.currentTimeMillis());
    log(line);
    try {
      return Optional.ofNullable(send.get());
    } catch (RuntimeException error) {
      line.put("error", error.toString());
      return Optional.empty();
    } finally {
      line.put("ended", System.currentTimeMillis());
      log(line);
    }
  }

  private static void log(Map<String, Object> line) throws IOException {
    Files.writeString(CALLS, JSON.writeValueAsString(line) + "\n", StandardOpenOption.APPEND);
  }
}
