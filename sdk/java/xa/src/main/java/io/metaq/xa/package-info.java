/** Sends and receives within JTA transactions. Start with {@link io.metaq.xa.MetaQXa}. */
@NullMarked
package io.metaq.xa;

import org.jspecify.annotations.NullMarked;
