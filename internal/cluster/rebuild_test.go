package cluster

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyAFewNodesThatStayDownAreRebuilt(t *testing.T) {
	for _, c := range []struct{ nodes, down, due int }{{3, 1, 0}, {4, 1, 1}, {12, 1, 1}, {12, 2, 0}, {64, 6, 6}, {64, 7, 0}} {
		synctest.Test(t, func(t *testing.T) {
			var hosts []string
			up, o := map[string]bool{}, outages{since: map[string]time.Time{}}
			for i := range c.nodes {
				hosts = append(hosts, fmt.Sprint(i))
				up[hosts[i]] = i >= c.down
			}
			require.Empty(t, o.update(hosts, up, time.Hour))
			<-time.After(time.Hour)
			require.Empty(t, o.update(hosts, up, 0), "it is switched off")
			require.Len(t, o.update(hosts, up, time.Hour), c.due, "%+v", c)
			up[hosts[0]] = true
			o.update(hosts, up, time.Hour)
			up[hosts[0]] = false
			require.NotContains(t, o.update(hosts, up, time.Hour), hosts[0], "its time begins anew")
		})
	}
}
