import java.net.*;
import java.util.*;
import sun.misc.Signal;

/** Does what a drivertest.Program describes. Its settings are system properties. */
public class Hello {
    static final List<Object> kept = new ArrayList<>();

    public static void main(String[] args) throws Exception {
        int code = Integer.getInteger("code");
        Signal.handle(new Signal("INT"), s -> System.exit(code));
        Signal.handle(new Signal("TERM"), s -> { if (!Boolean.getBoolean("ignore")) System.exit(code); });
        Signal.handle(new Signal("USR1"), s -> kept.add(java.nio.ByteBuffer.allocateDirect(256 << 20)));
        if (Boolean.getBoolean("show")) show(args);
        for (int i = 1; i <= Integer.getInteger("lines"); i++) {
            System.out.println("out " + i);
            System.err.println("err " + i);
        }
        if (Integer.getInteger("port") != null) serve(new ServerSocket(Integer.getInteger("port")));
        Thread.sleep(Long.getLong("after", Long.MAX_VALUE));
        System.exit(code);
    }

    static void serve(ServerSocket server) throws Exception {
        System.out.println("listening");
        while (true) {
            Socket client = server.accept();
            kept.add(client);
            client.getInputStream().read(new byte[4096]);
            client.getOutputStream().write("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n".getBytes());
        }
    }

    static void show(String[] args) {
        StringJoiner list = new StringJoiner(","), env = new StringJoiner(",");
        for (String arg : args) list.add(quote(arg));
        System.getenv().forEach((name, value) -> env.add(quote(name) + ":" + quote(value)));
        System.out.println("{\"Args\":[" + list + "],\"Env\":{" + env + "},\"Dir\":"
            + quote(System.getProperty("user.dir")) + "}");
    }

    static String quote(String text) {
        return '"' + text.replace("\t", "\\t") + '"';
    }
}
