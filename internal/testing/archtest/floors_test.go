package archtest

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

const module = "github.com/metaqio/metaq"

// A room is one row of the table of floors.
type room struct {
	path   string // below the module, whose own package is "."; "x/*" stands for each direct child of x, "x/..." for x and all below
	floor  int    // a package imports lower floors only
	step   int    // of packages that share a floor, such as the broker's: from 1; they import lower steps too
	onlyBy string // when set, the only folders whose packages may import this one, with spaces between
}

// floors is the house, from the ground up: see docs/ARCHITECTURE.md.
// Packages on one floor never import each other, which is also why views do not know each other.
var floors = []room{
	// These have only a doc.go.
	{path: "internal/base", onlyBy: "nobody"},
	{path: "internal/transport", onlyBy: "nobody"},
	{path: "internal/storage", onlyBy: "nobody"},
	{path: "internal/usecases", onlyBy: "nobody"},
	{path: "internal/protocols", onlyBy: "nobody"},
	{path: "internal/tools", onlyBy: "nobody"},
	{path: "internal/testing", onlyBy: "nobody"},

	{path: "internal/base/bounded", floor: -2},
	{path: "internal/base/textfile", floor: -1},

	{path: "message", floor: -1},
	{path: "internal/base/units", floor: 0},
	{path: "internal/transport/certificate", floor: 0},
	{path: "internal/transport/proxies", floor: 0},
	{path: "internal/base/jsonout", floor: 0},
	{path: "internal/base/memory", floor: 0},
	{path: "internal/base/buffers", floor: 0},
	{path: "internal/base/blocks", floor: 0},
	{path: "internal/base/stats", floor: 0},
	{path: "internal/base/usage", floor: 0},
	{path: "internal/base/keylock", floor: 0},
	{path: "internal/cluster/placement", floor: 0},
	{path: "internal/cluster/takeover", floor: 0},
	{path: "internal/base/period", floor: 0},
	{path: "internal/base/tokenbucket", floor: 0},
	{path: "internal/base/gbk", floor: 0},
	{path: "internal/base/names", floor: 0},
	{path: "internal/base/spelling", floor: 0},
	{path: "internal/base/weaksecret", floor: 0},
	{path: "internal/base/disk", floor: 0},
	{path: "internal/base/pagecache", floor: 0},
	{path: "internal/base/bucket", floor: 0},
	{path: "internal/base/scram", floor: 0},
	{path: "internal/testing/kafkatest", floor: 0, onlyBy: "test"},
	{path: "client/sqldb", floor: 0},
	{path: "client/internal/backoff", floor: 0},
	{path: "client/internal/balance", floor: 0},
	{path: "client/internal/stacktag", floor: 0},
	{path: "internal/tools/localcluster", floor: 0, onlyBy: "cmd test"},
	{path: "internal/testing/testenv", floor: 0, onlyBy: "nobody"},   // tests only
	{path: "internal/testing/fuzzinput", floor: 0, onlyBy: "nobody"}, // tests only
	{path: "internal/testing/archtest", floor: 0, onlyBy: "nobody"},
	{path: "internal/testing/doctest", floor: 0, onlyBy: "nobody"},   // tests only
	{path: "internal/testing/inventory", floor: 7, onlyBy: "nobody"}, // tests only
	{path: "internal/testing/guards", floor: 9, onlyBy: "nobody"},    // tests only

	{path: "internal/base/compress", floor: 1},
	{path: "internal/base/packed", floor: 0},
	{path: "internal/base/objectstore", floor: 1},
	{path: "internal/base/orderkey", floor: 1},
	{path: "client/internal/namespace", floor: 1},
	{path: "client/internal/trace", floor: 1},
	{path: "internal/storage/entry", floor: 1},
	{path: "internal/transport/protocol", floor: 1},
	{path: "internal/storage/commitlog", floor: 1},
	{path: "internal/storage/kv", floor: 1},
	{path: "internal/storage/spool", floor: 1},
	{path: "internal/transport/eventloop", floor: 1},
	{path: "internal/filter/sql", floor: 1},
	{path: "internal/base/waiters", floor: 1},
	{path: "internal/base/failure", floor: 1},
	{path: "internal/broker/observe/sample", floor: 1},
	{path: "internal/daemon", floor: 1, onlyBy: "cmd internal/server internal/tools"},

	{path: "internal/transport/remoting", floor: 2},
	{path: "internal/base/largebody", floor: 2},
	{path: "internal/base/overflow", floor: 2},
	{path: "internal/tools/export/table", floor: 3, onlyBy: "cmd internal/tools/export test"},
	{path: "internal/usecases/definitions", floor: 2},
	{path: "internal/transport/peertls", floor: 2},
	{path: "client/internal/inflight", floor: 2},
	{path: "client/internal/merge", floor: 2},
	{path: "client/internal/receipt", floor: 2},
	{path: "internal/storage/raftlog", floor: 2},
	{path: "internal/storage/catalog", floor: 2},
	{path: "internal/storage/object", floor: 2},
	{path: "internal/filter", floor: 2},

	{path: "internal/storage/shard", floor: 3},
	{path: "internal/testing/xatest", floor: 3, onlyBy: "test"},
	{path: "client/internal/linger", floor: 3},
	{path: "client/internal/cluster", floor: 3, step: 1},
	{path: "client/internal/group", floor: 3, step: 2},
	{path: "client/internal/progress", floor: 3, step: 3},
	{path: "client/internal/fetch", floor: 3, step: 3},
	{path: "client/internal/pop", floor: 3, step: 3},
	{path: "client/internal/retry", floor: 3, step: 3},
	{path: "client/internal/origin", floor: 3, step: 4},
	{path: "client/admin", floor: 3},
	{path: "internal/tools/bench", floor: 3, onlyBy: "cmd"},
	{path: "internal/tools/importer/source", floor: 4, onlyBy: "cmd internal/tools/importer test/torture"},

	{path: "internal/tools/export", floor: 4, onlyBy: "cmd test/torture"},

	{path: "client", floor: 4},
	{path: "internal/cluster/discovery", floor: 0, onlyBy: "internal/cluster"},
	{path: "internal/cluster/noderecord", floor: 1},
	{path: "internal/cluster/health", floor: 2},
	{path: "internal/cluster/handshake", floor: 3},
	{path: "internal/cluster/diskspace", floor: 4, step: 1},
	{path: "internal/cluster/wire", floor: 4, step: 1},
	{path: "internal/cluster/operator", floor: 4, step: 2},
	{path: "internal/cluster/replication", floor: 4, step: 2, onlyBy: "internal/cluster"},
	{path: "internal/cluster/snapshot", floor: 4, step: 2, onlyBy: "internal/cluster"},
	{path: "internal/cluster", floor: 4, step: 3},
	{path: "internal/storage/view/*", floor: 4},

	{path: "client/prom", floor: 5},
	{path: "client/oteltrace", floor: 5},
	{path: "client/bodies", floor: 5},
	{path: "client/outbox", floor: 5},
	{path: "client/dedup/internal/records", floor: 5, step: 1},
	{path: "client/dedup", floor: 5, step: 2},
	{path: "client/txoffset", floor: 5},
	{path: "internal/protocols/nameserver", floor: 5},

	{path: "internal/broker/support/refusal", floor: 5, step: 1},
	{path: "internal/broker/flow/limitconfig", floor: 5, step: 1},
	{path: "internal/broker/support/config", floor: 5, step: 1},
	{path: "internal/broker/flow/diskbudget", floor: 5, step: 1},
	{path: "internal/broker/support/clock", floor: 5, step: 1, onlyBy: "internal/broker"},
	{path: "internal/broker/support/pool", floor: 5, step: 1, onlyBy: "internal/broker"},
	{path: "internal/broker/support/longpoll", floor: 5, step: 1, onlyBy: "internal/broker"},
	{path: "internal/broker/flow/readgate", floor: 5, step: 1, onlyBy: "internal/broker"},
	{path: "internal/broker/admission", floor: 5, step: 2},
	{path: "internal/broker/lifecycle/archiveread", floor: 5, step: 2},
	{path: "internal/broker/state/store", floor: 5, step: 3},
	{path: "internal/broker/state/records", floor: 5, step: 4},
	{path: "internal/broker/state/registry", floor: 5, step: 4},
	{path: "internal/broker/observe/metrics", floor: 5, step: 4},
	{path: "internal/broker/state/clients", floor: 5, step: 4},
	{path: "internal/broker/delivery/match", floor: 5, step: 4, onlyBy: "internal/broker"},
	{path: "internal/broker/observe/search", floor: 5, step: 4},
	{path: "internal/broker/flow/ratelimiter", floor: 5, step: 4},
	{path: "internal/testing/storetest", floor: 5, step: 4, onlyBy: "nobody"}, // tests only
	{path: "internal/broker/observe/audit", floor: 5, step: 5},
	{path: "internal/broker/state/partitions", floor: 5, step: 5},
	{path: "internal/broker/transfer/backups", floor: 5, step: 5},
	{path: "internal/broker/flow/breaker", floor: 5, step: 5},
	{path: "internal/broker/lifecycle/barrier", floor: 5, step: 5},
	{path: "internal/broker/lifecycle/resizing", floor: 5, step: 5},
	{path: "internal/broker/delivery/letters", floor: 5, step: 5},
	{path: "internal/broker/delivery/sending", floor: 5, step: 5},
	{path: "internal/broker/delivery/pulling", floor: 5, step: 5},
	{path: "internal/broker/lifecycle/retention", floor: 5, step: 5, onlyBy: "internal/broker internal/protocols/kafka"},
	{path: "internal/broker/lifecycle/archiving", floor: 5, step: 6},
	{path: "internal/broker/delivery/retries", floor: 5, step: 6},
	{path: "internal/broker/observe/collector", floor: 5, step: 6},
	{path: "internal/broker/delivery/replies", floor: 5, step: 6},
	{path: "internal/broker/transfer/spooled", floor: 5, step: 6},
	{path: "internal/broker/delivery/timers", floor: 5, step: 6},
	{path: "internal/broker/delivery/transactions", floor: 5, step: 6},
	{path: "internal/broker/delivery/popping", floor: 5, step: 7},
	{path: "internal/broker/transfer/importing", floor: 5, step: 7},
	{path: "internal/broker/delivery/lite", floor: 5, step: 8},
	{path: "internal/broker/delivery/branches", floor: 5, step: 8},
	{path: "internal/broker/transfer/salvaging", floor: 5, step: 9},
	{path: "internal/broker/admin", floor: 5, step: 9},
	{path: "internal/broker", floor: 5, step: 10},
	{path: "internal/usecases/access", floor: 5, step: 11},
	{path: "internal/usecases/approval", floor: 5, step: 12},

	{path: "internal/leader", floor: 5, step: 13},
	{path: "internal/gateway", floor: 5, step: 14},

	{path: "client/outbox/*", floor: 6},
	{path: "client/dedup/*", floor: 6},
	{path: "internal/protocols/classic/popreceipt", floor: 6, step: 1},
	{path: "internal/protocols/classic/codes", floor: 6, step: 1, onlyBy: "internal/protocols/classic"},
	{path: "internal/protocols/classic/auth", floor: 6, step: 2, onlyBy: "internal/protocols/classic"},
	{path: "internal/protocols/classic/administration", floor: 6, step: 2},
	{path: "internal/protocols/classic/proxy", floor: 6, step: 3, onlyBy: "internal/protocols/classic"},
	{path: "internal/protocols/classic", floor: 6, step: 4},
	{path: "internal/protocols/httpserver", floor: 6, step: 12},
	{path: "internal/usecases/monitoring", floor: 6},
	{path: "internal/protocols/grpcapi", floor: 6, step: 14},
	{path: "internal/protocols/kafka/code", floor: 6, step: 1},
	{path: "internal/protocols/kafka/batch", floor: 6, step: 1, onlyBy: "internal/protocols/kafka internal/protocols/console"},
	{path: "internal/protocols/kafka/coordinator", floor: 6, step: 11, onlyBy: "internal/protocols/kafka"},
	{path: "internal/protocols/kafka", floor: 6, step: 14},
	{path: "internal/testing/conformance", floor: 6, onlyBy: "nobody"}, // tests only

	{path: "internal/usecases/problem", floor: 6, step: 11},
	{path: "internal/protocols/apiclient", floor: 6, step: 12},
	{path: "internal/usecases/manage", floor: 6, step: 12},
	{path: "internal/usecases/alarm/notify", floor: 6, step: 11},
	{path: "internal/usecases/backup", floor: 6, step: 12},
	{path: "internal/tools/archive", floor: 6, step: 13, onlyBy: "cmd internal/tools/restore test/torture"},
	{path: "internal/usecases/messaging", floor: 6, step: 14},
	{path: "internal/usecases/alarm", floor: 6, step: 14},
	{path: "internal/usecases/limiting", floor: 6, step: 14},
	{path: "internal/usecases/spooling", floor: 6, step: 14},
	{path: "internal/usecases/spooling/integration", floor: 9, onlyBy: "nobody"}, // tests only
	{path: "internal/usecases/removal", floor: 6, step: 14},
	{path: "internal/usecases/history", floor: 6, step: 14},
	{path: "internal/usecases/signon", floor: 6, step: 14},
	{path: "internal/usecases/journey", floor: 6, step: 14},
	{path: "internal/tools/importer", floor: 6, step: 15, onlyBy: "cmd test/torture"},
	{path: "internal/tools/salvage", floor: 6, step: 15},
	{path: "internal/tools/sizing", floor: 6, step: 15, onlyBy: "cmd test"},
	{path: "internal/protocols/httpapi", floor: 6, step: 15},
	{path: "internal/protocols/console/ui", floor: 6, step: 14, onlyBy: "internal/protocols/console"},
	{path: "internal/protocols/console/kit", floor: 6, step: 15, onlyBy: "internal/protocols/console"},
	{path: "internal/protocols/console", floor: 6, step: 16},

	{path: "internal/server/shards", floor: 7, step: 30, onlyBy: "internal/server internal/tools/restore"},
	{path: "internal/tools/restore", floor: 7, step: 31, onlyBy: "cmd test"},
	{path: "internal/server", floor: 7, step: 31},
	{path: "internal/testing/testcluster", floor: 7, step: 32, onlyBy: "metaqtest"}, // and tests
	{path: "internal/tools/kubernetes", floor: 7, onlyBy: "cmd"},
	{path: "internal/tools/demo", floor: 7, onlyBy: "cmd"},
	{path: "internal/tools/doctor", floor: 7, onlyBy: "cmd"},

	{path: ".", floor: 8},
	{path: "metaqtest", floor: 8},
	{path: "cmd/metaq/internal/cli", floor: 8, step: 1},
	{path: "cmd/metaq/internal/*", floor: 8, step: 2},
	{path: "cmd/*", floor: 8, step: 3, onlyBy: "nobody"},
	{path: "test/...", floor: 9, onlyBy: "nobody"},
	{path: "examples/*", floor: 9, onlyBy: "nobody"},
}

// extra are rules that a floor number cannot say: from -> the only packages of ours it may import.
var extra = map[string][]string{
	"client":            {"message", "internal/base/buffers", "internal/base/packed", "internal/base/period", "internal/base/orderkey", "internal/base/compress", "internal/base/largebody", "internal/base/overflow", "internal/base/failure", "internal/transport/protocol", "internal/transport/remoting", "internal/transport/eventloop", "client/admin", "client/internal/*", "internal/filter", "internal/filter/sql"},
	"client/internal/*": {"message", "internal/base/buffers", "internal/base/packed", "internal/base/failure", "internal/base/period", "internal/transport/protocol", "internal/transport/remoting", "client/internal/*"},
	"client/admin":      {"message", "internal/transport/protocol", "internal/transport/remoting", "internal/transport/eventloop", "client/internal/namespace", "internal/base/bounded", "internal/base/compress", "internal/base/overflow", "internal/filter", "internal/filter/sql"},
}

// An owner is a big library and the packages that may import it.
type owner struct {
	module string   // import path; covers everything below it
	by     []string // as room.path
	tests  bool     // tests of any package may import it too
	why    string
}

// owners keeps a change of a big library a change of one package.
var owners = []owner{
	{module: "go.etcd.io/raft/v3", by: []string{"internal/storage/raftlog"}, why: "raft stays behind the door of raftlog"},
	{
		module: "github.com/cockroachdb/pebble/v2/vfs", tests: true,
		by:  []string{"test/torture", "internal/base/disk", "internal/base/pagecache", "internal/base/objectstore", "internal/tools/salvage", "internal/tools/restore", "internal/storage/commitlog", "internal/storage/kv", "internal/storage/raftlog", "internal/storage/shard", "internal/storage/spool", "internal/usecases/history", "internal/protocols/nameserver", "internal/server", "internal/daemon", "internal/testing/storetest", "internal/testing/conformance", "metaqtest"},
		why: "vfs is the seam to the disk for those who write files",
	},
	{module: "github.com/cockroachdb/pebble/v2", by: []string{"internal/storage/kv"}, why: "the key-value store stays behind the door of kv"},
	{module: "github.com/prometheus/procfs", by: []string{"internal/base/usage"}, why: "one package reads the process's files in /proc"},
	{
		module: "github.com/prometheus", by: []string{"internal/usecases/monitoring", "client/prom"},
		why: "rooms count with atomics and export plain statistics; monitoring alone turns them into metrics, and client/prom those of clients",
	},
	{module: "go.opentelemetry.io", by: []string{"client/oteltrace", "test/client/oteltrace", "internal/usecases/monitoring"}, why: "a client that wants no spans should not compile them"},
	{module: "github.com/minio/minio-go/v7", by: []string{"internal/base/bucket", "internal/base/objectstore", "client/bodies", "test/client/bodies", "test/cluster"}, why: "who stores no bodies in S3 should not compile its client"},
	{module: "github.com/parquet-go", by: []string{"internal/tools/export/table"}, why: "one package knows the file format"},
	{module: "go.etcd.io/bbolt", by: []string{"client/outbox/outboxfile"}, why: "who keeps an outbox in tables should not compile it"},
	{module: "github.com/redis", by: []string{"client/dedup/dedupredis"}, tests: true, why: "who asks no Redis should not compile its client"},
	{module: "github.com/jackc/pgx/v5", by: []string{"test/testdb"}, why: "which driver an application has is its choice"},
	{module: "github.com/go-sql-driver/mysql", by: []string{"test/testdb"}, why: "which driver an application has is its choice"},
	{module: "modernc.org/sqlite", by: []string{"test/testdb", "examples/*"}, why: "which driver an application has is its choice"},
	{module: "github.com/danielgtaylor/huma/v2", by: []string{"internal/protocols/httpapi"}, why: "use cases have plain types"},
	{module: "github.com/coreos/go-oidc/v3", by: []string{"internal/usecases/signon"}, tests: true, why: "one package talks to the OpenID provider"},
	{module: "golang.org/x/oauth2", by: []string{"internal/usecases/signon"}, tests: true, why: "one package talks to the OpenID provider"},
	{module: "github.com/wneessen/go-mail", by: []string{"internal/usecases/alarm/notify"}, why: "one package sends e-mail"},
	{module: "github.com/pires/go-proxyproto", by: []string{"internal/transport/proxies"}, why: "one package reads forwarded addresses"},
	{module: "github.com/spf13", by: []string{"cmd/..."}, why: "flags belong to the program"},
	{module: "github.com/jedib0t/go-pretty/v6", by: []string{"cmd/..."}, why: "tables are how the program prints"},
	{module: "github.com/knadh/koanf", by: []string{"internal/daemon"}, why: "configuration is read in one place"},
	{
		module: "github.com/magiconair/properties", by: []string{"internal/daemon", "internal/protocols/classic/administration"},
		why: "configuration is read in one place; the classic protocol sends changes of it in this form",
	},
	{module: "github.com/fxamacker/cbor/v2", by: []string{"internal/leader"}, why: "nodes have one format for their calls"},
	{module: "go.yaml.in/yaml", by: []string{"internal/daemon"}, why: "configuration is read in one place"},
	{module: "github.com/KimMachineGun/automemlimit", by: []string{"internal/daemon"}, why: "the process shell sets the memory limit"},
	{
		module: "google.golang.org/grpc", by: []string{"internal/protocols/grpcapi", "internal/tools/bench", "test/torture"}, tests: true,
		why: "programs that import only client must not compile gRPC",
	},
}

// public packages end up in other people's programs: these libraries must not come with them, not even indirectly. Those that run a server
// bring everything that it needs.
var public = map[string][]string{
	".":         nil,
	"metaqtest": nil,
	"message":   {"github.com/", "go.etcd.io/", "google.golang.org/", "go.yaml.in/"},
	"client": {
		"go.etcd.io/raft/", "github.com/cockroachdb/pebble/", "github.com/prometheus/", "github.com/spf13/",
		"github.com/knadh/", "go.yaml.in/", "go.opentelemetry.io/", "github.com/minio/",
	},
	"client/admin":             {"go.etcd.io/raft/", "github.com/cockroachdb/pebble/", "github.com/prometheus/", "github.com/spf13/", "go.yaml.in/"},
	"client/prom":              {"go.etcd.io/raft/", "github.com/cockroachdb/pebble/", "github.com/spf13/", "go.opentelemetry.io/", "github.com/minio/"},
	"client/oteltrace":         {"go.etcd.io/raft/", "github.com/cockroachdb/pebble/", "github.com/spf13/", "github.com/prometheus/", "github.com/minio/"},
	"client/outbox":            {"go.etcd.io/", "github.com/cockroachdb/pebble/", "github.com/spf13/", "github.com/prometheus/", "go.opentelemetry.io/", "github.com/minio/"},
	"client/outbox/outboxfile": {"go.etcd.io/raft/", "github.com/cockroachdb/pebble/", "github.com/spf13/", "github.com/prometheus/", "go.opentelemetry.io/", "github.com/minio/"},
	"client/outbox/outboxsql":  {"go.etcd.io/", "github.com/cockroachdb/pebble/", "github.com/jackc/", "modernc.org/"},
	"client/dedup":             {"go.etcd.io/", "github.com/cockroachdb/pebble/", "github.com/prometheus/", "github.com/redis/"},
	"client/dedup/dedupsql":    {"go.etcd.io/", "github.com/cockroachdb/pebble/", "github.com/jackc/", "modernc.org/", "github.com/redis/"},
	"client/dedup/dedupredis":  {"go.etcd.io/", "github.com/cockroachdb/pebble/", "github.com/prometheus/"},
	"client/txoffset":          {"go.etcd.io/", "github.com/cockroachdb/pebble/", "github.com/jackc/", "modernc.org/", "github.com/redis/"},
	"client/sqldb":             {"github.com/", "go.etcd.io/", "modernc.org/"},
	"client/bodies":            {"go.etcd.io/raft/", "github.com/cockroachdb/pebble/", "github.com/spf13/", "github.com/prometheus/", "go.opentelemetry.io/"},
}

// covers reports whether pattern (a room.path) stands for the package at rel.
func covers(pattern, rel string) bool {
	if below, ok := strings.CutSuffix(pattern, "/..."); ok {
		return rel == below || strings.HasPrefix(rel, below+"/")
	}
	if parent, ok := strings.CutSuffix(pattern, "/*"); ok {
		return path.Dir(rel) == parent
	}
	return rel == pattern
}

func coversAny(patterns []string, rel string) bool {
	for _, p := range patterns {
		if covers(p, rel) {
			return true
		}
	}
	return false
}

// below is an import path as the table of floors has it; false when it is not of this module.
func below(imp string) (rel string, ours bool) {
	if imp == module {
		return ".", true
	}
	return strings.CutPrefix(imp, module+"/")
}

// roomOf finds the row of a package. A program below a room (a code generator) belongs to that room.
func roomOf(p pkg) (room, bool) {
	for _, r := range floors {
		if covers(r.path, p.rel) {
			return r, true
		}
	}
	if p.Name != "main" {
		return room{}, false
	}
	for dir := path.Dir(p.rel); dir != "."; dir = path.Dir(dir) {
		for _, r := range floors {
			if covers(r.path, dir) {
				return room{path: p.rel, floor: r.floor, onlyBy: "nobody"}, true
			}
		}
	}
	return room{}, false
}

// checkFloors returns one line for every import that does not point down.
func checkFloors(pkgs []pkg) (problems []string) {
	rooms := map[string]room{}
	for _, p := range pkgs {
		r, ok := roomOf(p)
		if !ok {
			problems = append(problems, fmt.Sprintf("%s is not in the table of floors: decide which floor it stands on "+
				"(what does it know?), then add a line to internal/testing/archtest/floors_test.go and to docs/ARCHITECTURE.md", p.rel))
			continue
		}
		rooms[p.rel] = r
	}
	for _, p := range pkgs {
		from, ok := rooms[p.rel]
		if !ok {
			continue
		}
		for _, imp := range p.Imports {
			rel, ours := below(imp)
			if to, known := rooms[rel]; ours && known {
				problems = append(problems, checkImport(p.rel, rel, from, to)...)
			}
		}
	}
	return problems
}

func checkImport(from, to string, fromRoom, toRoom room) (problems []string) {
	if stepsDown := 0 < toRoom.step && toRoom.step < fromRoom.step; toRoom.floor >= fromRoom.floor && !stepsDown {
		why := "imports point down only"
		if strings.HasPrefix(from, "internal/storage/view/") && strings.HasPrefix(to, "internal/storage/view/") {
			why = "views never know each other; the broker combines them"
		}
		problems = append(problems, fmt.Sprintf("%s (floor %d) imports %s (floor %d): %s. Pass what is needed in by a small interface or "+
			"a callback, or move the shared type down", from, fromRoom.floor, to, toRoom.floor, why))
	}
	within := func(folder string) bool { return from == folder || strings.HasPrefix(from, folder+"/") }
	if by := strings.Fields(toRoom.onlyBy); len(by) > 0 && !slices.ContainsFunc(by, within) {
		problems = append(problems, fmt.Sprintf("%s imports %s, which only %s may import", from, to, strings.Join(by, ", ")))
	}
	for pattern, allowed := range extra {
		if covers(pattern, from) && !coversAny(allowed, to) {
			problems = append(problems, fmt.Sprintf("%s imports %s: of ours it may import only %s", from, to, strings.Join(allowed, ", ")))
		}
	}
	return problems
}

// ownerOf finds the first row that covers an import path; rows of sub-packages stand before those of their parents.
func ownerOf(imp string) (owner, bool) {
	for _, o := range owners {
		if imp == o.module || strings.HasPrefix(imp, o.module+"/") {
			return o, true
		}
	}
	return owner{}, false
}

// checkOwners returns one line for every big library imported by a package that does not own it.
func checkOwners(pkgs []pkg) (problems []string) {
	for _, p := range pkgs {
		for _, imp := range p.Imports {
			if o, ok := ownerOf(imp); ok && !coversAny(o.by, p.rel) {
				problems = append(problems, notOwner(p.rel, imp, o))
			}
		}
		for _, imp := range append(p.TestImports, p.XTestImports...) {
			if o, ok := ownerOf(imp); ok && !o.tests && !coversAny(o.by, p.rel) {
				problems = append(problems, notOwner(p.rel+" (test)", imp, o))
			}
		}
	}
	return problems
}

func notOwner(from, imp string, o owner) string {
	return fmt.Sprintf("%s imports %s: only %s may, because %s", from, imp, strings.Join(o.by, ", "), o.why)
}

// checkPublic returns one line for every library that would come along with a public package.
func checkPublic(rel string, deps []string) (problems []string) {
	for _, banned := range public[rel] {
		for _, d := range deps {
			if strings.HasPrefix(d, banned) && !strings.HasPrefix(d, module+"/") {
				problems = append(problems, fmt.Sprintf("%s drags in %s: it is public, and its users would build that too", rel, d))
			}
		}
	}
	return problems
}
