package mirrorcheck

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file has what the package knows of MirrorMaker 2 with IdentityReplicationPolicy.

// MirrorMaker's defaults for topics, topics.exclude, groups and groups.exclude.
const (
	Everything     = ".*"
	ExcludedTopics = `mm2.*\.internal, .*\.replica, __.*`
	ExcludedGroups = "console-consumer-.*, connect-.*, __.*"
)

// A Filter chooses topics or groups by name.
type Filter struct{ include, exclude *regexp.Regexp }

// NewFilter takes two lists in MirrorMaker's form: regular expressions for whole names, separated by commas.
func NewFilter(include, exclude string) (f Filter, err error) {
	if f.include, err = compile(include); err == nil {
		f.exclude, err = compile(exclude)
	}
	return f, err
}

func compile(list string) (*regexp.Regexp, error) {
	patterns := strings.Split(list, ",")
	for i, pattern := range patterns {
		patterns[i] = strings.TrimSpace(pattern)
		if _, err := regexp.Compile(patterns[i]); err != nil {
			return nil, fmt.Errorf("read the pattern %q: %w", patterns[i], err)
		}
	}
	return regexp.Compile("^(?:" + strings.Join(patterns, "|") + ")$")
}

func (f Filter) passes(name string) bool {
	return f.include.MatchString(name) && !f.exclude.MatchString(name)
}

// isMirrorState reports whether MirrorMaker keeps its own state in a topic.
func isMirrorState(topic string) bool {
	return strings.HasPrefix(topic, "mm2") && strings.HasSuffix(topic, ".internal") || strings.HasSuffix(topic, ".checkpoints.internal") ||
		topic == "heartbeats"
}

// isMirrorProgress reports whether a topic has the offsets of the source up to which a mirror has copied.
func isMirrorProgress(topic string) bool {
	return isMirrorState(topic) && strings.HasPrefix(topic, "mm2-offsets.")
}

// isNeverCopied reports whether MirrorMaker leaves a topic out, whatever its filter says.
func isNeverCopied(topic string) bool {
	return strings.HasPrefix(topic, "__") || strings.HasPrefix(topic, ".")
}

// isRenamed reports whether MirrorMaker takes a topic for its heartbeats, and puts the source's alias before the name.
func isRenamed(topic string) bool { return strings.HasSuffix(topic, "heartbeats") }

// hasCopiedOffsets reports whether MirrorMaker takes a group for a consumer group.
func hasCopiedOffsets(g kmsg.ListGroupsResponseGroup) bool {
	return g.ProtocolType == "" || g.ProtocolType == "consumer"
}

// excludedSettings are those of MirrorMaker's default for config.properties.exclude that a topic can have.
var excludedSettings = []string{
	"follower.replication.throttled.replicas", "leader.replication.throttled.replicas", "message.timestamp.difference.max.ms", timestampType,
	"unclean.leader.election.enable", "min.insync.replicas",
}

// isCopied reports whether MirrorMaker gives a setting to the topic that it creates.
func isCopied(name string, s setting) bool {
	inherited := s.source == kmsg.ConfigSourceDefaultConfig || s.source == kmsg.ConfigSourceStaticBrokerConfig
	return !inherited && !s.readOnly && !slices.Contains(excludedSettings, name)
}
