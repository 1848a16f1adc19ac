package main

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/testing/doctest"
)

//go:generate go test -run=^TestReferenceIsCurrent$ -count=1 . -update-reference

var updateReference = flag.Bool("update-reference", false, "write the commands into docs/reference/commands.md")

func TestReferenceIsCurrent(t *testing.T) {
	const section = "## %s\n\n| Command | Purpose | Flags |\n| --- | --- | --- |\n%s"
	var sections []string
	var singles strings.Builder
	for _, top := range newRoot(nil, nil).Commands() {
		switch rows := referenceRows(top); {
		case top.Hidden:
		case len(rows) == 1:
			singles.WriteString(rows[0])
		default:
			sections = append(sections, fmt.Sprintf(section, top.Name(), strings.Join(rows, "")))
		}
	}
	sections = slices.Insert(sections, 0, fmt.Sprintf(section, "The server and other single commands", &singles))
	doctest.Generated(t, "docs/reference/commands.md", "commands", strings.Join(sections, "\n"), *updateReference)
}

// referenceRows returns a row of a table for each command at or below top.
func referenceRows(top *cobra.Command) (rows []string) {
	walk(top, func(c *cobra.Command) {
		if !c.HasSubCommands() && !c.Hidden {
			use := strings.ReplaceAll(c.Use, "|", `\|`) // it would end the cell
			rows = append(rows, fmt.Sprintf("| `%s %s` | %s | %s |\n", c.Parent().CommandPath(), use, c.Short, strings.Join(ownFlags(c), " ")))
		}
	})
	return rows
}

// ownFlags lists a command's flags, without those that the page explains once for all commands.
func ownFlags(c *cobra.Command) (names []string) {
	common := strings.Fields("server timeout output tls tls-ca tls-insecure tls-cert tls-key allow-plain-secrets context token-file access-key secret-key-file")
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !slices.Contains(common, f.Name) {
			names = append(names, "`--"+f.Name+"`")
		}
	})
	return names
}

var (
	commandLine = regexp.MustCompile(`(?m)(?:^ *|^\S*bin/|\| )metaq (.*)$`)
	shellWord   = regexp.MustCompile(`'[^']*'|"[^"$]*"(?:\s|$)|\S+`)
)

// commandLines returns the arguments of each call of metaq in a shell script.
func commandLines(script string) (lines [][]string) {
	for _, m := range commandLine.FindAllStringSubmatch(script, -1) {
		var args []string
		for _, word := range shellWord.FindAllString(m[1], -1) {
			if word == "|" || word == ">" || word == "#" {
				break
			}
			if quoted, ok := strings.CutPrefix(strings.TrimSpace(word), `"`); ok {
				args = append(args, strings.TrimSuffix(quoted, `"`))
			} else {
				args = append(args, strings.Trim(word, "'"))
			}
		}
		lines = append(lines, args)
	}
	return lines
}

// requireParses checks that a command line names a command, flags and settings that exist.
func requireParses(t *testing.T, where string, args []string) *cobra.Command {
	t.Helper()
	root := newRoot(nil, nil)
	root.InitDefaultHelpCmd()
	cmd, rest, err := root.Find(args)
	require.NoError(t, err, "%s: %q", where, args)
	require.NoError(t, cmd.ParseFlags(rest), "%s: %q", where, args)
	require.False(t, cli.IsParent(cmd) && cmd.Flags().NArg() > 0, "%s: %q is no command", where, args)
	if set, err := cmd.Flags().GetStringArray("set"); err == nil {
		_, _, err := daemon.Load(daemon.Sources{Assignments: set})
		require.NoError(t, err, "%s: %q", where, args)
	}
	return cmd
}

func TestDocumentedCommandsParse(t *testing.T) {
	scripts := map[string]string{}
	walk(newRoot(nil, nil), func(c *cobra.Command) { scripts[c.CommandPath()] = c.Example })
	for _, page := range doctest.Pages(t) {
		scripts[page.Path] = strings.Join(page.Blocks("sh"), "\n")
		for _, args := range commandLines(strings.Join(page.Spans(), "\n")) {
			requireParses(t, page.Path, args) // prose may leave the arguments out
		}
	}
	for where, script := range scripts {
		for _, args := range commandLines(script) {
			cmd := requireParses(t, where, args)
			require.NoError(t, cmd.ValidateArgs(cmd.Flags().Args()), "%s: %q", where, args)
		}
	}
}

// TestDocumentedCommandsRun runs the blocks marked "sh run" in order, with a new server for each page. A command with the comment "shows TEXT" is
// repeated until it prints that text.
func TestDocumentedCommandsRun(t *testing.T) {
	for _, page := range doctest.Pages(t) {
		script := strings.Join(page.Blocks("sh run"), "\n")
		if script == "" {
			continue
		}
		t.Run(page.Path, func(t *testing.T) {
			l := startLive(t, func(s *daemon.Settings) { s.SampleInterval = time.Second })
			for line := range strings.Lines(script) {
				_, shown, _ := strings.Cut(strings.TrimSpace(line), "# shows ")
				for _, args := range commandLines(line) {
					end := slices.Index(append(args, "--"), "--")
					args = slices.Insert(args, end, "--server", l.server, "--timeout", "1m")
					for began := time.Now(); ; period.Sleep(t.Context(), 50*time.Millisecond) {
						code, stdout, stderr := metaq(args...)
						require.Equal(t, exitDone, code, "%q: %s", args, stderr)
						if strings.Contains(stdout, shown) {
							break
						}
						require.Less(t, time.Since(began), time.Minute, "%s prints %s", line, stdout)
					}
				}
			}
		})
	}
}
