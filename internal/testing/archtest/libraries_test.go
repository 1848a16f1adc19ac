package archtest

import (
	"fmt"
	"strings"
)

// An owner is a big library and the packages that may import it.
type owner struct {
	module string   // import path; covers everything below it
	by     []string // as layerRule.path
	tests  bool     // tests of any package may import it too
	why    string
}

// owners keeps a change of a big library a change of one package.
var owners = []owner{
	{module: "go.etcd.io/raft/v3", by: []string{"internal/storage/raftlog"}, why: "raft is used only by raftlog"},
	{
		module: "github.com/cockroachdb/pebble/v2/vfs", tests: true,
		by:  []string{"test/torture", "internal/base/disk", "internal/base/pagecache", "internal/base/objectstore", "internal/tools/salvage", "internal/tools/restore", "internal/storage/commitlog", "internal/storage/kv", "internal/storage/raftlog", "internal/storage/shard", "internal/storage/spool", "internal/usecases/history", "internal/protocols/nameserver", "internal/server", "internal/daemon", "internal/testing/storetest", "internal/testing/testcluster", "internal/testing/conformance", "metaqtest"},
		why: "vfs is the interface to the disk for packages that write files",
	},
	{module: "github.com/cockroachdb/pebble/v2", by: []string{"internal/storage/kv"}, why: "the key-value store is used only by kv"},
	{module: "github.com/prometheus/procfs", by: []string{"internal/base/usage"}, why: "one package reads the process's files in /proc"},
	{
		module: "github.com/prometheus", by: []string{"internal/usecases/monitoring", "client/prom"},
		why: "packages count with atomics and export plain statistics; monitoring alone turns them into metrics, and client/prom those of clients",
	},
	{module: "go.opentelemetry.io", by: []string{"client/oteltrace", "test/client/oteltrace", "internal/usecases/monitoring"}, why: "a client that wants no spans should not compile them"},
	{module: "github.com/minio/minio-go/v7", by: []string{"internal/base/bucket", "internal/base/objectstore", "client/bodies", "test/client/bodies", "test/cluster"}, why: "who stores no bodies in S3 should not compile its client"},
	{module: "github.com/twmb/franz-go/pkg/kgo", by: []string{"internal/tools/mirrorcheck", "test/..."}, tests: true, why: "one package is a client of Kafka's protocol"},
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
		"go.yaml.in/", "go.opentelemetry.io/", "github.com/minio/",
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
				problems = append(problems, fmt.Sprintf("%s depends on %s: it is public, and its users would build that too", rel, d))
			}
		}
	}
	return problems
}
