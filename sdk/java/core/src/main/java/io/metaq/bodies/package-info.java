/** Large bodies, which travel through a folder or a bucket while the message carries a reference. */
@NullMarked
package io.metaq.bodies;

import org.jspecify.annotations.NullMarked;
