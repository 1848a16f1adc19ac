package daemon

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExternalPortsAreChecked(t *testing.T) {
	for flags, problem := range map[string]string{
		"external-ports=nameserver=19876,kafka=19092 advertise=h kafka-port=9092": "",
		"external-ports=nameserver=19876":                                         "advertise, which is not set",
		"external-ports=kafka=19092 advertise=h":                                  "kafka-port is off",
		"external-ports=amqp=15672 advertise=h":                                   "amqp-port is off",
		"external-ports=nameserver=8080 advertise=h":                              "8080 is the port of the listener http too",
		"external-ports=nameserver=1,http=1 advertise=h":                          "1 is the port of the listener http-external too",
		"external-ports=19876 advertise=h":                                        "expected is listener=port",
		"external-ports=http=-1 advertise=h":                                      "expected is a port",
		"external-ports=http=1,http=2 advertise=h":                                "a second port for the same listener",
	} {
		s, _, err := Load(Sources{Assignments: strings.Fields(flags)})
		if problem != "" {
			require.ErrorContains(t, err, problem, flags)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, "kafka=19092,nameserver=19876", s.ExternalPorts.String())
	}
}
