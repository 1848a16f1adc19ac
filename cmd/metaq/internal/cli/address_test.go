package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParseAddresses(t *testing.T) {
	for text, want := range map[string][2]string{ // for the classic protocol, and for HTTP if that differs
		"mq":                                 {"mq:9876"},
		"MQ.example.com:1":                   {"mq.example.com:1"},
		":9876":                              {":9876"},
		" a:1, b;c:3 d;\r\n":                 {"a:1 b:9876 c:3 d:9876"},
		"::1,[::2],[::3]:4,[fe80::1%eth0]:5": {"[::1]:9876 [::2]:9876 [::3]:4 [fe80::1%eth0]:5"},
		"http://mq:8080/":                    {"mq:8080", "http://mq:8080"},
		"HTTP://mq":                          {"mq:80", "http://mq:80"},
		"https://mq/broker/":                 {"mq:443", "https://mq:443/broker"},
		"http://mq:8080/api/v1":              {"mq:8080", "http://mq:8080"},
		"http://u:p@mq/x/console/topics?a=b": {"mq:80", "http://u:p@mq:80/x"},
	} {
		list, err := ParseAddresses(text, DefaultPort)
		require.NoError(t, err, text)
		require.Equal(t, want[0], strings.Join(list.HostPorts(), " "), text)
		if want[1] == "" {
			want[1] = want[0]
		}
		require.Equal(t, want[1], strings.Join(list.texts(Address.URL), " "), text)
	}
	for text, want := range map[string]string{
		"": "names no server", ";": "names no server", "mq:x": "port", "mq:0": "1 to 65535", "mq:70000": "1 to 65535", "tcp://mq:1": "neither http",
		"http://": "host is missing", "a:1:2": "write HOST", "http://a,https://b": "mix",
	} {
		_, err := ParseAddresses(text, DefaultPort)
		require.ErrorContains(t, err, want, text)
		require.ErrorAs(t, err, new(*UsageError), text)
	}
}

func TestASavedLoginIsFoundByAnyFormOfItsAddress(t *testing.T) {
	saved := &Contexts{ByName: map[string]Context{"two": {Server: "a;b:9876"}, "proxy": {Server: "https://p/one"}}}
	for server, want := range map[string]string{"a:9876": "two", "http://b:9876,a": "two", "a:1": "", "a,c": "", "https://p:443/one/": "proxy", "https://p/other": ""} {
		name, err := saved.forServer(server)
		require.NoError(t, err)
		require.Equal(t, want, name, server)
	}
}

func TestParseNode(t *testing.T) {
	for text, want := range map[string]string{"b": "b:10911", " Node-B:1\r": "Node-B:1", "http://b:10921/console/nodes": "b:10921", "::1": "[::1]:10911"} {
		got, err := ParseNode(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got)
	}
	for text, want := range map[string]string{"a,b": "names 2 nodes", "b:x": "port"} {
		_, err := ParseNode(text)
		require.ErrorContains(t, err, want)
	}
}
