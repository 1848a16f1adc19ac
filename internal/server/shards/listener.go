package shards

import (
	"cmp"
	"errors"
	"math"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// vipOffset is where clients look for a broker's "VIP channel".
const vipOffset = -2

// Listener is a listener whose Accept can be interrupted by a deadline.
type Listener = remoting.DeadlineListener

// port is where clients reach a shard.
type port struct {
	Listener
	vip Listener // may be nil
}

// openPort opens the port that the shard had before, else its usual port, else any free port, and records the choice.
func (h *Host) openPort(name string, offset int) (p port, err error) {
	s, recorded := &h.opts.Settings, h.opts.Node.ShardRecord(name)
	usual := s.BrokerPort + offset
	for recorded.Port == 0 && slices.ContainsFunc(h.unitNames(), func(other string) bool { return h.opts.Node.ShardRecord(other).Port == usual }) {
		usual += placement.PortStep // a shard before it was dropped
	}
	wanted := cmp.Or(recorded.Port, usual)
	for _, number := range []int{wanted, usual, 0} {
		if p.Listener, err = h.listen(number); err == nil {
			break
		}
	}
	if err != nil {
		return p, err
	}
	if recorded.Port = p.Addr().(*net.TCPAddr).Port; recorded.Port != wanted {
		h.opts.Log.Warn("the port of a shard is not free; it keeps another one from now on", "shard", name, "wanted", wanted, "port", recorded.Port)
	}
	recorded.Advertise = shifted(h.opts.Node.Self().Advertise, recorded.Port-s.BrokerPort)
	if err := h.opts.Node.SaveShardRecord(name, recorded); err != nil {
		return p, errors.Join(err, p.Close())
	}
	if s.Port(daemon.ListenerVIP) == s.BrokerPort+vipOffset {
		if p.vip, err = h.listen(recorded.Port + vipOffset); err != nil {
			h.opts.Log.Warn("a shard has no VIP channel: clients have to switch that off", "shard", name, "error", err)
		}
	}
	h.opts.Log.Info("a shard listens", "shard", name, "address", p.Addr().String())
	return p, nil
}

func (h *Host) listen(number int) (Listener, error) {
	ln, err := h.opts.Listen("tcp", net.JoinHostPort(h.opts.Settings.Bind, strconv.Itoa(number)))
	if err != nil {
		return nil, err
	}
	if l, ok := ln.(Listener); ok {
		return l, nil
	}
	return nil, errors.Join(errors.New("the listener has no deadlines"), ln.Close())
}

// shifted returns an address with another port; "" if there is none.
func shifted(address string, by int) string {
	host, text, _ := net.SplitHostPort(address)
	number, err := strconv.Atoi(text)
	if number += by; err != nil || number < 1 || number > math.MaxUint16 {
		return ""
	}
	return net.JoinHostPort(host, strconv.Itoa(number))
}

// Close closes the listeners.
func (p port) Close() error {
	set := daemon.ListenerSet{{Name: daemon.ListenerBroker, Listener: p.Listener}}
	if p.vip != nil {
		set = append(set, daemon.Listening{Name: daemon.ListenerVIP, Listener: p.vip})
	}
	return set.Close()
}

// borrowedListener lets one server after another accept from a listener. A client that connects between two servers waits.
type borrowedListener struct {
	Listener
	over atomic.Bool
}

func borrowListener(l Listener) *borrowedListener {
	_ = l.SetDeadline(time.Time{}) // if it is closed, Accept says so
	return &borrowedListener{Listener: l}
}

// Accept implements net.Listener.
func (l *borrowedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil && l.over.Load() {
		return nil, net.ErrClosed
	}
	return c, err
}

// Close makes Accept fail, and leaves the underlying listener open.
func (l *borrowedListener) Close() error {
	l.over.Store(true)
	return l.SetDeadline(time.Now())
}
