package io.camunda.zeebe.util;

import java.io.File;
import java.security.PrivateKey;
import java.security.cert.X509Certificate;

/** Unused: the peers use no key store. */
public final class TlsConfigUtil {
  private TlsConfigUtil() {}

  public static X509Certificate[] getCertificateChain(File store, String password) {
    throw new UnsupportedOperationException();
  }

  public static PrivateKey getPrivateKey(File store, String password) {
    throw new UnsupportedOperationException();
  }
}
