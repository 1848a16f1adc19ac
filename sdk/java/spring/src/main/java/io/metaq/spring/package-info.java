/** The Spring Boot starter. Applications send with {@link io.metaq.spring.OutboxTemplate} and mark listeners with {@link io.metaq.spring.ProcessOnce}. */
@NullMarked
package io.metaq.spring;

import org.jspecify.annotations.NullMarked;
