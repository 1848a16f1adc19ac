package sizing

import (
	"time"

	"github.com/metaqio/metaq/internal/cluster/placement"
)

// Load is the client traffic, assumed to be spread evenly over all shards.
type Load struct {
	Rate        float64 // messages a second
	BodyBytes   int
	Batch       int // messages in a request
	Groups      int // that consume each message
	Async       bool
	Retention   time.Duration
	Compression float64 // by which factor segments shrink after an hour
}

// Usage is the CPU, disk and network usage of a node or a cluster.
type Usage struct {
	Cores        float64 `json:"cores"`
	DiskWrites   float64 `json:"diskBytesPerSecond"`
	DiskSpace    float64 `json:"diskBytes"`
	NetworkBytes float64 `json:"sentBytesPerSecond"`
}

func (u Usage) times(factor float64) Usage {
	return Usage{u.Cores * factor, u.DiskWrites * factor, u.DiskSpace * factor, u.NetworkBytes * factor}
}

// Processor time in seconds.
const (
	idleNode = 0.013 // for each second
	// A shard's replicas and consumers wake for a request, unless they are still busy with an earlier one.
	replicaWakeUp, groupWakeUp, wakeUpSpan = 800e-6, 160e-6, 6e-3
	perRequest                             = 10e-6
	storedMessage, deliveredMessage        = 0.3e-6, 0.8e-6
	storedByte, deliveredByte              = 4.7e-9, 1e-9
)

// Sizes in bytes.
const (
	recordOverhead, packedOverhead, maxPackedBody = 216, 20, 1 << 10
	indexOverhead, emptyShard                     = 13, 72 << 20
	// A sync writes whole blocks and the file system's journal. Below maxPrewritten for a commit, the log is first filled with zeros.
	syncOverhead, maxPrewritten = 9 << 10, 48 << 10
	// Headers and acknowledgements: of a commit for each follower, of a request, and of an idle node in a second.
	commitTraffic, requestTraffic, idleTraffic = 700, 500, 10_000
	// packetShare is what TLS, TCP and IP add to a stream.
	packetShare = 1.03
)

// commitSpan is the time in seconds within which the requests to a shard share a commit.
const commitSpan = 1e-3

// shared is how many rounds some events a second cause, if a round serves all that arrive within a span.
func shared(events, span float64) float64 { return events / (1 + events*span) }

// logRate is the bytes a second by which the logs of all shards grow.
func (l Load) logRate() float64 {
	overhead := float64(recordOverhead)
	if l.BodyBytes <= maxPackedBody {
		overhead = packedOverhead + (overhead-packedOverhead)/float64(l.Batch)
	}
	return l.Rate * (float64(l.BodyBytes) + overhead)
}

// On returns what a whole cluster uses for the load.
func (l Load) On(nodes, shards int) Usage {
	n, written := float64(nodes), float64(shards)
	copies := (n + min(n, placement.Replicas)*(written-1)) / written // the control shard is on all nodes
	replicas := copies * written
	if nodes > placement.ControlVoters && shards > 1 {
		written, copies = written-1, placement.Replicas
	}
	log, groups, body, requests := l.logRate(), float64(l.Groups), float64(l.BodyBytes), l.Rate/float64(l.Batch)
	commits, wakeUps := written*shared(requests/written, commitSpan), written*shared(requests/written, wakeUpSpan)
	writes := log
	if !l.Async {
		writes += commits * syncOverhead
		if log < commits*maxPrewritten {
			writes += log
		}
	}
	plain := min(l.Retention, time.Hour)
	kept := log*(plain.Seconds()+(l.Retention-plain).Seconds()/l.Compression) + l.Rate*indexOverhead*l.Retention.Seconds()
	return Usage{
		Cores: n*idleNode + requests*perRequest +
			copies*(wakeUps*replicaWakeUp+l.Rate*(storedMessage+body*storedByte)) +
			groups*(wakeUps*groupWakeUp+l.Rate*(deliveredMessage+body*deliveredByte)),
		DiskWrites: copies * writes,
		DiskSpace:  copies*kept + replicas*emptyShard,
		NetworkBytes: n*idleTraffic + requests*requestTraffic +
			(copies-1)*(log*packetShare+commits*commitTraffic) + groups*l.Rate*(body+recordOverhead),
	}
}
