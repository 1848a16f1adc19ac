package server_test

import (
	"crypto/tls"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/testing/testenv"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// startSecured starts nodes that require TLS and authentication, with the administrator root. It returns the file of their certificate.
func startSecured(t *testing.T, clientCAFile string, all ...*member) (file string, trusting *tls.Config) {
	file = filepath.Join(t.TempDir(), "server.pem")
	trusting = testenv.ServerCertificate(t, file, time.Hour)
	for _, m := range all {
		m.change = func(o *server.Options) {
			o.Settings.Shards = 1
			o.Settings.TLS = daemon.TLS{TLSMode: daemon.TLSEnforcing, TLSCertFile: file, TLSKeyFile: file, TLSClientCAFile: clientCAFile}
			o.Settings.Authentication, o.Settings.InitialUser = daemon.AuthenticationRequired, daemon.InitialUser{Name: "root", Secret: "the secret of root"}
		}
	}
	startMembers(t, all...)
	return file, trusting
}

func TestAClientCertificateIsAUserOnEveryNode(t *testing.T) {
	t.Parallel()
	caFile, all := filepath.Join(t.TempDir(), "clients.pem"), []*member{newMember(t), newMember(t), newMember(t)}
	certified, foreign := testenv.ClientAuthority(t, caFile), testenv.ClientAuthority(t, caFile+".other")
	_, trusting := startSecured(t, caFile, all...)
	defer stopAll(all)
	for _, m := range all {
		c := dialWith(t, certified(trusting, "Root", time.Hour), m.addr)
		until(t, func() error { a := sendOver(t, c); return unless(a.Code == protocol.RespSuccess, a.Remark) })
		for want, config := range map[string]*tls.Config{
			"the request has none":  trusting,
			"expired at":            certified(trusting, "root", -time.Hour),
			"not from an authority": foreign(trusting, "root", time.Hour),
			"not an enabled user":   certified(trusting, "nobody", time.Hour),
		} {
			refused := sendOver(t, dialWith(t, config, m.addr))
			require.EqualValues(t, protocol.RespNoPermission, refused.Code, refused.Remark)
			require.Contains(t, refused.Remark, want)
			status, body := fetch(t, config, m.addr+"/api/v1/users")
			require.Equal(t, http.StatusUnauthorized, status, body)
			require.Contains(t, body, want)
		}
		root := &http.Client{Transport: &http.Transport{TLSClientConfig: certified(trusting, "root", time.Hour), DisableKeepAlives: true}}
		for header, want := range map[string]int{
			"Sec-Fetch-Site: same-origin": 200, "Origin: https://" + m.addr: 200,
			"Sec-Fetch-Site: cross-site": 401, "Sec-Fetch-Site: same-site": 401, "Origin: https://example.com": 401, "X-Forwarded-For: 192.0.2.1": 401,
			"Authorization: Bearer mq_wrong": 401,
		} {
			request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+m.addr+"/api/v1/users", nil)
			require.NoError(t, err)
			name, value, _ := strings.Cut(header, ": ")
			request.Header.Set(name, value)
			response, err := root.Do(request)
			require.NoError(t, err)
			response.Body.Close()
			require.Equal(t, want, response.StatusCode, header)
		}
	}
}

func TestRegistrationUsesTLSAndAKey(t *testing.T) {
	t.Parallel()
	names, other := newMember(t), newMember(t)
	file, trusting := startSecured(t, "", names)
	defer names.stop()
	other.change = func(o *server.Options) {
		o.Settings.Shard, o.Settings.Nameservers = "other", []string{names.addr}
		o.Settings.Registration = daemon.Registration{
			NameserversTLS: "true", NameserversCAFile: file, NameserversKey: daemon.AccessKey{Name: "root", Secret: "the secret of root"},
		}
	}
	startMembers(t, other)
	c, request := dialWith(t, trusting, names.addr), &protocol.Command{Code: protocol.ReqGetRouteinfoByTopic}
	request.Ext.Set("topic", "other")
	awaitRoute := func(code int32) {
		until(t, func() error {
			route, err := c.Call(t.Context(), request)
			require.NoError(t, err)
			return unless(route.Code == code, route.Remark)
		})
	}
	awaitRoute(protocol.RespSuccess)
	other.stop()
	awaitRoute(protocol.RespTopicNotExist)
}
