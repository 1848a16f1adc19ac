package metaq.interop;

import java.nio.file.Path;
import java.util.List;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.remoting.protocol.body.ConsumerRunningInfo;
import org.apache.rocketmq.tools.command.consumer.ConsumerSubCommand;
import org.apache.rocketmq.tools.command.offset.GetConsumerStatusCommand;
import org.apache.rocketmq.tools.monitor.DeleteMsgsEvent;
import org.apache.rocketmq.tools.monitor.FailedMsgs;
import org.apache.rocketmq.tools.monitor.MonitorConfig;
import org.apache.rocketmq.tools.monitor.MonitorListener;
import org.apache.rocketmq.tools.monitor.MonitorService;
import org.apache.rocketmq.tools.monitor.UndoneMsgs;

/** mqadmin's commands about consumer groups, producers and their clients. */
final class AdminGroups {
    private AdminGroups() {}

    static void register(Suite suite) {
        suite.add("mqadmin-subGroups", AdminGroups::groups);
        suite.add("mqadmin-consumerProgress-all", AdminGroups::progress);
        suite.add("mqadmin-consumerStatus", AdminGroups::status);
        suite.add("mqadmin-connections", AdminGroups::connections);
        suite.add("mqadmin-startMonitoring", AdminGroups::monitor);
    }

    /** A consumer that has consumed what there is of its topic. */
    record Running(Admin.Place place, String group, Inbox inbox, DefaultMQPushConsumer consumer) {
        static Running of(Rig rig, int queues, int messages) throws Exception {
            Admin.Place place = Admin.Place.of(rig, queues);
            String group = rig.unique("cg");
            Inbox inbox = new Inbox();
            Sending.sendAll(place.producer(), place.topic(), "m", messages);
            DefaultMQPushConsumer consumer = rig.collector(group, place.topic(), inbox);
            inbox.awaitDistinct(messages, Rig.SOON);
            rig.until(Rig.SOON, "no lag", () -> {
                String printed = Commands.run(rig, "consumerProgress", "-g", group);
                Commands.row(printed, place.topic()); // a group that has committed nothing has no lag either
                return printed.contains("Consume Diff Total: 0");
            });
            return new Running(place, group, inbox, consumer);
        }

        String client() {
            return consumer.buildMQClientId();
        }
    }

    private static void groups(Rig rig) throws Exception {
        Admin.Place place = Admin.Place.of(rig, 1);
        String first = rig.unique("cg");
        String second = rig.unique("cg");
        Path file = AdminTopics.file(rig, "[{\"groupName\":\"" + first + "\",\"retryMaxTimes\":4},{\"groupName\":\"" + second + "\"}]");
        String printed = Commands.run(rig, "updateSubGroupList", "-c", place.cluster(), "-f", file.toString());
        Check.contains(printed, "submit batch of subscription group config to " + place.address() + " success");
        printed = Commands.run(rig, "getConsumerConfig", "-g", first);
        Check.equal("4", Commands.row(printed, "retryMaxTimes")[2], "retryMaxTimes");
        Commands.row(Commands.run(rig, "getConsumerConfig", "-g", second), "groupName", "=", second);
        printed = Commands.run(rig, "deleteSubGroup", "-c", place.cluster(), "-g", first, "-r", "true");
        Check.contains(printed, "delete subscription group [" + first + "] from broker [" + place.address() + "] in cluster [" + place.cluster() + "] success.");
        Check.that(!Commands.run(rig, "getConsumerConfig", "-g", first).contains(first), "the group is still there");
        Commands.run(rig, "deleteSubGroup", "-b", place.address(), "-g", second);
    }

    private static void progress(Rig rig) throws Exception {
        Running running = Running.of(rig, 2, 10);
        String[] row = Commands.row(Commands.run(rig, "consumerProgress"), running.group);
        Check.equal(List.of("1", "PUSH", "CLUSTERING", "0"), List.of(row[1], row[3], row[4], row[6]), "count, type, model and lag");
        String printed = Commands.run(rig, "consumerProgress", "-g", running.group, "-s", "true");
        row = Commands.row(printed, running.place.topic(), running.place.broker(), "1", "5", "5");
        Check.equal(running.client().split("@")[0], row[5], "the address of the client");
        printed = Commands.run(rig, "consumerProgress", "-g", running.group, "-t", running.place.topic());
        Commands.row(printed, running.place.topic(), running.place.broker(), "0", "5", "5");
        Commands.refused(rig, 206, "Not found the consumer group", "consumerProgress", "-g", rig.unique("none"));
    }

    private static void status(Rig rig) throws Exception {
        Running running = Running.of(rig, 1, 3);
        String topic = running.place.topic();
        String printed = Commands.run(rig, "consumerStatus", "-g", running.group);
        Check.contains(printed, running.client(), "Same subscription in the same group of consumer", "Rebalance OK");
        printed = Commands.run(rig, "consumerStatus", "-g", running.group, "-i", running.client());
        Check.equal(running.group, Commands.row(printed, "consumerGroup", ":")[2], "the group that the client names");
        Check.contains(printed, "#Consumer Subscription#", topic, "#Consumer Offset#", "#Consumer RT&TPS#");
        printed = Commands.run(rig, "consumerStatus", "-g", running.group, "-i", running.client(), "-s");
        Check.contains(printed, "#Consumer jstack#", "TID: ");
        printed = Commands.run(rig, new ConsumerSubCommand(), "-g", running.group);
        Check.contains(printed, running.client());
        printed = Commands.run(rig, new GetConsumerStatusCommand(), "-g", running.group, "-t", topic);
        String[] row = Commands.row(printed, brief(running.client()), running.place.broker(), "0");
        Check.equal("3", row[3], "offset that the client tells");
    }

    /** The end of a client's id, as a command shows it that has not enough columns for all. */
    private static String brief(String client) {
        return client.length() <= 50 ? client : client.substring(0, 50);
    }

    private static void connections(Rig rig) throws Exception {
        Running running = Running.of(rig, 1, 1);
        Admin.Place place = running.place;
        String printed = Commands.run(rig, "consumerConnection", "-g", running.group);
        Check.equal("JAVA", Commands.row(printed, running.client())[2], "language");
        Commands.row(printed, place.topic(), "*");
        Check.contains(printed, "ConsumeType: CONSUME_PASSIVELY", "MessageModel: CLUSTERING", "ConsumeFromWhere: CONSUME_FROM_FIRST_OFFSET");
        running.consumer.shutdown();
        rig.until(Rig.SOON, "nobody online", () -> {
            Commands.refused(rig, 206, "not online", "consumerConnection", "-g", running.group);
            return true;
        });

        String group = place.producer().getProducerGroup();
        String client = place.producer().buildMQClientId();
        Check.contains(Commands.run(rig, "producerConnection", "-g", group, "-t", place.topic()), client);
        Check.contains(Commands.run(rig, "producer", "-b", place.address()), "producer group (" + group + ") instance : clientId=" + client);
        Commands.refused(rig, 1, "not exist", "producerConnection", "-g", rig.unique("none"), "-t", place.topic());
    }

    /** The rounds of startMonitoring, which never ends by itself. */
    private static void monitor(Rig rig) throws Exception {
        Running running = Running.of(rig, 1, 1);
        MonitorConfig config = new MonitorConfig();
        config.setNamesrvAddr(rig.nameServer());
        Listener listener = new Listener();
        MonitorService service = new MonitorService(config, listener, null);
        rig.onEnd(service::shutdown);
        service.start();
        rig.until(Rig.SOON, "the group in a round", () -> {
            service.doMonitorWork();
            return listener.rounds.get() > 0 && listener.undone.containsKey(running.group);
        });
        service.reportConsumerRunningInfo(running.group);
        Check.that(listener.running.containsKey(running.client()), "no running info of %s: %s", running.client(), listener.running.keySet());
    }

    private static final class Listener implements MonitorListener {
        final AtomicInteger rounds = new AtomicInteger();
        final ConcurrentHashMap<String, UndoneMsgs> undone = new ConcurrentHashMap<>();
        final ConcurrentHashMap<String, ConsumerRunningInfo> running = new ConcurrentHashMap<>();

        @Override public void beginRound() {}

        @Override public void reportUndoneMsgs(UndoneMsgs messages) {
            undone.put(messages.getConsumerGroup(), messages);
        }

        @Override public void reportFailedMsgs(FailedMsgs messages) {}

        @Override public void reportDeleteMsgsEvent(DeleteMsgsEvent event) {}

        @Override public void reportConsumerRunningInfo(TreeMap<String, ConsumerRunningInfo> infos) {
            running.putAll(infos);
        }

        @Override public void endRound() {
            rounds.incrementAndGet();
        }
    }
}
