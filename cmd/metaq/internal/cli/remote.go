package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

const defaultServer = "127.0.0.1:" + DefaultPort

// Remote contains the connection flags of a command that calls a server.
type Remote struct {
	Server  string
	Timeout time.Duration

	serverOfEnvironment string
	tlsFlags            tlsFlags
	loginFlags          loginFlags

	// Set by Resolve.
	addresses   Addresses
	trust       Trust
	tls         *tls.Config
	login       Login
	environment bool // login is from there
}

// RemoteFlags adds --server, --timeout, and the TLS and credential flags to a command.
func RemoteFlags(cmd *cobra.Command) *Remote {
	return addRemote(cmd, "a name server or broker, ours or RocketMQ's", 5*time.Second, "for connecting and for each request")
}

// serverValue is the value of --server. Completion finds the other flags of a command through it.
type serverValue struct{ remote *Remote }

// String, Set and Type implement pflag.Value.
func (v serverValue) String() string        { return v.remote.Server }
func (v serverValue) Set(text string) error { v.remote.Server = text; return nil }
func (v serverValue) Type() string          { return "string" }

func addRemote(cmd *cobra.Command, server string, timeout time.Duration, timeoutHelp string) *Remote {
	r := &Remote{serverOfEnvironment: cmp.Or(os.Getenv(ServerVariable), os.Getenv("NAMESRV_ADDR"))}
	r.Server = cmp.Or(r.serverOfEnvironment, defaultServer)
	cmd.Flags().VarP(serverValue{r}, "server", "s",
		"`ADDRESS` of "+server+": HOST[:PORT] or a URL; several are separated by , or ;. Also from $"+ServerVariable+", $NAMESRV_ADDR or the saved login")
	DurationVar(cmd.Flags(), &r.Timeout, "timeout", timeout, timeoutHelp)
	r.tlsFlags.add(cmd)
	r.loginFlags.add(cmd)
	return r
}

// Addresses returns the server addresses of the running command.
func (r *Remote) Addresses() Addresses { return r.addresses }

// Login returns the credential of the running command.
func (r *Remote) Login() Login { return r.login }

// TLS returns the TLS configuration of the running command, or nil for plain text.
func (r *Remote) TLS() *tls.Config { return r.tls }

// ExposesSecrets reports whether the running command must keep secrets from all connections beyond loopback.
func (r *Remote) ExposesSecrets() bool { return r.tls == nil && !r.trust.PlainSecrets }

// HasLogin reports whether the running command has a credential, which may be a client certificate.
func (r *Remote) HasLogin() bool { return r.login != Login{} || r.trust.CertFile != "" }

// LoginByFlag reports whether a flag names the credential.
func (r *Remote) LoginByFlag() bool {
	return r.HasLogin() && (r.loginFlags.hasCredential() || r.loginFlags.context != "" || r.tlsFlags.certFile != "")
}

// ContextName returns the context name from --context or the environment, or "".
func (r *Remote) ContextName() string {
	return cmp.Or(r.loginFlags.context, os.Getenv(ContextVariable))
}

// Select finds the context of a command, and applies the flags for the server and TLS to a copy of it. The name is empty if no context applies,
// and need not be that of a saved one. A saved credential goes to another server than its own only if the command names the context.
func (r *Remote) Select(cmd *cobra.Command, saved *Contexts) (name string, c Context, err error) {
	server := r.serverOfEnvironment
	if cmd.Flags().Changed("server") {
		server = r.Server
	} else if _, named := saved.ByName[r.ContextName()]; named {
		server = ""
	}
	switch name = r.ContextName(); {
	case name != "":
	case server == "":
		name = saved.Current
	default:
		if name, err = saved.forServer(server); err != nil {
			return "", c, err
		}
	}
	c = saved.ByName[name]
	if own, _ := ParseAddresses(c.Server, DefaultPort); own.has("https") { // the credential must not travel in plain text to another form of the address
		c.TLS = true
	}
	c.Server = cmp.Or(server, c.Server, defaultServer)
	c.Trust, err = r.tlsFlags.apply(c.Trust)
	return name, c, err
}

// GivenLogin returns the credential from the flags or the environment, if there is one.
func (r *Remote) GivenLogin(cmd *cobra.Command) (Login, error) { return r.loginFlags.read(cmd) }

// Resolve determines the servers that the command connects to, and the credential that it uses.
func (r *Remote) Resolve(cmd *cobra.Command) error {
	given, err := r.GivenLogin(cmd)
	saved := new(Contexts)
	if err == nil && r.ContextName() != NoContext {
		saved, err = LoadContexts()
	}
	if err != nil {
		return err
	}
	name, c, err := r.Select(cmd, saved)
	if err == nil && name != "" && name != NoContext {
		err = saved.Require(name)
	}
	if err != nil {
		return err
	}
	r.environment = given != Login{} && !r.loginFlags.hasCredential()
	if given != (Login{}) || r.tlsFlags.certFile != "" {
		c.Login = given
	}
	if err := r.use(c); err != nil {
		return err
	}
	if current := saved.ByName[saved.Current]; name == "" && current.User != "" && !r.HasLogin() {
		Done(cmd, "note: the login of %s is saved for %s, so this command goes to %s without one", current.User, current.Server, c.Server)
	}
	return nil
}

func (r *Remote) use(c Context) (err error) {
	if r.addresses, err = ParseAddresses(c.Server, DefaultPort); err != nil {
		return err
	}
	if c.TLS && r.addresses.has("http") {
		return errors.New("TLS was asked for, but the address begins with http://: leave that out")
	}
	c.TLS = c.TLS || r.addresses.has("https")
	r.Server, r.trust, r.login = c.Server, c.Trust, c.Login
	r.tls, err = c.config()
	return err
}

// client makes a client of the HTTP API with the command's credential.
func (r *Remote) client(address string, classic bool) apiclient.Client {
	return apiclient.Client{
		Address: address, Timeout: r.Timeout, TLS: r.tls, Classic: classic, Token: r.login.Token, AccessKey: r.login.AccessKey, SecretKey: r.login.SecretKey,
		AllowPlainSecrets: r.trust.PlainSecrets,
	}
}

// Run connects, and calls fn with a context that ends with the first SIGINT or SIGTERM.
func (r *Remote) Run(cmd *cobra.Command, fn func(ctx context.Context, c *admin.Client) error) error {
	if err := r.Resolve(cmd); err != nil {
		return err
	}
	return Interruptible(cmd, func(ctx context.Context) error { return r.run(ctx, cmd, fn) })
}

func (r *Remote) run(ctx context.Context, cmd *cobra.Command, fn func(ctx context.Context, c *admin.Client) error) error {
	c, err := admin.Connect(ctx, strings.Join(r.addresses.HostPorts(), ";"), admin.Options{
		Timeout: r.Timeout, TLS: r.tls, Token: r.login.Token, AccessKey: r.login.AccessKey, SecretKey: r.login.SecretKey, EnforceKey: true,
		AllowPlainSecrets: r.trust.PlainSecrets, Note: func(text string) { Done(cmd, "note: %s", text) },
	})
	switch {
	case err != nil && ctx.Err() != nil:
		return err
	case err != nil:
		return cmp.Or(r.starting(ctx, err), r.trust.explainConnection(err, "a server"))
	}
	if err = r.checkTokenSupport(ctx, cmd, c); err == nil {
		err = r.explainRefusal(ClassicDirectory(c).Explain(ctx, fn(ctx, c)))
	}
	if starting := r.starting(ctx, err); starting != nil {
		err = errors.Join(err, starting)
	} else if errors.Is(err, remoting.ErrClosed) && r.addresses[0].Scheme != "" {
		err = fmt.Errorf("%w\nthis command uses the classic protocol, which an HTTP proxy does not pass on: name a port of the server itself", err)
	}
	return errors.Join(ExplainPlainText(err), c.Close())
}

// starting names the servers that are starting, if that may be the cause of an error. They do not answer the classic protocol.
func (r *Remote) starting(ctx context.Context, cause error) error {
	if !apiclient.Silent(cause) && !errors.Is(cause, remoting.ErrClosed) && !apiclient.NotServed(cause) {
		return nil
	}
	errs := make([]error, len(r.addresses))
	var asking sync.WaitGroup
	for i, a := range r.addresses {
		asking.Go(func() { errs[i] = apiclient.Starting(ctx, a.HostPort, r.Timeout) })
	}
	asking.Wait()
	return errors.Join(errs...)
}

// checkTokenSupport detects a server that would ignore the token. A token from the environment only causes a warning, because it may be
// meant for other commands of a script.
func (r *Remote) checkTokenSupport(ctx context.Context, cmd *cobra.Command, c *admin.Client) error {
	if r.login.Token == "" {
		return nil
	}
	if !strings.HasPrefix(r.login.Token, "mq_") { // the classic protocol would take it for the token of another system, and ignore it
		return errors.New("the token is unknown, revoked or expired: MetaQ's tokens begin with mq_. Sign in again with `metaq login`")
	}
	brokers, _ := c.Brokers(ctx) // the command reports an error itself
	if len(brokers) == 0 {
		return nil
	}
	if !IsForeign(ctx, r.client(brokers[0].Addr, true)) {
		return nil
	}
	cause := brokers[0].Addr + " is Apache RocketMQ or an older MetaQ, and checks no token for this command"
	if !r.environment {
		return fmt.Errorf("%s: to run it without a login, use --context %s and no --token-file", cause, NoContext)
	}
	Done(cmd, "note: %s: it runs without $%s", cause, TokenVariable)
	return nil
}

// IsForeign reports whether a server answers the classic protocol as Apache RocketMQ or an older MetaQ does.
func IsForeign(ctx context.Context, api apiclient.Client) bool {
	api.Classic = true
	return classicCode(api.Do(ctx, http.MethodGet, "/shards/names", nil, nil)) == protocol.RespRequestCodeNotSupported
}

// explainRefusal adds the next step to a refusal that a login may have avoided.
func (r *Remote) explainRefusal(err error) error {
	if e, ok := errors.AsType[*admin.Error](err); ok && e.Code == protocol.RespNoPermission && !r.HasLogin() && !strings.Contains(err.Error(), "`metaq login`") {
		return fmt.Errorf("%w\nif the server needs a login, run `metaq login`", err)
	}
	return err
}
