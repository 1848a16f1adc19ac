package checklist

import (
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/internal/usecases/approval"
	"github.com/metaqio/metaq/internal/usecases/backup"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/topology"
)

// Service reads the facts for the checks. It is safe for concurrent use.
type Service struct {
	Manage   *manage.Service
	Topology *topology.Service
	Access   *access.Service
	Approval *approval.Service
	Alarms   *alarm.Service
	Backups  *backup.Service
	// Nodes asks all nodes.
	Nodes func(context.Context) []Node
}

// Node is what one node reports of itself.
type Node struct {
	Name            string
	Settings        map[string]Setting // those that [Needs] names
	Now             time.Time
	Users           []string // of its connections by Kafka's protocol, AMQP and STOMP
	InitialKeyWorks bool     // the secret in initial-user still signs in
	Uncertified     string   // the host in its routes, if its certificate does not name that
	AuditFailure    string   // why its audit events are not copied

	// The node that asks sets these.
	Skew  time.Duration // by which the clock differs at least
	Error string        // why the node has not answered
}

// Setting is the value of a setting on one node.
type Setting struct {
	Value      string
	Reloadable bool
}

// facts is all that the checks look at.
type facts struct {
	cluster        health.Status
	shards         []topology.ShardInfo
	nodes          []Node
	controlled     bool
	administrators []string // whose keys connected clients use
	receivers      []alarm.Receiver
	backups        backup.Status
}

// Check runs all checks.
func (s *Service) Check(ctx context.Context, c *broker.Caller) (_ []Finding, err error) {
	f := facts{controlled: s.Approval.Environment().Mode == approval.Controlled}
	if f.cluster, err = s.Topology.Cluster(ctx, c); err != nil {
		return nil, err
	}
	if f.receivers, err = s.Alarms.Receivers(c); err != nil {
		return nil, err
	}
	if f.backups, err = s.Backups.Status(c); err != nil {
		return nil, err
	}
	shards, err := s.Topology.Shards(ctx, c)
	if err != nil {
		return nil, err
	}
	users, err := s.usersOfClients(ctx, c)
	if err != nil {
		return nil, err
	}
	f.shards, f.nodes = shards.Items, s.Nodes(ctx)
	for _, n := range f.nodes {
		users = append(users, n.Users...)
	}
	f.administrators = slices.DeleteFunc(manage.Distinct(users), func(name string) bool {
		user, _ := s.Access.Lookup(name)
		return !user.IsAdministrator()
	})
	return f.findings(), nil
}

func (s *Service) usersOfClients(ctx context.Context, c *broker.Caller) (names []string, _ error) {
	for q := (manage.ClientQuery{Paging: manage.Paging{Limit: manage.MaxLimit}}); ; {
		page, err := s.Manage.Clients(ctx, c, q)
		if err != nil {
			return nil, err
		}
		for _, client := range page.Items {
			names = append(names, client.User)
		}
		if page.Next == "" {
			return names, nil
		}
		q.Cursor = page.Next
	}
}
