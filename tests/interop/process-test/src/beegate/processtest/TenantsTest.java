package beegate.processtest;

import static io.camunda.process.test.api.CamundaAssert.assertThat;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.camunda.client.CamundaClient;
import io.camunda.client.api.response.ProcessInstanceEvent;
import io.camunda.process.test.api.CamundaProcessTest;
import io.camunda.process.test.api.CamundaProcessTestContext;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** Each tenant has its own processes. Needs a broker with multi-tenancy enabled. */
@CamundaProcessTest
class TenantsTest {
  private CamundaClient client;
  private CamundaProcessTestContext context;

  @Test
  void anOrderBelongsToItsTenant() {
    client.newCreateTenantCommand().tenantId("acme").name("Acme").send().join();
    client.newAssignUserToTenantCommand().username("demo").tenantId("acme").send().join();
    CamundaClient acme = context.createClient(builder -> builder.defaultTenantId("acme"));
    acme.newDeployResourceCommand().addResourceFromClasspath("order.bpmn").send().join();
    ProcessInstanceEvent order =
        acme.newCreateInstanceCommand()
            .bpmnProcessId("order")
            .latestVersion()
            .variables(Map.of("orderId", "o-1"))
            .send()
            .join();
    assertEquals("acme", order.getTenantId());
    assertThat(order).isActive().hasVariable("orderId", "o-1");
  }
}
