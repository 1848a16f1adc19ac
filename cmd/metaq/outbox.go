package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/outbox"
	"github.com/metaqio/metaq/client/outbox/outboxfile"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func newOutbox() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use:   "outbox",
		Short: "Inspect the outbox file of a stopped application",
		Long: "Looks into the file in which an application keeps messages that it could not send yet (Go package client/outbox/outboxfile).\n" +
			"The application must not run: it has the file for itself.",
		Example: "  metaq outbox list /var/lib/shop/outbox\n  metaq outbox drop /var/lib/shop/outbox 17 --yes",
	})
	cmd.AddCommand(newOutboxList(), newOutboxChange("drop", "Discard messages", "dropped", outbox.Store.Drop),
		newOutboxChange("retry", "Retry rejected messages", "are tried again", outbox.Store.Retry))
	return cmd
}

// inUse adds advice to the error about a file that a running application has open.
func inUse(err error) error {
	if errors.Is(err, outboxfile.ErrInUse) {
		return fmt.Errorf("%w: stop the application first", err)
	}
	return err
}

// newOutboxChange makes a command that does something with some messages.
func newOutboxChange(use, short, did string, change func(s outbox.Store, ctx context.Context, seqs ...int64) (int, error)) *cobra.Command {
	cmd := &cobra.Command{
		Use:     use + " FILE NUMBER…",
		Short:   short,
		Long:    short + ", by the numbers that `metaq outbox list` shows.",
		Example: "  metaq outbox " + use + " ./outbox 17 18 --yes\n  metaq outbox " + use + " ./outbox --refused --yes",
		Args:    cli.Args(cobra.MinimumNArgs(1)),
	}
	yes := cli.YesFlag(cmd)
	refused := cmd.Flags().Bool("refused", false, "all that no server takes, in place of numbers")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *refused == (len(args) > 1) {
			return cli.Usagef("name messages by their numbers, or all that were refused with --refused")
		}
		seqs := make([]int64, 0, len(args))
		for _, text := range args[1:] {
			n, err := strconv.ParseInt(text, 10, 64)
			if err != nil || n <= 0 {
				return cli.Usagef("number %q: it is one that `metaq outbox list` shows", text)
			}
			seqs = append(seqs, n)
		}
		s, err := outboxfile.OpenExisting(args[0])
		if err != nil {
			return inUse(err)
		}
		defer s.Close()
		if *refused {
			err = eachKept(cmd.Context(), s, func(e *outbox.Entry) bool {
				if e.Refused {
					seqs = append(seqs, e.Seq)
				}
				return true
			})
			if err != nil {
				return err
			}
		}
		if err := cli.Confirm(cmd, *yes, use+" "+fmt.Sprintf("%d messages of %s", len(seqs), args[0])); err != nil {
			return err
		}
		n, err := change(s, cmd.Context(), seqs...)
		if err != nil {
			return err
		}
		cli.Done(cmd, "%d messages %s", n, did)
		if n < len(seqs) {
			return fmt.Errorf("%d messages are not in the file", len(seqs)-n)
		}
		return nil
	}
	return cmd
}

// eachKept calls fn with the messages of a store, oldest first, until fn asks to stop.
func eachKept(ctx context.Context, s outbox.Store, fn func(e *outbox.Entry) bool) error {
	for last := int64(0); ; {
		list, err := s.List(ctx, last, 1000)
		if err != nil || len(list) == 0 {
			return err
		}
		for i := range list {
			if !fn(&list[i]) {
				return nil
			}
			last = list[i].Seq
		}
	}
}
