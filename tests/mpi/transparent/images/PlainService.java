// A Java program without MPI: threads, garbage, and a loopback connection.
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.stream.LongStream;

public class PlainService {
    static long residues(long factor) {
        return LongStream.range(0, 200000).parallel().mapToObj(i -> Long.toString(i * factor % 7919))
            .mapToLong(String::hashCode).sum();
    }

    public static void main(String[] arguments) throws Exception {
        try (ServerSocket listener = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
             Socket near = new Socket(listener.getInetAddress(), listener.getLocalPort());
             Socket far = listener.accept()) {
            for (int step = 0; step < 200; step++) {
                new DataOutputStream(near.getOutputStream()).writeLong(residues(step));
                if (step > 0) {
                    System.out.println(step + " " + new DataInputStream(far.getInputStream()).readLong());
                }
            }
        }
    }
}
