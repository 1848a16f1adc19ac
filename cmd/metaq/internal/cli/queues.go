package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
)

// Queues contains the flags that limit a command to some queues of a topic.
type Queues struct {
	Broker string // empty: all
	ID     int32  // negative: all
}

// QueueFlags adds --broker and --queue to a command.
func QueueFlags(cmd *cobra.Command) *Queues {
	f := &Queues{}
	cmd.Flags().StringVar(&f.Broker, "broker", "", "only the queues on the broker of that `NAME`")
	cmd.Flags().Int32VarP(&f.ID, "queue", "q", -1, "only the queue of that `NUMBER`, on each broker; -1: all")
	return f
}

// CheckBroker fails if no broker has the name. The empty name stands for all.
func CheckBroker(ctx context.Context, c *admin.Client, name string) error {
	if name == "" {
		return nil
	}
	brokers, err := c.Brokers(ctx)
	if err == nil && !slices.ContainsFunc(brokers, func(b admin.Broker) bool { return b.Name == name }) {
		err = fmt.Errorf("broker %s %w: see `metaq cluster show`", name, admin.ErrNotThere)
	}
	return err
}

// Has reports whether the flags select a queue.
func (f *Queues) Has(q admin.Queue) bool {
	return (f.Broker == "" || q.Broker == f.Broker) && (f.ID < 0 || q.ID == f.ID)
}

// Select returns the queues that the flags select, and fails if there are none. use is "read" or "written".
func (f *Queues) Select(topic string, queues []admin.Queue, use string) ([]admin.Queue, error) {
	if queues = slices.DeleteFunc(queues, func(q admin.Queue) bool { return !f.Has(q) }); len(queues) == 0 {
		return nil, fmt.Errorf("topic %s has no such queue that may be %s: see `metaq topic show %[1]s`", topic, use)
	}
	return queues, nil
}

// InQueues returns the rows of a result that are about selected queues. It fails if the flags leave none.
func InQueues[Row any](f *Queues, rows []Row, queue func(Row) admin.Queue) ([]Row, error) {
	all := len(rows)
	if rows = slices.DeleteFunc(rows, func(r Row) bool { return !f.Has(queue(r)) }); len(rows) == 0 && all > 0 {
		return nil, fmt.Errorf("--broker and --queue select none of %s: leave them out to see all", Counted(all, "queue"))
	}
	return rows, nil
}
