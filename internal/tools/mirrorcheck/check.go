package mirrorcheck

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Check reports what would not fit into the target. The mirror has not started yet.
func (c *Comparison) Check(ctx context.Context) (*Report, error) {
	r, err := c.begin(ctx)
	if err != nil {
		return nil, err
	}
	if err := r.readOffsets(ctx); err != nil {
		return nil, err
	}
	accepted, err := r.checkTopics(ctx)
	if err != nil {
		return nil, err
	}
	if err := r.checkGroups(ctx); err != nil {
		return nil, err
	}
	if len(r.states) > 0 {
		r.find(Note, KindCluster, "", "the target has %s: a mirror from a source of that name would leave out what an earlier one has copied",
			someOf(r.states))
	}
	r.listWorkByHand(ctx)
	var steps []step
	for _, t := range r.sources {
		for i := range t.partitions {
			if target, ok := accepted[t.name]; ok {
				steps = append(steps, func(ctx context.Context) error { return r.checkRecords(ctx, &t.partitions[i], target) })
			}
		}
	}
	return r.finish(ctx, steps)
}

// checkTopics returns the settings of the topics that the target has or would create.
func (r *run) checkTopics(ctx context.Context) (map[string]settings, error) {
	accepted := map[string]settings{}
	var missing []*topic
	for _, source := range r.sources {
		switch target := r.targets[source.name]; {
		case isRenamed(source.name):
			r.find(Problem, KindTopic, source.name, "MirrorMaker renames a topic whose name ends with \"heartbeats\": leave it out")
		case target == nil:
			missing = append(missing, source)
		default:
			accepted[source.name] = target.settings
			r.compareTopic(source, len(target.partitions), target.settings)
			if slices.ContainsFunc(target.partitions, func(p partition) bool { return p.written > p.start }) {
				r.find(Problem, KindTopic, source.name, "it has records on the target already, and a new mirror would add its copies after them")
			}
		}
	}
	for chunk := range slices.Chunk(missing, requestSize) {
		answers, err := r.Target.validateCreation(ctx, chunk)
		if err != nil {
			return nil, err
		}
		for _, source := range chunk {
			answer := answers[source.name]
			if answer.ErrorCode != 0 {
				r.find(Problem, KindTopic, source.name, "the target refuses it: %s", refusalText(answer.ErrorCode, answer.ErrorMessage))
				continue
			}
			target := settings{}
			for _, s := range answer.Configs {
				target.add(s.Name, s.Value, kmsg.ConfigSource(s.Source), s.ReadOnly)
			}
			accepted[source.name] = target
			r.compareTopic(source, len(source.partitions), target)
		}
	}
	return accepted, nil
}

// validateCreation asks what would happen if MirrorMaker created the topics.
func (c *Cluster) validateCreation(ctx context.Context, topics []*topic) (map[string]kmsg.CreateTopicsResponseTopic, error) {
	request := kmsg.NewPtrCreateTopicsRequest()
	request.ValidateOnly = true
	for _, t := range topics {
		created := kmsg.CreateTopicsRequestTopic{Topic: t.name, NumPartitions: int32(len(t.partitions)), ReplicationFactor: -1}
		for name, s := range t.settings {
			if isCopied(name, s) {
				created.Configs = append(created.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &s.value})
			}
		}
		request.Topics = append(request.Topics, created)
	}
	answers := map[string]kmsg.CreateTopicsResponseTopic{}
	return answers, ask(ctx, c, "validate the new topics", request, func(r *kmsg.CreateTopicsResponse) error {
		for _, t := range r.Topics {
			if err := transient(t.ErrorCode); err != nil {
				return err
			}
			answers[t.Topic] = t
		}
		return nil
	})
}

// checkRecords looks for records that the target would refuse. One such record stops a task of MirrorMaker with all its partitions.
func (r *run) checkRecords(ctx context.Context, p *partition, target settings) error {
	c, _ := r.records(ctx, reader{partition: p, read: &r.read}, Sample)
	var largest, keyless record
	var n int64
	for d, ok := c.next(ctx); ok; d, ok = c.next(ctx) {
		n++
		if d.size > largest.size {
			largest = d
		}
		if d.keyless {
			keyless = d
		}
	}
	r.examined(n)
	if limit := target.limit(maxMessageBytes); int64(largest.size) > limit {
		r.findInPartition(Problem, p, "the record at offset %d has %d bytes unpacked, and %s is %d on the target",
			largest.offset, largest.size, maxMessageBytes, limit)
	}
	if keyless.keyless && target.compacts() {
		r.findInPartition(Problem, p, "the record at offset %d has no key, which a compacted topic requires of new records", keyless.offset)
	}
	return c.err
}

func (r *run) checkGroups(ctx context.Context) error {
	groups, err := r.readGroups(ctx)
	if err != nil {
		return err
	}
	for _, g := range groups {
		if len(g.target) > 0 {
			r.find(Problem, KindGroup, g.name, "it has offsets on the target already, and MirrorMaker lowers none, so it could skip records")
		}
	}
	for chunk := range slices.Chunk(groups, requestSize) {
		request := kmsg.NewPtrFindCoordinatorRequest()
		for _, g := range chunk {
			request.CoordinatorKeys = append(request.CoordinatorKeys, g.name)
		}
		var answers []kmsg.FindCoordinatorResponseCoordinator
		err := ask(ctx, r.Target, "validate the names of groups", request, func(response *kmsg.FindCoordinatorResponse) error {
			answers = response.Coordinators
			for _, answer := range answers {
				if err := transient(answer.ErrorCode); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
		for _, answer := range answers {
			if answer.ErrorCode != 0 {
				r.find(Problem, KindGroup, answer.Key, "the target refuses it: %s", refusalText(answer.ErrorCode, answer.ErrorMessage))
			}
		}
	}
	return nil
}
