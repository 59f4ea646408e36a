package example;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.camunda.client.CamundaClient;
import io.camunda.process.test.api.CamundaAssert;
import io.camunda.process.test.api.CamundaProcessTestExtension;
import io.camunda.process.test.api.CamundaProcessTestRuntimeMode;
import io.camunda.process.test.impl.assertions.util.AwaitilityBehavior;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import org.assertj.core.api.SoftAssertionsProvider.ThrowingRunnable;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * Camunda Process Test with a broker for each test class, in place of {@code @CamundaProcessTest}.
 * The library purges the broker and resets its clock between the tests of a class. While there is
 * an incident, assertions do not wait: they fail at once, with the description of its instance.
 *
 * <p>Register it in a static field of type {@code CamundaProcessTestExtension}: the library looks
 * for that field.
 */
public class BeegateExtension extends CamundaProcessTestExtension {
  private static final String BEEGATE = System.getenv().getOrDefault("BEEGATE", "beegate");

  private Process broker;
  private URI rest;

  @Override
  public void beforeAll(ExtensionContext context) {
    JsonNode addresses = startBroker();
    URI grpc = URI.create("http://" + addresses.get("grpc").asText());
    rest = URI.create(addresses.get("rest").asText());
    withRuntimeMode(CamundaProcessTestRuntimeMode.REMOTE);
    withRemoteCamundaClientBuilderFactory(
        () -> CamundaClient.newClientBuilder().grpcAddress(grpc).restAddress(rest));
    withRemoteCamundaMonitoringApiAddress(URI.create(addresses.get("monitoring").asText()));
    CamundaAssert.setAwaitBehavior(new FailOnIncident());
    super.beforeAll(context);
  }

  @Override
  public void afterAll(ExtensionContext context) throws Exception {
    try {
      super.afterAll(context);
    } finally {
      if (broker != null) {
        // Closing the broker's standard input stops it.
        broker.getOutputStream().close();
        broker.waitFor();
      }
    }
  }

  private JsonNode startBroker() {
    ProcessBuilder command = new ProcessBuilder(BEEGATE, "dev", "--ephemeral");
    try {
      broker = command.redirectError(ProcessBuilder.Redirect.INHERIT).start();
      String ready = broker.inputReader().readLine();
      if (ready == null) {
        throw new IOException("beegate did not start");
      }
      return new ObjectMapper().readTree(ready);
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }

  /** Runs a command of beegate against the broker, and returns its output. */
  private String beegate(String... arguments) throws IOException {
    List<String> command = new ArrayList<>(List.of(BEEGATE));
    command.addAll(List.of(arguments));
    command.addAll(List.of("--rest-address", rest.toString()));
    Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
    return new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
  }

  private class FailOnIncident extends AwaitilityBehavior {
    @Override
    public void untilAsserted(ThrowingRunnable assertion) {
      super.untilAsserted(
          () -> {
            // Read first, so that an assertion that expects the incident sees it too.
            JsonNode incidents = new ObjectMapper().readTree(beegate("incidents", "--json"));
            try {
              assertion.run();
            } catch (AssertionError failure) {
              if (incidents.isEmpty()) {
                throw failure;
              }
              String key = incidents.get(0).get("processInstanceKey").asText();
              String description = beegate("instances", "describe", key);
              throw new IllegalStateException(
                  failure.getMessage() + "\nThere is an incident:\n" + description);
            }
          });
    }
  }
}
