package clustercmd

import (
	"cmp"
	"slices"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/daemon"
)

// settingRow is a setting under MetaQ's name and in its units.
type settingRow struct{ name, value, source, otherName string }

// settingRows converts what a server lists under RocketMQ's keys. The other keys come last, as they are.
func settingRows(list []admin.Setting) []settingRow {
	var own, others []settingRow
	for _, s := range list {
		setting, known := daemon.Lookup(daemon.NameOf(s.Name))
		listed := slices.ContainsFunc(list, func(other admin.Setting) bool { return other.Name == setting.Name })
		switch {
		case known && s.Name == setting.Name:
			own = append(own, settingRow{s.Name, s.Value, s.Source, ""})
		case known && !listed && s.Source != "" && slices.Index(setting.RocketMQ, s.Name) == 0: // Apache RocketMQ tells no source
			own = append(own, settingRow{setting.Name, ownValue(setting, s), s.Source, s.Name + "=" + s.Value})
		default:
			others = append(others, settingRow{s.Name, s.Value, s.Source, setting.Name})
		}
	}
	slices.SortStableFunc(own, func(a, b settingRow) int { return cmp.Compare(a.name, b.name) })
	return append(own, others...)
}

// ownValue converts the value of a RocketMQ key, and says where that is less exact than the setting.
func ownValue(setting daemon.Setting, s admin.Setting) string {
	switch {
	case s.Source == "default":
		return setting.Default
	case s.Name == "fileReservedTime":
		return s.Value + "h (rounded down)"
	case setting.Name == daemon.RequireAuthentication && s.Value == "false":
		return "false or observe"
	case s.Name == "authorizationEnabled" && s.Value == "false":
		return "false, or without effect"
	}
	if loaded, _, err := daemon.Load(daemon.Sources{Assignments: []string{s.Name + "=" + s.Value}}); err == nil && setting.Kind() != "string" {
		return setting.Value(loaded)
	}
	return s.Value
}
