package daemon

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// A Listening is one open listener.
type Listening struct {
	Name string // ListenerBroker, …
	net.Listener
}

// A ListenerSet contains the open listeners of a process.
type ListenerSet []Listening

// Listen opens every listener that is not off. When one cannot be opened, none is, and the error says which, why and what to do.
func Listen(s Settings, listen func(network, address string) (net.Listener, error)) (ListenerSet, error) {
	var set ListenerSet
	names := slices.Clone(Listeners)
	for _, name := range slices.Sorted(maps.Keys(s.ExternalPorts)) {
		names = append(names, name+externalSuffix)
	}
	for _, name := range names {
		port, flag := s.Port(name), "--"+name+"-port"
		if listener, external := strings.CutSuffix(name, externalSuffix); external {
			port, flag = s.ExternalPorts[listener], "the setting external-ports"
		}
		if port == Off {
			continue
		}
		addr := net.JoinHostPort(s.Bind, strconv.Itoa(port))
		ln, err := listen("tcp", addr)
		if err != nil {
			return nil, errors.Join(listenError(name, addr, flag, err), set.Close())
		}
		set = append(set, Listening{Name: name, Listener: ln})
	}
	return set, nil
}

func listenError(name, addr, flag string, err error) error {
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return fmt.Errorf("%s address %s is in use: stop the program that has it, or choose another port with %s (0 takes any free one)",
			name, addr, flag)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return fmt.Errorf("%s address %s is not an address of this machine: correct --bind", name, addr)
	case errors.Is(err, syscall.EACCES):
		return fmt.Errorf("%s address %s may not be opened by this user: choose a port above 1023 with %s", name, addr, flag)
	}
	return fmt.Errorf("listen on %s address %s: %w", name, addr, err)
}

// Addresses returns the address of each listener by name.
func (l ListenerSet) Addresses() map[string]string {
	m := make(map[string]string, len(l))
	for _, ln := range l {
		m[ln.Name] = ln.Addr().String()
	}
	return m
}

// Close closes all listeners; those that are closed already are no error.
func (l ListenerSet) Close() error {
	var errs []error
	for _, ln := range l {
		if err := ln.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
			errs = append(errs, fmt.Errorf("close %s listener: %w", ln.Name, err))
		}
	}
	return errors.Join(errs...)
}
