package main

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// has gives the broker further settings, and users who may publish to orders.
func (f *fakeSource) has(settings string, users ...protocol.UserInfo) {
	f.change(func(request, answer *protocol.Command) {
		switch request.Code {
		case protocol.ReqGetBrokerConfig:
			answer.Body = fmt.Appendf(answer.Body, "\n%s\n", settings)
		case protocol.ReqAuthListUser:
			answer.Code, answer.Body = protocol.RespSuccess, protocol.AppendJSON(nil, users)
		case protocol.ReqAuthListAcl:
			answer.Code, answer.Body = protocol.RespSuccess, []byte(`[{"subject":"User:shop","policies":[{"entries":[{"resource":"Topic:orders","actions":["Pub"]}]}]}]`)
		}
	})
}

func TestImportOpensNothingThatTheSourceHasClosed(t *testing.T) {
	const keys, dryRun = "authenticationEnabled=true\nauthorizationEnabled=true", "import rocketmq switch --broker broker-a --dry-run"
	old, l := startLive(t), startLive(t)
	f := newFakeSource(old)
	admin := l.signIn("admin", l.ok("access init"))
	follow := "import rocketmq follow --until-caught-up --from " + f.address + admin
	user := func(name string) protocol.UserInfo {
		return protocol.UserInfo{Username: name, Password: "the secret of " + name}
	}
	f.has(keys, user("shop"), user("gone"), user("Gone"))
	l.says(exitDone, "broker-a requires keys, and MetaQ would serve everybody", "import rocketmq check --from "+f.address+admin)
	l.says(exitDone, "user gone is not copied: MetaQ's names ignore case", follow)
	require.Regexp(t, `shop +Custom +Topic:orders +Pub`, l.ok("access rule list"+admin))
	f.has(keys, user("shop"))
	l.says(exitDone, "user gone is deleted on the source, and so in MetaQ", follow)
	require.NotContains(t, l.ok("access user list"+admin), "gone")

	for _, settings := range []string{"aclEnable=true", "authenticationEnabled=true", keys} {
		f.has(settings, user("shop"))
		l.says(exitFailed, "run `metaq access enable`, or switch with --allow-anonymous", dryRun+admin)
		l.says(exitDone, "MetaQ would serve everybody", dryRun+" --allow-anonymous"+admin)
	}
	l.ok("access enable --observe" + admin)
	l.says(exitFailed, "require-authentication is observe", dryRun+admin)
	l.ok("access enable --force" + admin)
	l.says(exitDone, "nothing was changed", dryRun+admin)
	f.has("authenticationEnabled=true", user("shop"))
	l.says(exitDone, "broker-a enforces no rules", dryRun+admin)
	f.has("")
	l.says(exitDone, "broker-a serves clients without a key", dryRun+admin)

	f.has(keys, user("shop"))
	l.ok("cluster config enforce-rules=false" + admin)
	l.says(exitFailed, "MetaQ would let every key do everything", dryRun+admin)
}

func TestImportFindsTheOtherNameServers(t *testing.T) {
	old, l := startLive(t), startLive(t)
	first, second, broken := newFakeSource(old), newFakeSource(old), newFakeSource(old)
	broken.change(func(_, answer *protocol.Command) { answer.Code = protocol.RespSystemError })
	check := "import rocketmq check --from " + first.address
	first.has("namesrvAddr=" + first.address + ";" + broken.address)
	l.says(exitDone, "note: broker-a also registers with "+broken.address, check)
	first.has("namesrvAddr=" + second.address) // it may be the same one
	l.says(exitDone, "note: broker-a also registers with "+second.address, "import rocketmq follow --until-caught-up --from "+first.address)

	first.has("namesrvAddr=" + first.address + ";" + second.address)
	l.says(exitFailed, "also registers with "+second.address, check)
	both := " --from " + first.address + "," + second.address
	l.says(exitFailed, "give all to --from of check and follow", "import rocketmq switch --broker broker-a --dry-run"+both)
	l.says(exitDone, "has caught up", "import rocketmq follow --until-caught-up"+both)
	l.says(exitDone, "nothing was changed", "import rocketmq switch --broker broker-a --dry-run")
}
