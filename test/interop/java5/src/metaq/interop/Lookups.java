package metaq.interop;

import java.net.SocketAddress;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageAccessor;
import org.apache.rocketmq.common.message.MessageDecoder;
import org.apache.rocketmq.common.utils.NetworkUtil;

/** How tools get from an id to a message and its state. */
final class Lookups {
    private Lookups() {}

    static void register(Suite suite) {
        suite.add("store-host", Lookups::storeHost);
        suite.add("false-offset-id", Lookups::falseOffsetId);
        suite.add("lookup-delayed", Lookups::delayed);
    }

    /** Tools dial the address in an id, and compare the one in a message with the cluster's. */
    private static void storeHost(Rig rig) throws Exception {
        Admin.Place place = Admin.Place.of(rig, 1);
        Inbox inbox = new Inbox();
        rig.collector(rig.unique("cg"), place.topic(), inbox);
        SendResult sent = place.producer().send(Sending.text(place.topic(), "TagA", "m"));
        SocketAddress broker = NetworkUtil.string2SocketAddress(Commands.row(Commands.run(rig, "clusterList"), place.cluster(), place.broker())[3]);
        Check.equal(broker, MessageDecoder.decodeMessageId(sent.getOffsetMsgId()).getAddress(), "address in the offset id");
        Check.equal(broker, inbox.awaitDistinct(1, Rig.SOON).get(0).message().getStoreHost(), "store host");
        rig.until(Rig.SOON, "the state CONSUMED",
            () -> Commands.run(rig, "queryMsgById", "-t", place.topic(), "-i", sent.getOffsetMsgId()).contains("trackType=CONSUMED"));
        rig.note("%s", broker);
    }

    /** A unique key that reads as the broker's address, and a position at which no message is. */
    private static void falseOffsetId(Rig rig) throws Exception {
        Admin.Place place = Admin.Place.of(rig, 1);
        String real = place.producer().send(Sending.text(place.topic(), "TagA", "other")).getOffsetMsgId();
        String id = real.substring(0, real.length() - 16) + "00007A3F10C80001";
        Message m = Sending.text(place.topic(), "TagA", "found");
        MessageAccessor.putProperty(m, "UNIQ_KEY", id);
        place.producer().send(m);
        Check.contains(Commands.run(rig, "queryMsgById", "-t", place.topic(), "-i", id), "[key-found]");
    }

    private static void delayed(Rig rig) throws Exception {
        Admin.Place place = Admin.Place.of(rig, 1);
        Message m = Sending.text(place.topic(), "TagA", "later");
        m.setDelayTimeSec(3600);
        String id = place.producer().send(m).getMsgId();
        Check.contains(Commands.run(rig, "queryMsgByUniqueKey", "-t", place.topic(), "-i", id), "[key-later]", "REAL_TOPIC=" + place.topic());
    }
}
