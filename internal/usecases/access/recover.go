package access

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// proofPath returns the path of the empty file whose name is derived from the secret proof. The server need not be able to read the file,
// and the name does not reveal the secret.
func proofPath(folder, proof string) string {
	return filepath.Join(folder, "node+recover-"+digest(proof))
}

// Prove creates a proof that this process can write to a data folder, and so has full control of the server anyway. The proof is valid for
// one [Service.Recover].
func Prove(folder string) (proof string, withdraw func(), err error) {
	proof = rand.Text()
	path := proofPath(folder, proof)
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		return "", nil, fmt.Errorf("write to the data folder: %w", err)
	}
	return proof, func() { _ = os.Remove(path) }, nil // as a rule the server has removed it
}

// Recover restores administrative access: it makes a user an administrator, returns a new password, and revokes the user's sessions, tokens
// and keys. A missing user is created.
func (s *Service) Recover(ctx context.Context, c *broker.Caller, name, proof string) (password string, err error) {
	u := User{Name: canonical(name), Role: admission.Administrator, Created: s.records.Now()}
	if err := u.check(); err != nil {
		return "", err
	}
	if s.opts.Folder == "" || os.Remove(proofPath(s.opts.Folder, proof)) != nil {
		return "", refusal.New(refusal.NoPermission, "that is not the data folder of this server; in a cluster, it has to be that of the node "+
			"which leads the control shard (metaq cluster status)")
	}
	password, hash, err := s.hasher.choose(ctx, "")
	if err != nil {
		return "", err
	}
	return password, s.upsert(ctx, c, u.Name, func(a *account) (*audit.Change, error) {
		change := &audit.Change{Action: "recover"}
		if a.Name != "" {
			change.Before, u.Email, u.Created, u.Limit = a.summary(), a.Email, a.Created, a.Limit
		}
		*a, change.After = account{User: u, Password: hash, rules: a.rules}, u.audited()
		s.guesses.forget(u.Name)
		return change, nil
	})
}
