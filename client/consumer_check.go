package client

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// namedOption wraps an option so that its name is recorded when it is applied. unsupportedOptionsByConsumeType and conflictingOptions refer
// to options by these names.
func namedOption(name string, set ConsumerOption) ConsumerOption {
	return func(o *consumerOptions) {
		o.givenNames = append(o.givenNames, name)
		set(o)
	}
}

// unsupportedOptionsByConsumeType gives, for each kind of consumer, its name in error messages and the options that it does not support.
var unsupportedOptionsByConsumeType = map[protocol.ConsumeType]struct {
	name        string
	unsupported []string
}{
	protocol.ConsumePassively: {"Consumer", []string{"ManualCommit", "ReuseMemory", "Invisible", "Renew"}},
	protocol.ConsumeActively:  {"Puller", []string{"Ordered", "BalanceByServer", "MaxAttempts", "Workers", "StuckAfter", "Grace", "Invisible", "Renew"}},
	protocol.ConsumePop: {"Receiver", []string{
		"Broadcast", "ProgressFile", "ProgressOnServer", "FromLast", "FromTime", "FromOwn", "BalanceBy", "BalanceByServer", "MaxAttempts", "Workers",
		"StuckAfter", "Grace", "ManualCommit", "CommitEvery", "BufferTotal", "ReuseMemory",
	}},
}

// conflictingOptions lists the pairs of options that cannot be used together, each with the reason.
var conflictingOptions = []struct{ a, b, why string }{
	{"Ordered", "Broadcast", "every member gets every queue, so nobody can own one"},
	{"BalanceBy", "Broadcast", "every member gets every queue"},
	{"BalanceByServer", "Broadcast", "every member gets every queue"},
	{"MaxAttempts", "Broadcast", "the group decides whether messages are retried (broadcast.retry=member), and how often"},
	{"BalanceBy", "BalanceByServer", "only one can share the queues"},
	{"ProgressFile", "ProgressOnServer", "the progress is kept in one place"},
	{"ManualCommit", "CommitEvery", "nothing is committed but by Commit"},
	{"FromFirst", "FromLast", "a group begins in one place"},
	{"FromFirst", "FromTime", "a group begins in one place"},
	{"FromLast", "FromTime", "a group begins in one place"},
}

// validate checks the options for the given kind of consumer, and returns all errors that it finds.
func (o *consumerOptions) validate(kind protocol.ConsumeType) error {
	errs, reader := o.errs, unsupportedOptionsByConsumeType[kind]
	has := func(name string) bool { return slices.Contains(o.givenNames, name) }
	for _, name := range reader.unsupported {
		if has(name) {
			errs = append(errs, invalidErrorf("%s is no option of a %s", name, reader.name))
		}
	}
	if has("BatchSize") && !o.batched {
		errs = append(errs, invalidErrorf("BatchSize is no option of a %s: see BatchConsumer", reader.name))
	}
	for _, c := range conflictingOptions {
		if has(c.a) && has(c.b) {
			errs = append(errs, invalidErrorf("%s and %s: %s", c.a, c.b, c.why))
		}
	}
	for _, name := range [...]string{"ProgressFile", "ProgressOnServer"} {
		// A Puller without subscriptions shares no queues with other members, so it may store its own offsets without Broadcast.
		if has(name) && !o.broadcast && len(o.subs) > 0 {
			errs = append(errs, invalidErrorf("%s needs Broadcast: members that share queues have to share their progress", name))
		}
	}
	if len(o.subs) == 0 && kind != protocol.ConsumeActively {
		errs = append(errs, invalidErrorf("a %s needs the option Subscribe", reader.name))
	}
	if o.renew > 0 && o.renew < o.invisible {
		errs = append(errs, invalidErrorf("Renew: the limit of %v is less than the %v of Invisible", o.renew, o.invisible))
	}
	return errors.Join(errs...)
}

// checkTagExpression rejects likely typos in a subscription's tag expression, such as "a | b", which would make the group skip the intended
// messages.
func checkTagExpression(sub *protocol.SubscriptionData) error {
	isTypo := func(tag string) bool { return tag == protocol.SubscribeAll || strings.Contains(tag, "|") }
	if sub.IsTag() && sub.SubString != protocol.SubscribeAll && (len(sub.TagsSet) == 0 || slices.ContainsFunc(sub.TagsSet, isTypo)) {
		return errors.New(`it is neither "*" alone nor tags with "||" between them`)
	}
	return nil
}

// checkProgressOnServerOption returns an error if ProgressOnServer is set and a broker reports that the group does not allow it. Brokers
// that cannot be reached are skipped.
func (m *groupMember) checkProgressOnServerOption() error {
	if !m.o.progressServer {
		return nil
	}
	ctx, cancel := context.WithTimeout(m.c.ctx, m.c.o.timeout)
	defer cancel()
	for topic := range m.subs {
		r, err := m.c.routes.Get(ctx, topic)
		if err != nil {
			continue // the topic's brokers are checked later, when the member starts to consume their queues
		}
		for _, p := range slices.Concat(r.Read, r.Write) {
			if err := m.checkBrokerStoresMemberOffsets(ctx, p.Broker); errors.Is(err, ErrInvalid) {
				return err
			}
		}
	}
	return nil
}

// checkBrokerStoresMemberOffsets checks, for a broadcast member with ProgressOnServer, that a broker stores separate offsets for each
// member. Otherwise members would overwrite each other's offsets and skip messages.
func (m *groupMember) checkBrokerStoresMemberOffsets(ctx context.Context, b *cluster.Broker) error {
	if !m.o.progressServer || !m.o.broadcast {
		return nil
	}
	if keeps, _ := m.progressSupport.Load(b); keeps == true {
		return nil
	}
	progress, err := m.remote.Attribute(ctx, b, "broadcast.progress")
	if err != nil {
		return err
	}
	keeps := progress == "server"
	_, asked := m.progressSupport.Swap(b, keeps)
	if keeps {
		return nil
	}
	err = invalidErrorf("ProgressOnServer: group %s does not have the attribute broadcast.progress=server at broker %s", m.group, b.Name)
	if !asked {
		m.c.o.log.Error("a broadcast member cannot begin", "error", err)
	}
	return err
}
