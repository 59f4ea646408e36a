package io.camunda.zeebe.util;

import java.util.Comparator;
import java.util.Optional;
import java.util.regex.Pattern;

/** A parsed version. */
public record SemanticVersion(
    int major, int minor, int patch, String preRelease, String buildMetadata)
    implements Comparable<SemanticVersion> {
  private static final Pattern FORM =
      Pattern.compile("(\\d+)\\.(\\d+)\\.(\\d+)(?:-([^+]+))?(?:\\+(.+))?");

  public static Optional<SemanticVersion> parse(String text) {
    var found = FORM.matcher(text);
    if (!found.matches()) {
      return Optional.empty();
    }
    int[] numbers = new int[3];
    for (int part = 0; part < numbers.length; part++) {
      numbers[part] = Integer.parseInt(found.group(part + 1));
    }
    return Optional.of(
        new SemanticVersion(numbers[0], numbers[1], numbers[2], found.group(4), found.group(5)));
  }

  @Override
  public int compareTo(SemanticVersion other) {
    return Comparator.comparingInt(SemanticVersion::major)
        .thenComparingInt(SemanticVersion::minor)
        .thenComparingInt(SemanticVersion::patch)
        .compare(this, other);
  }
}
