package secrecy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path"
	"slices"
)

// ErrPlainText says that a secret was not sent, because others could have read it.
var ErrPlainText = errors.New("a password, token or secret would travel in plain text")

// Dial opens a connection.
type Dial = func(ctx context.Context, network, address string) (net.Conn, error)

// OnlyLoopback returns a Dial that fails with [ErrPlainText] if the peer is on another machine. dial may be nil.
func OnlyLoopback(dial Dial) Dial {
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		if peer, ok := conn.RemoteAddr().(*net.TCPAddr); ok && !peer.IP.IsLoopback() {
			return nil, errors.Join(fmt.Errorf("%w to %s", ErrPlainText, address), conn.Close())
		}
		return conn, nil
	}
}

// secretRoutes are the routes of the HTTP API whose requests or answers contain a secret. A backup has the keys in a form that signs.
var secretRoutes = []string{
	"POST /access/session", "POST /access/init", "POST /access/recover", "POST /access/import", "POST /users", "POST /users/*/password", "POST /users/*/keys",
	"POST /services", "POST /tokens", "POST /receivers", "POST /imports/*/users", "POST /backups/cut", "POST /backups/*/log", "GET /backups/*/base",
}

// InRoute reports whether a request of the HTTP API, or its answer, contains a secret.
func InRoute(method, escapedPath string) bool {
	route := method + " " + belowAPI(escapedPath)
	return slices.ContainsFunc(secretRoutes, func(pattern string) bool {
		matches, _ := path.Match(pattern, route) // the patterns are valid
		return matches
	})
}
