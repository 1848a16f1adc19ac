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

// Listener is one whose Accept can be interrupted.
type Listener = remoting.DeadlineListener

// port is where clients reach a shard.
type port struct {
	Listener
	vip Listener // may be nil
}

// openPort takes the port that the shard had, else its usual one, else any; and notes that.
func (h *Host) openPort(name string, offset int) (p port, err error) {
	s, held := &h.opts.Settings, h.opts.Node.Holding(name)
	usual := s.BrokerPort + offset
	for held.Port == 0 && slices.ContainsFunc(h.unitNames(), func(other string) bool { return h.opts.Node.Holding(other).Port == usual }) {
		usual += placement.PortStep // a shard before it was dropped
	}
	wanted := cmp.Or(held.Port, usual)
	for _, number := range []int{wanted, usual, 0} {
		if p.Listener, err = h.listen(number); err == nil {
			break
		}
	}
	if err != nil {
		return p, err
	}
	if held.Port = p.Addr().(*net.TCPAddr).Port; held.Port != wanted {
		h.opts.Log.Warn("the port of a shard is not free; it keeps another one from now on", "shard", name, "wanted", wanted, "port", held.Port)
	}
	held.Advertise = shifted(h.opts.Node.Self().Advertise, held.Port-s.BrokerPort)
	if err := h.opts.Node.Hold(name, held); err != nil {
		return p, errors.Join(err, p.Close())
	}
	if s.Port(daemon.ListenerVIP) == s.BrokerPort+vipOffset {
		if p.vip, err = h.listen(held.Port + vipOffset); err != nil {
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

// shifted is an address with another port; "" if there is none.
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

// loan lets one server after another accept from a listener. Who connects between two waits.
type loan struct {
	Listener
	over atomic.Bool
}

func lend(l Listener) *loan {
	_ = l.SetDeadline(time.Time{}) // if it is closed, Accept says so
	return &loan{Listener: l}
}

// Accept implements net.Listener.
func (l *loan) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil && l.over.Load() {
		return nil, net.ErrClosed
	}
	return c, err
}

// Close ends the loan, and leaves the listener open.
func (l *loan) Close() error {
	l.over.Store(true)
	return l.SetDeadline(time.Now())
}
