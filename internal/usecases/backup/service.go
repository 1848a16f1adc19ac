package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/broker/transfer/backups"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/leader"
)

// Options supply the state that a node keeps outside its logs.
type Options struct {
	Format func() int                          // returns the format version of the data folder
	Names  func() map[string]map[string]string // the name server's key-value configuration, unless the log has it
	// Identity returns the cluster's ID, and the epoch of each shard besides the control shard. A single server has neither.
	Identity func() (cluster string, epochs map[string]int)
}

// Service has the use cases of backups. All except [Service.Log] and [Service.Base] run on the control shard's leader.
type Service struct {
	router *leader.Router
	opts   Options
}

// New creates the service, before the router serves.
func New(r *leader.Router, o Options) *Service {
	s := &Service{r, o}
	leader.Handle(r, committedEndOp, s.committedEnd)
	leader.Handle(r, cutOp, s.cut)
	leader.Handle(r, logOp, readLog)
	leader.Handle(r, baseOp, writeBase)
	return s
}

func (s *Service) admit(c *broker.Caller) error {
	return s.router.Catalog().Admit(c, admission.BackUp, admission.Cluster.Any())
}

// Status is the newest backup with its age.
type Status struct {
	backups.Status
	AgeSeconds *int64          `json:"age_seconds,omitempty" doc:"Of the newest backup."`
	Restored   *health.Restore `json:"restored,omitempty" doc:"The restore that the cluster comes from."`
}

// Status returns the newest backup and its age.
func (s *Service) Status(c *broker.Caller) (Status, error) {
	control := s.router.Catalog()
	if err := control.Admit(c, admission.View, admission.Cluster.Any()); err != nil {
		return Status{}, err
	}
	status, age, _ := backups.Read(control.Records)
	shown := Status{Status: status, Restored: backups.Restored(control.Records)}
	if status.Newest != nil {
		shown.AgeSeconds = new(int64(age / time.Second))
	}
	return shown, nil
}

// Release declares that a restored cluster replaces the original, and returns the previous restore state. It is idempotent.
func (s *Service) Release(ctx context.Context, c *broker.Caller) (health.Restore, error) {
	if err := s.admit(c); err != nil {
		return health.Restore{}, err
	}
	control := s.router.Catalog()
	row, ok := backups.Restores.Get(control.Records, backups.Key)
	if !ok {
		return row.Value, refusal.New(refusal.Conflict, "this cluster was not restored from a backup, so nothing is held")
	}
	if !row.Value.AwaitsRelease() {
		return row.Value, nil
	}
	released := row.Value
	released.Released = control.Records.Now()
	change := audit.Change{Action: "release", Kind: "cluster", Name: control.Config().Cluster, Before: row.Value, After: released}
	return row.Value, control.Audit.Record(ctx, c, change, backups.Restores.Put(backups.Key, released))
}

// series returns the ID that all backups of the cluster share, and generates it for the first backup.
func (s *Service) series(ctx context.Context) (string, error) {
	for store := s.router.Catalog().Records; ; {
		if row, ok := backups.Table.Get(store, backups.Key); ok {
			return row.Value.Series, nil
		}
		first := backups.Status{Series: rand.Text(), Begun: store.Now()}
		if err := store.Write(ctx, backups.Table.Put(backups.Key, first).If(0)); err != nil && !errors.Is(err, records.ErrConflict) {
			return "", err
		}
	}
}

// Finish records that a backup is complete. A backup older than the newest changes nothing.
func (s *Service) Finish(ctx context.Context, c *broker.Caller, b backups.Backup) error {
	if err := s.admit(c); err != nil {
		return err
	}
	const clockDifference = time.Hour // a wrong time far ahead would silence the alarm
	for control := s.router.Catalog(); ; {
		row, ok := backups.Table.Get(control.Records, backups.Key)
		switch {
		case !ok:
			return refusal.New(refusal.IllegalOperation, "no backup has begun: use `metaq backup create`")
		case b.Time.After(control.Records.Now().Add(clockDifference)):
			return refusal.New(refusal.InvalidParameter, "the backup's time %s is in the future: synchronize the clocks of the nodes", b.Time.Format(time.RFC3339))
		case row.Value.Newest != nil && !b.Time.After(row.Value.Newest.Time):
			return nil
		}
		row.Value.Newest = &b
		change := audit.Change{Action: "back up", Kind: "cluster", Name: control.Config().Cluster, After: b}
		if err := control.Audit.Record(ctx, c, change, backups.Table.Put(backups.Key, row.Value).If(row.Version)); !errors.Is(err, records.ErrConflict) {
			return err
		}
	}
}
