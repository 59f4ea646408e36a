package example;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.camunda.client.CamundaClient;
import io.camunda.process.test.api.CamundaProcessTestExtension;
import io.camunda.process.test.api.CamundaProcessTestRuntimeMode;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * Camunda Process Test with a broker for each test class, in place of {@code @CamundaProcessTest}.
 * The library purges the broker and resets its clock between the tests of a class.
 *
 * <p>Register it in a static field of type {@code CamundaProcessTestExtension}: the library looks
 * for that field.
 */
public class BeegateExtension extends CamundaProcessTestExtension {
  private Process broker;

  @Override
  public void beforeAll(ExtensionContext context) {
    JsonNode addresses = startBroker();
    URI grpc = URI.create("http://" + addresses.get("grpc").asText());
    URI rest = URI.create(addresses.get("rest").asText());
    withRuntimeMode(CamundaProcessTestRuntimeMode.REMOTE);
    withRemoteCamundaClientBuilderFactory(
        () -> CamundaClient.newClientBuilder().grpcAddress(grpc).restAddress(rest));
    withRemoteCamundaMonitoringApiAddress(URI.create(addresses.get("monitoring").asText()));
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
    String binary = System.getenv().getOrDefault("BEEGATE", "beegate");
    ProcessBuilder command = new ProcessBuilder(binary, "dev", "--ephemeral");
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
}
