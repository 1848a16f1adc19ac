package torture

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/cluster/operator"
)

// commandTime is how long an operator waits for a command of the cluster.
const commandTime = time.Minute

// operatorAt is the client behind the commands "metaq cluster".
func (r *run) operatorAt(node string) operator.Client {
	return operator.Client{Address: node, Secret: r.options.Secret, Dial: r.cluster.Dial}
}

// command runs one command of the cluster.
func (a *actor) command(run func(context.Context, operator.Client) (string, error)) error {
	ctx, cancel := context.WithTimeout(a.ctx, commandTime)
	defer cancel()
	statement, err := run(ctx, a.operatorAt(a.run.anyNode()))
	a.log("%s is told %q, %v", a.name, statement, err)
	return err
}

// operation returns the event of an operation, which has the traits of the actor's feature.
func (a *actor) operation(note string) *event {
	e := a.event(operation, nil, note)
	e.traits = a.feature.traits
	return e
}

// record runs an operation. After an error its effect is unknown.
func (a *actor) record(e *event, steps func() error) error {
	a.begin(e)
	err := steps()
	if err != nil {
		a.finish(e, result{outcome: unknown, err: err})
	} else {
		a.finish(e, result{outcome: succeeded})
	}
	return err
}

// complete runs an operation whose step is repeated until it succeeds.
func (a *actor) complete(e *event, step func() error) bool {
	return nil == a.record(e, func() error {
		if !a.until("complete "+a.name+" "+e.note, step) {
			return errPending
		}
		return nil
	})
}
