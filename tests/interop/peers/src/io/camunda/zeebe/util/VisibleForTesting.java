package io.camunda.zeebe.util;

/** A marker annotation. */
public @interface VisibleForTesting {
  String value() default "";
}
