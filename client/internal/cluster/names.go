package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
)

// ParseServers reads addresses that are separated by commas, semicolons or blanks.
func ParseServers(list, defaultPort string) (addrs []string, err error) {
	for s := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ';' || r == ',' || r == ' ' }) {
		addr, err := serverAddress(s, defaultPort)
		if err != nil {
			return nil, err
		}
		addrs = append(addrs, addr)
	}
	return addrs, nil
}

// serverAddress checks an address and completes its port.
func serverAddress(s, defaultPort string) (string, error) {
	host, port, err := net.SplitHostPort(s)
	if err != nil {
		host, port = strings.Trim(s, "[]"), defaultPort
		if _, notIP := netip.ParseAddr(host); notIP != nil && strings.ContainsAny(host, ":/") {
			return "", fmt.Errorf("server %q is not host:port: %w", s, err)
		}
	}
	return net.JoinHostPort(cmp.Or(host, "localhost"), port), nil
}

// LocalAddress returns the local address from which this machine reaches a server, and by which administrators know the client. Nothing is
// sent.
func LocalAddress(server string) string {
	conn, err := net.Dial("udp", server)
	if err != nil {
		return "127.0.0.1"
	}
	defer conn.Close()
	host, _, err := net.SplitHostPort(conn.LocalAddr().String())
	if err != nil {
		return "127.0.0.1"
	}
	return host
}

// askNames asks the name servers, the one that answered last first.
func (r *Routes) askNames(ctx context.Context, code int32, h Header, into any) error {
	start := r.first.Load()
	var problems []error
	var fallback *routeAnswer // of a node that reaches no leader
	for i := range r.servers {
		at := (int(start) + i) % len(r.servers)
		try, cancel := context.WithTimeout(ctx, r.links.o.Timeout/time.Duration(len(r.servers)))
		err := r.links.CallInto(try, r.servers[at], code, h, nil, into)
		if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
			r.retire(r.servers[at])
		}
		cancel()
		if route, ok := into.(*routeAnswer); ok && err == nil && route.cutOff {
			fallback = cmp.Or(fallback, new(*route))
			continue
		}
		if err == nil || errors.Is(err, ErrNoTopic) {
			r.first.Store(int32(at))
			return err
		}
		if r.links.ctx.Err() != nil {
			return errClosed
		}
		problems = append(problems, err)
		if ctx.Err() != nil {
			break
		}
	}
	if route, ok := into.(*routeAnswer); ok && fallback != nil {
		*route = *fallback
		return nil
	}
	return fmt.Errorf("%w: %w", ErrNoServer, errors.Join(problems...))
}

// retire has the next request to a silent name server dial again, because its name may stand for another machine by now. TCP needs minutes to
// notice that a machine is gone. A connection that a broker shares stays, since that broker may only be slow.
func (r *Routes) retire(addr string) {
	if slices.ContainsFunc(r.All(), func(b *Broker) bool { return b.Address() == addr }) {
		return
	}
	l := r.links
	l.mu.Lock()
	defer l.mu.Unlock()
	k := l.by[addr]
	if l.ctx.Err() != nil || k == nil || !k.connected() {
		return
	}
	delete(l.by, addr)
	r.running.Go(func() {
		period.Sleep(l.ctx, l.o.Timeout) // other requests may still get their answers
		_ = k.Close()                    // it has no error to give
		<-k.Done()
	})
}

// Servers lists the name servers, starting with the one that responded last.
func (r *Routes) Servers() []string {
	at := r.first.Load()
	return slices.Concat(r.servers[at:], r.servers[:at])
}
