//go:build rabbitmq

package rabbitmq

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/stretchr/testify/require"
)

var flowNames = []string{"amqplib", "celery", "spring-retried", "spring-dead", "jms-queue", "jms-topic", "relay-queue", "relay-topic", "relay-ticks"}

// A flow is what the applications have reported of one series of numbered messages.
type flow struct {
	confirmed []int
	received  map[int]int // how often
	failures  int
	finished  bool
}

type flows map[string]*flow

// flows reads the applications' logs. It fails if one of them has got something wrong.
func (r *rig) flows() flows {
	all := flows{}
	for _, name := range flowNames {
		all[name] = &flow{received: map[int]int{}}
	}
	for _, p := range r.applications {
		for line := range strings.Lines(p.Log()) {
			fields := strings.SplitN(strings.TrimSuffix(line, "\n"), " ", 4)
			if len(fields) < 4 || fields[0] != "@" || !strings.HasSuffix(line, "\n") {
				continue
			}
			require.NoError(r.t, all[fields[1]].note(fields[2], fields[3]), line)
		}
	}
	return all
}

func (f *flow) note(event, detail string) error {
	number, err := strconv.Atoi(detail)
	switch event {
	case "confirmed":
		f.confirmed = append(f.confirmed, number)
		return err
	case "received":
		f.received[number]++
		return err
	case "failed":
		f.failures++
	case "finished":
		f.finished = true
	default:
		return errors.New("an application has got something wrong")
	}
	return nil
}

func (f *flow) arrived(number int) bool { return f.received[number] > 0 }

// movedSince returns an error unless each flow has received a message that has been confirmed since then.
func (all flows) movedSince(earlier flows) (err error) {
	for name, f := range all {
		if !slices.ContainsFunc(f.confirmed[len(earlier[name].confirmed):], f.arrived) {
			err = errors.Join(err, fmt.Errorf("%s stands still: %v", name, f))
		}
	}
	return err
}

// complete returns an error unless each flow has stopped sending, and has received all that is confirmed.
func (all flows) complete() (err error) {
	for name, f := range all {
		if missing := slices.DeleteFunc(slices.Clone(f.confirmed), f.arrived); len(missing) > 0 {
			err = errors.Join(err, fmt.Errorf("%s lacks %d confirmed messages, first %v", name, len(missing), missing[:min(20, len(missing))]))
		}
		if !f.finished {
			err = errors.Join(err, fmt.Errorf("%s still sends", name))
		}
	}
	return err
}

func (f *flow) String() string {
	repeated := 0
	for _, times := range f.received {
		repeated += times - 1
	}
	return fmt.Sprintf("%d confirmed, %d received, %d repeated, %d errors", len(f.confirmed), len(f.received), repeated, f.failures)
}
