package metaq.interop;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.common.message.MessageRequestMode;

/** Adds what only RocketMQ 5 has: timers, their recall, and a group that pops. */
public final class Moving5 extends Moving {
    private static final int HOUR = 3_600_000;

    /** The pop consumer fails once at each message whose number is a multiple of this. */
    private static final int FAILS_EVERY = 20;

    private final Set<String> refused = ConcurrentHashMap.newKeySet();

    public static void main(String[] args) {
        new Moving5().run();
    }

    @Override
    void startConsumers() throws Exception {
        super.startConsumers();
        for (MessageQueue queue : plain.fetchPublishMessageQueues("plain")) {
            plain.getDefaultMQProducerImpl().getMqClientFactory().getMQClientAPIImpl()
                .setMessageRequestMode(Rig.broker(plain, queue), "plain", "pop", MessageRequestMode.POP, 0, 60_000);
        }
        DefaultMQPushConsumer pop = consumer("pop", m -> decided || Integer.parseInt(body(m).split("/")[1]) % FAILS_EVERY != 0 || !refused.add(body(m)), "plain");
        pop.setClientRebalance(false);
        pop.setPopInvisibleTime(5000);
        Popping.refusedFor(pop, 2);
        pop.start();
    }

    @Override
    void startSenders() {
        super.startSenders();
        every(300, () -> {
            timer("timer", 2 * SHORT, once::send);
            if (!decided) {
                timer("timer", LONG, once::send);
            }
        });
    }

    @Override
    void park(MessageQueue queue) throws Exception {
        super.park(queue);
        Sender there = m -> once.send(m, queue);
        timer("timer", LONG, there);
        timer("distant", HOUR, there);
        for (int delay : new int[] {LONG, HOUR}) {
            timer("recalled", delay, m -> {
                SendResult sent = there.send(m);
                once.recallMessage("delayed", sent.getRecallHandle());
                return sent;
            });
        }
    }

    private void timer(String kind, int delay, Sender sender) {
        send(message("delayed", kind), delay, (Message m) -> {
            m.setDeliverTimeMs(System.currentTimeMillis() + delay);
            return sender.send(m);
        });
    }
}
