package kafka

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/buffers"
	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

// api is a kind of request with the versions that are served.
type api struct {
	min, max int16
	serve    func(*call, kmsg.Request, kmsg.Response)
}

func served[In kmsg.Request, Out kmsg.Response](minVersion, maxVersion int16, f func(*call, In, Out)) api {
	return api{minVersion, maxVersion, func(c *call, in kmsg.Request, out kmsg.Response) {
		f(c, in.(In), out.(Out)) //nolint:forcetypeassert // kmsg has made both for the key
	}}
}

// apis begins at 0 where librdkafka infers a feature from that version.
var apis = map[kmsg.Key]api{
	kmsg.Produce:        served(0, 13, (*call).produce),
	kmsg.InitProducerID: served(0, 5, (*call).initProducerID),
	kmsg.Fetch:          served(4, 18, (*call).fetch),
	kmsg.ListOffsets:    served(1, 11, (*call).listOffsets),

	kmsg.AddPartitionsToTxn:   served(0, 3, (*call).addPartitionsToTxn), // the later versions are for brokers
	kmsg.AddOffsetsToTxn:      served(0, 4, (*call).addOffsetsToTxn),
	kmsg.TxnOffsetCommit:      served(0, 5, (*call).txnOffsetCommit),
	kmsg.EndTxn:               served(0, 5, (*call).endTxn),
	kmsg.ListTransactions:     served(0, 2, (*call).listTransactions),
	kmsg.DescribeTransactions: served(0, 0, (*call).describeTransactions),
	kmsg.DescribeProducers:    served(0, 0, (*call).describeProducers),

	kmsg.Metadata:        served(0, 13, (*call).metadata),
	kmsg.DescribeCluster: served(0, 2, (*call).describeCluster),

	kmsg.FindCoordinator: served(0, 6, (*call).findCoordinator),
	kmsg.JoinGroup:       served(0, 9, (*call).joinGroup),
	kmsg.SyncGroup:       served(0, 5, (*call).syncGroup),
	kmsg.Heartbeat:       served(0, 4, (*call).heartbeat),
	kmsg.LeaveGroup:      served(0, 5, (*call).leaveGroup),
	kmsg.OffsetCommit:    served(1, 9, (*call).offsetCommit),
	kmsg.OffsetFetch:     served(1, 9, (*call).offsetFetch),

	kmsg.ConsumerGroupHeartbeat: served(0, 1, (*call).consumerGroupHeartbeat),
	kmsg.ConsumerGroupDescribe:  served(0, 1, (*call).consumerGroupDescribe),

	// This is only refused. If it were not listed, librdkafka would wait for ever without a word.
	kmsg.ShareGroupHeartbeat: served(1, 1, (*call).shareGroupHeartbeat),

	kmsg.ListGroups:     served(0, 5, (*call).listGroups),
	kmsg.DescribeGroups: served(0, 6, (*call).describeGroups),
	kmsg.DeleteGroups:   served(0, 2, (*call).deleteGroups),
	kmsg.OffsetDelete:   served(0, 0, (*call).offsetDelete),

	kmsg.CreateTopics:            served(0, 7, (*call).createTopics),
	kmsg.CreatePartitions:        served(0, 3, (*call).createPartitions),
	kmsg.DeleteTopics:            served(0, 6, (*call).deleteTopics),
	kmsg.DeleteRecords:           served(0, 2, (*call).deleteRecords),
	kmsg.DescribeConfigs:         served(0, 4, (*call).describeConfigs),
	kmsg.AlterConfigs:            served(0, 2, (*call).alterConfigs),
	kmsg.IncrementalAlterConfigs: served(0, 1, (*call).incrementalAlterConfigs),

	kmsg.SASLHandshake:    served(0, 1, (*call).saslHandshake),
	kmsg.SASLAuthenticate: served(0, 2, (*call).saslAuthenticate),

	kmsg.DescribeLogDirs:              served(0, 5, (*call).describeLogDirs),
	kmsg.ListPartitionReassignments:   served(0, 0, (*call).listReassignments),
	kmsg.AlterPartitionAssignments:    served(0, 1, (*call).alterReassignments),
	kmsg.ElectLeaders:                 served(0, 2, (*call).electLeaders),
	kmsg.ListConfigResources:          served(0, 1, (*call).listConfigResources),
	kmsg.DescribeACLs:                 served(0, 3, (*call).describeACLs),
	kmsg.CreateACLs:                   {0, 3, (*call).changeACLs},
	kmsg.DeleteACLs:                   {0, 3, (*call).changeACLs},
	kmsg.DescribeUserSCRAMCredentials: served(0, 0, (*call).describeSCRAMUsers),
	kmsg.DescribeClientQuotas:         served(0, 1, (*call).describeQuotas),

	// Only tools send these. They are listed so that a tool shows the text of the refusal; see also unlisted.
	kmsg.AlterUserSCRAMCredentials: refused(0, errChangeKeys),
	kmsg.AlterClientQuotas:         refused(1, errChangeQuotas),
	kmsg.AlterReplicaLogDirs:       refused(2, errMoveFolder),
	kmsg.WriteTxnMarkers:           refused(2, errMarkers),
	kmsg.CreateDelegationToken:     refused(3, errDelegationTokens),
	kmsg.RenewDelegationToken:      refused(2, errDelegationTokens),
	kmsg.ExpireDelegationToken:     refused(2, errDelegationTokens),
	kmsg.DescribeDelegationToken:   refused(3, errDelegationTokens),
	kmsg.UpdateFeatures:            refused(2, errFeatures),
	kmsg.DescribeQuorum:            refused(2, errQuorum),
	kmsg.AddRaftVoter:              refused(1, errQuorum),
	kmsg.RemoveRaftVoter:           refused(0, errQuorum),
	kmsg.UnregisterBroker:          refused(0, errQuorum),
	kmsg.UnregisterController:      refused(0, errQuorum),
}

func init() { apis[kmsg.ApiVersions] = served(0, 4, (*call).apiVersions) } // it reads the table

// call is one request of a connection.
type call struct {
	*connection
	ctx      context.Context // with the request's memory
	memory   *memory.Reservation
	frame    *frontend.Frame
	caller   *broker.Caller
	session  *gateway.Session
	clientID string
	caughtUp *error // the result of catchUp, once it has run

	silent   bool           // the request gets no response
	closing  error          // why the connection ends after the response, if it does
	sizeHint int            // of the response, in bytes
	buffers  buffers.Set    // of the response
	batches  fetchedBatches // of a fetch response, or nil

	readAhead func() // runs while the response is written; may be nil

	mu       sync.Mutex // guards the following
	code     code.Code  // the first error
	throttle time.Duration
}

func (c *connection) newCall(f *frontend.Frame) *call {
	id := c.identity()
	return &call{connection: c, ctx: f.Memory, memory: f.Memory, frame: f, caller: &broker.Caller{Identity: id}, session: c.server.gateway.Open(id, nil)}
}

// keepMemory shrinks the request's memory reservation before a long wait, by releasing what only decoding needed.
func (c *call) keepMemory(elements int) {
	c.memory.Give(c.memory.Bytes() - int64(len(c.frame.Bytes)) - int64(elements)*elementBytes)
}

// waitingForGroup is [frontend.Frame.ContextUntilDisconnect] for a request that waits for the other members. It also ends if other requests
// need this one's memory.
func (c *call) waitingForGroup(elements int) (context.Context, context.CancelFunc) {
	c.keepMemory(elements)
	ctx, cancel := c.frame.ContextUntilDisconnect()
	ctx, stop := c.memory.UntilNeeded(ctx)
	return ctx, func() { stop(); cancel() }
}

// serve returns the parts of the response's frame, if there is one. After an error the connection ends.
func (c *call) serve() ([][]byte, error) {
	if c.signIn.underWay() && c.signIn.bareTokens {
		out, err := c.serveBareToken()
		if len(out) == 0 {
			return nil, err
		}
		return [][]byte{out}, err
	}
	in := wire{rest: c.frame.Bytes[sizeBytes:]}
	key, version, correlation := kmsg.Key(in.int16()), in.int16(), in.int32()
	c.clientID = string(in.take(max(int(in.int16()), 0)))
	a, listed := apis[key]
	request, offered := key.Request(), listed && a.min <= version && version <= a.max
	switch {
	case in.bad:
		return nil, frontend.BadRequest(errors.New("the head of a request is cut off"))
	case key == kmsg.ApiVersions && !offered: // the client asks again with a version from the list
		response := kmsg.NewPtrApiVersionsResponse()
		response.ErrorCode, response.ApiKeys = int16(code.UnsupportedVersion), versions()
		return c.encode(correlation, response)
	case !listed && unlisted[key] == nil:
		return nil, frontend.BadRequest(fmt.Errorf("the request %s (%d) is none that clients send to a broker", key.Name(), key))
	case version < 0 || version > request.MaxVersion() || key == kmsg.Produce && !offered: // only wire reads such a large frame safely
		return nil, frontend.BadRequest(fmt.Errorf("version %d of the request %s is unknown", version, key.Name()))
	}
	request.SetVersion(version)
	if err := c.decode(request, &in); err != nil {
		return nil, frontend.BadRequest(fmt.Errorf("read the request %s: %w", key.Name(), err))
	}
	response := request.ResponseKind()
	switch {
	case c.signIn.underWay() && key != kmsg.SASLAuthenticate:
		c.interruptSignIn(request, response)
	case offered:
		a.serve(c, request, response)
	case listed:
		c.refuseAll(request, response, refuse(code.UnsupportedVersion, "MetaQ has the versions %d to %d of the request %s, not version %d",
			a.min, a.max, key.Name(), version))
	default:
		c.refuseAll(request, response, unlisted[key])
	}
	c.server.counts.count(outcome{key, c.code})
	if c.silent {
		return nil, c.closing
	}
	out, err := c.encode(correlation, response)
	return out, cmp.Or(err, c.closing)
}

func (c *call) decode(request kmsg.Request, in *wire) error {
	in.flexible = request.IsFlexible()
	if in.skipTags() {
		return errCutOff
	}
	if produce, ok := request.(*kmsg.ProduceRequest); ok {
		return in.produceRequest(produce, c.memory)
	}
	if err := request.ReadFrom(in.rest); err != nil {
		return err
	}
	// Only the encoder checks the length of strings. A longer one that is kept, such as a member's name, would break the responses to other clients.
	if in.flexible && len(in.rest) > math.MaxInt16 && request.AppendTo(make([]byte, 0, len(in.rest))) == nil {
		return errLongString
	}
	return nil
}

var errLongString = errors.New("a string has more than 32,767 bytes, which is the limit of Kafka's protocol")

func (c *call) encode(correlation int32, response kmsg.Response) ([][]byte, error) {
	out := binary.BigEndian.AppendUint32(c.buffers.Take(256 + c.sizeHint)[:4], uint32(correlation))
	if response.IsFlexible() && kmsg.Key(response.Key()) != kmsg.ApiVersions {
		out = append(out, 0) // no tagged fields
	}
	var parts [][]byte
	if fetched, ok := response.(*kmsg.FetchResponse); ok && c.batches != nil {
		parts = c.batches.appendResponse(out, fetched)
	} else if parts = [][]byte{response.AppendTo(out)}; parts[0] == nil {
		return nil, frontend.BadRequest(fmt.Errorf("write the response %s: %w", kmsg.NameForKey(response.Key()), errLongString))
	}
	size, copied := 0, 0
	for i, part := range parts {
		size += len(part)
		if i%2 == 0 { // the others are batches, whose memory the fetch has counted
			copied += len(part)
		}
	}
	binary.BigEndian.PutUint32(parts[0], uint32(size-sizeBytes))
	c.memory.Add(int64(copied))
	return parts, nil
}

// reserve takes the memory for so many elements of a response, which a short request may ask for again and again.
func (c *call) reserve(elements int) error { return c.memory.Take(c.ctx, int64(elements)*elementBytes) }

func versions() (list []kmsg.ApiVersionsResponseApiKey) {
	for _, key := range slices.Sorted(maps.Keys(apis)) {
		list = append(list, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MinVersion: apis[key].min, MaxVersion: apis[key].max})
	}
	return list
}

func (c *call) apiVersions(in *kmsg.ApiVersionsRequest, out *kmsg.ApiVersionsResponse) {
	if in.ClientSoftwareName != "" {
		c.software = shortText(in.ClientSoftwareName + " " + in.ClientSoftwareVersion)
	}
	out.ApiKeys = versions()
	out.SupportedFeatures = []kmsg.ApiVersionsResponseSupportedFeature{{Name: transactionFeature, MinVersion: transactionLevel, MaxVersion: transactionLevel}}
	out.FinalizedFeaturesEpoch = 0
	out.FinalizedFeatures = []kmsg.ApiVersionsResponseFinalizedFeature{{Name: transactionFeature, MinVersionLevel: transactionLevel, MaxVersionLevel: transactionLevel}}
}
