package io.metaq;

/**
 * The server's default delay levels, which count from 1.
 *
 * <p><b>Internal.</b> The class is public because other packages of these libraries use it. Applications do not need it.
 */
public final class DelayLevels {
    private static final long[] SECONDS = {1, 5, 10, 30, 60, 120, 180, 240, 300, 360, 420, 480, 540, 600, 1200, 1800, 3600, 7200};

    private DelayLevels() {
    }

    /**
     * Returns the delay of a level in milliseconds.
     *
     * @param level 1 or more; a level above 18 counts as 18, which is two hours
     */
    public static long millis(int level) {
        return 1000 * SECONDS[Math.min(level, SECONDS.length) - 1];
    }

    /** Returns the first level that lasts at least the given milliseconds, or else the last level. */
    public static int atLeast(long millis) {
        int level = 1;
        while (level < SECONDS.length && millis(level) < millis) {
            level++;
        }
        return level;
    }
}
