package accesscmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/bounded"
	"github.com/metaqio/metaq/internal/base/textfile"
)

func newPassword() *cobra.Command {
	return cli.SetupAPICommand(&cobra.Command{
		Use: "password [NAME]", Short: "Change your password, or generate a new one for another user", Example: "  metaq access password\n  metaq access password team-shop",
		Long: "Sets a password and ends the user's sessions. For your own it asks for the old and the new one, or reads them as two lines of standard input.",
	}, cobra.MaximumNArgs(1), func(ctx context.Context, c cli.Call) (err error) {
		var me identity
		if err := c.Do(ctx, http.MethodGet, "/access", nil, &me); err != nil {
			return err
		}
		if me.User == "" {
			return errors.New("you are not signed in: run `metaq login`")
		}
		name, change := append(c.Args, me.User)[0], map[string]string{}
		p := newPrompter(c.Cmd)
		if strings.EqualFold(name, me.User) {
			change["old"], err = p.ask(ctx, "old password")
			if _, empty := errors.AsType[*cli.UsageError](err); err != nil && (!empty || c.AccessKey == "") { // a user with a key may have no password yet
				return err
			}
			if change["new"], err = p.askTwice(ctx, "new password"); err != nil {
				return err
			}
		}
		return postForSecret(ctx, c, userPath(name)+"/password", change, "password", name+" has a new password, and is signed out everywhere")
	})
}

// prompter reads passwords: from a terminal without an echo, else as lines.
type prompter struct {
	cmd   *cobra.Command
	lines *bufio.Scanner
	fd    int
	state *term.State // nil: it is no terminal
}

// maxTyped bounds the bytes of all passwords that a command reads from standard input.
const maxTyped = 2 * bufio.MaxScanTokenSize

func newPrompter(cmd *cobra.Command) *prompter {
	p := &prompter{cmd: cmd, lines: bufio.NewScanner(textfile.NewReader(bounded.Reader(cmd.InOrStdin(), maxTyped)))}
	if f, ok := cmd.InOrStdin().(*os.File); ok {
		p.fd = int(f.Fd())
		p.state, _ = term.GetState(p.fd)
	}
	return p
}

func (p *prompter) ask(ctx context.Context, what string) (string, error) {
	typed := make(chan string, 1)
	go func() { typed <- p.read(what) }() // a read cannot be interrupted; it ends with the process
	select {
	case password := <-typed:
		if err := p.lines.Err(); err != nil {
			return "", fmt.Errorf("read the %s: %w", what, err)
		}
		if !utf8.ValidString(password) { // JSON would replace the bytes
			return "", fmt.Errorf("the %s is not UTF-8: save it in that encoding", what)
		}
		if password == "" {
			return "", cli.Usagef("the %s is missing: type it, or give it as a line of standard input", what)
		}
		return password, nil
	case <-ctx.Done():
		if p.state != nil {
			return "", errors.Join(context.Cause(ctx), term.Restore(p.fd, p.state))
		}
		return "", context.Cause(ctx)
	}
}

// read gives "" if there is nothing to read.
func (p *prompter) read(what string) string {
	if p.state == nil {
		p.lines.Scan()
		return p.lines.Text()
	}
	fmt.Fprintf(p.cmd.ErrOrStderr(), "%s: ", what)
	defer fmt.Fprintln(p.cmd.ErrOrStderr())
	password, _ := term.ReadPassword(p.fd)
	return string(password)
}

func (p *prompter) askTwice(ctx context.Context, what string) (string, error) {
	first, err := p.ask(ctx, what)
	if err != nil || p.state == nil {
		return first, err
	}
	second, err := p.ask(ctx, what+" again")
	if err == nil && first != second {
		err = errors.New("the two passwords differ")
	}
	return first, err
}
