package io.camunda.zeebe.util;

/** Member ids of zoned brokers, in the format that `MemberId` parses. */
public final class MemberIdUtil {
  private MemberIdUtil() {}

  public static String memberIdString(String zone, int id) {
    return zone == null || zone.isEmpty() ? "" + id : zone + "_" + id;
  }

  public static String validateZone(String zone) {
    return zone;
  }
}
