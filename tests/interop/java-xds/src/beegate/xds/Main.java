package beegate.xds;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ChannelCredentials;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.MethodDescriptor;
import io.grpc.StatusRuntimeException;
import io.grpc.TlsChannelCredentials;
import io.grpc.stub.ClientCalls;
import java.io.ByteArrayInputStream;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Load from a gRPC client with client-side load balancing. Dials TEST_TOUR_TARGET (xds:///...)
 * with the bootstrap in GRPC_XDS_BOOTSTRAP_CONFIG and requests the fleet until standard input
 * closes. If TEST_TOUR_CA is set, it uses TLS and trusts the CA in that file.
 *
 * <p>The channel uses grpc-java's defaults: no retry policy, no wait for ready. The first failures
 * are printed, and any failure results in exit code 1.
 */
public final class Main {
  private static final int PAUSE_MILLIS = 5;
  private static final int TIMEOUT_SECONDS = 20;

  /** Passes messages as raw bytes. An empty request asks for everything. */
  private static final MethodDescriptor.Marshaller<byte[]> BYTES =
      new MethodDescriptor.Marshaller<>() {
        @Override
        public InputStream stream(final byte[] message) {
          return new ByteArrayInputStream(message);
        }

        @Override
        public byte[] parse(final InputStream message) {
          try {
            return message.readAllBytes();
          } catch (final IOException error) {
            throw new UncheckedIOException(error);
          }
        }
      };

  private static final MethodDescriptor<byte[], byte[]> GATEWAYS =
      MethodDescriptor.newBuilder(BYTES, BYTES)
          .setType(MethodDescriptor.MethodType.UNARY)
          .setFullMethodName("beegate.fleet.v1.Fleet/Gateways")
          .build();

  private Main() {}

  public static void main(final String[] arguments) throws Exception {
    final String target = System.getenv("TEST_TOUR_TARGET");
    final ManagedChannel channel = Grpc.newChannelBuilder(target, credentials()).build();
    final AtomicBoolean over = new AtomicBoolean();
    final Thread waiting = new Thread(() -> waitForEnd(over));
    waiting.setDaemon(true);
    waiting.start();
    int calls = 0;
    int failed = 0;
    while (!over.get()) {
      calls++;
      try {
        call(channel);
      } catch (final StatusRuntimeException error) {
        failed++;
        if (failed <= 20) {
          System.out.println("failed: " + error.getStatus());
        }
      }
      Thread.sleep(PAUSE_MILLIS);
    }
    System.out.println("xds client in Java: calls=" + calls + " failed=" + failed);
    channel.shutdownNow().awaitTermination(TIMEOUT_SECONDS, TimeUnit.SECONDS);
    System.exit(failed > 0 ? 1 : 0);
  }

  private static ChannelCredentials credentials() throws IOException {
    final String authority = System.getenv("TEST_TOUR_CA");
    if (authority == null) {
      return InsecureChannelCredentials.create();
    }
    return TlsChannelCredentials.newBuilder().trustManager(new File(authority)).build();
  }

  private static void call(final Channel channel) {
    final CallOptions options =
        CallOptions.DEFAULT.withDeadlineAfter(TIMEOUT_SECONDS, TimeUnit.SECONDS);
    ClientCalls.blockingUnaryCall(channel, GATEWAYS, options, new byte[0]);
  }

  private static void waitForEnd(final AtomicBoolean over) {
    try {
      System.in.readAllBytes();
    } catch (final IOException error) {
      System.out.println("standard input is gone: " + error);
    }
    over.set(true);
  }
}
