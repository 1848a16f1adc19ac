package io.metaq.jdbc;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** Narrows the rows that a relay takes. No filter lets a row overtake an earlier row of its lane. */
final class Filter {
    /** Leaves out the rows up to this number, and all rows of their lanes. */
    long after;
    /** Leaves out the rows behind this number, unless it is 0. */
    long upTo;
    /** Leaves out all lanes that have failed. */
    boolean untriedOnly;
    /** Topics to leave out. */
    final List<String> skip = new ArrayList<>();
    /** Topics whose failed lanes are left out. */
    final List<String> skipRetries = new ArrayList<>();
    /** Topics whose failed lanes are left out unless they have been due for so many milliseconds. */
    final Map<String, Long> overdue = new LinkedHashMap<>();
}
