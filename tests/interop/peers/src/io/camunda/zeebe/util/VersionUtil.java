package io.camunda.zeebe.util;

/** The version that members announce. */
public final class VersionUtil {
  private VersionUtil() {}

  public static String getVersion() {
    return System.getProperty("peer.version");
  }
}
