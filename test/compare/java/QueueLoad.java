import com.rabbitmq.client.Channel;
import com.rabbitmq.client.Connection;
import com.rabbitmq.client.ConnectionFactory;
import com.rabbitmq.client.MessageProperties;
import com.rabbitmq.perf.Log;
import java.io.IOException;
import java.util.SortedSet;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.IntConsumer;

/**
 * The load on many durable queues, with RabbitMQ's client. PerfTest would need a thread and a channel for each queue. The argument after those of
 * Load is the number of queues. It first prints "declared" and the nanoseconds that their declarations took, one after the other.
 */
public final class QueueLoad extends Load {
    private static final int CONSUMERS_OF_A_CHANNEL = 1000;
    private static final int PREFETCH = 32;

    private final int queues;

    private QueueLoad(int queues) {
        this.queues = queues;
    }

    public static void main(String[] args) throws Exception {
        Log.configureLog(); // by default, debug lines would go to the standard output
        int queues = Integer.parseInt(args[9]);
        Channel channel = connect(args[0]).createChannel();
        long began = System.nanoTime();
        for (int i = 0; i < queues; i++) {
            channel.queueDeclare(args[1] + "-" + i, true, false, false, null);
        }
        System.out.println("declared " + (System.nanoTime() - began));
        new QueueLoad(queues).run(args);
    }

    private static Connection connect(String uri) throws Exception {
        ConnectionFactory factory = new ConnectionFactory();
        factory.setUri(uri);
        factory.setAutomaticRecoveryEnabled(false);
        Connection connection = factory.newConnection();
        connection.addShutdownListener(Load::fail);
        return connection;
    }

    @Override
    Sender producer(String uri, String prefix, int number, Consumer<Throwable> done) throws Exception {
        Channel channel = connect(uri).createChannel();
        channel.addShutdownListener(Load::fail);
        channel.confirmSelect();
        ConcurrentSkipListSet<Long> unconfirmed = new ConcurrentSkipListSet<>();
        channel.addConfirmListener((tag, multiple) -> {
            SortedSet<Long> confirmed = unconfirmed.subSet(multiple ? 0 : tag, tag + 1);
            confirmed.forEach(each -> done.accept(null));
            confirmed.clear();
        }, (tag, multiple) -> done.accept(new IOException("the server has refused a message")));
        AtomicInteger next = new AtomicInteger(number);
        return body -> {
            unconfirmed.add(channel.getNextPublishSeqNo());
            channel.basicPublish("", prefix + "-" + next.getAndIncrement() % queues, MessageProperties.MINIMAL_PERSISTENT_BASIC, body);
        };
    }

    @Override
    void consume(String uri, String prefix, IntConsumer arrived) throws Exception {
        Connection connection = connect(uri);
        for (int first = 0; first < queues; first += CONSUMERS_OF_A_CHANNEL) {
            Channel channel = connection.createChannel();
            channel.addShutdownListener(Load::fail);
            channel.basicQos(PREFETCH);
            for (int i = first; i < Math.min(first + CONSUMERS_OF_A_CHANNEL, queues); i++) {
                channel.basicConsume(prefix + "-" + i, false, (tag, delivery) -> {
                    channel.basicAck(delivery.getEnvelope().getDeliveryTag(), false);
                    arrived.accept(1);
                }, tag -> fail(new IOException("the server has cancelled a consumer")));
            }
        }
    }

    /** Declares and deletes so many exclusive queues, one after the other, and reports them as Load does its messages. */
    public static final class Temporary {
        public static void main(String[] args) throws Exception {
            Log.configureLog();
            int queues = Integer.parseInt(args[9]);
            Channel channel = connect(args[0]).createChannel();
            churn(channel, queues / 10); // the warm-up
            long cpu = cpu();
            System.out.println("begin");
            churn(channel, queues);
            System.out.println("end " + queues + " " + (cpu() - cpu));
            Runtime.getRuntime().halt(0);
        }

        private static void churn(Channel channel, int queues) throws IOException {
            for (int i = 0; i < queues; i++) {
                channel.queueDelete(channel.queueDeclare().getQueue());
            }
        }
    }
}
