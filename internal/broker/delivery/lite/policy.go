package lite

import (
	"math"
	"strconv"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// The attributes of a group, with RocketMQ's names.
const (
	AttributeParent             = entry.AttributeLiteParent
	AttributeModel              = "lite.sub.model"
	AttributeQuota              = "lite.sub.client.quota"
	AttributeResetOnTakeover    = "lite.sub.reset.offset.exclusive"
	AttributeResetOnUnsubscribe = "lite.sub.reset.offset.unsubscribe"
	attributeWildcard           = "lite.sub.wildcard"
)

// The values of AttributeModel.
const (
	Shared    = "Shared"
	Exclusive = "Exclusive"
)

// AttributeExpiration is the attribute of a parent topic that says after how many minutes without a send its lite topics are deleted.
const AttributeExpiration = "lite.topic.expiration"

// MaxName is the length limit of a lite topic's name, in bytes.
const MaxName = 64

const defaultQuota = 2000

// Quota returns how many lite topics one client of a group may subscribe.
func Quota(g *entry.Group) int32 {
	n, err := strconv.ParseInt(g.Attributes[AttributeQuota], 10, 64)
	switch {
	case err != nil:
		return defaultQuota
	case n < 0:
		return math.MaxInt32
	}
	return int32(min(n, math.MaxInt32))
}

// CheckName refuses an illegal name of a lite topic.
func CheckName(name string) error {
	legal := name != "" && len(name) <= MaxName
	for i := 0; legal && i < len(name); i++ {
		c := name[i]
		legal = 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '_' || c == '-'
	}
	if legal {
		return nil
	}
	return detailed(refusal.InvalidParameter, refusal.LiteName, "lite topic %.100q: a name has 1 to %d letters, digits, underscores and hyphens", name, MaxName)
}

// checkBinding refuses a group that cannot receive the lite topics of a topic.
func checkBinding(g *entry.Group, t *entry.Topic) error {
	if bound := g.Attributes[AttributeParent]; bound != "" && bound != t.Name {
		return refusal.New(refusal.InvalidParameter, "group %s is bound to topic %s (attribute %s), so it cannot receive the lite topics of %s", g.Name, bound, AttributeParent, t.Name)
	}
	if wildcard := g.Attributes[attributeWildcard]; wildcard != "" && wildcard != "false" {
		return refusal.New(refusal.Unsupported, "group %s has the attribute %s, which is not supported: remove it, and subscribe lite topics by name", g.Name, attributeWildcard)
	}
	if kind := sending.RequiredType(t); kind != "" && kind != sending.TypeLite {
		return detailed(refusal.InvalidParameter, refusal.WrongType, "topic %s has the type %s (message.type); only topics of type LITE or MIXED, or without a type, have lite topics", t.Name, kind)
	}
	return nil
}

func detailed(reason refusal.Reason, detail refusal.Detail, format string, args ...any) error {
	err := refusal.Of(refusal.New(reason, format, args...))
	err.Detail = detail
	return err
}
