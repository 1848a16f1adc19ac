package alarmcmd

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/textfile"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/internal/usecases/alarm/notify"
)

func newReceiver() *cobra.Command {
	return parent("receiver", "Decide where alarms go", newReceiverSet(),
		list(leaf("list", "List receivers", "receiver list", 0), "/receivers", nil, []any{"NAME", "CHANNEL", "ADDRESS", "OWNER", "ONLY CRITICAL", "HAS SECRET"},
			func(r alarm.Receiver) []any {
				return []any{r.Name, r.Channel, r.Address, cli.OrDash(r.Owner), r.OnlyCritical, r.HasSecret}
			}),
		newReceiverDelete())
}

func newReceiverSet() *cobra.Command {
	cmd := leaf("set NAME CHANNEL ADDRESS", "Add or replace a receiver", "receiver set ops email ops@example.com", 3)
	cmd.Long = "Add or replace a receiver. The channels are " + strings.Join(notify.Channels, ", ") + ".\nThe server's setting alarm-allow must list the host of a URL."
	var r alarm.Receiver
	cmd.Flags().StringVar(&r.Owner, "owner", "", "send only the alarms of what this `USER` owns")
	cmd.Flags().BoolVar(&r.OnlyCritical, "only-critical", false, "send no warnings")
	file := cmd.Flags().String("secret-file", "", "`FILE` with the secret that signs or authenticates requests; - is standard input")
	return remote(cmd, func(ctx context.Context, c *apiclient.Client, args []string) error {
		r.Name, r.Channel, r.Address = args[0], args[1], args[2]
		if cmd.Flags().Changed("secret-file") { // an empty name, as from an unset variable, must not pass for no secret
			content, err := cli.ReadFile(cmd, *file, textfile.MaxBytes)
			if err == nil {
				r.Secret, err = textfile.Secret(content)
			}
			if err != nil {
				return fmt.Errorf("--secret-file: %w", err)
			}
		}
		if err := c.Do(ctx, http.MethodPost, "/receivers", r, nil); err != nil {
			return err
		}
		cli.Done(cmd, "receiver %s set; try it: metaq alarm test %[1]s", r.Name)
		return nil
	})
}

func newReceiverDelete() *cobra.Command {
	cmd := leaf("delete NAME", "Delete a receiver and what waits for it", "receiver delete ops --yes", 1)
	yes := cli.YesFlag(cmd)
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		return cli.Confirm(cmd, *yes, "delete receiver "+args[0]+" and the notifications that wait for it")
	}
	return call(cmd, http.MethodDelete, "/receivers/%s", "receiver %s deleted")
}

func newTest() *cobra.Command {
	cmd := call(leaf("test RECEIVER", "Send a test notification", "test ops", 1), http.MethodPost, "/receivers/%s/test", "receiver %s accepted the test")
	timeout := cmd.Flags().Lookup("timeout")
	timeout.DefValue = "20s" // longer than the server waits, so that its reason is heard
	_ = timeout.Value.Set(timeout.DefValue)
	return cmd
}

func newOutbox() *cobra.Command {
	return list(leaf("outbox", "Show which notifications wait, and why", "outbox", 0), "/alarm-outbox", nil,
		[]any{"RECEIVER", "WAITING", "FAILURES", "ERROR", "NEXT ATTEMPT"},
		func(b alarm.Backlog) []any {
			return []any{b.Receiver, b.Waiting, b.Failures, cli.OrDash(b.Error), cli.Second(b.NextAttempt)}
		})
}
