package metaq.matrix;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;

/** How an application reaches its databases. */
record SetUp(Access access, Engine engine, boolean autoCommit, Sources sources, Proxy proxy, Relays relays) {
    enum Access { JDBC, JPA, MYBATIS }

    enum Engine { POSTGRES, MARIADB, H2 }

    enum Sources { ONE, TWO, ROUTING }

    enum Proxy { DIRECT, AWARE, LAZY }

    /** The second database has no relay, or gets one by metaq.data-sources, or by a listener with its transaction manager. */
    enum Relays { DEFAULT, LISTED, IMPLIED }

    /** The second database belongs to the second data source, or to a tenant of the routing one. */
    enum Db { FIRST, SECOND }

    static List<SetUp> all() {
        List<SetUp> all = new ArrayList<>();
        for (Access access : Access.values()) {
            for (Engine engine : List.of(Engine.POSTGRES, Engine.MARIADB)) {
                for (Sources sources : Sources.values()) {
                    Relays relays = sources == Sources.ONE ? Relays.DEFAULT : Relays.LISTED;
                    all.add(new SetUp(access, engine, true, sources, Proxy.DIRECT, relays));
                    all.add(new SetUp(access, engine, false, sources, Proxy.DIRECT, relays));
                }
            }
        }
        all.addAll(List.of(
            new SetUp(Access.MYBATIS, Engine.POSTGRES, false, Sources.TWO, Proxy.DIRECT, Relays.IMPLIED),
            new SetUp(Access.JDBC, Engine.POSTGRES, false, Sources.TWO, Proxy.DIRECT, Relays.DEFAULT),
            new SetUp(Access.JPA, Engine.MARIADB, true, Sources.TWO, Proxy.DIRECT, Relays.DEFAULT),
            new SetUp(Access.JPA, Engine.POSTGRES, false, Sources.ROUTING, Proxy.DIRECT, Relays.DEFAULT),
            new SetUp(Access.MYBATIS, Engine.MARIADB, true, Sources.ROUTING, Proxy.DIRECT, Relays.DEFAULT),
            new SetUp(Access.JDBC, Engine.POSTGRES, true, Sources.ONE, Proxy.AWARE, Relays.DEFAULT),
            new SetUp(Access.MYBATIS, Engine.MARIADB, false, Sources.TWO, Proxy.AWARE, Relays.LISTED),
            new SetUp(Access.JPA, Engine.POSTGRES, true, Sources.ONE, Proxy.LAZY, Relays.DEFAULT),
            new SetUp(Access.JDBC, Engine.MARIADB, false, Sources.ROUTING, Proxy.LAZY, Relays.LISTED),
            new SetUp(Access.MYBATIS, Engine.POSTGRES, true, Sources.ROUTING, Proxy.LAZY, Relays.DEFAULT),
            new SetUp(Access.JDBC, Engine.H2, false, Sources.TWO, Proxy.DIRECT, Relays.LISTED),
            new SetUp(Access.JPA, Engine.H2, true, Sources.ONE, Proxy.DIRECT, Relays.DEFAULT)));
        return all;
    }

    List<Db> databases() {
        return sources == Sources.ONE ? List.of(Db.FIRST) : List.of(Db.values());
    }

    boolean hasRelay(Db db) {
        return db == Db.FIRST || relays != Relays.DEFAULT;
    }

    @Override
    public String toString() {
        return String.join("-", access.name(), engine.name(), autoCommit ? "on" : "off", sources.name(), proxy.name(), relays.name())
            .toLowerCase(Locale.ROOT);
    }
}
