package example;

import static io.camunda.process.test.api.CamundaAssert.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;

class LateFeeTest extends InvoiceTestBase {
  @Test
  void theInvoiceStillWaitsOnDay13() {
    context.increaseTime(Duration.ofDays(13));
    assertThat(invoice).hasActiveElements("await-payment");
  }

  @Test
  void aFeeIsAddedAfter14Days() {
    context.increaseTime(Duration.ofDays(14));
    assertThat(invoice).isCompleted().hasCompletedElements("overdue").hasVariable("amount", 105);
  }
}
