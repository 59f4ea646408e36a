package io.camunda.zeebe.util;

import java.time.Duration;

/** The delay between retries. */
public interface RetryDelayStrategy {
  Duration nextDelay();
}
