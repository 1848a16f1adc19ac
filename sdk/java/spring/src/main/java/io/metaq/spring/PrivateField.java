package io.metaq.spring;

import java.lang.reflect.Field;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.springframework.util.ReflectionUtils;

/** A field of another library that has no accessor. Make it at the start, so that a release without the field stops the start. */
final class PrivateField<T> {
    private final Field field;

    PrivateField(Class<?> owner, String name, Class<? super T> type) {
        Field found = ReflectionUtils.findField(owner, name, type);
        if (found == null) {
            throw new IllegalStateException("metaq-spring-boot-starter needs the field " + name + " of " + owner.getName()
                + ", which this release of that library does not have: use a release that MetaQ's manual names");
        }
        ReflectionUtils.makeAccessible(found);
        field = found;
    }

    @SuppressWarnings("unchecked")
    @Nullable T find(Object owner) {
        return (T) ReflectionUtils.getField(field, owner);
    }

    T get(Object owner) {
        return Objects.requireNonNull(find(owner), () -> field + " is not set");
    }

    void set(Object owner, T value) {
        ReflectionUtils.setField(field, owner, value);
    }
}
