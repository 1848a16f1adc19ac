/** Adapters for the producers and consumers of RocketMQ's classic client, {@code rocketmq-client}. */
@NullMarked
package io.metaq.classic;

import org.jspecify.annotations.NullMarked;
