/** The outbox, the records of processed messages and consumer offsets, in the application's SQL database. */
@NullMarked
package io.metaq.jdbc;

import org.jspecify.annotations.NullMarked;
