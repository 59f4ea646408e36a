import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.springframework.boot.Banner;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.core.env.ConfigurableEnvironment;
import org.springframework.core.env.MapPropertySource;
import org.springframework.core.env.StandardEnvironment;
import org.springframework.core.env.SystemEnvironmentPropertySource;

/**
 * Starts a Spring Boot application in the working directory for each line of input, and prints the
 * values that it binds to the keys in the arguments.
 *
 * <p>A line has variables ({@code name=value}) and options ({@code -Dname=value}) between tabs. The
 * answer has {@code values} and each {@code key=value}, or {@code refused} and the reason.
 */
public final class Oracle {
  public static void main(String[] keys) throws IOException {
    var answers = System.out;
    System.setOut(System.err);
    var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      try {
        answers.println("values" + bind(line, keys));
      } catch (RuntimeException refusal) {
        var cause = NestedExceptionUtils.getMostSpecificCause(refusal);
        answers.println("refused\t" + cause.toString().replaceAll("\\s+", " "));
      }
    }
  }

  private static void replaceSources(ConfigurableEnvironment environment, String line) {
    Map<String, Object> variables = new HashMap<>();
    Map<String, Object> options = new HashMap<>();
    for (String field : line.split("\t")) {
      String[] pair = field.replaceFirst("^-D", "").split("=", 2);
      (field.startsWith("-D") ? options : variables).put(pair[0], pair[1]);
    }
    var sources = environment.getPropertySources();
    String ofVariables = StandardEnvironment.SYSTEM_ENVIRONMENT_PROPERTY_SOURCE_NAME;
    sources.replace(ofVariables, new SystemEnvironmentPropertySource(ofVariables, variables));
    String ofOptions = StandardEnvironment.SYSTEM_PROPERTIES_PROPERTY_SOURCE_NAME;
    sources.replace(ofOptions, new MapPropertySource(ofOptions, options));
  }

  private static String bind(String line, String[] keys) {
    var application =
        new SpringApplication(Object.class) {
          @Override
          protected void configurePropertySources(ConfigurableEnvironment environment, String[] args) {
            replaceSources(environment, line);
          }
        };
    application.setAdditionalProfiles("gateway", "standalone");
    application.setBannerMode(Banner.Mode.OFF);
    application.setLogStartupInfo(false);
    try (var context = application.run()) {
      var binder = Binder.get(context.getEnvironment());
      var answer = new StringBuilder();
      for (String key : keys) {
        // As a list, so that single, comma-separated and indexed values all show.
        List<String> values = binder.bind(key, Bindable.listOf(String.class)).orElse(null);
        if (values != null) {
          answer.append('\t').append(key).append('=').append(String.join(",", values));
        }
      }
      return answer.toString();
    }
  }
}
