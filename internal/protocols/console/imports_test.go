package console_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/metaqtest"
)

func TestAnImportIsShownFromItsBeginningToItsEnd(t *testing.T) {
	t.Parallel()
	b, names := start(t), metaqtest.Start(t, metaqtest.Setting("shard", "names"))
	requireNone := func() {
		require.NotContains(t, b.get("nodes").text(), "Imports")
		require.NotContains(t, b.get("").text(), "Being imported")
	}
	change := func(body string) { b.api(http.MethodPatch, "/imports/broker-a", body, nil) }
	requireNone()
	b.api(http.MethodPost, "/imports", fmt.Sprintf(`{"shard":"broker-a","nameservers":[%q],"cluster":"Old","address":"old.test:10911"}`, names.Addr()), nil)
	require.Regexp(t, `broker-a old.test:10911 Following RocketMQ serves the clients 0% 0 0 0 `, b.get("nodes").text())
	require.Contains(t, b.get("").text(), "Being imported from RocketMQ: broker-a See the progress")

	change(`{"progress":{"messages":1000000,"lag":1200,"expired":7,"problem":"the source does not answer <b>"}}`)
	require.Regexp(t, ` 99% 1,200 7 0 .* The importer reports a problem. broker-a the source does not answer <b>`, b.get("nodes").text())
	require.NotContains(t, b.get("nodes").html, "answer <b>")
	require.Contains(t, b.get("").text(), "The importer reports a problem.")

	for _, step := range [][2]string{{"switching", "Switching"}, {"sweeping", "Sweeping"}, {"moved", "Moved"}} {
		change(fmt.Sprintf(`{"phase":%q,"progress":{"messages":1000000,"lag":0,"adopted":3}}`, step[0]))
		page := b.get("nodes").text()
		require.Regexp(t, step[1]+` [^%]* 100% 0 0 3 `, page)
		require.NotContains(t, page, "reports a problem")
	}
	chinese := b.another()
	chinese.header.Set("Accept-Language", "zh")
	require.Contains(t, chinese.get("nodes").text(), "已迁移")

	b.api(http.MethodPost, "/imports/broker-a/finish", "", nil)
	requireNone()
	require.Regexp(t, `Finish import .* Switch import .* Begin import `, b.get("changes").text())
}
