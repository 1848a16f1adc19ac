package main

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/accesscmd"
	"github.com/metaqio/metaq/cmd/metaq/internal/alarmcmd"
	"github.com/metaqio/metaq/cmd/metaq/internal/approvalcmd"
	"github.com/metaqio/metaq/cmd/metaq/internal/archivecmd"
	"github.com/metaqio/metaq/cmd/metaq/internal/backupcmd"
	"github.com/metaqio/metaq/cmd/metaq/internal/benchcmd"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/cmd/metaq/internal/clustercmd"
	"github.com/metaqio/metaq/cmd/metaq/internal/definitionscmd"
	"github.com/metaqio/metaq/cmd/metaq/internal/democmd"
	"github.com/metaqio/metaq/cmd/metaq/internal/exportcmd"
	"github.com/metaqio/metaq/cmd/metaq/internal/importcmd"
	"github.com/metaqio/metaq/cmd/metaq/internal/kubernetescmd"
	"github.com/metaqio/metaq/cmd/metaq/internal/lettercmd"
	"github.com/metaqio/metaq/cmd/metaq/internal/limitcmd"
	"github.com/metaqio/metaq/cmd/metaq/internal/queuecmd"
	"github.com/metaqio/metaq/cmd/metaq/internal/routecmd"
)

func newRoot(stdout, stderr io.Writer) *cobra.Command {
	root := cli.Parent(&cobra.Command{
		Use:   "metaq",
		Short: "A message broker that speaks the protocols of Apache RocketMQ and Apache Kafka",
		Long: "metaq is a message broker for the clients of RocketMQ, Kafka and RabbitMQ: name server and broker in one program.\n\n" +
			"Start one with `metaq server`, and point RocketMQ's clients at 127.0.0.1:9876.\n" +
			"For Kafka's clients add `--kafka-port 9092`, and point them at 127.0.0.1:9092.\n" +
			"For RabbitMQ's clients add `--amqp-port 5672`, and for STOMP `--stomp-port 61613`.",
		Example:           "  metaq demo\n  metaq message send --topic orders --body hello\n  metaq message consume --topic orders --group billing\n  metaq help retention-time",
		PersistentPreRunE: prepareInputs,
		SilenceErrors:     true, // main prints them
		SilenceUsage:      true,
	})
	root.SetOut(stdout)
	root.SetErr(stderr)
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return cli.NewFormError(err) })
	addVersionFlag(root)
	root.AddCommand(
		accesscmd.New(),
		alarmcmd.New(),
		approvalcmd.NewApplication(),
		approvalcmd.NewApply(),
		approvalcmd.NewApprove(),
		archivecmd.New(),
		accesscmd.NewAudit(),
		backupcmd.New(),
		benchcmd.New(),
		clustercmd.New(),
		newCompletion(),
		accesscmd.NewContext(),
		lettercmd.New(),
		definitionscmd.New(),
		democmd.New(),
		newDoctor(),
		newHealth(),
		approvalcmd.NewEnvironment(),
		exportcmd.New(importcmd.NewMoveBack()),
		newGroup(),
		importcmd.New(),
		kubernetescmd.New(),
		limitcmd.New(),
		limitcmd.NewBreaker(),
		newLog(),
		accesscmd.NewLogin(),
		accesscmd.NewLogout(),
		newMessage(),
		newOffset(),
		newOutbox(),
		queuecmd.New(),
		routecmd.New(),
		newServer(),
		newSizing(),
		newTimer(),
		newTopic(),
		newTxn(),
		newVersion(),
	)
	applyConventions(root)
	arrangeHelp(root)
	return root
}
