package mirrorcheck

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/transport/secrecy"
)

// The mechanisms of SASL.
const (
	Plain       = "PLAIN"
	ScramSHA256 = "SCRAM-SHA-256"
	ScramSHA512 = "SCRAM-SHA-512"
)

// Options say how to reach a cluster.
type Options struct {
	Role      string // names the cluster in errors, such as "source"
	Addresses []string
	TLS       *tls.Config // nil: plain text
	// User is empty for no SASL.
	User, Secret, Mechanism string
	// AllowPlainSecrets lets PLAIN send the secret beyond loopback without TLS.
	AllowPlainSecrets bool
	// Timeout limits a request with all its repetitions.
	Timeout time.Duration
}

// A Cluster is one side of a comparison.
type Cluster struct {
	role    string
	timeout time.Duration
	client  *kgo.Client
	brokers map[string]int32 // the IDs, by address
	serves  map[kmsg.Key]bool
}

// Open connects to a cluster.
func Open(ctx context.Context, o Options) (*Cluster, error) {
	options := []kgo.Opt{
		kgo.SeedBrokers(o.Addresses...), kgo.ClientID("metaq-import"), kgo.DisableClientMetrics(), kgo.RequestRetries(2),
		kgo.RequestTimeoutOverhead(min(max(o.Timeout, time.Second), 15*time.Minute)), kgo.MetadataMinAge(retryPause),
	}
	if o.TLS != nil {
		options = append(options, kgo.DialTLSConfig(o.TLS))
	} else if o.User != "" && o.Mechanism == Plain && !o.AllowPlainSecrets {
		options = append(options, kgo.Dialer(secrecy.OnlyLoopback((&net.Dialer{Timeout: o.Timeout}).DialContext)))
	}
	switch account := (scram.Auth{User: o.User, Pass: o.Secret}); {
	case o.User == "":
	case o.Mechanism == Plain:
		options = append(options, kgo.SASL(plain.Auth{User: o.User, Pass: o.Secret}.AsMechanism()))
	case o.Mechanism == ScramSHA256:
		options = append(options, kgo.SASL(account.AsSha256Mechanism()))
	case o.Mechanism == ScramSHA512:
		options = append(options, kgo.SASL(account.AsSha512Mechanism()))
	default:
		return nil, fmt.Errorf("the %s has the SASL mechanism %q: it is %s, %s or %s", o.Role, o.Mechanism, Plain, ScramSHA256, ScramSHA512)
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return nil, fmt.Errorf("connect to the %s: %w", o.Role, err)
	}
	c := &Cluster{role: o.Role, timeout: o.Timeout, client: client, brokers: map[string]int32{}, serves: map[kmsg.Key]bool{}}
	if err := c.greet(ctx); err != nil {
		c.Close()
		return nil, fmt.Errorf("connect to the %s: %w", o.Role, err)
	}
	return c, nil
}

// Close ends the connections.
func (c *Cluster) Close() { c.client.Close() }

// greet learns the brokers and their requests. It does not repeat, so that a wrong address or secret is reported at once.
func (c *Cluster) greet(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	metadata, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, c.client)
	if err != nil {
		return err
	}
	for _, b := range metadata.Brokers {
		c.brokers[net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))] = b.NodeID
	}
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, c.client)
	if err != nil {
		return err
	}
	for _, k := range versions.ApiKeys {
		c.serves[kmsg.Key(k.ApiKey)] = true
	}
	return kerr.ErrorForCode(versions.ErrorCode)
}

const retryPause = 200 * time.Millisecond

// retry repeats try while leaders change or brokers are down.
func (c *Cluster) retry(ctx context.Context, action string, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	var cause error // says more than the deadline that ends the last attempt
	for {
		err := try(ctx)
		if err == nil {
			return nil
		}
		if cause == nil || ctx.Err() == nil {
			cause = err
		}
		if code, ok := errors.AsType[*kerr.Error](err); ok && !code.Retriable || !period.Sleep(ctx, retryPause) {
			return fmt.Errorf("%s on the %s: %w", action, c.role, cause)
		}
	}
}

// ask sends a request until the response arrives and read accepts it.
func ask[R kmsg.Response](ctx context.Context, c *Cluster, action string, request kmsg.Request, read func(R) error) error {
	return c.retry(ctx, action, func(ctx context.Context) error {
		response, err := c.client.Request(ctx, request)
		if err != nil {
			return err
		}
		return read(response.(R))
	})
}

// refusalText explains an error code that is an answer, with the server's words if there are any.
func refusalText(code int16, message *string) string {
	if message != nil && *message != "" {
		return *message
	}
	return kerr.ErrorForCode(code).Error()
}

// transient returns the error of a code that may pass, and nil for other codes.
func transient(code int16) error {
	if err := kerr.ErrorForCode(code); kerr.IsRetriable(err) {
		return err
	}
	return nil
}

// errorOf returns the error of a code with the name of its subject, or nil.
func errorOf(subject string, code int16) error {
	if err := kerr.ErrorForCode(code); err != nil {
		return fmt.Errorf("%s: %w", subject, err)
	}
	return nil
}
