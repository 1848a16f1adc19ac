package accesscmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/access"
)

// signIn is one run of `metaq login`.
type signIn struct {
	cmd              *cobra.Command
	api              *cli.API
	askToken, askKey bool
}

// NewLogin returns the command `metaq login`.
func NewLogin() *cobra.Command {
	s := &signIn{cmd: &cobra.Command{
		Use: "login [NAME]", Short: "Sign in, so that all further commands act as that user", Args: cli.Args(cobra.MaximumNArgs(1)),
		Long: "Checks a credential, and saves it with the server's address and certificate authority as the current context, in a file that only you can read.\n" +
			"It asks for the password, token or secret on a terminal, and otherwise reads it from standard input. A password gives a session of 12 hours.\n" +
			"If you sign in to the console by single sign-on, make a token there and use --token.",
		Example: "  metaq login admin --server mq.example.com:9876 --tls-ca ca.pem --context production\n  metaq login --token\n  metaq login shop --key",
	}}
	s.api = cli.APIFlags(s.cmd)
	s.cmd.Flags().BoolVar(&s.askToken, "token", false, "ask for an API token in place of a password")
	s.cmd.Flags().BoolVar(&s.askKey, "key", false, "ask for the secret of one of NAME's keys in place of a password")
	s.cmd.Flags().Lookup("context").Usage = "`NAME` under which the login is saved; by default the server's address"
	s.cmd.RunE = func(_ *cobra.Command, args []string) error { return s.run(append(args, "")[0]) }
	return s.cmd
}

func (s *signIn) run(user string) error {
	saved, err := cli.LoadContexts()
	if err != nil {
		return err
	}
	name, c, err := s.api.Select(s.cmd, saved)
	name = cmp.Or(name, c.Server)
	if err != nil {
		return err
	}
	if user, c.Login, err = s.choose(user, name, c); err != nil {
		return err
	}
	var me identity
	err = s.api.RunIn(s.cmd, c, func(ctx context.Context, api *apiclient.Client) error {
		if c.SessionExpires, err = s.complete(ctx, api, user); err != nil {
			return err
		}
		c.Login = cli.Login{Token: api.Token, AccessKey: api.AccessKey, SecretKey: api.SecretKey}
		me, err = s.identify(ctx, api)
		return err
	})
	if err != nil {
		return err
	}
	if saved, err = cli.LoadContexts(); err != nil { // the file may have changed during the prompt
		return err
	}
	c.User = me.User
	saved.Current, saved.ByName[name] = name, c
	if err := saved.Save(); err != nil {
		return err
	}
	cli.Done(s.cmd, "signed in to %s as %s (%s); the context %s is saved in %s", c.Server, me.User, cmp.Or(me.Role, "by its rules"), name, saved.Path)
	warnOfEnvOverrides(s.cmd, name, c)
	return nil
}

// choose returns the credential that the command line gives, or the user whose password or secret has to be asked for.
func (s *signIn) choose(user, contextName string, c cli.Context) (string, cli.Login, error) {
	byFlag := s.cmd.Flags().Changed("token-file") || s.cmd.Flags().Changed("access-key") || s.cmd.Flags().Changed("secret-key-file")
	switch {
	case contextName == cli.NoContext:
		return "", cli.Login{}, cli.Usagef("the context %s stands for no login: give another name with --context", cli.NoContext)
	case s.askToken && (s.askKey || user != ""), byFlag && (s.askToken || s.askKey || user != ""):
		return "", cli.Login{}, cli.Usagef("give one credential: NAME, NAME --key, --token, --token-file or --access-key")
	case s.askKey && user == "":
		return "", cli.Login{}, cli.Usagef("--key needs the NAME of the user, which is the access key")
	case s.askToken, user != "":
		return user, cli.Login{}, nil
	}
	given, err := s.api.GivenLogin(s.cmd)
	switch {
	case err != nil, given != cli.Login{}, s.cmd.Flags().Changed("tls-cert"):
		return "", given, err
	case !c.SessionExpires.IsZero(): // the user of the last session signs in again
		return c.User, given, nil
	}
	return "", given, cli.Usagef("name a user, or give --token; see metaq login --help")
}

// complete asks for what the credential lacks, and sets the credential of the client. It returns the end of the session, if it begins one.
func (s *signIn) complete(ctx context.Context, api *apiclient.Client, user string) (expires time.Time, err error) {
	p := newPrompter(s.cmd)
	switch {
	case s.askToken:
		api.Token, err = p.ask(ctx, "token")
	case s.askKey:
		api.AccessKey = user
		api.SecretKey, err = p.ask(ctx, "secret key")
	case user != "":
		var password string
		var session access.Session
		if password, err = p.ask(ctx, "password of "+user); err == nil {
			err = api.Do(ctx, http.MethodPost, "/access/session", map[string]string{"name": user, "password": password}, &session)
		}
		api.Token, expires = session.Secret, session.Expires
	}
	return expires, err
}

// identify has the server check the credential. Apache RocketMQ has no request for that, so a key for it is saved unchecked.
func (s *signIn) identify(ctx context.Context, api *apiclient.Client) (me identity, err error) {
	if api.AccessKey != "" && cli.IsForeign(ctx, *api) {
		return identity{User: api.AccessKey, Role: "unchecked: the server cannot tell whose key it is"}, nil
	}
	err = api.Do(ctx, http.MethodGet, "/access", nil, &me)
	switch {
	case err != nil, me.User != "":
	case !me.Enabled:
		err = errors.New("this server has no users, so commands need no login: `metaq access init` makes the first one")
	default:
		err = errors.New("the server does not know this credential: use a password, a token or a key")
	}
	return me, err
}

// warnOfEnvOverrides lists the environment variables that keep commands from using the current context.
func warnOfEnvOverrides(cmd *cobra.Command, name string, c cli.Context) {
	server := cli.ServerVariable
	if os.Getenv(server) == "" {
		server = "NAMESRV_ADDR"
	}
	for _, v := range [][2]string{{cli.ContextVariable, name}, {server, c.Server}, {cli.TokenVariable, c.Token}, {cli.AccessKeyVariable, c.AccessKey}} {
		if value := os.Getenv(v[0]); value != "" && value != v[1] {
			cli.Done(cmd, "note: $%s is set, and counts before the saved login: unset it, or give --context %s", v[0], name)
		}
	}
}

// NewLogout returns the command `metaq logout`.
func NewLogout() *cobra.Command {
	cmd := &cobra.Command{
		Use: "logout", Short: "End the saved session, and forget the credential", Args: cli.Args(cobra.NoArgs),
		Long:    "Ends the session of a context, and removes its credential from the file. Address and certificate authority stay. A token or key stays valid.",
		Example: "  metaq logout\n  metaq logout --context production",
	}
	api := cli.APIFlags(cmd)
	cmd.RunE = func(*cobra.Command, []string) error {
		saved, err := cli.LoadContexts()
		if err != nil {
			return err
		}
		name, c, err := api.Select(cmd, saved)
		if err != nil {
			return err
		}
		old := saved.ByName[name]
		if old.User == "" {
			return errors.New("no login is saved for " + cmp.Or(name, c.Server) + ": see `metaq context list`")
		}
		old.CertFile, old.KeyFile = "", ""
		saved.ByName[name] = cli.Context{Server: old.Server, Trust: old.Trust}
		if err := saved.Save(); err != nil {
			return err
		}
		if err := endSession(cmd, api, c); err != nil {
			return fmt.Errorf("the session is forgotten, but stays valid until %s: %w", cli.Second(c.SessionExpires), err)
		}
		cli.Done(cmd, "%s is signed out of %s", old.User, name)
		return nil
	}
	return cmd
}

func endSession(cmd *cobra.Command, api *cli.API, c cli.Context) error {
	if c.SessionExpires.IsZero() {
		return nil
	}
	err := api.RunIn(cmd, c, func(ctx context.Context, api *apiclient.Client) error {
		return api.Do(ctx, http.MethodDelete, "/access/session", nil, nil)
	})
	if cli.ProblemCode(err) == "unauthenticated" { // it has ended already
		return nil
	}
	return err
}
