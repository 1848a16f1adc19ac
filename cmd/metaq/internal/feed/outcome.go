package feed

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

// outcome collects the results of the requests, in their order.
type outcome struct {
	unit     string
	messages int // stored

	cause   error // of the first failure
	first   int   // the number at which that happened
	inDoubt bool  // the first failed request may be stored
	before  int   // lines or messages that were stored in full before
	partial int   // copies of line first that were stored before

	stored, unknown numbers // of the requests that were pending at the failure
}

func (o *outcome) add(items []item, err error, inDoubt bool) {
	if err != nil && o.cause == nil {
		o.cause, o.first, o.inDoubt = err, items[0].number, inDoubt
	}
	for _, it := range items {
		switch {
		case inDoubt:
			o.unknown.add(it.number)
		case err != nil:
		case o.cause != nil:
			o.messages++
			o.stored.add(it.number)
		case it.last:
			o.messages, o.before, o.partial = o.messages+1, o.before+1, 0
		default:
			o.messages, o.partial = o.messages+1, o.partial+1
		}
	}
}

// stop records why nothing was started from a number on, unless an earlier request has failed.
func (o *outcome) stop(number int, cause error) {
	if o.cause == nil {
		o.cause, o.first = cause, number
	}
}

// err returns an error that tells the user how to resume without a gap or a duplicate.
func (o *outcome) err() error {
	if o.cause == nil {
		return nil
	}
	verdict := "was not sent"
	if o.inDoubt {
		verdict = "is not confirmed"
	}
	facts := []string{fmt.Sprintf("sent before %s %d: %s", o.unit, o.first, cli.Counted(o.before, o.unit))}
	if o.partial > 0 {
		facts = append(facts, "sent of that line: "+cli.Counted(o.partial, "message"))
	}
	if o.stored != nil {
		facts = append(facts, fmt.Sprintf("stored although later, because they were on their way: %s", o.stored.text(o.unit)))
	}
	if o.unknown != nil {
		facts = append(facts, "may or may not be stored: "+o.unknown.text(o.unit))
	}
	if o.unit == "row" {
		facts = append(facts, fmt.Sprintf("to go on with row %d, add --skip %d", o.first, o.first-1))
	}
	return fmt.Errorf("%s %d %s: %w\n%s\nnothing else was sent", o.unit, o.first, verdict, o.cause, strings.Join(facts, "\n"))
}

// numbers are ascending ranges, each with its first and last number.
type numbers [][2]int

func (n *numbers) add(number int) {
	if last := len(*n) - 1; last >= 0 && number <= (*n)[last][1]+1 {
		(*n)[last][1] = number
	} else {
		*n = append(*n, [2]int{number, number})
	}
}

func (n numbers) text(unit string) string {
	var texts []string
	for _, r := range n {
		text := strconv.Itoa(r[0])
		if r[1] > r[0] {
			text += "-" + strconv.Itoa(r[1])
		}
		texts = append(texts, text)
	}
	if n[0][0] != n[len(n)-1][1] {
		unit += "s"
	}
	return unit + " " + strings.Join(texts, ", ")
}
