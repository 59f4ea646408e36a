package io.camunda.zeebe.util.micrometer;

import io.micrometer.core.instrument.docs.MeterDocumentation;
import java.time.Duration;

/** Meter descriptions, which the peers do not use. */
public interface ExtendedMeterDocumentation extends MeterDocumentation {
  default String getDescription() {
    return "";
  }

  default Duration[] getTimerSLOs() {
    return new Duration[0];
  }

  default double[] getDistributionSLOs() {
    return new double[0];
  }
}
