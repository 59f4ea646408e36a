package example;

import io.camunda.client.CamundaClient;
import io.camunda.client.api.response.ProcessInstanceEvent;
import io.camunda.process.test.api.CamundaProcessTestContext;
import io.camunda.process.test.api.CamundaProcessTestExtension;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Each test starts with the worker and an invoice for 100. */
abstract class InvoiceTestBase {
  @RegisterExtension static final CamundaProcessTestExtension CAMUNDA = new BeegateExtension();

  CamundaClient client;
  CamundaProcessTestContext context;
  ProcessInstanceEvent invoice;

  @BeforeEach
  void sendInvoice() {
    client.newDeployResourceCommand().addResourceFromClasspath("invoice.bpmn").send().join();
    LateFeeWorker.open(client);
    invoice =
        client
            .newCreateInstanceCommand()
            .bpmnProcessId("invoice")
            .latestVersion()
            .variables(Map.of("invoiceId", "i-1", "amount", 100))
            .send()
            .join();
  }
}
