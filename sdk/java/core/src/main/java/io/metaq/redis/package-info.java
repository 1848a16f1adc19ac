/** The records of processed messages in Redis, for applications without an SQL database. */
@NullMarked
package io.metaq.redis;

import org.jspecify.annotations.NullMarked;
