package daemon

import (
	"cmp"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/units"
)

// A verdict says what becomes of a RocketMQ key.
type verdict byte

const (
	mapped   verdict = iota + 1 // it sets one of our settings
	unneeded                    // it is read and reported as not needed, with the reason
	guarded                     // it is refused, unless its value promises nothing that we would break
	passed                      // it is a switch of the name server, and goes into Settings.Extra
	warned                      // it is ignored although it moves or bounds data, so a value other than the default gets a warning
)

// A foreign describes how MetaQ treats one key of RocketMQ's configuration files.
type foreign struct {
	key     string
	verdict verdict
	to      string                       // mapped: the setting
	convert func(string) (string, error) // mapped: its value; "" leaves the setting alone
	reason  string                       // unneeded, guarded: completes "… is not needed, because" or "… is refused, because"; warned: the advice
	accept  harmless                     // guarded, warned: values that are harmless
}

// ignored reports whether the key never has an effect.
func (f foreign) ignored() bool { return f.verdict == unneeded || f.verdict == warned }

// mapsTo maps a RocketMQ key onto a setting with the same values.
func mapsTo(key, setting string) foreign {
	return foreign{key: key, verdict: mapped, to: setting, convert: func(v string) (string, error) { return v, nil }}
}

// toConverted maps a key whose values are written differently.
func toConverted(key, setting string, convert func(string) (string, error)) foreign {
	return foreign{key: key, verdict: mapped, to: setting, convert: convert}
}

// toWithUnit maps a bare number onto a duration. A value that names its unit stays as it is.
func toWithUnit(key, setting string, unit time.Duration) foreign {
	return toConverted(key, setting, func(v string) (string, error) {
		n, err := units.ParseDurationIn(v, unit)
		if err == nil && n >= 0 && n <= int64(1<<62/unit) {
			return units.FormatDuration(time.Duration(n) * unit), nil
		}
		if _, noDuration := units.ParseDuration(v); noDuration != nil {
			return "", cmp.Or(err, noDuration)
		}
		return v, nil
	})
}

// notNeeded describes keys that MetaQ does not need, all for one reason.
func notNeeded(reason string, keys ...string) []foreign {
	list := make([]foreign, len(keys))
	for i, k := range keys {
		list[i] = foreign{key: k, verdict: unneeded, reason: reason}
	}
	return list
}

// refusedUnless describes keys that are refused, all for one reason, unless the value is harmless.
func refusedUnless(accept harmless, reason string, keys ...string) []foreign {
	list := make([]foreign, len(keys))
	for i, k := range keys {
		list[i] = foreign{key: k, verdict: guarded, reason: reason, accept: accept}
	}
	return list
}

// harmless are the values of a guarded key that promise nothing.
type harmless []string

func oneOf(values ...string) harmless { return values }

func (h harmless) has(v string) bool {
	return slices.ContainsFunc(h, func(a string) bool { return strings.EqualFold(a, v) })
}

func (h harmless) String() string { return cmp.Or(strings.Join(h, " or "), "no value") }

// Values that promise nothing.
var (
	isFalse = oneOf("false")
	isEmpty = oneOf("")
	isZero  = oneOf("0")
	isOne   = oneOf("0", "1")
)

func flushDiskType(v string) (string, error) {
	switch strings.ToUpper(v) {
	case "SYNC_FLUSH":
		return string(DurabilitySync), nil
	case "ASYNC_FLUSH":
		return string(DurabilityAsync), nil
	}
	return "", fmt.Errorf("%q is neither SYNC_FLUSH nor ASYNC_FLUSH", v)
}

// convertCleanForcibly maps "never drop before its time" and leaves the threshold alone otherwise.
func convertCleanForcibly(v string) (string, error) {
	on, err := parseBool(v)
	if err != nil || on {
		return "", err
	}
	return "100", nil
}

// deleteWhen has no effect, but scripts set it and read it back. Its promise is kept: expired segments are deleted at all hours.
const deleteWhen = "deleteWhen"

var hoursOfDay = regexp.MustCompile(`^(([01]?\d|2[0-3])(;|$)){1,24}$`)

// brokerIP maps the address that an Apache broker registers onto a rule for its two ports.
func brokerIP(v string) (string, error) {
	if _, _, err := net.SplitHostPort(v); err == nil || strings.Contains(v, ",") {
		return "", fmt.Errorf("%q is not one IP address or host name without a port; the port is listenPort", v)
	}
	if err := checkTarget(v, false); err != nil {
		return "", err
	}
	return ListenerBroker + "=" + v + "," + ListenerVIP + "=" + v, nil
}

// foreignTables are the keys of all of RocketMQ's files.
var foreignTables = slices.Concat(brokerConf, tlsProperties, proxyConf, namesrvConf, dataKeys)

// foreignKeys indexes the tables; keys of namesrv.conf that the broker's file has too are in namesrvOnly.
var foreignKeys = func() map[string]foreign {
	m := map[string]foreign{}
	for _, f := range foreignTables {
		if _, twice := m[f.key]; twice {
			panic("RocketMQ key listed twice: " + f.key)
		}
		m[f.key] = f
	}
	return m
}()

// respell gives the present spelling of a key: early releases of RocketMQ wrote "maped".
func respell(key string) string { return strings.Replace(key, "mapedFileSize", "mappedFileSize", 1) }

// lookupForeign finds a key of RocketMQ. own has the rows that are different in the file at hand.
func lookupForeign(key string, own map[string]foreign) (foreign, bool) {
	if f, ok := own[key]; ok {
		return f, true
	}
	if f, ok := foreignKeys[respell(key)]; ok {
		return f, true
	}
	if slices.Contains(internalKeys, key) || slices.Contains(proxyInternals, key) || proxyTuning.MatchString(key) {
		return foreign{key: key, verdict: unneeded, reason: "it tunes Apache's implementation, and has no effect here"}, true
	}
	return foreign{}, false
}

// namesrvOnly replaces rows of the broker's file when the file is a namesrv.conf.
var namesrvOnly = map[string]foreign{"listenPort": mapsTo("listenPort", "nameserver-port")}
