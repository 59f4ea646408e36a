package io.camunda.zeebe.util;

import java.nio.charset.StandardCharsets;

/** UTF-8 conversions. */
public final class StringUtil {
  private StringUtil() {}

  public static byte[] getBytes(String text) {
    return text.getBytes(StandardCharsets.UTF_8);
  }

  public static String fromBytes(byte[] bytes) {
    return new String(bytes, StandardCharsets.UTF_8);
  }
}
