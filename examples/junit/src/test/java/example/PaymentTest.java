package example;

import static io.camunda.process.test.api.CamundaAssert.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.camunda.client.api.response.ProcessInstanceEvent;
import java.time.Duration;
import org.junit.jupiter.api.Test;

class PaymentTest extends InvoiceTestBase {
  @Test
  void paymentOnDay13CostsNoFee() {
    context.increaseTime(Duration.ofDays(13));
    client.newCorrelateMessageCommand().messageName("payment").correlationKey("i-1").send().join();
    assertThat(invoice).isCompleted().hasCompletedElements("paid").hasVariable("amount", 100);
  }

  @Test
  void anInvoiceNeedsAnId() {
    ProcessInstanceEvent withoutId =
        client.newCreateInstanceCommand().bpmnProcessId("invoice").latestVersion().send().join();
    assertThat(withoutId).hasActiveIncidents();
    assertThatThrownBy(() -> assertThat(withoutId).isCompleted())
        .hasMessageContainingAll("There is an incident", "invoiceId");
  }
}
