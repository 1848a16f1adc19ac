package clock

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/message"
)

// aging is a log that grows by a byte with each message, and the clocks by which its messages get old.
type aging struct {
	*twoClocks
	clock *Clock
	tail  message.Position
	ages  *Ages
	stamp map[message.Position]int64
}

// newAging begins a run in which the log is not empty.
func newAging(wall int64, from message.Position) *aging {
	a := &aging{twoClocks: &twoClocks{wall: wall}, clock: New(nil, nil), tail: from, stamp: map[message.Position]int64{}}
	a.clock.read = a.read
	a.clock.time.set(a.read())
	a.clock.settled.offset.Store(&clockOffset{ahead: unsettled, other: wall, doubt: true})
	a.ages = NewAges(a.clock, from, func() message.Position { return a.tail })
	return a
}

// run sends a message each minute for a time, and looks at the ages as often as retention does.
func (a *aging) run(d time.Duration) {
	for ; d > 0; d -= time.Minute {
		a.send()
		for range 60 {
			a.pass(time.Second)
			a.ages.Look()
		}
	}
}

func (a *aging) send() message.Position {
	at := a.tail
	a.stamp[at] = a.clock.Now()
	a.tail++
	return at
}

func (a *aging) age(at message.Position) time.Duration {
	m := a.ages.Look()
	return time.Duration(m.Of(at, a.stamp[at])) * time.Millisecond
}

const someday = 1_800_000_000_000 // in 2027

// Whatever the clock does while the broker runs, messages are as old as they are.
func TestMessagesOfThisRunAreAsOldAsTheyAre(t *testing.T) {
	for name, steps := range map[string][]int64{
		"ahead for a second":           {100 * hour, -100 * hour},
		"set back for a while":         {-100 * hour, 100 * hour},
		"ahead, and further":           {100 * hour, 100 * hour, 500_000 * hour},
		"it was 1970 and is put right": {-someday, someday},
		"back, and back again":         {-hour, -hour, -hour, 3 * hour},
	} {
		t.Run(name, func(t *testing.T) {
			a := newAging(someday, 0)
			a.run(10 * time.Minute)
			first := a.send()
			passed := time.Duration(0)
			last := map[message.Position]time.Duration{first: 0}
			for _, step := range steps {
				a.wall += step
				last[a.send()] = passed
				a.run(10 * time.Minute)
				passed += 10 * time.Minute
				last[a.send()] = passed
			}
			a.run(2 * time.Hour)
			passed += 2 * time.Hour
			for at, when := range last {
				require.InDelta(t, (passed - when).Minutes(), a.age(at).Minutes(), 0.1, "message %d", at)
			}
		})
	}
}

func TestMessagesOfAnEarlierRunAreOldByASteadyClock(t *testing.T) {
	a := newAging(someday, 100)
	a.stamp[1], a.stamp[2], a.stamp[3] = someday-100*hour, 5000, someday+500_000*hour
	require.Zero(t, a.age(1), "nothing is known about the clock")
	a.run(59 * time.Minute)
	require.Equal(t, 59*time.Minute, a.age(1))
	a.run(time.Minute)
	require.Equal(t, 101*time.Hour, a.age(1))
	require.Equal(t, time.Hour, a.age(2), "it was stamped in 1970, and is older than this run")
	require.Equal(t, time.Hour, a.age(3), "or in the future")
	a.wall += 100 * hour
	a.run(30 * time.Minute)
	require.Equal(t, 101*time.Hour+30*time.Minute, a.age(1))
}

func TestAClockThatIsSetOnPurposeMakesMessagesOld(t *testing.T) {
	a := newAging(someday, 100)
	a.stamp[1] = someday - hour
	at := a.send()
	a.wall += 73 * hour
	a.ages.Look() // retention may look before anybody says so
	a.clock.Set()
	require.Equal(t, 73*time.Hour, a.age(at))
	require.Equal(t, 74*time.Hour, a.age(1))
}

// A segment without a time that can be right is as old as the next one, and does not keep what is behind it for ever.
func TestASegmentWithoutATimeIsAsOldAsTheNextOne(t *testing.T) {
	a := newAging(someday, 60)
	a.clock.Set()
	a.pass(time.Hour)
	var list []commitlog.SegmentInfo
	for i, at := range []int64{someday - 90*hour, 0, someday - 80*hour, 5000, someday + 1000*hour, someday - 70*hour, 0} {
		list = append(list, commitlog.SegmentInfo{Start: message.Position(10 * i), Size: 10, LastTime: at})
	}
	m := a.ages.Look()
	want := []int64{91, 81, 81, 71, 71, 71, 0}
	for i, age := range m.OfSegments(list) {
		require.Equal(t, want[i], age/hour, "segment %d", i)
	}
}
