package administration

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// UPDATE_COLD_DATA_FLOW_CTR_CONFIG (2001): sets limit.disk.bytes of groups. A threshold is bytes in 5 s.
func limitColdReads(ctx context.Context, r *request) *protocol.Command {
	p, err := parseProperties(r.Body)
	if err != nil {
		return r.fail(refusal.New(refusal.InvalidParameter, "the body is not properties text: %v", err))
	}
	values := p.Map()
	for group, threshold := range values {
		n, err := strconv.ParseInt(strings.TrimSpace(threshold), 10, 64)
		if err != nil || n <= 0 {
			return r.fail(refusal.New(refusal.InvalidParameter, "the threshold of group %.120q is %.60q, but it has to be a whole number of bytes in %s, "+
				"at least 1, like 52428800; removeColdDataFlowCtrGroupConfig removes the limit", group, threshold, diskbudget.Window))
		}
		values[group] = fmt.Sprintf("%d/%s", n, diskbudget.Window)
	}
	return setDiskLimits(ctx, r, values)
}

// REMOVE_COLD_DATA_FLOW_CTR_CONFIG (2002): removes limit.disk.bytes of the group that the body names.
func unlimitColdReads(ctx context.Context, r *request) *protocol.Command {
	return setDiskLimits(ctx, r, map[string]string{string(r.Body): ""})
}

func setDiskLimits(ctx context.Context, r *request, byGroup map[string]string) *protocol.Command {
	for group := range byGroup {
		if err := r.b.Admit(r.caller, admission.Change, admission.Group.Named(group)); err != nil {
			return r.fail(err)
		}
	}
	if err := r.admin().SetGroupAttribute(ctx, diskbudget.Attribute, byGroup); err != nil {
		return r.fail(err)
	}
	return r.ok()
}

// coldReadInfo is the answer to 2003. Its amounts are bytes in 5 s, and a threshold of 0 is no limit.
type coldReadInfo struct {
	Readers        map[string]coldReader `json:"runtimeTable"`
	Thresholds     map[string]int64      `json:"configTable"`
	GroupThreshold int64                 `json:"cgColdReadThreshold"` // of groups without their own: there is none
	NodeThreshold  int64                 `json:"globalColdReadThreshold"`
	Bytes          int64                 `json:"globalAcc"`
}

type coldReader struct {
	Bytes int64 `json:"coldAcc"`
	First int64 `json:"createTimeMills"`
	Last  int64 `json:"lastColdReadTimeMills"`
}

// GET_COLD_DATA_FLOW_CTR_INFO (2003): the limits of groups, and who has read this node's disk in the last minute.
func coldReads(_ context.Context, r *request) *protocol.Command {
	now := r.b.Budget().Snapshot()
	info := coldReadInfo{Readers: map[string]coldReader{}, Thresholds: map[string]int64{}, NodeThreshold: threshold(now.Limit), Bytes: now.Recent}
	for _, u := range now.Groups {
		if u.Group != diskbudget.Server && time.Since(u.Last) < time.Minute {
			info.Readers[u.Group] = coldReader{Bytes: u.Recent, First: u.First.UnixMilli(), Last: u.Last.UnixMilli()}
		}
	}
	groups, _, _ := r.b.Registry.Groups()
	for i := range groups {
		if limit := diskbudget.LimitOf(groups[i].Attributes); limit > 0 {
			info.Thresholds[groups[i].Name] = threshold(limit)
		}
	}
	return r.json(protocol.AppendJSON(nil, &info))
}

func threshold(bytesPerSecond float64) int64 {
	bytes := math.Round(bytesPerSecond * diskbudget.Window.Seconds())
	if bytes >= math.MaxInt64 {
		return math.MaxInt64
	}
	return int64(bytes)
}
