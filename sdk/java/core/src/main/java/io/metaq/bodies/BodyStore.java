package io.metaq.bodies;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.NoSuchFileException;

/** Keeps large bodies outside of the server. All threads may use it. */
public interface BodyStore {
    /**
     * Stores a body durably under a name, and returns the reference that travels in its place.
     *
     * @param name the same for each attempt to send a message, so a repeat may overwrite the body
     * @throws IOException if the body may not have been stored; the send then fails
     */
    String put(String name, byte[] body) throws IOException;

    /**
     * Opens a body. The caller closes the stream.
     *
     * @param reference what {@link #put} has returned; it comes from a message, so an implementation must check it
     * @throws NoSuchFileException if the body is gone for good
     * @throws IOException if the body cannot be read now
     */
    InputStream get(String reference) throws IOException;
}
