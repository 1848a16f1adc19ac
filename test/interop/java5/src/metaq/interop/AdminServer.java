package metaq.interop;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/** mqadmin's commands about brokers, name servers and clusters, beside those of Admin. */
final class AdminServer {
    private AdminServer() {}

    static void register(Suite suite) {
        suite.add("mqadmin-brokerConsumeStats", AdminServer::consumeStats);
        suite.add("mqadmin-statsAll", AdminServer::stats);
        suite.add("mqadmin-brokerConfig", Suite.Kind.ALONE, Suite.USUAL, AdminServer::config);
        suite.add("mqadmin-namesrvConfig", AdminServer::names);
        suite.add("mqadmin-writePerm", Suite.Kind.ALONE, Suite.USUAL, AdminServer::writePerm);
        suite.add("mqadmin-clean", AdminServer::clean);
        suite.add("mqadmin-export", AdminServer::export);
        suite.add("mqadmin-clusterList-more", AdminServer::cluster);
        suite.add("mqadmin-coldData", AdminServer::coldData);
        suite.add("mqadmin-refused", AdminServer::refused);
    }

    private static void consumeStats(Rig rig) throws Exception {
        AdminGroups.Running running = AdminGroups.Running.of(rig, 1, 3);
        String printed = Commands.run(rig, "brokerConsumeStats", "-b", running.place().address());
        String[] row = Commands.row(printed, running.place().topic(), running.group(), running.place().broker(), "0");
        Check.equal(List.of("3", "3", "0"), List.of(row[4], row[5], row[6]), "offsets and lag");
        Check.contains(printed, "Diff Total: ");
    }

    private static void stats(Rig rig) throws Exception {
        AdminGroups.Running running = AdminGroups.Running.of(rig, 1, 6);
        String[] row = Commands.row(Commands.run(rig, "statsAll", "-t", running.place().topic()), running.place().topic(), running.group());
        Check.equal(List.of("0", "6", "6"), List.of(row[2], row[5], row[6]), "lag, messages in and out in 24 hours");
        Check.that(Double.parseDouble(row[3]) > 0 && Double.parseDouble(row[4]) > 0, "rates %s and %s", row[3], row[4]);
        Commands.row(Commands.run(rig, "statsAll", "-a"), running.place().topic(), running.group());
        String silent = rig.topic(running.place().producer(), 1);
        Check.that(!Commands.run(rig, "statsAll", "-a").contains(silent), "a topic without messages is active");
    }

    /** The value of a setting, as getBrokerConfig prints it. */
    private static String setting(Rig rig, Admin.Place place, String key) {
        return Commands.row(Commands.run(rig, "getBrokerConfig", "-b", place.address()), key, "=")[2];
    }

    private static void config(Rig rig) throws Exception {
        Admin.Place place = Admin.Place.of(rig, 1);
        Check.equal(place.broker(), setting(rig, place, "brokerName"), "name of the broker");
        String before = setting(rig, place, "maxMessageSize");
        String printed = Commands.run(rig, "updateBrokerConfig", "-b", place.address(), "-k", "maxMessageSize", "-v", "2048");
        Check.contains(printed, "update broker config success, " + place.address());
        try {
            Check.equal("2048", setting(rig, place, "maxMessageSize"), "limit that was set");
            Check.fails(Exception.class, "a message above the limit", () ->
                place.producer().send(Sending.text(place.topic(), "TagA", "x".repeat(3000))));
        } finally {
            Commands.run(rig, "updateBrokerConfig", "-c", place.cluster(), "-k", "maxMessageSize", "-v", before);
        }
        Commands.refused(rig, 16, "black list", "updateBrokerConfig", "-b", place.address(), "-k", "brokerConfigPath", "-v", "x");
        Commands.refused(rig, 29, "cannot change while the server runs", "updateBrokerConfig", "-b", place.address(), "-k", "brokerName", "-v", "x");
        Commands.refused(rig, 29, "there is no setting", "updateBrokerConfig", "-b", place.address(), "-k", "noSuchKey", "-v", "x");
        Check.equal(before, setting(rig, place, "maxMessageSize"), "limit as it was");
    }

    private static void names(Rig rig) throws Exception {
        Check.equal("false", Commands.row(Commands.run(rig, "getNamesrvConfig"), "clusterTest", "=")[2], "clusterTest");
        Check.contains(Commands.run(rig, "updateNamesrvConfig", "-k", "productEnvName", "-v", "center"), "update name server config success!");
        Commands.refused(rig, 16, "black list", "updateNamesrvConfig", "-k", "kvConfigPath", "-v", "x");
        String namespace = rig.unique("ns");
        Check.contains(Commands.run(rig, "updateKvConfig", "-s", namespace, "-k", "k1", "-v", "v1"), "create or update kv config to namespace success.");
        Check.contains(Commands.run(rig, "deleteKvConfig", "-s", namespace, "-k", "k1"), "delete kv config from namespace success.");
    }

    private static void writePerm(Rig rig) throws Exception {
        Admin.Place place = Admin.Place.of(rig, 1);
        Check.contains(Commands.run(rig, "wipeWritePerm", "-b", place.broker()), "wipe write perm of broker[" + place.broker() + "]", "OK, ");
        try {
            Check.contains(Commands.run(rig, "topicRoute", "-t", place.topic()).replaceAll("\\s+", ""), "\"perm\":4");
        } finally {
            Check.contains(Commands.run(rig, "addWritePerm", "-b", place.broker()), "add write perm of broker[" + place.broker() + "]", "OK, ");
        }
        Check.contains(Commands.run(rig, "topicRoute", "-t", place.topic()).replaceAll("\\s+", ""), "\"perm\":6");
    }

    private static void clean(Rig rig) throws Exception {
        Admin.Place place = Admin.Place.of(rig, 1);
        Sending.sendAll(place.producer(), place.topic(), "m", 2);
        for (String command : List.of("cleanExpiredCQ", "cleanUnusedTopic", "deleteExpiredCommitLog")) {
            Check.equal("success", Commands.run(rig, command, "-b", place.address()).trim(), command);
            Check.equal("success", Commands.run(rig, command, "-c", place.cluster()).trim(), command);
        }
        String[] row = Commands.row(Commands.run(rig, "topicStatus", "-t", place.topic()), place.broker(), "0", "0");
        Check.equal("2", row[3], "messages are still there");
    }

    private static void export(Rig rig) throws Exception {
        AdminGroups.Running running = AdminGroups.Running.of(rig, 1, 1);
        String cluster = running.place().cluster();
        Path folder = Files.createTempDirectory("metaq-export");
        rig.onEnd(() -> delete(folder));
        String into = folder.toString();
        Check.contains(Commands.run(rig, "exportConfigs", "-c", cluster, "-f", into), "success");
        Check.contains(Files.readString(folder.resolve("configs.json")), "\"brokerName\":\"" + running.place().broker() + "\"", "\"masterBrokerSize\":1");
        Check.contains(Commands.run(rig, "exportMetadata", "-c", cluster, "-f", into), "success");
        Check.contains(Files.readString(folder.resolve("metadata.json")), "\"" + running.place().topic() + "\"", "\"" + running.group() + "\"");
        Check.contains(Commands.run(rig, "exportMetadata", "-b", running.place().address(), "-t", "-f", into), "success");
        Check.contains(Files.readString(folder.resolve("topic.json")), "\"" + running.place().topic() + "\"");
        Check.contains(Commands.run(rig, "exportMetadata", "-b", running.place().address(), "-g", "-f", into), "success");
        Check.contains(Files.readString(folder.resolve("subscriptionGroup.json")), "\"" + running.group() + "\"");
        Check.contains(Commands.run(rig, "exportMetrics", "-c", cluster, "-f", into), "success");
        Check.contains(Files.readString(folder.resolve("metrics.json")), "\"" + running.place().broker() + "\"", "\"rocketmqVersion\":\"V5_", "\"JAVA%V5_");
    }

    private static void delete(Path folder) {
        try (Stream<Path> all = Files.walk(folder)) {
            all.sorted(Comparator.reverseOrder()).forEach(path -> path.toFile().delete());
        } catch (java.io.IOException e) {
            throw new java.io.UncheckedIOException(e);
        }
    }

    private static void cluster(Rig rig) throws Exception {
        Admin.Place place = Admin.Place.of(rig, 1);
        Sending.sendAll(place.producer(), place.topic(), "m", 3);
        String[] row = Commands.row(Commands.run(rig, "clusterList", "-m"), place.cluster(), place.broker());
        Check.that(Long.parseLong(row[4]) >= 3, "messages in today: %s", row[4]);
        Commands.row(Commands.run(rig, "brokerStatus", "-c", place.cluster()), place.address(), "brokerVersionDesc");
    }

    /** A group's limit of disk reads is set and removed at one broker or at all, and every broker shows it. */
    private static void coldData(Rig rig) throws Exception {
        AdminGroups.Running running = AdminGroups.Running.of(rig, 1, 1);
        String group = running.group(), broker = running.place().address(), cluster = running.place().cluster();
        Check.contains(Commands.run(rig, "getColdDataFlowCtrInfo", "-b", broker), "\"runtimeTable\"", "\"globalAcc\"");
        Check.contains(Commands.run(rig, "updateColdDataFlowCtrGroupConfig", "-b", broker, "-g", group, "-v", "52428801"), "success");
        awaitThreshold(rig, cluster, group, "52428801");
        Check.contains(Commands.run(rig, "getConsumerConfig", "-g", group), "limit.disk.bytes=52428801/5s");
        Check.contains(Commands.run(rig, "updateColdDataFlowCtrGroupConfig", "-c", cluster, "-g", group, "-v", "1024"), "success");
        awaitThreshold(rig, cluster, group, "1024");
        Commands.refused(rig, 29, "at least 1", "updateColdDataFlowCtrGroupConfig", "-b", broker, "-g", group, "-v", "0");
        Commands.refused(rig, 26, "not exist", "updateColdDataFlowCtrGroupConfig", "-b", broker, "-g", group + "_none", "-v", "1");
        Check.contains(Commands.run(rig, "removeColdDataFlowCtrGroupConfig", "-c", cluster, "-g", group), "success");
        Commands.runUntil(rig, printed -> !printed.contains("\"" + group + "\":1024"), "getColdDataFlowCtrInfo", "-c", cluster);
    }

    private static void awaitThreshold(Rig rig, String cluster, String group, String threshold) throws Exception {
        Commands.runUntil(rig, printed -> {
            List<String> brokers = Stream.of(printed.split("Master: ")).skip(1).toList();
            return !brokers.isEmpty() && brokers.stream().allMatch(one -> one.contains("\"" + group + "\":" + threshold));
        }, "getColdDataFlowCtrInfo", "-c", cluster);
    }

    /** What has no equal here is refused, with the reason. */
    private static void refused(Rig rig) throws Exception {
        Admin.Place place = Admin.Place.of(rig, 1);
        String broker = place.address();
        Commands.refused(rig, 3, "not supported", "setCommitLogReadAheadMode", "-b", broker, "-m", "0");
        Commands.refused(rig, 3, "one engine for timers", "switchTimerEngine", "-b", broker, "-e", "F");
        Commands.refused(rig, 3, "replicas agree by themselves", "resetMasterFlushOffset", "-b", broker, "-o", "1");
        Commands.refused(rig, 3, "one index of queues", "checkRocksdbCqWriteProgress", "-c", place.cluster(), "-t", place.topic());
        Commands.refused(rig, 3, "not supported", "exportPopRecord", "-b", broker);
        Commands.refused(rig, 3, "no container", "addBroker", "-c", broker, "-b", "x");
        Commands.refused(rig, 3, "no container", "removeBroker", "-c", broker, "-b", "DefaultCluster:broker-a:0");
    }
}
