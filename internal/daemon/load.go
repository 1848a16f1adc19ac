package daemon

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/metaqio/metaq/internal/base/weaksecret"
)

// Sources are the origins of settings. A later source wins: defaults, files in order, environment, flags, assignments.
type Sources struct {
	Files       []string          // YAML (.yaml, .yml) or RocketMQ properties (.conf, .properties)
	Environ     []string          // as os.Environ: METAQ_BROKER_PORT=… sets broker-port
	Flags       map[string]string // by the name of the setting
	Assignments []string          // "name=value", as given to --set
}

// A Report tells where the settings came from, and lists the remarks and warnings of loading them.
type Report struct {
	Origins  map[string]string // setting -> "broker.conf: maxMessageSize", "METAQ_BIND", "--set"; defaults are not in it
	Notes    []string          // what was read and sets nothing: RocketMQ keys that are not needed, variables that are no settings
	Warnings []string          // what is allowed but probably a mistake

	SecretFiles []string // those of Sources.Files that have a secret
}

// A ProblemsError lists everything that is wrong with a configuration.
type ProblemsError struct{ Problems []string }

func (e *ProblemsError) Error() string { return strings.Join(e.Problems, "\n") }

// loader collects values and problems of all sources.
type loader struct {
	values   map[string]string // by setting
	given    map[string]pair   // by setting: the pair that won
	switches map[string]pair   // see recordAccessSwitch
	role     pair              // the last brokerRole
	warnings []string
	remarks  []string
	problems []string

	secretFiles []string
}

// Load reads all sources and returns the settings. An error is a *ProblemsError with one line for each thing that is wrong.
func Load(src Sources) (Settings, Report, error) {
	l := &loader{values: map[string]string{}, given: map[string]pair{}, switches: map[string]pair{}}
	for _, t := range Table {
		l.values[t.Name] = t.Default
	}
	for _, file := range src.Files {
		l.file(file)
	}
	l.environment(src.Environ)
	l.flags(src.Flags)
	l.assignments(src.Assignments)
	l.applyAccessSwitches()

	s := l.settings()
	s.derive()
	l.fitMessageToRing(&s)
	if lacksSecondCopy(l.role, s) {
		l.warnings = append(l.warnings, l.role.location()+": "+noSecondCopy)
	}
	if warning := weaksecret.OfKey(s.InitialUser.Secret); warning != "" {
		l.warnings = append(l.warnings, l.given[initialUser].location()+": "+warning)
	}
	if strings.Contains(s.OIDCIssuer, "//accounts.google.com") && s.OIDCRoles["*"] != "" {
		l.warnings = append(l.warnings, l.given["oidc-roles"].location()+": * is every Google account that the client admits; "+
			"for your company alone, set oidc-groups-claim to hd and name your domain in place of *")
	}
	for _, broken := range s.Validate() {
		l.problems = append(l.problems, l.reword(broken))
	}
	if len(l.problems) == 0 {
		l.checkAdvertised(s)
	}
	report := Report{Origins: map[string]string{}, Notes: l.remarks, Warnings: l.warnings, SecretFiles: l.secretFiles}
	for setting, p := range l.given {
		report.Origins[setting] = p.origin
	}
	if len(l.problems) > 0 {
		return Settings{}, report, &ProblemsError{Problems: l.problems}
	}
	return s, report, nil
}

func (l *loader) problem(origin, format string, args ...any) {
	l.problems = append(l.problems, origin+": "+fmt.Sprintf(format, args...))
}

// settings converts the text of all sources together. A value that is wrong is reported and replaced by its default, so that the rules
// between settings can be checked all the same.
func (l *loader) settings() (s Settings) {
	for _, t := range Table {
		p := l.given[t.Name]
		if err := t.set(&s, l.values[t.Name]); err != nil || p.flaw != nil {
			l.refuse(p, err)
			_ = t.set(&s, t.Default) // Defaults checks that this works
		}
	}
	for key := range l.given {
		if byName[key] == nil {
			_ = s.put(key, l.values[key]) // Extra takes any text
		}
	}
	return s
}

// named adds the values of a source that is not a file. origin returns the location of a key, for messages.
func (l *loader) named(values map[string]string, origin func(key string) string) {
	pairs := make(map[string]pair, len(values))
	for key, value := range values {
		pairs[key] = pair{key: key, value: value, origin: origin(key)}
	}
	l.source(pairs, nil)
}

// source adds the pairs of one source. See lookupForeign for rows.
func (l *loader) source(pairs map[string]pair, rows map[string]foreign) {
	out, from := map[string]string{}, map[string]string{}
	for _, key := range orderedKeys(pairs) {
		p := pairs[key]
		if l.recordAccessSwitch(p) {
			continue
		}
		setting, value, ok := l.resolve(p, rows)
		if !ok {
			continue
		}
		l.recordSecretFile(p, setting)
		_, own := byName[key]
		if before, twice := from[setting]; twice && own && out[setting] != value {
			l.problem(p.location(), "%s sets the same to another value; keep one of them", before)
			continue
		}
		out[setting], from[setting] = value, key
		l.given[setting] = p
	}
	maps.Copy(l.values, out)
}

// orderedKeys sorts RocketMQ keys by their position in the tables (a later key wins over an earlier one), followed by MetaQ's own names.
func orderedKeys(pairs map[string]pair) (keys []string) {
	for _, f := range foreignTables {
		if _, ok := pairs[f.key]; ok {
			keys = append(keys, f.key)
		}
	}
	var rest []string
	for key := range pairs {
		if _, ok := foreignKeys[key]; !ok {
			rest = append(rest, key)
		}
	}
	slices.Sort(rest)
	return append(keys, rest...)
}

// resolve turns a key of a user, ours or RocketMQ's, into a setting and its value.
func (l *loader) resolve(p pair, rows map[string]foreign) (setting, converted string, ok bool) {
	if _, own := byName[p.key]; own {
		return p.key, p.value, true
	}
	f, known := lookupForeign(p.key, rows)
	switch {
	case !known && isIgnorable(p):
		l.warnings = append(l.warnings, p.location()+": is ignored, because it is no setting of MetaQ or Apache RocketMQ; docs/reference/configuration.md lists the keys")
	case !known:
		l.problem(p.location(), "there is no setting %q%s; %s", p.key, lookalike(p.key), adviceFor(p.key))
	case f.verdict == unneeded:
		l.remarks = append(l.remarks, fmt.Sprintf("%s: not needed, because %s", p.location(), f.reason))
		return deleteWhen, p.value, p.key == deleteWhen && hoursOfDay.MatchString(p.value)
	case f.verdict == warned && (f.accept.has(p.value) || p.value == ""):
		l.remarks = append(l.remarks, fmt.Sprintf("%s: is ignored; %s", p.location(), f.reason))
	case f.verdict == warned:
		l.warnings = append(l.warnings, fmt.Sprintf("%s: is ignored; %s", p.location(), f.reason))
	case f.verdict == passed:
		on, err := parseBool(cmp.Or(p.value, "false"))
		if err != nil {
			l.refuse(p, err)
		}
		return p.key, strconv.FormatBool(on), err == nil
	case f.verdict == guarded:
		if !f.accept.has(p.value) {
			l.refuse(p, fmt.Errorf("%s=%s is refused, because %s; expected is %s", p.key, p.value, f.reason, f.accept))
		}
		if p.key == brokerRole {
			l.role = p
		}
	default:
		converted, err := f.convert(p.value)
		if err != nil {
			l.refuse(p, err)
			return "", "", false
		}
		if p.value == "" && p.file != "" {
			l.remarks = append(l.remarks, p.location()+": is empty, and sets nothing")
		}
		return f.to, converted, converted != ""
	}
	return "", "", false
}

func (l *loader) flags(flags map[string]string) {
	l.named(flags, func(key string) string { return "--" + key })
}

func (l *loader) assignments(list []string) {
	pairs := map[string]string{}
	for _, a := range list {
		key, value, ok := strings.Cut(a, "=")
		if !ok {
			l.problem("--set "+a, "a name and a value are needed: --set name=value")
			continue
		}
		pairs[strings.TrimSpace(key)] = strings.TrimSpace(value)
	}
	l.named(pairs, func(key string) string { return "--set " + key })
}
