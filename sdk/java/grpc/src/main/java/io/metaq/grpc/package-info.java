/** Adapters for the producers and consumers of RocketMQ's gRPC client, {@code rocketmq-client-java}. */
@NullMarked
package io.metaq.grpc;

import org.jspecify.annotations.NullMarked;
