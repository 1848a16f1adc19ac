/**
 * A line of the driver's input or output, in JSON. A command has the op start, send or stop, and its answer has the same call and no client.
 * A call of a listener has a client, and waits for a line with the op verdict. A failure has an error.
 */
final class Line {
    int call;
    String op;
    String error;

    String client;
    String kind;
    String servers;
    String user;
    String secret;
    String topic;
    String group;

    String id;
    String tag;
    String key;
    String body;
    int attempt;

    // Where a message is stored, if the client tells that.
    String shard;
    int queue;
    long offset;
    boolean spooled;
}
