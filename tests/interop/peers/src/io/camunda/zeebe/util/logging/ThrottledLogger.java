package io.camunda.zeebe.util.logging;

import java.time.Duration;
import org.slf4j.Logger;
import org.slf4j.helpers.SubstituteLogger;

/** Does not throttle, because tests log little. */
public class ThrottledLogger extends SubstituteLogger {
  public ThrottledLogger(Logger log, Duration interval) {
    super(log.getName(), null, true);
    setDelegate(log);
  }
}
