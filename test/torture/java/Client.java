/** A producer or a consumer of either protocol. */
interface Client {
    /** Makes one attempt, and fills in the answer. */
    default void send(Line message, Line answer) throws Exception {
        throw new UnsupportedOperationException("a consumer does not send");
    }

    void stop() throws Exception;
}
