/** Messages, senders and the processing of received messages, independent of the client. */
@NullMarked
package io.metaq;

import org.jspecify.annotations.NullMarked;
