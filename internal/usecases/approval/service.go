package approval

import (
	"cmp"
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/access"
)

// Options are the dependencies of a [Service]. Broker and Access are required.
type Options struct {
	Broker *broker.Broker // the broker of the control shard
	Access *access.Service
	// Producers lists the producer groups that are connected to any shard.
	Producers func(context.Context) ([]string, error)
	// ProducerUsers lists the users who have recently been connected with a producer group.
	ProducerUsers func(group string) []string
	// Sample returns the latest sample of the cluster.
	Sample func() *sample.Sample
	// Settle waits briefly for all shards to catch up with the control shard.
	Settle func(context.Context)
	URL    func() string // for an environment that names none, without a slash at the end
	Log    *slog.Logger
}

// Service manages the environment and the applications. Its methods check the caller's role, and make changes only on the leader.
type Service struct {
	opts    Options
	b       *broker.Broker
	records *records.Store

	changing sync.Mutex // held from reading the records until the resulting change is stored

	refusals      map[string]int // by user; guarded by changing
	refusalsSince time.Time
}

// New creates a service.
func New(o Options) *Service {
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	if o.Settle == nil {
		o.Settle = func(context.Context) {}
	}
	if o.ProducerUsers == nil {
		o.ProducerUsers = func(string) []string { return nil }
	}
	if o.Sample == nil {
		o.Sample = func() *sample.Sample { return &sample.Sample{} }
	}
	if o.URL == nil {
		o.URL = func() string { return "" }
	}
	return &Service{opts: o, b: o.Broker, records: o.Broker.Records}
}

// exclusively runs f while nothing else changes.
func (s *Service) exclusively(f func() error) error {
	s.changing.Lock()
	defer s.changing.Unlock()
	return f()
}

func invalid(format string, args ...any) error {
	return refusal.New(refusal.InvalidParameter, format, args...)
}

// Bounds of texts, in bytes.
const (
	maxName = 64
	maxText = 1000
)

// checkText makes a text one line, and refuses it if it is too short or too long, or could steer a terminal.
func checkText(field string, text *string, least, most int) error {
	switch *text = strings.Join(strings.Fields(*text), " "); {
	case len(*text) < least:
		return invalid("%s is missing", field)
	case len(*text) > most:
		return invalid("%s has %d bytes, the limit is %d", field, len(*text), most)
	case !utf8.ValidString(*text) || strings.ContainsFunc(*text, unicode.IsControl):
		return invalid("%s has control characters, or is not UTF-8", field)
	}
	return nil
}

func checkNumber[N int | int64](field string, n, least, most N) error {
	if n < least || n > most {
		return invalid("%s is %d; %d to %d are possible", field, n, least, most)
	}
	return nil
}
