package importcmd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/textfile"
	"github.com/metaqio/metaq/internal/tools/mirrorcheck"
)

const kafkaPort = "9092"

func newKafka() *cobra.Command {
	const check = "  metaq import kafka check --from kafka:9092 --to metaq:9092"
	const verify = "  metaq import kafka verify --from kafka:9092 --to metaq:9092"
	cmd := cli.Parent(&cobra.Command{
		Use:   "kafka",
		Short: "Compare Apache Kafka and MetaQ around a move with MirrorMaker 2",
		Long: "MirrorMaker 2 copies; these commands only read. They speak Kafka's protocol to both sides, so they also serve the way back.\n" +
			"The steps are in docs/reference/moving-kafka.md.",
		Example: check + "\n" + verify,
	})
	cmd.AddCommand(
		newComparison((*mirrorcheck.Comparison).Check, "nothing keeps the mirror from starting", &cobra.Command{
			Use:   "check",
			Short: "Report what would not fit, before the mirror starts",
			Long: "Has the target validate each topic and group, and examines the sizes of records. Lists users, ACLs and transactional IDs.\n" +
				"It changes nothing. The exit code is 1 if there is a problem.",
			Example: check + "\n" + check + " --from-user admin --from-secret-file secret --from-tls --full",
		}),
		newComparison((*mirrorcheck.Comparison).Verify, "both sides agree", &cobra.Command{
			Use:   "verify",
			Short: "Compare topics, settings, records and groups' positions, before the switch",
			Long: "Compares records by their content, because offsets differ, and finds out whether a group would skip or repeat records.\n" +
				"It changes nothing. The exit code is 1 if there is a problem, or if the mirror is behind.",
			Example: verify + "\n" + verify + " --topics 'shop.*' --full --output json",
		}),
	)
	return cmd
}

// sideFlags say how to reach one of the two clusters.
type sideFlags struct {
	flag, role                             string
	addresses, user, secretFile, mechanism string
	tls                                    func() (*tls.Config, error)
}

func addSideFlags(cmd *cobra.Command, flag, role string) *sideFlags {
	f, set := &sideFlags{flag: flag, role: role, tls: cli.TLSFlags(cmd, flag+"-", "the "+role)}, cmd.Flags()
	set.StringVar(&f.addresses, flag, "", "`ADDRESSES` of the "+role+", as in bootstrap.servers")
	set.StringVar(&f.user, flag+"-user", "", "`NAME` with which to sign in to the "+role+" by SASL")
	set.StringVar(&f.secretFile, flag+"-secret-file", "", "`FILE` with the password of --"+flag+"-user")
	set.StringVar(&f.mechanism, flag+"-mechanism", mirrorcheck.ScramSHA512, "SASL `MECHANISM`: PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512")
	return f
}

func (f *sideFlags) options(cmd *cobra.Command, timeout time.Duration) (o mirrorcheck.Options, _ error) {
	switch {
	case f.addresses == "":
		return o, cli.Usagef("--%s is needed: the address of the %s for Kafka's clients", f.flag, f.role)
	case (f.user == "") != (f.secretFile == ""):
		return o, cli.Usagef("--%s-user and --%[1]s-secret-file go together", f.flag)
	}
	addresses, err := cli.ParseAddresses(f.addresses, kafkaPort)
	if err != nil {
		return o, err
	}
	o = mirrorcheck.Options{Role: f.role, Addresses: addresses.HostPorts(), User: f.user, Mechanism: f.mechanism, Timeout: timeout}
	if f.secretFile != "" {
		content, err := cli.ReadFile(cmd, f.secretFile, textfile.MaxBytes)
		if err == nil {
			o.Secret, err = textfile.Secret(content)
		}
		if err != nil {
			return o, fmt.Errorf("--%s-secret-file: %w", f.flag, err)
		}
	}
	o.TLS, err = f.tls()
	return o, err
}

// addFilterFlags adds two flags that are named after MirrorMaker's properties. The result reads them.
func addFilterFlags(cmd *cobra.Command, name, excluded string) func() (mirrorcheck.Filter, error) {
	const form = ": a regular `EXPRESSION`, or several with commas"
	include := cmd.Flags().String(name, mirrorcheck.Everything, "MirrorMaker's property "+name+form)
	exclude := cmd.Flags().String(name+"-exclude", excluded, "MirrorMaker's property "+name+".exclude"+form)
	return func() (mirrorcheck.Filter, error) {
		filter, err := mirrorcheck.NewFilter(*include, *exclude)
		if err != nil {
			return filter, cli.Usagef("--%s or --%[1]s-exclude: %w", name, err)
		}
		return filter, nil
	}
}

// newComparison completes the command check or verify. success is its last line if it finds only notes.
func newComparison(
	compare func(*mirrorcheck.Comparison, context.Context) (*mirrorcheck.Report, error), success string, cmd *cobra.Command,
) *cobra.Command {
	from, to, output := addSideFlags(cmd, "from", "source"), addSideFlags(cmd, "to", "target"), cli.OutputFlag(cmd)
	topics, groups := addFilterFlags(cmd, "topics", mirrorcheck.ExcludedTopics), addFilterFlags(cmd, "groups", mirrorcheck.ExcludedGroups)
	var c mirrorcheck.Comparison
	var timeout time.Duration
	var plainSecrets bool
	cli.PlainSecretsVar(cmd, &plainSecrets)
	cmd.Flags().BoolVar(&c.Full, "full", false, fmt.Sprintf("read all records, not only the newest %d of each partition", mirrorcheck.Sample))
	cli.DurationVar(cmd.Flags(), &timeout, "timeout", foreignTime, "how long each request may take")
	cmd.Args = cli.Args(cobra.NoArgs)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if timeout <= 0 {
			return cli.Usagef("--timeout is %v: it is more than 0", timeout)
		}
		source, err := from.options(cmd, timeout)
		if err != nil {
			return err
		}
		target, err := to.options(cmd, timeout)
		if err != nil {
			return err
		}
		source.AllowPlainSecrets, target.AllowPlainSecrets = plainSecrets, plainSecrets
		if c.Topics, err = topics(); err != nil {
			return err
		}
		if c.Groups, err = groups(); err != nil {
			return err
		}
		return cli.Interruptible(cmd, func(ctx context.Context) (err error) {
			if c.Source, err = mirrorcheck.Open(ctx, source); err != nil {
				return from.explain(cli.ExplainPlainText(err))
			}
			defer c.Source.Close()
			if c.Target, err = mirrorcheck.Open(ctx, target); err != nil {
				return to.explain(cli.ExplainPlainText(err))
			}
			defer c.Target.Close()
			line := cli.NewStatusLine(cmd)
			c.Progress = showComparing(cmd, line)
			report, err := compare(&c, ctx)
			line.Clear()
			if err != nil {
				return err
			}
			return printFindings(cmd, *output, report, success)
		})
	}
	return cmd
}

func (f *sideFlags) explain(err error) error {
	return fmt.Errorf("%w; --%s names the port of Kafka's clients, which may need --%[2]s-tls or --%[2]s-user", err, f.flag)
}

func showComparing(cmd *cobra.Command, line *cli.StatusLine) func(mirrorcheck.Progress) {
	printed := time.Now()
	return func(p mirrorcheck.Progress) {
		text := fmt.Sprintf("%s of %s partitions and offsets of groups; %s read",
			number(p.Done), number(p.Steps), cli.Counted(p.Records, "record"))
		line.Set("%s %s", cli.Bar(float64(p.Done)/float64(max(p.Steps, 1))), text)
		if !line.Live() && time.Since(printed) >= printPeriod {
			printed = time.Now()
			fmt.Fprintln(cmd.ErrOrStderr(), text)
		}
	}
}

func printFindings(cmd *cobra.Command, output cli.Format, report *mirrorcheck.Report, success string) error {
	g := cli.Grid{Header: []any{"LEVEL", "KIND", "SUBJECT", "FINDING"}}
	for _, f := range report.Findings {
		g.Add(f.Level, f.Kind, cli.OrDash(f.Name), f.Message)
	}
	if len(g.Rows) > 0 || output == cli.FormatJSON {
		if err := cli.Print(cmd, output, report, g); err != nil {
			return err
		}
	}
	extent := ""
	if !report.Full {
		extent = fmt.Sprintf(", at most the newest %d of each partition; --full reads all", mirrorcheck.Sample)
	}
	cli.Done(cmd, "examined %s with %s, %s and %s%s", cli.Counted(report.Topics, "topic"), cli.Counted(report.Partitions, "partition"),
		cli.Counted(report.Groups, "group"), cli.Counted(report.Records, "record"), extent)
	switch problems := report.Count(mirrorcheck.Problem); {
	case problems > 0:
		return errors.New("found " + cli.Counted(problems, "problem"))
	case !report.OK:
		return errors.New("the target is behind: stop the source's clients, let the mirror catch up, and run the command again")
	}
	cli.Done(cmd, "%s", success)
	return nil
}
