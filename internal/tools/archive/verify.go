package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// Verdict is what [Archive.Verify] has found in one backup.
type Verdict struct {
	ID       string   `json:"id"`
	Problems []string `json:"problems"`
}

// Verify reads each object of the given backups once; without IDs, it verifies all backups. An error means that the location is unreadable.
func (a *Archive) Verify(ctx context.Context, ids ...string) (verdicts []Verdict, err error) {
	if len(ids) == 0 {
		if ids, err = a.someIDs(ctx); err != nil {
			return nil, err
		}
	}
	seen := map[string]error{}
	for _, id := range ids {
		found, err := a.verify(ctx, id, seen)
		if err != nil {
			return nil, err
		}
		verdicts = append(verdicts, Verdict{id, found})
	}
	return verdicts, nil
}

func (a *Archive) verify(ctx context.Context, id string, seen map[string]error) (problems []string, err error) {
	m, err := a.Read(ctx, id)
	if errors.Is(err, ErrDamaged) {
		return []string{err.Error()}, nil
	}
	if err != nil {
		return nil, err
	}
	parts := map[string]Part{}
	for _, s := range m.Shards {
		for _, p := range s.Log {
			parts[p.SHA256] = p
		}
	}
	for o := range m.objects {
		if _, done := seen[o.SHA256]; !done {
			a.advance(0, o.Bytes)
		}
	}
	for o := range m.objects {
		err, done := seen[o.SHA256]
		if p, isPart := parts[o.SHA256]; !done && isPart {
			_, err = a.getPart(ctx, p, nil)
		} else if !done {
			_, err = a.get(ctx, o)
		}
		seen[o.SHA256] = err
		if errors.Is(err, ErrDamaged) {
			problems = append(problems, err.Error())
		} else if err != nil {
			return nil, fmt.Errorf("read %s: %w", o.name(), err)
		}
	}
	return slices.Compact(problems), nil
}
