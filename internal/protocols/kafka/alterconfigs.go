package kafka

import (
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/kafkaconfig"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

type configResource struct {
	kind kmsg.ConfigResourceType
	name string
}

// alteration is what a request asks of one resource.
type alteration struct {
	configResource
	edits    []configEdit
	replaces bool // the settings that are not named are deleted
	err      error
}

func (a *alteration) add(name string, op kmsg.IncrementalAlterConfigOp, value *string) {
	switch {
	case op < kmsg.IncrementalAlterConfigOpSet || op > kmsg.IncrementalAlterConfigOpSubtract:
		a.err = refuse(code.InvalidRequest, "there is no operation %d for settings", op)
	case op == kmsg.IncrementalAlterConfigOpDelete:
		a.edits = append(a.edits, configEdit{name: name, op: op})
	case value == nil:
		a.err = refuse(code.InvalidRequest, "the value of %.100q is null", name)
	default:
		a.edits = append(a.edits, configEdit{name, op, *value})
	}
}

// alterConfigs replaces all settings of a topic.
func (c *call) alterConfigs(in *kmsg.AlterConfigsRequest, out *kmsg.AlterConfigsResponse) {
	list := make([]alteration, len(in.Resources))
	for i, r := range in.Resources {
		list[i] = alteration{configResource: configResource{r.ResourceType, r.ResourceName}, replaces: true}
		for _, config := range r.Configs {
			list[i].add(config.Name, kmsg.IncrementalAlterConfigOpSet, config.Value)
		}
	}
	for _, a := range c.alterAll(list, in.ValidateOnly) {
		answer := extend(&out.Resources)
		answer.ResourceType, answer.ResourceName = a.kind, a.name
		answer.ErrorCode, answer.ErrorMessage = c.explain(ofTopic, a.err)
	}
}

func (c *call) incrementalAlterConfigs(in *kmsg.IncrementalAlterConfigsRequest, out *kmsg.IncrementalAlterConfigsResponse) {
	list := make([]alteration, len(in.Resources))
	for i, r := range in.Resources {
		list[i].configResource = configResource{r.ResourceType, r.ResourceName}
		for _, config := range r.Configs {
			list[i].add(config.Name, config.Op, config.Value)
		}
	}
	for _, a := range c.alterAll(list, in.ValidateOnly) {
		answer := extend(&out.Resources)
		answer.ResourceType, answer.ResourceName = a.kind, a.name
		answer.ErrorCode, answer.ErrorMessage = c.explain(ofTopic, a.err)
	}
}

// alterAll returns the alterations, each with its outcome.
func (c *call) alterAll(list []alteration, dryRun bool) []alteration {
	times, catchUp := countBy(list, func(a alteration) configResource { return a.configResource }), c.catchUpOnce()
	for i := range list {
		switch a := &list[i]; {
		case times[a.configResource] > 1:
			a.err = refuse(code.InvalidRequest, "the request names this resource more than once")
		case a.err != nil:
		case len(countBy(a.edits, func(e configEdit) string { return e.name })) < len(a.edits):
			a.err = refuse(code.InvalidRequest, "the request names a setting more than once")
		case a.kind != kmsg.ConfigResourceTypeTopic:
			a.err = c.alterOther(a)
		case a.name == "":
			a.err = refuse(code.InvalidRequest, "the topic has no name")
		default:
			a.err = c.alterTopic(a, dryRun, catchUp)
		}
	}
	return list
}

// catchUpOnce returns a function that brings this node's catalog up to date, for a request whose changes depend on what the catalog has.
func (c *call) catchUpOnce() func() error {
	return sync.OnceValue(func() error { return c.server.opts.Manage.CatchUp(c.ctx, c.caller) })
}

// alterOther only deletes settings, of which none is set. Kafka's tools do that after a reassignment.
func (c *call) alterOther(a *alteration) error {
	if err := c.admitConfigResource(a.kind, a.name); err != nil {
		return err
	}
	switch {
	case !slices.ContainsFunc(a.edits, func(e configEdit) bool { return e.op != kmsg.IncrementalAlterConfigOpDelete }):
		return nil
	case a.kind == kmsg.ConfigResourceTypeGroupConfig, a.kind == kmsg.ConfigResourceTypeBrokerLogger:
		return refuse(code.InvalidConfig, "groups and loggers have none of Kafka's settings here")
	}
	return refuse(code.InvalidRequest, "only the settings of topics can be changed by Kafka's protocol: use `metaq cluster config`")
}

func (c *call) alterTopic(a *alteration, dryRun bool, catchUp func() error) error {
	if t := c.admittedTopic(a.name, admission.Change); t.err != nil && !t.missing() {
		return t.err
	}
	if err := catchUp(); err != nil {
		return err
	}
	t := c.findTopic(a.name, admission.Change)
	if t.err != nil {
		return t.err
	}
	ch := &configChange{topic: t.Name, partitions: t.table.Len(), current: t.Any().Attributes}
	if a.replaces {
		for _, s := range kafkaconfig.Settings {
			ch.edits = append(ch.edits, configEdit{name: s.Name, op: kmsg.IncrementalAlterConfigOpDelete})
		}
	}
	ch.edits = append(ch.edits, a.edits...)
	return c.changeConfig(ch, dryRun)
}

func (c *call) changeConfig(ch *configChange, dryRun bool) error {
	attributes, err := c.attributesOf(ch)
	if err != nil || dryRun {
		return err
	}
	change := manage.TopicChange{Attributes: attributes, Discard: true} // Kafka asks nothing either
	if _, err := c.server.opts.Manage.UpdateTopic(c.ctx, c.caller, ch.topic, change); err != nil {
		return err
	}
	c.warnOfServerLimit(ch)
	return nil
}

// countBy returns how often each key occurs in a list.
func countBy[T any, K comparable](list []T, key func(T) K) map[K]int {
	times := make(map[K]int, len(list))
	for _, element := range list {
		times[key(element)]++
	}
	return times
}
