package nameserver

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/bounded"
	"github.com/metaqio/metaq/internal/base/textfile"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Settings are those of RocketMQ's namesrv.conf that clients, tools or brokers can notice. Administrators change them with UPDATE_NAMESRV_CONFIG.
type Settings struct {
	OrderMessageEnable                bool          // routes carry the order configuration of their topic
	ReturnOrderTopicConfigToBroker    bool          // registrations are answered with all order configurations
	DeleteTopicWithBrokerRegistration bool          // a registration removes the broker's topics that it does not name
	SupportActingMaster               bool          // a slave is shown as master of read-only topics while there is none
	NotifyMinBrokerIDChanged          bool          // replicas are told when the smallest id among them changes
	EnableTopicList                   bool          // 224, 304 and 311 to 313 are served
	EnableAllTopicList                bool          // 206 names topics, else its list is empty
	NeedWaitForService                bool          // routes are refused for WaitForService after the start
	WaitForService                    time.Duration // whole seconds
	ScanNotActiveBrokerInterval       time.Duration // between scans for silent brokers, whole ms
	ProductEnvName                    string        // has no effect
}

// DefaultSettings are RocketMQ's defaults.
func DefaultSettings() Settings {
	return Settings{
		ReturnOrderTopicConfigToBroker: true, EnableTopicList: true, EnableAllTopicList: true,
		WaitForService: 45 * time.Second, ScanNotActiveBrokerInterval: scanPeriod, ProductEnvName: "center",
	}
}

// A settingKey is a key of namesrv.conf.
type settingKey struct {
	get func(*Settings) string
	set func(*Settings, string) error
}

func boolKey(field func(*Settings) *bool) settingKey {
	return settingKey{
		get: func(s *Settings) string { return strconv.FormatBool(*field(s)) },
		set: func(s *Settings, v string) error {
			if v != "true" && v != "false" {
				return errors.New("must be true or false")
			}
			*field(s) = v == "true"
			return nil
		},
	}
}

func durationKey(field func(*Settings) *time.Duration, unit, least, most time.Duration) settingKey {
	return settingKey{
		get: func(s *Settings) string { return strconv.FormatInt(int64(*field(s)/unit), 10) },
		set: func(s *Settings, v string) error {
			n, err := strconv.ParseInt(v, 10, 32)
			if d := time.Duration(n) * unit; err == nil && d >= least && d <= most {
				*field(s) = d
				return nil
			}
			return fmt.Errorf("must be a number from %d to %d", least/unit, most/unit)
		},
	}
}

// settingKeys are the keys that can be changed.
var settingKeys = map[string]settingKey{
	"orderMessageEnable":                boolKey(func(s *Settings) *bool { return &s.OrderMessageEnable }),
	"returnOrderTopicConfigToBroker":    boolKey(func(s *Settings) *bool { return &s.ReturnOrderTopicConfigToBroker }),
	"deleteTopicWithBrokerRegistration": boolKey(func(s *Settings) *bool { return &s.DeleteTopicWithBrokerRegistration }),
	"supportActingMaster":               boolKey(func(s *Settings) *bool { return &s.SupportActingMaster }),
	"notifyMinBrokerIdChanged":          boolKey(func(s *Settings) *bool { return &s.NotifyMinBrokerIDChanged }),
	"enableTopicList":                   boolKey(func(s *Settings) *bool { return &s.EnableTopicList }),
	"enableAllTopicList":                boolKey(func(s *Settings) *bool { return &s.EnableAllTopicList }),
	"needWaitForService":                boolKey(func(s *Settings) *bool { return &s.NeedWaitForService }),
	"waitSecondsForService":             durationKey(func(s *Settings) *time.Duration { return &s.WaitForService }, time.Second, 0, time.Hour),
	"scanNotActiveBrokerInterval": durationKey(func(s *Settings) *time.Duration { return &s.ScanNotActiveBrokerInterval },
		time.Millisecond, 100*time.Millisecond, time.Hour),
	"productEnvName": {
		get: func(s *Settings) string { return s.ProductEnvName },
		set: func(s *Settings, v string) error {
			if len(v) > 255 {
				return errors.New("must have 255 bytes at most")
			}
			s.ProductEnvName = v
			return nil
		},
	},
	"clusterTest": {
		get: func(*Settings) string { return "false" },
		set: func(_ *Settings, v string) error {
			if v != "false" {
				return errors.New("must be false: routes of other environments are not looked up")
			}
			return nil
		},
	},
}

// settingBlackList are the keys that RocketMQ refuses to change.
var settingBlackList = []string{"configBlackList", "configStorePath", "kvConfigPath"}

// errBlackList is RocketMQ's remark for them.
var errBlackList = errors.New("Can not update config in black list.") //nolint:staticcheck // the text that tools know

// with gives s changed by the values of keys. Nothing is changed when one of them is wrong.
func (s Settings) with(values map[string]string) (Settings, error) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if slices.Contains(settingBlackList, name) {
			return s, errBlackList
		}
		key, ok := settingKeys[name]
		if !ok {
			return s, fmt.Errorf("%s is not a setting that can be changed while the name server runs", name)
		}
		if err := key.set(&s, values[name]); err != nil {
			return s, fmt.Errorf("%s %w", name, err)
		}
	}
	return s, nil
}

// fixedSettings returns the read-only settings that are shown to a client on connection c.
func fixedSettings(c Conn) map[string]string {
	return map[string]string{"configBlackList": strings.Join(settingBlackList, ";"), "listenPort": strconv.Itoa(int(c.Local().Port()))}
}

// text formats the settings as Java properties, for a client on connection c.
func (s *Settings) text(c Conn) (b []byte) {
	values := fixedSettings(c)
	for name, key := range settingKeys {
		values[name] = key.get(s)
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		b = fmt.Appendf(b, "%s=%s\n", name, values[name])
	}
	return b
}

// parseProperties reads what Java calls properties: a key and a value a line.
func parseProperties(text string) (map[string]string, error) {
	values := map[string]string{}
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' || line[0] == '!' {
			continue
		}
		i := strings.IndexAny(line, "=:")
		if i <= 0 {
			return nil, fmt.Errorf("%.64q is not key=value", line)
		}
		values[strings.TrimSpace(line[:i])] = strings.ReplaceAll(strings.TrimSpace(line[i+1:]), `\`, "")
	}
	return values, nil
}

// updateConfig answers UPDATE_NAMESRV_CONFIG (318).
func (s *Server) updateConfig(c Conn, cmd *protocol.Command) *protocol.Command {
	if err := bounded.Check(len(cmd.Body), textfile.MaxBytes, "bytes"); err != nil {
		return cmd.Reply(protocol.RespInvalidParameter, "the body is too large: "+err.Error())
	}
	values, err := parseProperties(string(cmd.Body))
	if err != nil {
		return cmd.Reply(protocol.RespSystemError, "string2Properties error: "+err.Error())
	}
	maps.DeleteFunc(values, func(key, value string) bool { return value != "" && fixedSettings(c)[key] == value }) // as getConfig gave them
	_, err = s.initial.with(values)
	switch {
	case errors.Is(err, errBlackList):
		return cmd.Reply(protocol.RespNoPermission, err.Error())
	case err != nil:
		return cmd.Reply(protocol.RespInvalidParameter, err.Error())
	case len(values) == 0:
		return cmd.Reply(protocol.RespSuccess, "")
	}
	if err := s.override(values, c.Remote().String()); err != nil {
		return cmd.Reply(protocol.RespSystemError, err.Error())
	}
	s.log.Info("name server settings changed", "by", c.Remote(), "values", values)
	for _, name := range slices.Sorted(maps.Keys(values)) {
		s.reportChange(c, "put name server setting", "%s=%s", name, values[name])
	}
	return cmd.Reply(protocol.RespSuccess, "")
}

// keepInFile is the default of Options.Override.
func (s *Server) keepInFile(values map[string]string, _ string) error {
	s.fileMu.Lock()
	defer s.fileMu.Unlock()
	changed := maps.Clone(s.changed)
	maps.Copy(changed, values)
	if err := s.keep(s.kv, changed); err != nil {
		return err
	}
	s.mu.Lock()
	s.changed = changed
	s.mu.Unlock()
	s.Configure(nil, nil)
	return nil
}

// Configure puts settings into force, by their keys in namesrv.conf: the configured ones, over them those of the name server's file, and over
// both the overrides. Keys that are not the name server's are passed over.
func (s *Server) Configure(configured, overrides map[string]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.configured, s.overrides = configured, overrides
	s.mergeSettings()
}

// mergeSettings computes the effective settings from their sources. The caller holds the lock.
func (s *Server) mergeSettings() {
	s.settings = s.initial
	for _, values := range []map[string]string{s.configured, s.changed, s.overrides} {
		for name, value := range values {
			if key, ok := settingKeys[name]; ok {
				_ = key.set(&s.settings, value) // it was checked when it came
			}
		}
	}
	s.table.generation++
}

// getConfig answers GET_NAMESRV_CONFIG (319).
func (s *Server) getConfig(c Conn, cmd *protocol.Command) *protocol.Command {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.withBody(cmd, s.settings.text(c))
}
