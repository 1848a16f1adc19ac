package definitions

import (
	"context"
	"errors"
)

// Plan is how a server differs from some definitions, and the steps that remove the differences. The zero value is empty.
type Plan struct {
	Changes []Change

	named map[[2]string]bool // the kinds and names of the entries so far
	steps []step
}

type step struct {
	what string
	do   func(context.Context) error
}

// Accept lists an entry as refused if it has an error or was there before, and otherwise returns true.
func (p *Plan) Accept(kind, name string, err error) bool {
	key := [2]string{kind, name}
	if err == nil && p.named[key] {
		err = errors.New("it is defined twice")
	}
	if p.named == nil {
		p.named = map[[2]string]bool{}
	}
	p.named[key] = true
	if err != nil {
		p.Changes = append(p.Changes, Change{Action: Refuse, Kind: kind, Name: name, Details: []string{err.Error()}})
	}
	return err == nil
}

// Change lists an entry that is new or has differences, with the steps that store it.
func (p *Plan) Change(kind, name string, exists bool, differences []string, steps ...func(context.Context) error) {
	switch {
	case !exists:
		p.Add(Change{Action: Create, Kind: kind, Name: name}, steps...)
	case len(differences) > 0:
		p.Add(Change{Action: Update, Kind: kind, Name: name, Details: differences}, steps...)
	}
}

// Add lists a change, with the steps that store it.
func (p *Plan) Add(c Change, steps ...func(context.Context) error) {
	p.Changes = append(p.Changes, c)
	for _, do := range steps {
		p.Then(c.Kind+" "+c.Name, do)
	}
}

// Then adds a step. what is put before its error.
func (p *Plan) Then(what string, do func(context.Context) error) {
	p.steps = append(p.steps, step{what, do})
}

// Count counts the changes with an action.
func (p *Plan) Count(action string) (n int) {
	for _, c := range p.Changes {
		if c.Action == action {
			n++
		}
	}
	return n
}

// CarryOut runs the steps in order, up to the first that fails.
func (p *Plan) CarryOut(ctx context.Context) error {
	for _, s := range p.steps {
		if err := s.do(ctx); err != nil {
			return &StepError{s.what, err}
		}
	}
	return nil
}

// StepError is the error of [Plan.CarryOut].
type StepError struct {
	What string
	Err  error
}

func (e *StepError) Error() string { return e.What + ": " + e.Err.Error() }

func (e *StepError) Unwrap() error { return e.Err }
