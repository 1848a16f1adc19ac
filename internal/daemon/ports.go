package daemon

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Names of the listeners.
const (
	ListenerNameserver = "nameserver"
	ListenerBroker     = "broker"
	ListenerVIP        = "vip"
	ListenerGRPC       = "grpc"
	ListenerHTTP       = "http"
	ListenerKafka      = "kafka"
	ListenerAMQP       = "amqp"
	ListenerSTOMP      = "stomp"
)

// Listeners names all listeners, in the order of their settings.
var Listeners = []string{ListenerNameserver, ListenerBroker, ListenerVIP, ListenerGRPC, ListenerHTTP, ListenerKafka, ListenerAMQP, ListenerSTOMP}

// dedicated names the listeners that serve one protocol, whose frames cannot be told from those of the classic protocol.
var dedicated = []string{ListenerKafka, ListenerAMQP, ListenerSTOMP}

// DeclareListener adds a dedicated listener with its setting NAME-port, which is off by default. It may only be called while the program is initialized.
func DeclareListener(name, help string) {
	Listeners, dedicated = append(Listeners, name), append(dedicated, name)
	Table = slices.Insert(Table, slices.IndexFunc(Table, func(s Setting) bool { return s.Name == "advertise" }), dedicatedPort(name, help))
	byName = indexTable()
}

// DedicatedProtocol returns the protocol of a dedicated listener or of its external port, or "" for a listener that serves the classic protocol.
func DedicatedProtocol(listener string) string {
	if name := strings.TrimSuffix(listener, externalSuffix); slices.Contains(dedicated, name) {
		return name
	}
	return ""
}

func dedicatedPort(name, help string) Setting {
	return Setting{Name: name + "-port", Group: "Listeners", Default: "-1", Unit: portUnit, Help: help, binding: binding{
		kind: "port",
		set: func(s *Settings, text string) error {
			port, err := parsePort(strings.TrimSpace(text))
			if err == nil {
				ports := map[string]int{} // copies of the settings share the old map
				maps.Copy(ports, s.DedicatedPorts)
				ports[name], s.DedicatedPorts = port, ports
			}
			return err
		},
		get: func(s *Settings) string { return strconv.Itoa(s.Port(name)) },
	}}
}

// externalSuffix follows the name of a listener in that of its external port.
const externalSuffix = "-external"

// IsExternal reports whether a listener is one of the setting external-ports.
func IsExternal(listener string) bool { return strings.HasSuffix(listener, externalSuffix) }

// ExternalPorts are the second ports of listeners, by the name of the listener. If there are any, [Advertise] applies only to their clients.
type ExternalPorts map[string]int

func (p ExternalPorts) String() string {
	var parts []string
	for _, listener := range slices.Sorted(maps.Keys(p)) {
		parts = append(parts, listener+"="+strconv.Itoa(p[listener]))
	}
	return strings.Join(parts, ",")
}

func parseExternalPorts(text string) (ExternalPorts, error) {
	ports := ExternalPorts{}
	for part := range strings.SplitSeq(text, ",") {
		if part = strings.TrimSpace(part); part == "" {
			continue
		}
		listener, number, _ := strings.Cut(part, "=")
		listener = strings.TrimSpace(listener)
		port, err := parsePort(strings.TrimSpace(number))
		switch _, twice := ports[listener]; {
		case !slices.Contains(Listeners, listener):
			return nil, fmt.Errorf("%q: expected is listener=port, and the listeners are %s", part, strings.Join(Listeners, ", "))
		case err != nil || port == Off:
			return nil, fmt.Errorf("%q: expected is a port from 1 to 65535, or 0 for any free one", part)
		case twice:
			return nil, fmt.Errorf("%q: a second port for the same listener", part)
		}
		ports[listener] = port
	}
	return ports, nil
}

// validateExternalPorts gets the listeners by their ports, and adds the external ones.
func (s Settings) validateExternalPorts(used map[int]string, fail func(format string, args ...any)) {
	if len(s.ExternalPorts) > 0 && len(s.Advertise) == 0 {
		fail("external-ports: their clients are told the addresses in advertise, which is not set")
	}
	for _, listener := range slices.Sorted(maps.Keys(s.ExternalPorts)) {
		port := s.ExternalPorts[listener]
		if other, taken := used[port]; taken && port > 0 {
			fail("external-ports: %d is the port of the listener %s too", port, other)
		}
		if DedicatedProtocol(listener) != "" && s.Port(listener) == Off {
			fail("external-ports: %s has a second port, but %[1]s-port is off", listener)
		}
		used[port] = listener + externalSuffix
	}
}
