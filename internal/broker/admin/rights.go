package admin

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/message"
)

// mayRead reports whether the caller may read the messages of a topic. It does not count as a denied request.
func (a *Admin) mayRead(topic []byte) (yes bool) {
	if a.caller.Key == "" {
		return true
	}
	a.f.Store.WithAdmission(func(s *admission.State) {
		yes = admission.Permits(s, &a.caller.Identity, admission.ReadMessages, admission.Resource{Kind: admission.Topic, Name: topic})
	})
	return yes
}

// mayReadRecord is mayRead for a stored message.
func (a *Admin) mayReadRecord(rec *message.Record) (yes bool) {
	if a.caller.Key == "" {
		return true
	}
	a.f.Store.WithAdmission(func(s *admission.State) {
		s.Denials = nil
		yes = admission.CheckMessage(s, &a.caller.Identity, rec) == nil
	})
	return yes
}

// CheckBody is [admission.CheckBody] for the caller.
func (a *Admin) CheckBody(rec *message.Record) (err error) {
	if a.caller.User != "" || a.f.Store.RestrictsBodies() {
		a.f.Store.WithAdmission(func(s *admission.State) { err = admission.CheckBody(s, &a.caller.Identity, rec) })
	}
	return err
}

// AuthorizeBodies checks that the caller may see the bodies of the records, and audits the access if bodies are restricted.
func (a *Admin) AuthorizeBodies(ctx context.Context, records []byte) error {
	shown := map[string][]string{}
	err := eachRecord(records, func(_ []byte, rec *message.Record) error {
		if !admission.IsTraceTopic(rec.Topic) {
			shown[string(rec.Topic)] = append(shown[string(rec.Topic)], audit.MessageName(a.f.Store.Config().Name, int64(rec.Position)))
		}
		return a.CheckBody(rec)
	})
	if err != nil || !a.f.Store.RestrictsBodies() {
		return err
	}
	for topic, messages := range shown {
		a.f.Audit.RecordCompleted(ctx, a.caller, audit.BodyAccess(topic, messages))
	}
	return nil
}

// eachRecord calls f for each of a run of records, until that fails.
func eachRecord(records []byte, f func(raw []byte, rec *message.Record) error) error {
	for len(records) > 0 {
		var rec message.Record
		n, err := rec.Parse(records)
		if err == nil {
			err = f(records[:n], &rec)
		}
		if err != nil {
			return err
		}
		records = records[n:]
	}
	return nil
}
