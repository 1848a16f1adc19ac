package server_test

import (
	"crypto/tls"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/operator"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/testing/testenv"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// fetch gets a page, over TLS if there is a configuration.
func fetch(t *testing.T, config *tls.Config, address string) (status int, body string) {
	scheme := map[bool]string{true: "https://", false: "http://"}[config != nil]
	response, err := (&http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}).Get(scheme + address)
	require.NoError(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return response.StatusCode, string(text)
}

func sendOver(t *testing.T, c *remoting.Client) *protocol.Command {
	request := &protocol.Command{Code: protocol.ReqSendMessage, Body: []byte(strings.Repeat("x", 60_000))}
	for fields := sendFields("T"); len(fields) > 0; fields = fields[2:] {
		request.Ext.Set(fields[0], fields[1])
	}
	answer, err := c.Call(t.Context(), request)
	require.NoError(t, err)
	return answer
}

func dialWith(t *testing.T, config *tls.Config, address string) *remoting.Client {
	c, err := remoting.Dial(t.Context(), address, remoting.ClientOptions{TLS: config, Timeout: time.Minute})
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

func TestAClusterEnforcesTLSAndTakesANewCertificate(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "server.pem")
	old := testenv.ServerCertificate(t, file, 29*24*time.Hour)
	all := []*member{newMember(t), newMember(t), newMember(t)}
	for _, m := range all {
		m.change = func(o *server.Options) {
			o.Settings.TLS, o.Settings.SampleInterval = daemon.TLS{TLSMode: daemon.TLSEnforcing, TLSCertFile: file, TLSKeyFile: file}, 100*time.Millisecond
			o.Settings.ClusterTLSMode, o.Settings.ClusterSecret = daemon.TLSEnforcing, "the secret of this cluster"
		}
	}
	startMembers(t, all...)
	defer stopAll(all)
	awaitPlaces(t, all)
	var open []*remoting.Client
	for _, m := range all {
		for _, shard := range threeShards { // the leader's port, and two of followers
			address := m.at(shard).addr
			refused := sendOver(t, dialWith(t, nil, address))
			require.EqualValues(t, protocol.RespNoPermission, refused.Code)
			require.Contains(t, refused.Remark, "-Dtls.enable=true")
			c := dialWith(t, old, address)
			until(t, func() error { a := sendOver(t, c); return unless(a.Code == protocol.RespSuccess, a.Remark) })
			open = append(open, c)
		}
		for path, plain := range map[string]int{"/api/v1/topics": 403, "/console/": 403, "/metrics": 403, "/healthz": 200} {
			status, body := fetch(t, nil, m.addr+path)
			require.Equal(t, plain, status, body)
			status, body = fetch(t, old, m.addr+path)
			require.Equal(t, http.StatusOK, status, body)
		}
	}
	_, metrics := fetch(t, old, all[0].addr+"/metrics")
	require.Regexp(t, `(?m)^metaq_certificate_expiry_timestamp_seconds [1-9]`, metrics)
	until(t, func() error {
		_, metrics := fetch(t, old, all[0].addr+"/metrics")
		status, err := operator.Client{Address: all[0].addr, Secret: "the secret of this cluster"}.Status(t.Context())
		encrypted := err == nil && !slices.ContainsFunc(status.Nodes, func(n health.NodeStatus) bool { return !n.Encrypted })
		return unless(encrypted && strings.Contains(metrics, `metaq_cluster_links{transport="tls"} 2`), "not all links are encrypted")
	})
	awaitAlarms := func(config *tls.Config, firing int) {
		until(t, func() error {
			_, alarms := fetch(t, config, all[0].addr+"/api/v1/alarms?kind=certificate")
			return unless(strings.Count(alarms, `"state":"firing"`) == firing, alarms)
		})
	}
	awaitAlarms(old, len(all))

	renewed := testenv.ServerCertificate(t, file, 31*24*time.Hour)
	awaitAlarms(&tls.Config{InsecureSkipVerify: true}, 0)
	for _, m := range all {
		dialWith(t, renewed, m.addr)
	}
	for _, c := range open {
		until(t, func() error { a := sendOver(t, c); return unless(a.Code == protocol.RespSuccess, a.Remark) })
	}
}

func TestWithoutFilesOnlyLoopbackHasACertificate(t *testing.T) {
	t.Parallel()
	for settings, want := range map[string]bool{
		"bind=127.0.0.1": true, "bind=0.0.0.0": false, "bind=0.0.0.0 tls-self-signed=true": true, "tls-self-signed=false": false, "tls-mode=disabled": false,
	} {
		values := map[string]string{"allow-anonymous": "true"}
		for setting := range strings.FieldsSeq(settings) {
			name, value, _ := strings.Cut(setting, "=")
			values[name] = value
		}
		s, err := server.Settings(values)
		require.NoError(t, err)
		has, err := server.HasCertificate(s)
		require.NoError(t, err)
		require.Equal(t, want, has, settings)
	}
	_, err := server.Settings(map[string]string{"tls-mode": "enforcing", "tls-self-signed": "false"})
	require.ErrorContains(t, err, "nobody could connect")

	m := newMember(t)
	startMembers(t, m)
	defer m.stop()
	for _, config := range []*tls.Config{nil, {InsecureSkipVerify: true}} {
		require.EqualValues(t, protocol.RespSuccess, sendOver(t, dialWith(t, config, m.addr)).Code)
	}
}
