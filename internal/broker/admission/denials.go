package admission

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// Cause says why credentials or rules refuse a request.
type Cause uint8

// The causes.
const (
	NoCredentials Cause = iota
	WrongCredentials
	NoRight
	Causes // their number
)

// String returns the cause's label in metrics.
func (c Cause) String() string {
	return [...]string{"no-credentials", "wrong-credentials", "no-right"}[c]
}

// objection is the reason why a request is refused when authentication is required. Creating one allocates nothing.
type objection struct {
	cause Cause
	right missingRight // for NoRight; none: only administrators may
}

// refusal returns the error for the client, with advice. It must not reveal which users exist.
func (o objection) refusal(id *Identity) *refusal.Error {
	switch {
	case o.cause == NoCredentials && id.Binding != "":
		next := "`metaq route update " + id.Binding + " --adopt` lets it act with your rights"
		return &refusal.Error{Reason: refusal.Unauthenticated, Setting: "require-authentication", Next: next, Text: "its creator had no credentials, which this server requires: " + next}
	case o.cause == NoCredentials:
		const next = "give the client a user's name as its access key, and a secret from `metaq access key create`; for the metaq command, use `metaq login`"
		return &refusal.Error{Reason: refusal.Unauthenticated, Setting: "require-authentication", Next: next, Text: "this server requires credentials, and the request has none: " + next}
	case o.cause == WrongCredentials && id.Key == CertificateKey:
		return &refusal.Error{Reason: refusal.Unauthenticated, Text: WrongCertificate}
	case o.cause == WrongCredentials:
		return &refusal.Error{Reason: refusal.Unauthenticated, Text: cmp.Or(id.Failure, WrongKey)}
	case o.right.none():
		return &refusal.Error{Reason: refusal.NoPermission, Text: "the key of " + id.User + " cannot do this: sign in with `metaq login`, or use the key of an administrator"}
	}
	why, name := "no rule and no approved application allows it", cmp.Or(string(o.right.name[:min(len(o.right.name), 255)]), "*")
	if o.right.denied {
		why = "a rule denies it"
	}
	next := "apply for it, or have an administrator run " + allowCommand(id.User, o.right)
	if o.right.denied && len(o.right.name) == 0 {
		next = "name one " + strings.ToLower(resourceTypes[o.right.kind]) + " in the request, or see `metaq access rule list " + id.User + "`"
	}
	return &refusal.Error{Reason: refusal.NoPermission, Next: next, Text: fmt.Sprintf("User:%s has no permission to %v on %q from %s: %s; %s",
		id.User, o.right.verbs, resourceTypes[o.right.kind]+":"+name, id.source(), why, next)}
}

// WrongKey is the text that refuses a key, without revealing what is wrong with it.
const WrongKey = "the access key or the secret is wrong, or no longer valid: use a user's name and a secret of that user; `metaq access key create` makes one"

// PlainSecret is the text that refuses a secret which has come without TLS.
const PlainSecret = "this server takes passwords, tokens and secrets only over TLS (allow-plain-secrets is false)"

// WrongCertificate is the text that refuses a valid client certificate, without revealing what is wrong with its user.
const WrongCertificate = "the common name of the client certificate is not an enabled user with a key or a rule: add that user, or get a certificate for another one"

// Denial is a client that was refused, or would have been, with the reason.
type Denial struct {
	Address  netip.Addr `json:"address"`
	User     string     `json:"user,omitempty" doc:"Whom the client is, or claims to be if that user exists."`
	Protocol string     `json:"protocol"`
	Binding  string     `json:"binding,omitempty"`
	Reason   string     `json:"reason"`
	Enforced bool       `json:"enforced" doc:"False: the requests were served, because require-authentication is observe."`
	Count    int64      `json:"count"`
	First    time.Time  `json:"first"`
	Last     time.Time  `json:"last"`
}

const (
	maxDenials = 1000
	denialTime = 24 * time.Hour // after its last request
)

// Denials records the most recent denials of a shard. The zero value is ready to use, and a nil pointer records nothing.
type Denials struct {
	// Refused and Observed count requests by cause.
	Refused, Observed [Causes]atomic.Int64

	mu   sync.Mutex
	rows map[denialKey]*Denial
}

type denialKey struct {
	from           netip.Addr
	user, protocol string
	binding        string
	name           uint64 // a hash
	cause          Cause
	verbs          verbs
	kind           Kind
	enforced       bool
}

var nameSeed = maphash.MakeSeed()

// AddWrongKey records a request that was refused before admission. claimed is the user whom its key names, if that user exists.
func (d *Denials) AddWrongKey(id *Identity, claimed string) {
	d.add(&Identity{Protocol: id.Protocol, Addr: id.Addr, Claimed: claimed}, objection{cause: WrongCredentials}, true)
}

func (d *Denials) add(id *Identity, o objection, enforced bool) {
	if d == nil {
		return
	}
	if enforced {
		d.Refused[o.cause].Add(1)
	} else {
		d.Observed[o.cause].Add(1)
	}
	key := denialKey{cmp.Or(id.From, id.Addr.Addr()).Unmap(), cmp.Or(id.User, id.Claimed), id.Protocol, id.Binding, maphash.Bytes(nameSeed, o.right.name), o.cause, o.right.verbs, o.right.kind, enforced}
	now := time.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	row := d.rows[key]
	if row == nil {
		d.evictIfFull()
		row = &Denial{Address: key.from, User: key.user, Protocol: key.protocol, Binding: key.binding, Reason: o.refusal(id).Text, Enforced: enforced, First: now}
		d.rows[key] = row
	}
	row.Count++
	row.Last = now
}

// evictIfFull drops the oldest of a few rows if the table is full. REQUIRES: mu.
func (d *Denials) evictIfFull() {
	if d.rows == nil {
		d.rows = map[denialKey]*Denial{}
	}
	if len(d.rows) < maxDenials {
		return
	}
	var oldest denialKey
	sampled := 0
	for key, row := range d.rows {
		if sampled == 0 || row.Last.Before(d.rows[oldest].Last) {
			oldest = key
		}
		if sampled++; sampled == 16 {
			break
		}
	}
	delete(d.rows, oldest)
}

// List returns the denials of the last day, the latest first.
func (d *Denials) List() (rows []Denial) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, row := range d.rows {
		if time.Since(row.Last) < denialTime {
			rows = append(rows, *row)
		}
	}
	slices.SortFunc(rows, func(a, b Denial) int { return b.Last.Compare(a.Last) })
	return rows
}
