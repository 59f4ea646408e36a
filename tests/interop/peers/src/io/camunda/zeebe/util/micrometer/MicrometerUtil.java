package io.camunda.zeebe.util.micrometer;

import io.camunda.zeebe.util.CloseableSilently;
import io.micrometer.core.instrument.Timer;

/** A timer that runs until it is closed. */
public final class MicrometerUtil {
  private MicrometerUtil() {}

  public static CloseableSilently timer(Timer timer, Timer.Sample sample) {
    return () -> sample.stop(timer);
  }
}
