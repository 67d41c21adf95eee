import java.io.*;
import java.net.*;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.*;
import javax.net.ssl.*;
import redis.clients.jedis.*;

public class Client {
  public static void main(String[] args) throws Exception {
    var config = configOf(args[1]);
    var server = new ServerSocket(Integer.parseInt(args[0]), 64, InetAddress.getByName("127.0.0.1"));
    System.out.println("listening");
    while (true) {
      var socket = server.accept();
      var input = new Scanner(socket.getInputStream());
      var output = new PrintWriter(socket.getOutputStream(), true);
      new Thread(() -> serve(input, output, config)).start();
    }
  }

  static JedisClientConfig configOf(String authority) throws Exception {
    var config = DefaultJedisClientConfig.builder();
    if (authority.isEmpty()) return config.build();
    var store = KeyStore.getInstance("PKCS12");
    store.load(null);
    store.setCertificateEntry("ca", CertificateFactory.getInstance("X.509").generateCertificate(new FileInputStream(authority)));
    var trust = TrustManagerFactory.getInstance("PKIX");
    trust.init(store);
    var context = SSLContext.getInstance("TLS");
    context.init(null, trust.getTrustManagers(), null);
    // Jedis checks the name of a server only if it is told to.
    var parameters = new SSLParameters();
    parameters.setEndpointIdentificationAlgorithm("HTTPS");
    return config.ssl(true).sslSocketFactory(context.getSocketFactory()).sslParameters(parameters).build();
  }

  static void serve(Scanner input, PrintWriter output, JedisClientConfig config) {
    UnifiedJedis client = null;
    while (input.hasNextLine()) {
      var words = input.nextLine().split(" ");
      var seed = new HostAndPort(words[2], Integer.parseInt(words[3]));
      try {
        if (client == null) client = words[1].equals("proxy") ? new JedisPooled(seed, config) : new JedisCluster(Set.of(seed), config);
        output.println(words[4].equals("get") ? client.get(words[5]) : "" + client.incr(words[5]));
      } catch (RuntimeException error) {
        output.println("-" + error.toString().replace('\n', ' '));
      }
    }
  }
}
