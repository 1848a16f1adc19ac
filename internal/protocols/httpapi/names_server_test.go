package httpapi_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/problem"
	"github.com/metaqio/metaq/metaqtest"
)

func TestNoSpellingGetsRoundARuleALimitOrAnApproval(t *testing.T) {
	t.Parallel()
	const secret = "the secret of both users"
	server := metaqtest.Start(t, metaqtest.Setting("require-authentication", "true"), metaqtest.Setting("initial-user", `{"username":"root","password":"`+secret+`"}`))
	root := node{t, apiclient.Client{Address: server.Addr(), AccessKey: "root", SecretKey: secret}}
	shop := node{t, apiclient.Client{Address: server.Addr(), AccessKey: "shop", SecretKey: secret}}
	rule := func(decision, resource string) object {
		return object{"decision": decision, "resource": resource, "actions": []string{"All"}}
	}
	call[any](root, "POST /services", object{"name": "shop", "secret": secret, "rules": []object{
		rule("Allow", "Topic:shop.*"), rule("Deny", "Topic:shop.pay"), rule("Deny", "Topic:shop|wages"), rule("Allow", "Group:my.*"), rule("Deny", "Group:my.app 2"),
	}})
	for _, name := range []string{"shop.orders", "shop.pay", "shop.wages", "shop.small"} {
		call[any](root, "POST /topics", object{"name": name})
	}
	call[any](root, "PATCH /limits/topic/shop.small", object{"size": 4})
	for _, dot := range []string{".", "|", "%2E", "%7C"} {
		post := func(target string, body any) error {
			return shop.Do(t.Context(), "POST", strings.ReplaceAll(target, ".", dot), body, nil)
		}
		require.NoError(t, post("/topics/shop.orders/messages", "x"))
		got := call[manage.Page[struct{ Receipt string }]](shop, "POST /topics/shop"+dot+"orders/receive?wait=10s&group=my"+dot+"app", nil).Items[0]
		ack := func(topic string) error {
			return post("/topics/shop.orders/ack-and-send?group=my.app", object{"receipts": []string{got.Receipt}, "messages": []object{{"topic": topic, "body": "x"}}})
		}
		require.ErrorContains(t, ack("shop.pay"), "no permission")
		require.NoError(t, ack("shop.small"))
		for _, denied := range []string{"shop.pay/messages", "shop.wages/messages", "shop.pay/receive?group=my.app", "shop.orders/receive?group=my.app%202",
			"shop.orders/receive?group=my.app%25202"} {
			require.ErrorContains(t, post("/topics/"+denied, nil), "no permission", denied)
		}
		require.ErrorContains(t, post("/groups/my.app/reset", object{"topic": "shop.pay", "to": "0"}), `on "Topic:shop.pay"`)
		require.ErrorContains(t, post("/topics/shop.small/messages", "too long"), "limit.size")
	}

	call[any](root, "PUT /environment", object{"mode": "controlled", "rules": []object{{"check": "name", "pattern": `shop\.[a-z]+`, "otherwise": "refuse"}}})
	apply := func(name string) error {
		return root.Do(t.Context(), "POST", "/applications", object{"kind": "topic", "name": name, "purpose": "p", "rate": 1}, nil)
	}
	require.ErrorContains(t, apply("bank|new"), "topic bank.new is refused")
	require.NoError(t, apply("shop.new"))
	require.Equal(t, "shop|new", call[object](root, "GET /applications/topic/shop.new", nil)["name"])
	call[any](shop, "POST /topics/shop.new/messages", nil)
	call[any](root, "POST /applications/topic/shop.new/end", nil)
	for _, name := range []string{"shop.new", "shop|new", "shop.other", "shop|other"} {
		require.ErrorContains(t, shop.Do(t.Context(), "POST", "/topics/"+name+"/messages", nil, nil), "approved in the environment", name)
	}

	require.Equal(t, `did you mean "shop.orders"?`, problem.Of(shop.Do(t.Context(), "GET", "/topics/shop.ordrs", nil, nil)).Next)
	require.Equal(t, `did you mean "shop.wages"?`, problem.Of(root.Do(t.Context(), "GET", "/topics/shop.wagez", nil, nil)).Next)
	require.NotContains(t, problem.Of(shop.Do(t.Context(), "GET", "/topics/shop.wagez", nil, nil)).Next, "wages", "shop may not see it")
}

func TestNamesThatAreStoredWithDotsKeepThem(t *testing.T) {
	t.Parallel()
	n := node{t, apiclient.Client{Address: metaqtest.Start(t, metaqtest.Setting("cluster", "eu.west")).Addr()}}
	require.Equal(t, "eu.west_REPLY_TOPIC", call[manage.Topic](n, "GET /topics/eu.west_REPLY_TOPIC", nil).Name)
}
