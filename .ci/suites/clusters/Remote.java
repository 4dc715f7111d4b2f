import java.io.*;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.connect.mirror.RemoteClusterUtils;

/** Prints what RemoteClusterUtils finds in a target cluster. Arguments: BOOTSTRAP SOURCE_ALIAS GROUP */
class Remote {
    public static void main(String[] arguments) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0]);
        for (String alias : RemoteClusterUtils.upstreamClusters(settings))
            System.out.println("hops " + alias + " " + RemoteClusterUtils.replicationHops(settings, alias));
        RemoteClusterUtils.translateOffsets(settings, arguments[1], arguments[2], Duration.ofSeconds(60))
            .forEach((at, offset) -> System.out.println("offset " + at.topic() + " " + at.partition() + " " + offset.offset()));
    }
}
