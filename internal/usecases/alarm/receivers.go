package alarm

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/broker/transfer/backups"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/alarm/notify"
)

const (
	receivers    = records.Table[Receiver]("alarm-receivers")
	maxReceivers = 500
	maxName      = 64
	// UserPrefix followed by a user's name is the implicit receiver of every user who has an e-mail address.
	UserPrefix = "user:"
)

// Receiver is where notifications go.
type Receiver struct {
	Name         string `json:"name"`
	Channel      string `json:"channel" enum:"webhook,email,alertmanager,slack,dingtalk,feishu,wecom"`
	Address      string `json:"address" doc:"A URL, of which only the host is shown later, or an e-mail address"`
	Secret       string `json:"secret,omitempty" writeOnly:"true" doc:"Signs or authenticates requests"`
	Owner        string `json:"owner,omitempty" doc:"It gets only the alarms of this owner; empty for all alarms"`
	OnlyCritical bool   `json:"only_critical,omitempty"`
	HasSecret    bool   `json:"has_secret,omitempty" readOnly:"true"`
}

func (r Receiver) target() notify.Target {
	return notify.Target{Channel: r.Channel, Address: r.Address, Secret: r.Secret}
}

func (r Receiver) redacted() Receiver {
	r.Address, r.Secret, r.HasSecret = r.target().Redacted(), "", r.Secret != ""
	return r
}

func (s *Service) receiver(name string) (Receiver, bool) {
	if user, ok := strings.CutPrefix(name, UserPrefix); ok {
		r := Receiver{Name: name, Channel: notify.Email, Address: s.opts.Email(user), Owner: user}
		return r, r.Address != ""
	}
	row, ok := receivers.Get(s.records, name)
	return row.Value, ok
}

// router returns the function that lists the receivers for an owner's alarms.
func (s *Service) router() func(owner string) []Receiver {
	own, routes := map[string][]Receiver{}, map[string][]Receiver{}
	for row := range receivers.Ascend(s.records, "") {
		own[row.Value.Owner] = append(own[row.Value.Owner], row.Value)
	}
	routes[""] = own[""]
	return func(owner string) []Receiver {
		list, known := routes[owner]
		if !known {
			list = append(own[owner], own[""]...)
			if r, ok := s.receiver(UserPrefix + owner); ok && s.opts.Sender.Mails() {
				list = append(list, r)
			}
			routes[owner] = list
		}
		return list
	}
}

// Receivers lists the receivers by name, without their secrets.
func (s *Service) Receivers(c *broker.Caller) (list []Receiver, err error) {
	if err := s.admit(c, admission.View, admission.Alarm.Any()); err != nil {
		return nil, err
	}
	for row := range receivers.Ascend(s.records, "") {
		list = append(list, row.Value.redacted())
	}
	return list, nil
}

// SetReceiver adds or replaces a receiver. A new receiver is notified of the alarms that are already firing.
func (s *Service) SetReceiver(ctx context.Context, c *broker.Caller, r Receiver) error {
	if err := cmp.Or(s.admit(c, admission.ChangeReceivers, admission.Alarm.Named(r.Name)), checkText("owner", r.Owner)); err != nil {
		return err
	}
	if r.Name == "" || len(r.Name) > maxName || strings.Trim(r.Name, "abcdefghijklmnopqrstuvwxyz0123456789-_") != "" {
		return refusal.New(refusal.InvalidName, "the name of a receiver has 1 to %d of the characters a-z, 0-9, - and _", maxName)
	}
	if err := s.opts.Sender.Check(r.target()); err != nil {
		why := &refusal.Error{Reason: refusal.InvalidParameter, Text: err.Error()}
		if errors.Is(err, notify.ErrNotAllowed) {
			why.Setting, why.Next = "alarm-allow", "start the server with the host in alarm-allow; a private host needs its IP address or network there"
		}
		return why
	}
	r.HasSecret = false
	change := audit.Change{Action: "set", Kind: "receiver", Name: r.Name, After: r.redacted()}
	if was, ok := s.receiver(r.Name); ok {
		change.Before = was.redacted()
	} else if receivers.Len(s.records) >= maxReceivers {
		return tooMany("receivers", maxReceivers)
	}
	return s.opts.Broker.Audit.Record(ctx, c, change, receivers.Put(r.Name, r))
}

// AddReceiver is SetReceiver for a name that is not in use.
func (s *Service) AddReceiver(ctx context.Context, c *broker.Caller, r Receiver) error {
	if err := s.admit(c, admission.ChangeReceivers, admission.Alarm.Named(r.Name)); err != nil {
		return err
	}
	if _, exists := receivers.Get(s.records, r.Name); exists {
		return &refusal.Error{Reason: refusal.Conflict, Text: "receiver " + r.Name + " exists already", Next: "change that receiver, or choose another name"}
	}
	return s.SetReceiver(ctx, c, r)
}

// ChangeReceiver is SetReceiver for callers who cannot read the stored values. The channel stays. An empty address keeps the stored one, and so
// does an empty secret if HasSecret is set. A stored secret is never sent to a new address.
func (s *Service) ChangeReceiver(ctx context.Context, c *broker.Caller, r Receiver) error {
	if err := s.admit(c, admission.ChangeReceivers, admission.Alarm.Named(r.Name)); err != nil {
		return err
	}
	row, ok := receivers.Get(s.records, r.Name)
	if !ok {
		return noReceiver(r.Name)
	}
	old := row.Value
	r.Channel, r.Address = old.Channel, cmp.Or(r.Address, old.Address)
	if r.HasSecret && r.Secret == "" && old.Secret != "" {
		if r.Address != old.Address {
			return &refusal.Error{
				Reason: refusal.InvalidParameter, Text: "the stored secret is not sent to a new address", Next: "enter the secret again, or remove it",
			}
		}
		r.Secret = old.Secret
	}
	return s.SetReceiver(ctx, c, r)
}

// UsableChannels lists the channels that this server's settings allow.
func (s *Service) UsableChannels() []string { return s.opts.Sender.Usable() }

// CanAddReceiver reports whether a channel is usable, and the limit of receivers is not reached.
func (s *Service) CanAddReceiver() bool {
	return len(s.UsableChannels()) > 0 && receivers.Len(s.records) < maxReceivers
}

// CheckReceiver returns an error if this server's settings prevent notifications to a receiver.
func (s *Service) CheckReceiver(name string) error {
	r, ok := s.receiver(name)
	if !ok {
		return noReceiver(name)
	}
	return s.opts.Sender.Check(r.target())
}

func noReceiver(name string) error {
	return refusal.New(refusal.NotFound, "there is no receiver %.100q: see metaq alarm receiver list", name)
}

// DeleteReceiver removes a receiver and its pending notifications.
func (s *Service) DeleteReceiver(ctx context.Context, c *broker.Caller, name string) error {
	if err := s.admit(c, admission.ChangeReceivers, admission.Alarm.Named(name)); err != nil {
		return err
	}
	row, ok := receivers.Get(s.records, name)
	if !ok {
		return noReceiver(name)
	}
	change := audit.Change{Action: "delete", Kind: "receiver", Name: name, Before: row.Value.redacted()}
	return s.opts.Broker.Audit.Record(ctx, c, change, receivers.Delete(name))
}

// Test sends a test notification to a receiver immediately, and returns an error if it is not accepted. After a success, the receiver's
// pending notifications are sent.
func (s *Service) Test(ctx context.Context, c *broker.Caller, name string) error {
	r, ok := s.receiver(name)
	if err := s.admit(c, admission.HandleAlarm, admission.Alarm.Named(name).OwnedBy(r.Owner)); err != nil {
		return err
	}
	if !ok {
		return noReceiver(name)
	}
	m := s.message("test", Firing)
	m.Meaning, m.Next = "This is a test: alarms reach you here.", "Nothing."
	summary := "A test by " + callerName(c)
	if translate := s.translate(r, m); translate != nil {
		summary = newText("A test by %s", callerName(c)).In(translate)
	}
	m.Alarms = []notify.Alarm{{
		ID: "test", SubjectKind: ofReceiver, Subject: name, Severity: Warning, Summary: summary, FiredAt: time.Now().UTC(), Link: m.Link,
	}}
	if err := s.opts.Sender.Test(ctx, r.target(), m); err != nil {
		return &refusal.Error{
			Reason: refusal.IllegalOperation, Text: "receiver " + name + " did not accept the test: " + notify.Line(err.Error(), maxSummary),
			Next: "check its address and secret, and that the server can reach it",
		}
	}
	if w := s.leading.Load(); w != nil {
		w.resume(name)
	}
	return nil
}

func (s *Service) message(kind Kind, state State) *notify.Message {
	info := kind.info()
	return &notify.Message{
		Cluster: s.opts.Broker.Config().Cluster, Kind: string(kind), State: string(state), Meaning: info.Meaning, Next: info.Next, Link: s.link(),
		Environment: s.environment(), Restored: backups.Restored(s.records).AwaitsRelease(),
	}
}

// ReleaseReceiversOf takes the receivers from a user who is being removed. They still get the alarms of the applications that the user had.
func (s *Service) ReleaseReceiversOf(ctx context.Context, user string) error {
	var changes []records.Change
	for row := range receivers.Ascend(s.opts.Broker.Records, "") {
		if row.Value.Owner == user {
			row.Value.Owner = access.Former(user)
			changes = append(changes, receivers.Put(row.Key, row.Value).If(row.Version))
		}
	}
	return s.opts.Broker.Records.WriteAll(ctx, changes...)
}
