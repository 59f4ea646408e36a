package example;

import static io.camunda.process.test.api.CamundaAssert.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;

class PaymentTest extends InvoiceTestBase {
  @Test
  void paymentOnDay13CostsNoFee() {
    context.increaseTime(Duration.ofDays(13));
    client.newCorrelateMessageCommand().messageName("payment").correlationKey("i-1").send().join();
    assertThat(invoice).isCompleted().hasCompletedElements("paid").hasVariable("amount", 100);
  }
}
