package server

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"strings"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/textfile"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/protocols/console"
	"github.com/metaqio/metaq/internal/transport/certificate"
	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/internal/usecases/alarm/notify"
	"github.com/metaqio/metaq/internal/usecases/approval"
	"github.com/metaqio/metaq/internal/usecases/history"
	"github.com/metaqio/metaq/internal/usecases/monitoring"
)

// monitor is the state with which a node monitors itself and, while it leads, its cluster.
type monitor struct {
	metrics *monitoring.Exporter
	samples sample.Feed
	history *history.Keeper
	alarms  *alarm.Service
	counts  chan chan<- map[string]*sample.Reading // requests for runCounts
}

// openAlarms creates the alarms, which runMonitor raises.
func (n *Server) openAlarms() error {
	s := n.opts.Settings
	o := notify.Options{Allow: s.AlarmAllow, MailServer: s.AlarmMailServer, MailFrom: s.AlarmMailFrom, MailUnverified: !s.AlarmMailVerify, Dial: n.opts.Dial}
	if s.AlarmMailCAFile != "" {
		roots, err := certificate.ReadRoots(s.AlarmMailCAFile)
		if err != nil {
			return fmt.Errorf("alarm-mail-ca-file: %w", err)
		}
		o.MailRoots = roots
	}
	if s.AlarmMailPasswordFile != "" {
		password, err := textfile.ReadPassword(s.AlarmMailPasswordFile)
		if err != nil {
			return fmt.Errorf("alarm-mail-password-file: %w", err)
		}
		o.MailPassword = password
	}
	sender, err := notify.New(o)
	if err != nil {
		return err
	}
	n.counts = make(chan chan<- map[string]*sample.Reading)
	n.alarms = alarm.New(alarm.Options{
		Broker: n.broker, Sender: sender, Interval: s.SampleInterval, URL: n.externalURL, Log: n.log, Clustered: n.cluster != nil,
		Owner: func(kind, name string) string { return n.approval.Owner(approval.Kind(kind), name) }, Email: n.emailOf, Expiring: n.expiring,
		Translate:     console.Translation(s.AlarmLanguage),
		Subscriptions: n.newSubscriptions,
		Applications:  func() iter.Seq[*approval.Application] { return n.approval.All() }, // these services are opened later
		Delay:         func(group string) time.Duration { return n.queues.Delay(group) },
		Reviewers:     func() []string { return n.access.Reviewers() },
	})
	return nil
}

func (n *Server) emailOf(name string) string {
	if user, ok := n.access.Lookup(name); ok && !user.Disabled {
		return user.Email
	}
	return ""
}

func (n *Server) expiring() (list []alarm.Expiring) {
	for _, r := range n.approval.Expiring() {
		list = append(list, alarm.Expiring{Kind: string(r.Kind), Name: r.Name, Owner: r.Owner, Expires: r.Expires})
	}
	return list
}

func (n *Server) newSubscriptions() (list []alarm.Subscription) {
	for _, a := range n.approval.NewSubscriptions() {
		topic, group := approval.SplitSubscription(a.Name)
		list = append(list, alarm.Subscription{Name: a.Name, Topic: topic, Group: group, Owner: a.Owner, Purpose: a.Purpose, Pending: a.State == approval.Pending})
	}
	return list
}

func (n *Server) ownAddress() string { return n.addresses.route(n.addresses.storeHost().Addr()) }

// externalURL returns where people reach this node. Every port speaks HTTP.
func (n *Server) externalURL() string {
	scheme := "http://"
	if n.requiresTLS() {
		scheme = "https://"
	}
	return strings.TrimRight(cmp.Or(n.opts.Settings.ExternalURL, scheme+n.ownAddress()), "/")
}

// runMonitor takes samples, raises alarms and pushes metrics until ctx ends.
func (n *Server) runMonitor(ctx context.Context) error {
	var g daemon.Group
	g.Add("samples", n.runCounts)
	g.Add("history", n.runHistory)
	g.Add("alarms", n.runAlarms)
	if s := n.opts.Settings; s.OTLPEndpoint != "" {
		g.Add("metrics", func(ctx context.Context) error {
			return n.metrics.Push(ctx, s.OTLPEndpoint, n.ownAddress(), s.OTLPInterval)
		})
	}
	return g.Run(ctx)
}

// runAlarms follows the lead of the control shard until ctx ends.
func (n *Server) runAlarms(ctx context.Context) error {
	for ctx.Err() == nil {
		var watching sync.WaitGroup
		term, end := context.WithCancel(ctx)
		leader := n.broker.Leader()
		switch {
		case leader.Here:
			watching.Go(func() { n.alarms.Lead(term, n.sampleCluster) })
		case leader.ID == 0:
			watching.Go(func() { n.alarms.RunLeaderless(term, n.sampleAlone) })
		}
		select {
		case <-ctx.Done():
		case <-leader.Changed:
		}
		end()
		watching.Wait()
	}
	return nil
}
