package metaq.test;

import static org.junit.jupiter.api.Assertions.assertSame;

import io.metaq.junit.MetaQExtension;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInfo;
import org.junit.jupiter.api.extension.ExtendWith;

/** The JUnit extension as an annotation: one server for the class, passed as a parameter. */
@ExtendWith(MetaQExtension.class)
class ExtendWithTest {
    private final MetaQExtension constructed;

    ExtendWithTest(MetaQExtension metaq) {
        constructed = metaq;
    }

    @BeforeAll
    static void createTopic(MetaQExtension metaq) {
        metaq.run("topic", "create", "orders");
    }

    @Test
    void aTestGetsTheServerBesideOtherParameters(TestInfo other, MetaQExtension metaq) {
        assertSame(constructed, metaq);
        Rig.assertContains(metaq.run("topic", "list"), "orders");
    }

    @Nested
    class Inner {
        @Test
        void aNestedTestSharesTheServer(MetaQExtension metaq) {
            Rig.assertContains(metaq.run("topic", "list"), "orders");
        }
    }
}
