package store

import (
	"encoding/json"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/config"
)

// cachedPolicy is the decoded table admission.Policies.
type cachedPolicy struct {
	admission.Policy
	changes int64 // of the records
}

// Policy returns the current admission policy, which must not be changed.
func (s *Store) Policy() *admission.Policy {
	s.Shard.RLock()
	defer s.Shard.RUnlock()
	return s.policy()
}

// Secured reports whether there were users when the last Tx began. It takes no lock.
func (s *Store) Secured() bool {
	p := s.lastPolicy.Load()
	return p != nil && p.Secured
}

// policy is Policy. REQUIRES: the state lock, shared.
func (s *Store) policy() *admission.Policy {
	if p := s.lastPolicy.Load(); p != nil && p.changes == s.Records.Changes() {
		return &p.Policy
	}
	p, parts := &cachedPolicy{changes: s.Records.Changes()}, s.Records.Table(admission.Policies)
	for _, r := range parts.After("", parts.Len()) {
		if err := json.Unmarshal([]byte(r.Value), &p.Policy); err != nil {
			s.Log.Error("a policy cannot be read", "key", r.Key, "error", err)
		}
	}
	s.lastPolicy.Store(p)
	return &p.Policy
}

// admissionState collects what admission reads. REQUIRES: the state lock, shared.
func (s *Store) admissionState(c *config.Config) admission.State {
	return admission.State{
		Policy: *s.policy(), Authentication: c.Authentication, IgnoreRules: c.IgnoreRules, AdminNetworks: c.AdminNetworks, Cluster: c.Cluster,
		Records: s.Records, Topics: s.Topics, Groups: s.Groups, Queues: s.Queues, Denials: &s.Denials, Gates: &s.Gates,
		RestrictsBodies: c.RestrictBodies && s.policy().Secured,
	}
}

// RestrictsBodies is [admission.State.RestrictsBodies]. It takes the state lock.
func (s *Store) RestrictsBodies() bool { return s.Config().RestrictBodies && s.Policy().Secured }

// WithAdmission calls f with what admission reads, under the state lock.
func (s *Store) WithAdmission(f func(*admission.State)) {
	s.Shard.RLock()
	defer s.Shard.RUnlock()
	state := s.admissionState(s.Config())
	f(&state)
}

// Admit is [admission.Check] on this shard. It takes the state lock.
func (s *Store) Admit(id *admission.Identity, action admission.Action, on admission.Resource) error {
	s.Shard.RLock()
	defer s.Shard.RUnlock()
	state := s.admissionState(s.Config())
	return admission.Check(&state, id, action, on)
}

// Admit is [admission.Check] within a Tx.
func (tx *Tx) Admit(id *admission.Identity, action admission.Action, on admission.Resource) error {
	return admission.Check(&tx.Admission, id, action, on)
}

// AdmitSend is [admission.CheckSend] within a Tx.
func (tx *Tx) AdmitSend(id *admission.Identity, load *admission.Load) (admission.AdmittedSend, error) {
	return admission.CheckSend(&tx.Admission, tx.Limits(), id, load)
}

// SetLimits gives a Tx that is used again and again its view of the rate limits.
func (tx *Tx) SetLimits(l admission.Limiter) { tx.limits = l }

// Limits returns the rate limits as the Tx sees them.
func (tx *Tx) Limits() admission.Limiter {
	if tx.limits == nil {
		tx.limits = tx.store.Limiter(tx)
	}
	return tx.limits
}

// Refund gives the rate limits back what [Tx.AdmitSend] has charged for a load that is not stored. It takes the state lock.
func (s *Store) Refund(id *admission.Identity, load *admission.Load) {
	tx := s.Begin()
	defer tx.Unlock()
	tx.Limits().Refund(id.User, *load)
}

// AdmitRead is [admission.CheckRead] within a Tx.
func (tx *Tx) AdmitRead(id *admission.Identity, group, topic []byte) (admission.AdmittedRead, error) {
	return admission.CheckRead(&tx.Admission, id, group, topic)
}

// AdmitRead is [admission.CheckRead] on this shard. It takes the state lock.
func (s *Store) AdmitRead(id *admission.Identity, group, topic []byte) (admitted admission.AdmittedRead, err error) {
	s.WithAdmission(func(state *admission.State) { admitted, err = admission.CheckRead(state, id, group, topic) })
	return admitted, err
}
