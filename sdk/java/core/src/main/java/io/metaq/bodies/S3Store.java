package io.metaq.bodies;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.NoSuchFileException;
import java.util.Arrays;
import java.util.Objects;
import software.amazon.awssdk.core.exception.SdkException;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.NoSuchKeyException;

/** Keeps each body in an object of an existing bucket. It needs software.amazon.awssdk:s3. Nothing is deleted: give the bucket a lifecycle rule. */
public final class S3Store implements BodyStore {
    private final S3Client client;
    private final String bucket;

    /** Uses a bucket. Producers need the right s3:PutObject, and consumers s3:GetObject and s3:ListBucket. The caller closes the client. */
    public S3Store(S3Client client, String bucket) {
        this.client = Objects.requireNonNull(client, "client");
        this.bucket = Objects.requireNonNull(bucket, "bucket");
    }

    @Override
    public String put(String name, byte[] body) throws IOException {
        String key = LargeBodies.plainName(name);
        try {
            client.putObject(request -> request.bucket(bucket).key(key),
                RequestBody.fromContentProvider(() -> new ByteArrayInputStream(body), body.length, "application/octet-stream"));
            return key;
        } catch (SdkException e) {
            throw new IOException(e.getMessage() + "; the producer needs s3:PutObject", e);
        }
    }

    @Override
    public InputStream get(String reference) throws IOException {
        if (Arrays.asList(reference.split("/")).contains("..")) { // a proxy may resolve it
            throw new IOException("the reference leads out of the bucket");
        }
        try {
            return client.getObject(request -> request.bucket(bucket).key(reference));
        } catch (NoSuchKeyException e) {
            throw new NoSuchFileException(reference);
        } catch (SdkException e) {
            throw new IOException(e.getMessage() + "; the consumer needs s3:GetObject, and s3:ListBucket to learn that a body is gone", e);
        }
    }

    @Override
    public String toString() {
        return "bucket " + bucket;
    }
}
