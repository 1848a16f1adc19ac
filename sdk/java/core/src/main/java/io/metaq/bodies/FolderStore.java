package io.metaq.bodies;

import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.UUID;

/** Keeps each body in a file of a folder that producers and consumers share. Nothing is deleted. */
public final class FolderStore implements BodyStore {
    private final Path folder;

    /** Uses a folder, which the first {@link #put} creates if it is missing. A relative path starts at the working directory. */
    public FolderStore(Path folder) {
        this.folder = folder.toAbsolutePath().normalize();
    }

    @Override
    public String put(String name, byte[] body) throws IOException {
        String reference = LargeBodies.plainName(name);
        Files.createDirectories(folder);
        Path part = folder.resolve(".part-" + UUID.randomUUID());
        try {
            Files.write(part, body, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE);
            sync(part, StandardOpenOption.WRITE);
            Files.move(part, folder.resolve(reference), StandardCopyOption.ATOMIC_MOVE);
        } finally {
            Files.deleteIfExists(part);
        }
        if (File.separatorChar == '/') { // Windows cannot sync a folder
            sync(folder, StandardOpenOption.READ);
        }
        return reference;
    }

    private static void sync(Path path, StandardOpenOption mode) throws IOException {
        try (FileChannel channel = FileChannel.open(path, mode)) {
            channel.force(true);
        }
    }

    @Override
    public InputStream get(String reference) throws IOException {
        Path file = folder.resolve(reference).normalize();
        if (!folder.equals(file.getParent())) {
            throw new IOException("the reference is no file name");
        }
        if (!Files.isDirectory(folder)) {
            throw new IOException("the folder does not exist: mount the one to which producers write");
        }
        return Files.newInputStream(file);
    }

    @Override
    public String toString() {
        return "folder " + folder;
    }
}
