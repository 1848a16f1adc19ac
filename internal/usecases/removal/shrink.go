package removal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/metaqio/metaq/internal/broker/state/partitions"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/cluster/placement"
)

// Shrink implements [cluster.Options.Shrink]. It removes the named shard, or else the last shards of the layout.
func (s *Service) Shrink(ctx context.Context, r cluster.ShrinkRequest) (report string, waiting bool, err error) {
	s.changing.Lock()
	defer s.changing.Unlock()
	l := s.opts.Layout()
	next := s.plan(ctx, l, r)
	going := slices.DeleteFunc(slices.Clone(next.Shards), func(p placement.Shard) bool { return !p.Removal.Begun() || cmp.Or(r.Shard, p.Name) != p.Name })
	changes := !slices.EqualFunc(l.Shards, next.Shards, func(a, b placement.Shard) bool { return a.Removal == b.Removal })
	switch {
	case changes && r.Again:
		return "", false, errors.New("another command has changed which shards are removed: see `metaq cluster status`")
	case r.DryRun && len(going) == 0 && changes:
		return "the removal of shards would be called off", false, nil
	case r.DryRun || changes:
		if report, err = s.preview(ctx, next, going); err != nil || r.DryRun {
			return report, false, err
		}
		if err := s.opts.Control.RequireFormat(ctx, cluster.SitesFormat); err != nil {
			return "", false, err
		}
		if err := s.opts.Save(ctx, next); err != nil {
			return "", false, err
		}
	}
	blocked := false
	var lines []string
	for i := range going {
		c := s.lastCheck(&going[i])
		lines, blocked = append(lines, describe(going[i].Name+" is being removed", c.left)), blocked || c.blocked
	}
	report = strings.Join(lines, "\n")
	if blocked && r.Again {
		return "", false, fmt.Errorf("%s\nThe removal goes on: a shard takes no new messages, and is dropped when nothing is left. "+
			"`metaq cluster rebalance --shards %d` calls the removal off", report, len(l.Shards))
	}
	return report, len(going) > 0, nil
}

// plan is the layout in which the named shard is being removed too, or else exactly the shards beyond the wanted number are.
func (s *Service) plan(ctx context.Context, l placement.Layout, r cluster.ShrinkRequest) placement.Layout {
	l = l.Clone()
	for i := range l.Shards {
		switch removal := &l.Shards[i].Removal; {
		case r.Shard != "" && r.Shard != l.Shards[i].Name:
		case i < r.Shards:
			*removal = placement.Removal{}
		case removal.Begun():
			removal.Discard = r.Discard || removal.Discard
		default:
			*removal = placement.Removal{Since: s.opts.Control.Records.Now().UnixMilli(), Discard: r.Discard}
			removal.Resizing = len(s.opts.Control.Admin(server).OrderedOn(ctx, []string{l.Shards[i].Name})) > 0
		}
	}
	return l
}

// preview says what the shards have, or why their removal must not begin.
func (s *Service) preview(ctx context.Context, l placement.Layout, going []placement.Shard) (string, error) {
	var lines []string
	for _, target := range going {
		if _, ok := importing.Imports.Get(s.opts.Control.Records, target.Name); ok {
			return "", fmt.Errorf("%s is being imported: finish or abandon the import first", target.Name)
		}
		found, err := s.read(ctx, l, target.Name)
		switch left := found.obstacles(target.Removal.Discard); {
		case err != nil:
			return "", fmt.Errorf("the contents of %s cannot be counted: %w", target.Name, err)
		case len(found.Permanent) > 0:
			return "", fmt.Errorf("%s\nCopy these topics to others, and delete them", describe(target.Name+" cannot be removed", found.Permanent))
		case len(left) > 0:
			lines = append(lines, describe(target.Name+" would take no new messages, and be dropped when none of this holds", left))
		default:
			lines = append(lines, fmt.Sprintf("%s would be dropped, with %d consumed messages", target.Name, found.Consumed))
		}
		if lost := s.partitionsOn(target.Name); len(lost) > 0 {
			lines = append(lines, describe("These Kafka partitions would hold their producers back until the shard is dropped, and then begin at offset 0 on other shards", lost))
		}
	}
	return strings.Join(lines, "\n"), nil
}

// partitionsOn lists, by topic, the partitions that lie on a shard.
func (s *Service) partitionsOn(shard string) (lines []string) {
	const shown = 20
	for row := range partitions.Tables.Ascend(s.opts.Control.Records, "") {
		var spans []string
		var first int32
		for _, r := range row.Value.Ranges {
			if r.Shard == shard && r.Count == 1 {
				spans = append(spans, strconv.Itoa(int(first)))
			} else if r.Shard == shard {
				spans = append(spans, fmt.Sprint(first, " to ", first+r.Count-1))
			}
			first += r.Count
		}
		if len(spans) > 0 {
			lines = append(lines, row.Key+": "+strings.Join(spans, ", "))
		}
	}
	if len(lines) > shown {
		return append(lines[:shown], fmt.Sprintf("and those of %d more topics", len(lines)-shown))
	}
	return lines
}

func describe(heading string, lines []string) string {
	return heading + ":\n  " + strings.Join(lines, "\n  ")
}
