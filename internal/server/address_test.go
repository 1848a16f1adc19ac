package server

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func ips(text string) (list []netip.Addr) {
	for ip := range strings.FieldsSeq(text) {
		list = append(list, netip.MustParseAddr(ip))
	}
	return list
}

// imagined is a machine with these addresses, on which every name stands for those of dns.
func imagined(bound, advertised, machine string, dns func() string) *addresses {
	return &addresses{
		bound: netip.AddrPortFrom(ips(bound)[0], 10911), advertised: advertised, log: slog.New(slog.DiscardHandler),
		machine: func() []netip.Addr { return ips(machine) },
		lookup: func(context.Context, string, string) ([]netip.Addr, error) {
			if found := ips(dns()); found != nil {
				return found, nil
			}
			return nil, errors.New("no such host")
		},
	}
}

func TestTheStoreHostIsWhereOthersReachTheBroker(t *testing.T) {
	const both = "2001:db8::5 10.0.0.5 172.17.0.1"
	for _, c := range []struct{ bound, advertised, machine, dns, want string }{
		{"127.0.0.1", "", both, "", "127.0.0.1:10911"},
		{"2001:db8::5", "", both, "", "[2001:db8::5]:10911"},
		{"::ffff:0.0.0.0", "", both, "", "10.0.0.5:10911"},
		{"::", "", both, "", "10.0.0.5:10911"},
		{"::", "", "2001:db8::5", "", "[2001:db8::5]:10911"},
		{"::", "", "", "", "127.0.0.1:10911"},
		{"::", "203.0.113.7:30911", both, "", "203.0.113.7:30911"},
		{"::", "127.0.0.1:30911", both, "", "127.0.0.1:30911"},
		{"::", "0.0.0.0:10911", both, "", "10.0.0.5:10911"},
		{"::", "mq:30911", both, "2001:db8::7 ::ffff:203.0.113.8 ::ffff:203.0.113.7", "203.0.113.7:30911"},
		{"::", "mq:30911", both, "127.0.1.1", "10.0.0.5:30911"},
		{"::", "mq:30911", both, "", "10.0.0.5:30911"},
		{"::", "localhost:30911", both, "::1 127.0.0.1", "127.0.0.1:30911"},
	} {
		a := imagined(c.bound, c.advertised, c.machine, func() string { return c.dns })
		a.refresh(t.Context())
		require.Equal(t, c.want, a.storeHost().String(), "%+v", c)
	}
}

func TestOnlyRoutesNameLoopback(t *testing.T) {
	a := imagined("::", "", "10.0.0.5", nil)
	a.refresh(t.Context())
	require.Equal(t, "[::1]:10911", a.route(netip.IPv6Loopback()))
	require.Equal(t, "10.0.0.5:10911", a.public(netip.IPv6Loopback()))
	require.Equal(t, "172.17.0.1:10911", a.public(ips("172.17.0.1")[0]), "it may reach no other")
}

func TestTheStoreHostFollowsItsNameAndOutlastsAFailedLookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		a := imagined("::", "mq:1", "10.0.0.5", func() string { return []string{"", "203.0.113.7", ""}[time.Since(start)/addressPeriod] })
		a.refresh(t.Context())
		go a.run(t.Context())
		for range 2 {
			<-time.After(addressPeriod + time.Second)
			require.Equal(t, "203.0.113.7:1", a.storeHost().String())
		}
	})
}

func TestDefaultInterface(t *testing.T) {
	require.Empty(t, defaultInterface(""))
	require.Equal(t, "eth1", defaultInterface("Iface Destination Gateway Flags RefCnt Use Metric Mask\n"+
		"docker0 000011AC 00000000 0001 0 0 0 0000FFFF\neth1 00000000 0100000A 0003 0 0 0 00000000\n"))
}
