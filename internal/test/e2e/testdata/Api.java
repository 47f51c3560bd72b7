import com.sun.management.HotSpotDiagnosticMXBean;
import com.sun.net.httpserver.HttpServer;
import java.lang.management.ManagementFactory;
import java.net.InetSocketAddress;

/** Serves the version in its jar and the size of its heap. */
public class Api {
    public static void main(String[] args) throws Exception {
        javax.net.ssl.SSLContext.getDefault(); // needs the JDK's files in /etc
        var jvm = ManagementFactory.getPlatformMXBean(HotSpotDiagnosticMXBean.class);
        long heap = Long.parseLong(jvm.getVMOption("MaxHeapSize").getValue()) >> 20;
        String version = new String(Api.class.getResourceAsStream("/version").readAllBytes());
        var server = HttpServer.create(new InetSocketAddress(Integer.getInteger("server.port")), 0);
        server.createContext("/", exchange -> {
            exchange.sendResponseHeaders(200, 0);
            exchange.getResponseBody().write((version + " with " + heap + " MiB").getBytes());
            exchange.close();
        });
        server.start();
    }
}
