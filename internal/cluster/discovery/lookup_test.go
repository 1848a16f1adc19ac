package discovery

import (
	"context"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

// zone answers for any name.
type zone struct{ targets, ips []string }

func (z *zone) LookupHost(context.Context, string) ([]string, error) { return z.ips, nil }

func (z *zone) LookupSRV(context.Context, string, string, string) (_ string, records []*net.SRV, err error) {
	for _, target := range z.targets {
		records = append(records, &net.SRV{Target: target + ".", Port: 1}, &net.SRV{Target: target + ".", Port: 2})
	}
	return "", records, nil
}

// podResolver has the name metaq only under a search domain. Like Go's resolver, it hides failures there behind "no such host" for the bare name.
type podResolver struct {
	zone
	failSRV, failA, failBare bool
}

const qualifiedName = "metaq.default.svc."

var (
	errServFail   = &net.DNSError{Err: "server misbehaving", IsTemporary: true}
	errNoSuchName = &net.DNSError{Err: "no such host", IsNotFound: true}
)

func (*podResolver) LookupCNAME(context.Context, string) (string, error) { return qualifiedName, nil }

func (p *podResolver) LookupHost(context.Context, string) ([]string, error) {
	if p.failA {
		return []string{"::1"}, nil
	}
	return append([]string{"::1"}, p.ips...), nil
}

func (p *podResolver) LookupIP(context.Context, string, string) ([]net.IP, error) {
	if p.failA {
		return nil, errServFail
	}
	return nil, errNoSuchName
}

func (p *podResolver) LookupSRV(ctx context.Context, _, _, name string) (string, []*net.SRV, error) {
	switch {
	case p.failBare, p.failSRV && name == qualifiedName:
		return "", nil, errServFail
	case p.failSRV || len(p.targets) == 0:
		return "", nil, errNoSuchName
	}
	return p.zone.LookupSRV(ctx, "", "", name)
}

func TestDNSFailureNeverChangesTheAddressOfANode(t *testing.T) {
	pods, plain := zone{targets: []string{"pod0"}, ips: []string{"127.0.0.9"}}, zone{ips: []string{"127.0.0.9"}}
	for name, c := range map[string]struct {
		join     string
		resolver podResolver
		want     []string // nil: DNS is asked again
	}{
		"SRV records":                    {"metaq:7", podResolver{zone: pods}, []string{"pod0:7"}},
		"SRV query fails":                {"metaq:7", podResolver{zone: pods, failBare: true}, nil},
		"search list hides a failure":    {"metaq:7", podResolver{zone: pods, failSRV: true}, nil},
		"no SRV records":                 {"metaq:7", podResolver{zone: plain}, []string{"127.0.0.9:7"}},
		"only the IPv4 query fails":      {"metaq:7", podResolver{zone: plain, failA: true}, nil},
		"only IPv6 addresses":            {"metaq:7", podResolver{}, []string{"[::1]:7"}},
		"an address needs no DNS server": {"127.0.0.9:7", podResolver{zone: plain, failBare: true}, []string{"127.0.0.9:7"}},
	} {
		t.Run(name, func(t *testing.T) {
			addresses, err := Lookup(t.Context(), &c.resolver, c.join)
			if c.want == nil {
				require.ErrorIs(t, err, errServFail)
			} else {
				require.NoError(t, err)
			}
			require.Equal(t, c.want, addresses)
		})
	}
}
