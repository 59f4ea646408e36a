import io.camunda.zeebe.client.ZeebeClient;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;

/** Starts with each named file of settings, and fails unless its client reaches the broker of the test. */
@EnableAutoConfiguration
public class Application {
  public static void main(String[] names) {
    try {
      for (String name : names) {
        check(name);
      }
    } catch (Exception error) {
      error.printStackTrace();
      // The threads of a client would keep the process alive.
      System.exit(1);
    }
    System.exit(0);
  }

  private static void check(String name) throws Exception {
    var context =
        SpringApplication.run(
            Application.class,
            "--spring.config.location=tests/interop/spring-starters/settings/" + name + ".properties",
            "--spring.main.banner-mode=off",
            "--logging.level.root=error");
    ZeebeClient client = context.getBean(ZeebeClient.class);
    String addresses = client.getConfiguration().getGrpcAddress() + " " + client.getConfiguration().getRestAddress();
    if (!addresses.equals(System.getenv("CAMUNDA_GRPC_ADDRESS") + " " + System.getenv("CAMUNDA_REST_ADDRESS"))) {
      throw new IllegalStateException(name + " leads to " + addresses);
    }
    client.newTopologyRequest().send().get();
    System.out.println("ok: " + name);
  }
}
