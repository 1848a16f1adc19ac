/** A JUnit extension that gives tests a real server. */
@NullMarked
package io.metaq.junit;

import org.jspecify.annotations.NullMarked;
