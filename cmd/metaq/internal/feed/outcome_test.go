package feed

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheErrorAccountsForEveryPendingLine(t *testing.T) {
	line := func(number int) []item { return []item{{number: number, last: true}} }
	o := outcome{unit: "line"}
	o.add(line(1), nil, false)
	o.add([]item{{number: 3}}, nil, false)
	require.NoError(t, o.err())
	o.add(line(3), errors.New("busy"), false)
	for _, number := range []int{4, 5, 7} {
		o.add(line(number), nil, false)
	}
	o.add(line(8), errors.New("closed"), true)
	o.stop(9, errors.New("an earlier send has failed"))
	require.EqualError(t, o.err(), `line 3 was not sent: busy
sent before line 3: 1 line
sent of that line: 1 message
stored although later, because they were on their way: lines 4-5, 7
may or may not be stored: line 8
nothing else was sent`)
	require.Equal(t, 5, o.messages)
}
