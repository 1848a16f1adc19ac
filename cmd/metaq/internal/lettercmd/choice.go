package lettercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/deadletters"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

var errNoStates = errors.New("this needs a MetaQ server that keeps the states of dead letters")

// choice is the flags and arguments that choose dead letters.
type choice struct {
	group string
	ids   []string
	deadletters.DeadLetterFilter
}

func choiceFlags(cmd *cobra.Command) *choice {
	c, flags := &choice{}, cmd.Flags()
	flags.StringVarP(&c.group, "group", "g", "", "consumer `GROUP`")
	flags.StringVar(&c.From, "from", "", "those from a `PLACE` on: earliest, an offset, a date, or how long ago")
	flags.StringVar(&c.Until, "until", "", "those before a `PLACE`")
	flags.StringVarP(&c.Topic, "topic", "t", "", "only those that came from a `TOPIC`")
	flags.StringVar(&c.Reason, "reason", "", "only with a `REASON`: MAX_ATTEMPTS, GIVEN_UP, NO_ROOM or REFUSED")
	flags.StringVar(&c.ErrorKind, "error-kind", "", "only with a `KIND` of error, such as the class of an exception")
	flags.StringVarP(&c.Key, "key", "k", "", "only with that key")
	flags.StringVar(&c.Tag, "tag", "", "only with a tag; several are joined by ||")
	return c
}

func (c *choice) stateFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&c.State, "state", string(letters.New), "only in a `STATE`: new, resent, dismissed, or all")
}

// parse checks the flags, and turns ages into times.
func (c *choice) parse(ids []string) (err error) {
	c.ids, c.State = ids, cmp.Or(c.State, string(letters.New))
	if !slices.Contains([]letters.State{letters.New, letters.Resent, letters.Dismissed, browse.AllStates}, letters.State(c.State)) {
		return cli.Usagef("--state is %q: it is new, resent, dismissed or all", c.State)
	}
	if slices.Contains(ids, "") {
		return cli.Usagef("an id is empty")
	}
	for _, position := range []*string{&c.From, &c.Until} {
		if *position != "" && err == nil {
			*position, err = cli.PositionText(*position, time.Now())
		}
	}
	return err
}

// parseForChange is parse for a command that must not take all letters by default.
func (c *choice) parseForChange(ids []string) error {
	const which = "either ids or --from; --from earliest takes all"
	switch {
	case c.group == "":
		return cli.Usagef("--group is needed, and " + which)
	case (c.From == "") == (len(ids) == 0):
		return cli.Usagef("give " + which)
	}
	return c.parse(ids)
}

func (c *choice) path(verb ...any) string {
	return cli.Path(append([]any{"dead-letters", c.group}, verb...)...)
}

// list gets up to limit letters (0: all) that pass a filter, with the start of their bodies.
func (c *choice) list(
	ctx context.Context, api *cli.UseCases, f deadletters.DeadLetterFilter, bodyLimit, limit int,
) ([]deadletters.DeadLetter, error) {
	query := url.Values{"limit": {fmt.Sprint(min(cmp.Or(limit, manage.MaxLimit), manage.MaxLimit))}, "body_limit": {fmt.Sprint(bodyLimit)}}
	for name, value := range map[string]string{
		"state": f.State, "as_of": f.AsOf, "id": f.ID, "from": f.From, "until": f.Until, "topic": f.Topic, "reason": f.Reason, "key": f.Key, "tag": f.Tag,
		"error_kind": f.ErrorKind,
	} {
		if value != "" {
			query.Set(name, value)
		}
	}
	return apiclient.All[deadletters.DeadLetter](ctx, api, c.path()+"?"+query.Encode(), limit)
}

// find gets the chosen letters. A message that has died several times has one ID: with onlyNewest, only its last letter is taken.
func (c *choice) find(ctx context.Context, api *cli.UseCases, onlyNewest bool) (found []deadletters.DeadLetter, _ error) {
	if len(c.ids) == 0 {
		found, err := c.list(ctx, api, c.DeadLetterFilter, 1, 0)
		if err == nil && len(found) == 0 {
			err = cli.APIDirectory(api).Require(ctx, cli.KindTopic)
		}
		return found, err
	}
	for _, id := range c.ids {
		f := c.DeadLetterFilter
		f.ID, f.State, f.AsOf = id, browse.AllStates, ""
		all, err := c.list(ctx, api, f, 1, 0)
		if err != nil {
			return nil, err
		}
		if len(all) == 0 {
			return nil, fmt.Errorf("group %s has no dead letter with the id %s that passes the filters", c.group, id)
		}
		last := all[len(all)-1]
		if onlyNewest {
			all = all[len(all)-1:]
		}
		all = slices.DeleteFunc(all, func(d deadletters.DeadLetter) bool { return c.State != browse.AllStates && c.State != string(d.State) })
		if len(all) == 0 {
			return nil, fmt.Errorf("dead letter %s of group %s is %s, not %s; `metaq dead-letter resend --state %[3]s` sends it again", id, c.group, last.State, c.State)
		}
		for _, d := range all {
			if !slices.ContainsFunc(found, func(o deadletters.DeadLetter) bool { return o.Ref == d.Ref }) {
				found = append(found, d)
			}
		}
	}
	return found, nil
}

// selections returns the requests that cover the letters which find has returned.
func (c *choice) selections(found []deadletters.DeadLetter) (list []deadletters.DeadLetterSelection) {
	if len(c.ids) == 0 && len(found) > 0 {
		return []deadletters.DeadLetterSelection{{DeadLetterFilter: c.DeadLetterFilter}}
	}
	for some := range slices.Chunk(found, manage.MaxLimit) {
		sel := deadletters.DeadLetterSelection{DeadLetterFilter: deadletters.DeadLetterFilter{State: c.State}}
		for _, d := range some {
			sel.Letters = append(sel.Letters, d.Ref)
		}
		list = append(list, sel)
	}
	return list
}

// pin limits the choice to the letters that exist now, so that a confirmation covers no others. It returns errNoStates if the server cannot.
func (c *choice) pin(ctx context.Context, api *cli.UseCases) error {
	if api == nil {
		return errNoStates
	}
	request := deadletters.ResendRequest{DryRun: true}
	request.State = c.State
	var dry deadletters.Resend
	err := api.Do(ctx, http.MethodPost, c.path("resend"), request, &dry)
	switch {
	case cli.Unserved(err):
		return fmt.Errorf("%w: %w", errNoStates, err)
	case cli.ProblemCode(err) == "group-not-found":
		return fmt.Errorf("group %s has no dead letters: %w", c.group, err)
	}
	c.AsOf = dry.AsOf
	return err
}

// nowIn returns those of the letters from find that are now in a state. It asks only for their IDs or their span of time, not for all old letters.
func (c *choice) nowIn(
	ctx context.Context, api *cli.UseCases, found []deadletters.DeadLetter, state letters.State,
) ([]deadletters.DeadLetter, error) {
	if len(found) == 0 {
		return nil, nil
	}
	byTime := func(a, b deadletters.DeadLetter) int { return a.Stored.Compare(b.Stored) }
	f, ids := c.DeadLetterFilter, c.ids
	f.State = string(state)
	if len(ids) == 0 {
		f.From, ids = slices.MinFunc(found, byTime).Stored.Format(time.RFC3339Nano), []string{""}
		f.Until = slices.MaxFunc(found, byTime).Stored.Add(time.Millisecond).Format(time.RFC3339Nano)
	}
	has := map[manage.Ref]bool{}
	for _, f.ID = range ids {
		now, err := c.list(ctx, api, f, 1, 0)
		if err != nil {
			return nil, err
		}
		for _, d := range now {
			has[d.Ref] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(found), func(d deadletters.DeadLetter) bool { return !has[d.Ref] }), nil
}
