package accesscmd

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const sample = "testdata/plain_acl.yml"

func TestACLFileBecomesRules(t *testing.T) {
	content, err := os.ReadFile(sample)
	require.NoError(t, err)
	for _, text := range []string{string(content), "\ufeff" + strings.ReplaceAll(string(content), "\n", "\r\n") + "\r\n"} {
		f, err := readACL(text)
		require.NoError(t, err)
		require.Len(t, f.accounts, 2)
		shop, operations := f.accounts[0], f.accounts[1]
		require.Equal(t, []any{"ShopOrders", "12345678", false}, []any{shop.Name, shop.Secret, shop.Administrator})
		require.Equal(t, []any{"operations", "0012345e7", true}, []any{operations.Name, operations.Secret, operations.Administrator})
		require.Empty(t, operations.Rules)
		require.Equal(t, "[Default: Allow Sub on Topic:* Default: Deny All on Group:* Custom: Allow Sub on Group:billing Custom: Deny All on Group:audit "+
			"Custom: Allow Pub on Topic:orders Default: Deny Sub on Topic:orders Custom: Allow Pub,Sub on Topic:stock Custom: Deny All on Topic:salaries]",
			fmt.Sprint(shop.Rules))
		byStatus := map[string][]int{}
		for _, l := range f.report() {
			byStatus[l.Status] = append(byStatus[l.Status], l.Line)
		}
		require.Equal(t, map[string][]int{imported: {6, 7, 9, 10, 11, 13, 14, 15, 17, 18, 20, 21, 23}, leftOut: {3, 8, 24}}, byStatus)
	}
}

func TestACLLinesThatAreNotWhatTheySeem(t *testing.T) {
	const secret = "s3cret-text"
	const account = "accounts:\n- accessKey: shop\n  secretKey: " + secret + "\n"
	for text, want := range map[string]string{
		account + "  topicPerms: [a=pub]":                                       `4 topicPerms: a=pub imported Custom: Deny All on Topic:a; ACL 1.0 takes`,
		account + "  topicPerms:\n  - a=PUB\n  - a = DENY":                      `5 topicPerms: a=PUB left out line 6 replaces it`,
		account + "  topicPerms: ['a*=PUB']":                                    `left out ACL 1.0 has no wildcards`,
		account + "  topicPerms: ['%RETRY%g=SUB']":                              `imported Custom: Allow Sub on Group:g`,
		account + "  topicPerms:\n  - a: DENY":                                  `5 topicPerms failed needs the form`,
		account + "  topicPerms: a=DENY":                                        `4 topicPerms failed needs a list`,
		account + "  topicPerm: [a=DENY]":                                       `4 unknown field failed`,
		account + "  secretKey: other":                                          `4 secretKey failed line 3 sets it already`,
		account + "  admin: maybe":                                              `4 admin failed`,
		account + "- {accessKey: SHOP, secretKey: x}":                           `2 accessKey: shop failed line 4 has the same accessKey`,
		"accounts: [{accessKey: a, secretKey: '${KEY}'}]":                       `failed is a placeholder`,
		"accounts: [{accessKey: a, secretKey: 'x\u200b'}]":                      `failed has an invisible character`,
		"accounts:\n- accessKey: a\n  secretKey: #" + secret:                    `failed it has no secretKey`,
		"x: &x {defaultTopicPerm: PUB, secretKey: no}\n" + account + "  <<: *x": `1 defaultTopicPerm: PUB imported`,

		"accounts:\n- accessKey: a\n  secretKey: *" + secret: `a value begins with *`,
		"accounts:\n- accessKey: a\n\tsecretKey: " + secret:  `line 3 is indented with a tab`,
		"accounts:\n- accessKey: a\nsecretKey: " + secret:    `line 3: secretKey belongs to an account`,
		"accounts:\n- accessKey: a\n  secretKey:" + secret:   `line 3`,
		"accounts:\n- accessKey: a\n   secretKey " + secret:  `failed it has no secretKey`,
		account + account:      `line 4: repeats the section of line 1`,
		"accounts: &a [*a]":    `line 1: the alias *a is nested in the value that it repeats`,
		"brokerName: broker-a": `has no accounts`,
	} {
		f, err := readACL(text)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(f.report())
		}
		require.Contains(t, got, want, text)
		require.NotContains(t, got, secret, text)
	}
}

func FuzzACLFile(f *testing.F) {
	content, err := os.ReadFile(sample)
	require.NoError(f, err)
	f.Add(string(content))
	f.Fuzz(func(t *testing.T, text string) {
		file, err := readACL(text)
		if err != nil {
			return
		}
		require.NotEmpty(t, file.report())
		for _, a := range file.accounts {
			require.True(t, a.hasFailed() || a.Name != "" && a.Secret != "")
		}
	})
}

func TestAnAccountMayBeRepeatedIfItImportsTheSame(t *testing.T) {
	const first = "accounts:\n- {accessKey: shop, secretKey: s, whiteRemoteAddress: 10.1.*.*, topicPerms: [a=PUB, b=SUB]}\n"
	const repeat = "- {accessKey: Shop, secretKey: s, whiteRemoteAddress: 10.2.*.*, topicPerms: [b=SUB, a=PUB], admin: false}\n"
	f, err := readACL(first + repeat + repeat)
	require.NoError(t, err)
	require.Len(t, f.accounts, 1)
	require.False(t, f.accounts[0].hasFailed())
	require.Contains(t, f.report(), aclLine{4, "accessKey: Shop", leftOut, "repeats the account of line 2"})

	for _, change := range [][2]string{{"secretKey: s", "secretKey: t"}, {"a=PUB", "a=DENY"}, {", a=PUB", ""}, {"false", "true"}, {"admin", "other"}} {
		f, err := readACL(first + repeat + strings.Replace(repeat, change[0], change[1], 1))
		require.NoError(t, err)
		require.Len(t, f.accounts, 2)
		require.True(t, f.accounts[0].hasFailed() && f.accounts[1].hasFailed(), change)
	}
}
