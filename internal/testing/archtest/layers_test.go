package archtest

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

const module = "github.com/metaqio/metaq"

// A layerRule is one row of the table of layers.
type layerRule struct {
	path     string // relative to the module, whose own package is "."; "x/*" matches each direct child of x, "x/..." x and all below
	layer    int    // a package imports only lower layers
	sublayer int    // from 1; orders packages that share a layer, such as the broker's
	onlyBy   string // if set, the only folders whose packages may import this one, separated by spaces
}

// layers orders all packages, lowest first: see docs/ARCHITECTURE.md.
// Packages of one layer and sublayer never import each other, so views do not depend on each other.
var layers = []layerRule{
	// These have only a doc.go.
	{path: "internal/base", onlyBy: "nobody"},
	{path: "internal/transport", onlyBy: "nobody"},
	{path: "internal/storage", onlyBy: "nobody"},
	{path: "internal/broker/delivery", onlyBy: "nobody"},
	{path: "internal/broker/flow", onlyBy: "nobody"},
	{path: "internal/broker/lifecycle", onlyBy: "nobody"},
	{path: "internal/broker/observe", onlyBy: "nobody"},
	{path: "internal/broker/state", onlyBy: "nobody"},
	{path: "internal/broker/support", onlyBy: "nobody"},
	{path: "internal/broker/transfer", onlyBy: "nobody"},
	{path: "internal/usecases", onlyBy: "nobody"},
	{path: "internal/protocols", onlyBy: "nobody"},
	{path: "internal/tools", onlyBy: "nobody"},
	{path: "internal/testing", onlyBy: "nobody"},

	{path: "internal/base/bounded", layer: -2},
	{path: "internal/base/textfile", layer: -1},
	{path: "internal/base/buffers", layer: -1},

	{path: "message", layer: -1},
	{path: "internal/base/units", layer: 0},
	{path: "internal/transport/certificate", layer: 0},
	{path: "internal/transport/proxies", layer: 0},
	{path: "internal/transport/secrecy", layer: 0},
	{path: "internal/transport/tracedata", layer: 0},
	{path: "internal/base/jsonout", layer: 0},
	{path: "internal/base/memory", layer: 0},
	{path: "internal/base/panics", layer: 0},
	{path: "internal/base/blocks", layer: 0},
	{path: "internal/base/stats", layer: 0},
	{path: "internal/base/usage", layer: 0},
	{path: "internal/base/keylock", layer: 0},
	{path: "internal/base/minheap", layer: 0},
	{path: "internal/cluster/placement", layer: 0},
	{path: "internal/cluster/takeover", layer: 0},
	{path: "internal/base/period", layer: 0},
	{path: "internal/base/tokenbucket", layer: 0},
	{path: "internal/base/gbk", layer: 0},
	{path: "internal/base/names", layer: 0},
	{path: "internal/base/kafkaconfig", layer: 0},
	{path: "internal/base/spelling", layer: 0},
	{path: "internal/base/weaksecret", layer: 0},
	{path: "internal/base/disk", layer: 0},
	{path: "internal/base/pagecache", layer: 0},
	{path: "internal/base/bucket", layer: 0},
	{path: "internal/base/scram", layer: 0},
	{path: "internal/testing/kafkatest", layer: 0, onlyBy: "test"},
	{path: "internal/protocols/amqp/wire", layer: 0},
	{path: "internal/protocols/stomp/frame", layer: 0},
	{path: "internal/testing/stomptest", layer: 1, onlyBy: "test"},
	{path: "internal/testing/amqptest", layer: 1, onlyBy: "test"},
	{path: "client/sqldb", layer: 0},
	{path: "client/internal/backoff", layer: 0},
	{path: "client/internal/balance", layer: 0},
	{path: "client/internal/stacktag", layer: 0},
	{path: "internal/tools/localcluster", layer: 0, onlyBy: "cmd test"},
	{path: "internal/testing/testenv", layer: 0, onlyBy: "nobody"},   // tests only
	{path: "internal/testing/fuzzinput", layer: 0, onlyBy: "nobody"}, // tests only
	{path: "internal/testing/archtest", layer: 0, onlyBy: "nobody"},
	{path: "internal/testing/doctest", layer: 0, onlyBy: "nobody"},     // tests only
	{path: "internal/testing/inventory", layer: 7, onlyBy: "nobody"},   // tests only
	{path: "internal/testing/connections", layer: 9, onlyBy: "nobody"}, // tests only
	{path: "internal/testing/guards", layer: 9, onlyBy: "nobody"},      // tests only
	{path: "internal/testing/kafkaoracle", layer: 9, onlyBy: "nobody"}, // tests only
	{path: "internal/testing/amqporacle", layer: 9, onlyBy: "nobody"},  // tests only

	{path: "internal/base/compress", layer: 1},
	{path: "internal/base/packed", layer: 0},
	{path: "internal/base/objectstore", layer: 1},
	{path: "internal/base/orderkey", layer: 1},
	{path: "client/internal/namespace", layer: 1},
	{path: "client/internal/trace", layer: 1},
	{path: "internal/storage/entry", layer: 1},
	{path: "internal/storage/isolation", layer: 1},
	{path: "internal/transport/protocol", layer: 1},
	{path: "internal/storage/commitlog", layer: 1},
	{path: "internal/storage/kv", layer: 1},
	{path: "internal/storage/spool", layer: 1},
	{path: "internal/transport/eventloop", layer: 1},
	{path: "internal/filter/sql", layer: 1},
	{path: "internal/base/waiters", layer: 1},
	{path: "internal/base/failure", layer: 1},
	{path: "internal/broker/observe/sample", layer: 1},
	{path: "internal/daemon", layer: 1, onlyBy: "cmd internal/server internal/tools"},

	{path: "internal/transport/remoting", layer: 2},
	{path: "internal/base/largebody", layer: 2},
	{path: "internal/base/overflow", layer: 2},
	{path: "internal/tools/export/table", layer: 3, onlyBy: "cmd internal/tools/export test"},
	{path: "internal/usecases/definitions", layer: 2},
	{path: "internal/transport/peertls", layer: 2},
	{path: "client/internal/inflight", layer: 2},
	{path: "client/internal/merge", layer: 2},
	{path: "client/internal/receipt", layer: 2},
	{path: "internal/storage/raftlog", layer: 2},
	{path: "internal/storage/catalog", layer: 2},
	{path: "internal/storage/object", layer: 2},
	{path: "internal/filter", layer: 2},
	{path: "internal/filter/jms", layer: 2},

	{path: "internal/storage/shard", layer: 3},
	{path: "internal/testing/xatest", layer: 3, onlyBy: "test"},
	{path: "client/internal/linger", layer: 3},
	{path: "client/internal/cluster", layer: 3, sublayer: 1},
	{path: "client/internal/group", layer: 3, sublayer: 2},
	{path: "client/internal/progress", layer: 3, sublayer: 3},
	{path: "client/internal/fetch", layer: 3, sublayer: 3},
	{path: "client/internal/pop", layer: 3, sublayer: 3},
	{path: "client/internal/retry", layer: 3, sublayer: 3},
	{path: "client/internal/origin", layer: 3, sublayer: 4},
	{path: "client/admin", layer: 3},
	{path: "internal/tools/mirrorcheck", layer: 3, onlyBy: "cmd test"},
	{path: "internal/tools/bench", layer: 3, onlyBy: "cmd"},
	{path: "internal/tools/importer/source", layer: 4, onlyBy: "cmd internal/tools/importer internal/tools/moveback test/torture"},

	{path: "internal/tools/export", layer: 4, onlyBy: "cmd test/torture"},

	{path: "client", layer: 4},
	{path: "internal/cluster/discovery", layer: 0, onlyBy: "internal/cluster"},
	{path: "internal/cluster/noderecord", layer: 1},
	{path: "internal/cluster/health", layer: 2},
	{path: "internal/cluster/handshake", layer: 3},
	{path: "internal/cluster/diskspace", layer: 4, sublayer: 1},
	{path: "internal/cluster/wire", layer: 4, sublayer: 1},
	{path: "internal/cluster/operator", layer: 4, sublayer: 2},
	{path: "internal/cluster/replication", layer: 4, sublayer: 2, onlyBy: "internal/cluster"},
	{path: "internal/cluster/snapshot", layer: 4, sublayer: 2, onlyBy: "internal/cluster"},
	{path: "internal/cluster", layer: 4, sublayer: 3},
	{path: "internal/storage/view/*", layer: 4},

	{path: "client/prom", layer: 5},
	{path: "client/oteltrace", layer: 5},
	{path: "client/bodies", layer: 5},
	{path: "client/outbox", layer: 5},
	{path: "client/dedup/internal/records", layer: 5, sublayer: 1},
	{path: "client/dedup", layer: 5, sublayer: 2},
	{path: "client/txoffset", layer: 5},
	{path: "internal/protocols/nameserver", layer: 5},

	{path: "internal/broker/support/refusal", layer: 5, sublayer: 1},
	{path: "internal/broker/flow/limitconfig", layer: 5, sublayer: 1},
	{path: "internal/broker/support/config", layer: 5, sublayer: 1},
	{path: "internal/broker/flow/diskbudget", layer: 5, sublayer: 1},
	{path: "internal/broker/support/clock", layer: 5, sublayer: 1, onlyBy: "internal/broker"},
	{path: "internal/broker/support/pool", layer: 5, sublayer: 1, onlyBy: "internal/broker"},
	{path: "internal/broker/support/longpoll", layer: 5, sublayer: 1, onlyBy: "internal/broker"},
	{path: "internal/broker/flow/readgate", layer: 5, sublayer: 1, onlyBy: "internal/broker"},
	{path: "internal/broker/admission", layer: 5, sublayer: 2},
	{path: "internal/broker/lifecycle/archiveread", layer: 5, sublayer: 2},
	{path: "internal/broker/state/store", layer: 5, sublayer: 3},
	{path: "internal/broker/state/records", layer: 5, sublayer: 4},
	{path: "internal/broker/state/registry", layer: 5, sublayer: 4},
	{path: "internal/broker/observe/metrics", layer: 5, sublayer: 4},
	{path: "internal/broker/state/clients", layer: 5, sublayer: 4},
	{path: "internal/broker/delivery/match", layer: 5, sublayer: 4, onlyBy: "internal/broker"},
	{path: "internal/broker/observe/search", layer: 5, sublayer: 4},
	{path: "internal/broker/flow/ratelimiter", layer: 5, sublayer: 4},
	{path: "internal/testing/storetest", layer: 5, sublayer: 4, onlyBy: "nobody"}, // tests only
	{path: "internal/broker/observe/audit", layer: 5, sublayer: 5},
	{path: "internal/broker/state/missed", layer: 5, sublayer: 5},
	{path: "internal/broker/state/partitions", layer: 5, sublayer: 5},
	{path: "internal/broker/transfer/backups", layer: 5, sublayer: 5},
	{path: "internal/broker/flow/breaker", layer: 5, sublayer: 5},
	{path: "internal/broker/lifecycle/barrier", layer: 5, sublayer: 5},
	{path: "internal/broker/lifecycle/resizing", layer: 5, sublayer: 5},
	{path: "internal/broker/delivery/letters", layer: 5, sublayer: 5},
	{path: "internal/broker/delivery/sending", layer: 5, sublayer: 5},
	{path: "internal/broker/delivery/pulling", layer: 5, sublayer: 5},
	{path: "internal/broker/lifecycle/absentees", layer: 5, sublayer: 6, onlyBy: "internal/broker"},
	{path: "internal/broker/lifecycle/holding", layer: 5, sublayer: 6},
	{path: "internal/broker/lifecycle/retention", layer: 5, sublayer: 7, onlyBy: "internal/broker internal/protocols/kafka internal/usecases/queues"},
	{path: "internal/broker/lifecycle/archiving", layer: 5, sublayer: 8},
	{path: "internal/broker/delivery/retries", layer: 5, sublayer: 6},
	{path: "internal/broker/observe/collector", layer: 5, sublayer: 6},
	{path: "internal/broker/delivery/replies", layer: 5, sublayer: 6},
	{path: "internal/broker/transfer/spooled", layer: 5, sublayer: 6},
	{path: "internal/broker/transfer/routed", layer: 5, sublayer: 6},
	{path: "internal/broker/delivery/timers", layer: 5, sublayer: 6},
	{path: "internal/broker/delivery/transactions", layer: 5, sublayer: 6},
	{path: "internal/broker/delivery/popping", layer: 5, sublayer: 7},
	{path: "internal/broker/transfer/importing", layer: 5, sublayer: 7},
	{path: "internal/broker/delivery/lite", layer: 5, sublayer: 8},
	{path: "internal/broker/delivery/branches", layer: 5, sublayer: 8},
	{path: "internal/broker/transfer/salvaging", layer: 5, sublayer: 9},
	{path: "internal/broker/admin", layer: 5, sublayer: 9},
	{path: "internal/broker", layer: 5, sublayer: 10},
	{path: "internal/usecases/access", layer: 5, sublayer: 11},
	{path: "internal/usecases/approval", layer: 5, sublayer: 12},

	{path: "internal/leader", layer: 5, sublayer: 13},
	{path: "internal/gateway", layer: 5, sublayer: 14},
	{path: "internal/usecases/kafkatxn", layer: 5, sublayer: 14},
	{path: "internal/usecases/routing/graph", layer: 5, sublayer: 12},
	{path: "internal/usecases/routing/forwarder", layer: 5, sublayer: 14},

	{path: "client/outbox/*", layer: 6},
	{path: "client/dedup/*", layer: 6},
	{path: "internal/protocols/classic/popreceipt", layer: 6, sublayer: 1},
	{path: "internal/protocols/classic/codes", layer: 6, sublayer: 1, onlyBy: "internal/protocols/classic"},
	{path: "internal/protocols/classic/auth", layer: 6, sublayer: 2, onlyBy: "internal/protocols/classic"},
	{path: "internal/protocols/classic/administration", layer: 6, sublayer: 2},
	{path: "internal/protocols/classic/proxy", layer: 6, sublayer: 3, onlyBy: "internal/protocols/classic"},
	{path: "internal/protocols/classic", layer: 6, sublayer: 4},
	{path: "internal/protocols/frontend", layer: 6, sublayer: 1},
	{path: "internal/protocols/httpserver", layer: 6, sublayer: 12},
	{path: "internal/usecases/monitoring", layer: 6},
	{path: "internal/protocols/grpcapi", layer: 6, sublayer: 14},
	{path: "internal/protocols/kafka/code", layer: 6, sublayer: 1},
	{path: "internal/protocols/kafka/batch", layer: 6, sublayer: 1, onlyBy: "internal/protocols/kafka internal/protocols/console"},
	{path: "internal/protocols/kafka/coordinator", layer: 6, sublayer: 11, onlyBy: "internal/protocols/kafka"},
	{path: "internal/protocols/kafka", layer: 6, sublayer: 14},
	{path: "internal/testing/toy", layer: 6, sublayer: 2, onlyBy: "nobody"}, // tests only
	{path: "internal/testing/conformance", layer: 6, onlyBy: "nobody"},      // tests only

	{path: "internal/usecases/problem", layer: 6, sublayer: 11},
	{path: "internal/usecases/auditcopy", layer: 1},
	{path: "internal/usecases/confirm", layer: 6, sublayer: 11},
	{path: "internal/protocols/apiclient", layer: 6, sublayer: 12},
	{path: "internal/usecases/manage", layer: 6, sublayer: 12},
	{path: "internal/usecases/alarm/notify", layer: 6, sublayer: 11},
	{path: "internal/usecases/backup", layer: 6, sublayer: 12},
	{path: "internal/tools/archive", layer: 6, sublayer: 13, onlyBy: "cmd internal/tools/restore test/torture"},
	{path: "internal/usecases/browse", layer: 6, sublayer: 13},
	{path: "internal/usecases/deadletters", layer: 6, sublayer: 14},
	{path: "internal/usecases/topology", layer: 6, sublayer: 13},
	{path: "internal/usecases/imports", layer: 6, sublayer: 13},
	{path: "internal/usecases/deferred", layer: 6, sublayer: 13},
	{path: "internal/usecases/archival", layer: 6, sublayer: 13},
	{path: "internal/usecases/messaging", layer: 6, sublayer: 14},
	{path: "internal/usecases/routing", layer: 6, sublayer: 15},
	{path: "internal/usecases/checklist", layer: 6, sublayer: 15},
	{path: "internal/usecases/queues", layer: 6, sublayer: 16},
	{path: "internal/protocols/amqp/mapping", layer: 6, sublayer: 17},
	{path: "internal/protocols/amqp/rabbitfile", layer: 6, sublayer: 18},
	{path: "internal/protocols/amqp", layer: 6, sublayer: 18},
	{path: "internal/protocols/stomp", layer: 6, sublayer: 18},
	{path: "internal/usecases/alarm", layer: 6, sublayer: 14},
	{path: "internal/usecases/limiting", layer: 6, sublayer: 14},
	{path: "internal/usecases/spooling", layer: 6, sublayer: 14},
	{path: "internal/usecases/spooling/integration", layer: 9, onlyBy: "nobody"}, // tests only
	{path: "internal/usecases/removal", layer: 6, sublayer: 14},
	{path: "internal/usecases/history", layer: 6, sublayer: 14},
	{path: "internal/usecases/signon", layer: 6, sublayer: 14},
	{path: "internal/usecases/journey", layer: 6, sublayer: 14},
	{path: "internal/tools/importer", layer: 6, sublayer: 15, onlyBy: "cmd internal/tools/moveback test/torture"},
	{path: "internal/tools/moveback", layer: 6, sublayer: 16, onlyBy: "cmd"},
	{path: "internal/tools/salvage", layer: 6, sublayer: 15},
	{path: "internal/tools/sizing", layer: 6, sublayer: 15, onlyBy: "cmd test"},
	{path: "internal/protocols/httpapi", layer: 6, sublayer: 19},
	{path: "internal/protocols/console/ui", layer: 6, sublayer: 14, onlyBy: "internal/protocols/console"},
	{path: "internal/protocols/console/kit", layer: 6, sublayer: 15, onlyBy: "internal/protocols/console"},
	{path: "internal/protocols/console", layer: 6, sublayer: 20},

	{path: "internal/server/shards", layer: 7, sublayer: 30, onlyBy: "internal/server internal/tools/restore"},
	{path: "internal/tools/restore", layer: 7, sublayer: 31, onlyBy: "cmd test"},
	{path: "internal/server", layer: 7, sublayer: 31},
	{path: "internal/testing/testcluster", layer: 7, sublayer: 32, onlyBy: "metaqtest"}, // and tests
	{path: "internal/tools/kubernetes", layer: 7, onlyBy: "cmd"},
	{path: "internal/tools/demo", layer: 7, onlyBy: "cmd"},
	{path: "internal/tools/doctor", layer: 7, onlyBy: "cmd"},

	{path: ".", layer: 8},
	{path: "metaqtest", layer: 8},
	{path: "cmd/metaq/internal/cli", layer: 8, sublayer: 1},
	{path: "cmd/metaq/internal/feed", layer: 8, sublayer: 2},
	{path: "cmd/metaq/internal/*", layer: 8, sublayer: 3},
	{path: "cmd/*", layer: 8, sublayer: 4, onlyBy: "nobody"},
	{path: "test/...", layer: 9, onlyBy: "nobody"},
	{path: "examples/*", layer: 9, onlyBy: "nobody"},
}

// extra are rules that a layer number cannot say: from -> the only packages of ours it may import.
var extra = map[string][]string{
	"client":            {"message", "internal/base/buffers", "internal/base/packed", "internal/base/period", "internal/base/orderkey", "internal/base/compress", "internal/base/largebody", "internal/base/overflow", "internal/base/failure", "internal/transport/protocol", "internal/transport/remoting", "internal/transport/eventloop", "client/admin", "client/internal/*", "internal/filter", "internal/filter/sql"},
	"client/internal/*": {"message", "internal/base/orderkey", "internal/base/buffers", "internal/base/packed", "internal/base/failure", "internal/base/period", "internal/transport/protocol", "internal/transport/remoting", "client/internal/*"},
	"client/admin":      {"message", "internal/base/orderkey", "internal/transport/protocol", "internal/transport/remoting", "internal/transport/eventloop", "internal/transport/tracedata", "internal/transport/secrecy", "client/internal/namespace", "internal/base/bounded", "internal/base/compress", "internal/base/overflow", "internal/filter", "internal/filter/sql"},
}

// covers reports whether pattern (a layerRule.path) stands for the package at rel.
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

// below is an import path as the table of layers has it; false when it is not of this module.
func below(imp string) (rel string, ours bool) {
	if imp == module {
		return ".", true
	}
	return strings.CutPrefix(imp, module+"/")
}

// ruleOf finds the row of a package. A program below a listed package (a code generator) has the layer of that package.
func ruleOf(p pkg) (layerRule, bool) {
	for _, r := range layers {
		if covers(r.path, p.rel) {
			return r, true
		}
	}
	if p.Name != "main" {
		return layerRule{}, false
	}
	for dir := path.Dir(p.rel); dir != "."; dir = path.Dir(dir) {
		for _, r := range layers {
			if covers(r.path, dir) {
				return layerRule{path: p.rel, layer: r.layer, onlyBy: "nobody"}, true
			}
		}
	}
	return layerRule{}, false
}

// checkLayers returns one line for every import that does not point down.
func checkLayers(pkgs []pkg) (problems []string) {
	rules := map[string]layerRule{}
	for _, p := range pkgs {
		r, ok := ruleOf(p)
		if !ok {
			problems = append(problems, fmt.Sprintf("%s is not in the table of layers: decide which layer it belongs to "+
				"(what does it know?), then add a line to internal/testing/archtest/layers_test.go and to docs/ARCHITECTURE.md", p.rel))
			continue
		}
		rules[p.rel] = r
	}
	for _, p := range pkgs {
		from, ok := rules[p.rel]
		if !ok {
			continue
		}
		for _, imp := range p.Imports {
			rel, ours := below(imp)
			if to, known := rules[rel]; ours && known {
				problems = append(problems, checkImport(p.rel, rel, from, to)...)
			}
		}
	}
	return problems
}

func checkImport(from, to string, fromRule, toRule layerRule) (problems []string) {
	if lowerSublayer := 0 < toRule.sublayer && toRule.sublayer < fromRule.sublayer; toRule.layer >= fromRule.layer && !lowerSublayer {
		why := "imports point down only"
		if strings.HasPrefix(from, "internal/storage/view/") && strings.HasPrefix(to, "internal/storage/view/") {
			why = "views never know each other; the broker combines them"
		}
		problems = append(problems, fmt.Sprintf("%s (layer %d) imports %s (layer %d): %s. Pass what is needed in by a small interface or "+
			"a callback, or move the shared type down", from, fromRule.layer, to, toRule.layer, why))
	}
	within := func(folder string) bool { return from == folder || strings.HasPrefix(from, folder+"/") }
	if by := strings.Fields(toRule.onlyBy); len(by) > 0 && !slices.ContainsFunc(by, within) {
		problems = append(problems, fmt.Sprintf("%s imports %s, which only %s may import", from, to, strings.Join(by, ", ")))
	}
	for pattern, allowed := range extra {
		if covers(pattern, from) && !coversAny(allowed, to) {
			problems = append(problems, fmt.Sprintf("%s imports %s: of ours it may import only %s", from, to, strings.Join(allowed, ", ")))
		}
	}
	return problems
}
