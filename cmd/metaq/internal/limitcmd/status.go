package limitcmd

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/usecases/limiting"
)

func newSlowed() *cobra.Command {
	cmd := &cobra.Command{
		Use: "slowed [KIND [NAME]]", Short: "List who was slowed within the last 10 minutes, by which limit, and for how long", Example: "  metaq limit slowed",
	}
	header := []any{"KIND", "NAME", "SLOWS", "LIMIT", "SHARD", "SHARE/S", "SINCE", "UNTIL", "DELAYED", "WAITED", "REFUSED", "DROPPED"}
	return cli.SetupAPICommand(cmd, checkKind(cobra.MaximumNArgs(2)), func(ctx context.Context, c cli.Call) error {
		return cli.PrintList(ctx, c, filtered("/limits/slowed", c.Args), 0, header, func(s limiting.Slowed) []any {
			requests, allowed, until := "sends", size(s.Share), any(cli.Second(s.Last))
			if s.Reads {
				requests = "reads"
			}
			if s.SharePerHour > 0 {
				allowed = limitconfig.HourlyText(s.SharePerHour)
			} else if s.Limit == limitconfig.Messages {
				allowed = strconv.FormatInt(s.Share, 10)
			}
			if s.Ongoing {
				until = "now"
			}
			return []any{s.Kind, s.Name, requests, s.Limit, s.Shard, allowed, cli.Second(s.Since), until, s.Delayed, time.Duration(s.WaitedMillis) * time.Millisecond, s.Refused, s.Dropped}
		})
	})
}

func newDegradation() *cobra.Command {
	cmd := &cobra.Command{Use: "degradation", Short: "Show how far each node has reduced other work to keep sends fast", Example: "  metaq limit degradation"}
	return cli.SetupAPICommand(cmd, cobra.NoArgs, func(ctx context.Context, c cli.Call) error {
		var d limiting.Degradation
		if err := c.Do(ctx, http.MethodGet, "/degradation", nil, &d); err != nil {
			return err
		}
		g := cli.Grid{Header: []any{"NODE", "STEP", "PINNED", "SINCE", "SENDS WAIT", "HELD", "EFFECT"}}
		for _, n := range d.Nodes {
			g.Add(n.Node, n.Step, n.Pinned, cli.Second(n.Since), fmt.Sprintf("%.1fms", n.WaitMillis), size(n.HeldBytes), n.Effect)
		}
		for _, node := range d.Down {
			g.Add(node, "-", "-", "-", "-", "-", "the node did not answer")
		}
		if d.Outdated() && c.Format != cli.FormatJSON {
			cli.DoneLines(cmd, "the step is now set to "+d.Setting+"; the table is from before that change, and follows within seconds")
		}
		return cli.Print(cmd, c.Format, d, g)
	})
}

func newPin() *cobra.Command {
	var steps strings.Builder
	for step, text := range limitconfig.StepTexts {
		fmt.Fprintf(&steps, "\n  %d  %s", step, text)
	}
	cmd := &cobra.Command{
		Use: "pin STEP", Short: "Keep all nodes at a step of degradation from 0 to 4, or let them choose again with auto",
		Long:    "Keeps all nodes at a step of degradation, also after a restart, until `metaq limit pin auto`. Each step includes those before it:\n" + steps.String(),
		Example: "  metaq limit pin 2\n  metaq limit pin auto",
	}
	check := func(_ *cobra.Command, args []string) error { return limiting.CheckStep(args[0]) }
	return cli.SetupAPICommand(cmd, cobra.MatchAll(cobra.ExactArgs(1), check), func(ctx context.Context, c cli.Call) error {
		done := "each node chooses its step by how long sends wait"
		if step, err := strconv.Atoi(c.Args[0]); err == nil {
			done = fmt.Sprintf("all nodes stay at step %d: %s", step, limitconfig.StepText(step))
		}
		return c.Change(ctx, http.MethodPut, "/degradation", map[string]string{"step": c.Args[0]}, done)
	})
}
