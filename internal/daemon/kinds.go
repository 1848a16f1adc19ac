package daemon

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/metaqio/metaq/internal/base/units"
)

const (
	auto     = "auto"
	portUnit = "0 = any free port, −1 = off"
)

// A binding connects a row of Table with a field of Settings: text in, text out.
type binding struct {
	kind string
	set  func(s *Settings, text string) error
	get  func(s *Settings) string

	bounds  string   // "1s to 24h", for the documentation; empty if the kind has none
	choices []string // all values, if they are few
}

func (b binding) between(low, high string) binding {
	b.bounds = low + " to " + high
	return b
}

func bind[T any](kind string, field func(*Settings) *T, parse func(string) (T, error), format func(T) string) binding {
	return binding{
		kind: kind,
		set: func(s *Settings, text string) error {
			v, err := parse(strings.TrimSpace(text))
			if err == nil {
				*field(s) = v
			}
			return err
		},
		get: func(s *Settings) string { return format(*field(s)) },
	}
}

func same(s string) string { return s }

func text(field func(*Settings) *string) binding {
	return bind("text", field, func(v string) (string, error) {
		if v == "" {
			return "", errors.New("is empty")
		}
		return v, nil
	}, same)
}

func optionalText(field func(*Settings) *string) binding {
	return bind("text", field, func(v string) (string, error) { return v, nil }, same)
}

// name accepts what RocketMQ accepts as a name of a cluster or a broker: it becomes part of topic names.
func name(field func(*Settings) *string) binding {
	return bind("name", field, func(v string) (string, error) {
		switch {
		case v == "":
			return "", errors.New("is empty")
		case len(v) > 127:
			return "", fmt.Errorf("has %d bytes, 127 are allowed", len(v))
		}
		for _, r := range v {
			letter := r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9'
			if !letter && !strings.ContainsRune("_-%|.", r) {
				return "", fmt.Errorf("has the character %q; letters, digits and _-%%|. are allowed", r)
			}
		}
		return v, nil
	}, same)
}

func toggle(field func(*Settings) *bool) binding {
	return bind("bool", field, parseBool, strconv.FormatBool)
}

func parseBool(v string) (bool, error) {
	switch strings.ToLower(v) {
	case "true", "yes", "on", "1":
		return true, nil
	case "false", "no", "off", "0":
		return false, nil
	}
	return false, fmt.Errorf("%q is neither true nor false", v)
}

func integer(field func(*Settings) *int, low, high int) binding {
	return bind("number", field, func(v string) (int, error) {
		n, err := strconv.Atoi(strings.TrimSpace(strings.TrimSuffix(v, "%")))
		switch {
		case err != nil:
			return 0, fmt.Errorf("%q is not a whole number between %d and %d", v, low, high)
		case n < low || n > high:
			return 0, fmt.Errorf("%d is not between %d and %d", n, low, high)
		}
		return n, nil
	}, strconv.Itoa).between(strconv.Itoa(low), strconv.Itoa(high))
}

func parsePort(v string) (int, error) {
	n, err := strconv.Atoi(strings.Replace(v, "−", "-", 1))
	if err != nil || n < Off || n > 65535 {
		return 0, fmt.Errorf("%q is not a port: 1 to 65535, 0 for any free one, -1 for off", v)
	}
	return n, nil
}

func port(field func(*Settings) *int) binding {
	return bind("port", field, parsePort, strconv.Itoa)
}

func vipPort() binding {
	return binding{
		kind: "port",
		set: func(s *Settings, v string) error {
			if s.vipAuto = strings.TrimSpace(v) == auto; s.vipAuto {
				return nil
			}
			n, err := parsePort(strings.TrimSpace(v))
			if err == nil {
				s.VIPPort = n
			}
			return err
		},
		get: func(s *Settings) string {
			if s.vipAuto {
				return auto
			}
			return strconv.Itoa(s.VIPPort)
		},
	}
}

func address(field func(*Settings) *string) binding {
	return bind("address", field, func(v string) (string, error) {
		if v == "localhost" {
			return "127.0.0.1", nil
		}
		a, err := netip.ParseAddr(strings.Trim(v, "[]"))
		if err != nil {
			return "", fmt.Errorf("%q is not an IP address", v)
		}
		return a.String(), nil
	}, same)
}

func addresses(field func(*Settings) *[]string) binding {
	return bind("addresses", field, func(v string) (list []string, err error) {
		for _, part := range listItems(v) {
			host, port, err := net.SplitHostPort(part)
			if err != nil || host == "" || !validPort(port) {
				return nil, fmt.Errorf("%q is not host:port", part)
			}
			if err := checkHost(part); err != nil {
				return nil, err
			}
			list = append(list, part)
		}
		return list, nil
	}, func(list []string) string { return strings.Join(list, ";") })
}

// networks binds a setting whose value is a list of IP networks. A single address counts as a network.
func networks(field func(*Settings) *[]netip.Prefix) binding {
	return bind("networks", field, func(v string) (list []netip.Prefix, err error) {
		for _, part := range listItems(v) {
			network, err := netip.ParsePrefix(part)
			if a, notOne := netip.ParseAddr(part); notOne == nil {
				network, err = a.Unmap().Prefix(a.Unmap().BitLen())
			}
			if err != nil {
				return nil, fmt.Errorf("%q is neither an IP address nor a network like 10.1.0.0/16", part)
			}
			list = append(list, network.Masked())
		}
		return list, nil
	}, func(list []netip.Prefix) string {
		return strings.ReplaceAll(strings.Trim(fmt.Sprint(list), "[]"), " ", ",")
	})
}

// listItems splits a list at commas, semicolons and white space.
func listItems(v string) []string {
	return strings.FieldsFunc(v, func(r rune) bool { return r == ';' || r == ',' || unicode.IsSpace(r) })
}

func validPort(p string) bool {
	n, err := strconv.Atoi(p)
	return err == nil && n > 0 && n <= 65535
}

// integerOrAuto stores auto as -1.
func integerOrAuto(field func(*Settings) *int, high int) binding {
	return bind("text", field, func(v string) (int, error) {
		if strings.EqualFold(v, auto) {
			return -1, nil
		}
		n, err := strconv.Atoi(v)
		if err != nil || n < 0 || n > high {
			return 0, fmt.Errorf("%q is neither auto nor a number from 0 to %d", v, high)
		}
		return n, nil
	}, func(n int) string {
		if n < 0 {
			return auto
		}
		return strconv.Itoa(n)
	})
}

func choice[T ~string](field func(*Settings) *T, allowed ...T) binding {
	names := make([]string, len(allowed))
	for i, a := range allowed {
		names[i] = string(a)
	}
	b := bind("choice", field, func(v string) (T, error) {
		if i := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(v, name) }); i >= 0 {
			return allowed[i], nil
		}
		return "", fmt.Errorf("%q is not one of %s", v, strings.Join(names, ", "))
	}, func(v T) string { return string(v) })
	b.choices = names
	return b
}

func duration(field func(*Settings) *time.Duration, low, high time.Duration) binding {
	return bind("duration", field, func(v string) (time.Duration, error) {
		d, err := units.ParseDuration(v)
		switch {
		case err != nil:
			return 0, err
		case d < low || d > high:
			return 0, fmt.Errorf("%s is not between %s and %s", v, units.FormatDuration(low), units.FormatDuration(high))
		}
		return d, nil
	}, units.FormatDuration).between(units.FormatDuration(low), units.FormatDuration(high))
}

// optionalDuration binds a setting whose value is a duration, auto or off.
func optionalDuration(field func(*Settings) *time.Duration) binding {
	return bind("text", field, func(v string) (time.Duration, error) {
		switch d, err := units.ParseDuration(v); {
		case strings.EqualFold(v, "auto"):
			return AutoDuration, nil
		case strings.EqualFold(v, "off"), strings.EqualFold(v, "false"): // YAML reads off as false
			return 0, nil
		case err != nil || d < time.Second:
			return 0, fmt.Errorf("%.60q is not auto, off, or a duration of at least 1s", v)
		default:
			return d, nil
		}
	}, func(d time.Duration) string {
		return cmp.Or(map[time.Duration]string{AutoDuration: "auto", 0: "off"}[d], units.FormatDuration(d))
	})
}

// archiveAddress refuses secrets, which would be shown with the settings. The server checks the rest.
func archiveAddress() binding {
	return bind("text", func(s *Settings) *string { return &s.Archive }, func(v string) (string, error) {
		if _, rest, isURL := strings.Cut(v, "://"); isURL && strings.Contains(rest, "@") {
			return "", errors.New("has a user or keys: give them in the variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
		}
		return v, nil
	}, same)
}

func level() binding {
	return bind("choice", func(s *Settings) *slog.Level { return &s.LogLevel }, func(v string) (l slog.Level, err error) {
		if err := l.UnmarshalText([]byte(v)); err != nil {
			return 0, fmt.Errorf("%q is not one of debug, info, warn, error", v)
		}
		return l, nil
	}, func(l slog.Level) string { return strings.ToLower(l.String()) })
}

func permission(field func(*Settings) *int) binding {
	return bind("number", field, func(v string) (int, error) {
		n, err := strconv.Atoi(v)
		if err != nil || n < 0 || n > 6 || n&1 != 0 {
			return 0, fmt.Errorf("%q is not a permission: 6 read and write, 4 read, 2 write, 0 none", v)
		}
		return n, nil
	}, strconv.Itoa)
}
