package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"net/mail"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/metaqio/metaq/internal/base/bounded"
	"github.com/metaqio/metaq/internal/base/spelling"
)

// Limits of a configuration file. All settings of a RocketMQ broker are fewer than 1,000.
const (
	maxConfigBytes    = mib
	maxConfigSettings = 4096
)

// file adds a configuration file.
func (l *loader) file(path string) {
	list, err := readFile(path)
	if err != nil {
		l.problem(path, "%v", err)
		return
	}
	if len(list) == 0 {
		l.remarks = append(l.remarks, path+": holds no settings")
	}
	pairs := make(map[string]pair, len(list))
	for _, p := range list {
		p.file, p.origin = path, path+": "+p.key
		if p.flaw == nil {
			p.flaw = findFlaw(p)
		}
		l.keepDataFolder(&p)
		key := respell(p.key)
		before, twice := pairs[key]
		if twice && before.key == key && p.key != key {
			p, before = before, p // a RocketMQ that knows the new spelling ignores the old one
		}
		if twice && before.value != p.value {
			l.remarks = append(l.remarks, fmt.Sprintf("%s: is replaced by line %d", before.location(), p.line))
		}
		pairs[key] = p
	}
	switch {
	case isProxy(path, list):
		l.source(pairs, proxyOnly)
	case isNamesrv(path, list):
		l.source(pairs, namesrvOnly)
	default:
		l.source(pairs, nil)
	}
}

// readText reads a small text file however an editor has saved it.
func readText(path string) (string, error) {
	b, err := bounded.ReadFile(path, maxConfigBytes)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", errors.New("there is no such configuration file")
	case err != nil:
		return "", fmt.Errorf("read configuration: %w", err)
	}
	return decodeText(b)
}

// readFile reads the pairs of a configuration file.
func readFile(path string) ([]pair, error) {
	content, err := readText(path)
	if err != nil {
		return nil, err
	}
	switch filepath.Ext(strings.TrimSuffix(strings.ToLower(path), ".txt")) { // which Notepad adds
	case ".yaml", ".yml", ".json":
		return parseYAML(content)
	case ".conf", ".properties":
		return parseProperties(content)
	}
	return nil, errors.New("is of an unknown kind: name it .yaml, or .conf or .properties for RocketMQ's format")
}

// isNamesrv recognizes a name server's file by its name or, if nothing indicates a broker, by a key that only name servers have.
func isNamesrv(path string, pairs []pair) bool {
	name := strings.ToLower(filepath.Base(path))
	if strings.Contains(name, "namesrv") {
		return true
	}
	if strings.Contains(name, "broker") || slices.ContainsFunc(pairs, func(p pair) bool {
		return p.setting() != "" && !slices.Contains([]string{"listenPort", "bindAddress", "serverChannelMaxIdleTimeSeconds"}, p.key)
	}) {
		return false
	}
	return strings.Contains(spelling.Plain(name), "nameserver") || slices.ContainsFunc(pairs, func(p pair) bool {
		return slices.ContainsFunc(namesrvConf, func(f foreign) bool { return f.key == p.key })
	})
}

var (
	// placeholder matches what shells, Kubernetes, Helm, Maven, Windows and tutorials leave to be filled in.
	placeholder = regexp.MustCompile(`\$\{.*?\}|\$\(.*?\)|\B\$[A-Za-z_]\w*|\{\{.*?\}\}|\B\{[\pL_. ]+\}|<.+?>|\B@[\w.]+@\B|\B%[A-Z][A-Z_\d]+%\B|^__[A-Z_\d]+__$`)
	driveLetter = regexp.MustCompile(`^[A-Za-z]:`)
)

// findFlaw says why a value cannot be what its writer meant, or returns nil.
func findFlaw(p pair) error {
	text := p.value
	if p.setting() == "alarm-mail-from" {
		if from, err := mail.ParseAddress(text); err == nil { // its angle brackets are syntax
			text = from.Name + " " + from.Address
		}
	}
	switch open := placeholder.FindString(text); {
	case strings.ContainsRune(p.value, utf8.RuneError):
		return fmt.Errorf("%q is not UTF-8: save the file as UTF-8", p.value)
	case open != "":
		return fmt.Errorf("%s is a placeholder that nobody filled in: write the value itself, for variables are not expanded", open)
	case !p.isPath():
	case strings.HasPrefix(p.value+"/", "~/"):
		return fmt.Errorf("%q begins with ~, which only a shell expands: write the full path", p.value)
	case driveLetter.MatchString(p.value) && runtime.GOOS != "windows":
		return fmt.Errorf("%q is a Windows path: write a path of this machine", p.value)
	case strings.IndexAny(p.value, `"'“‘`) == 0:
		return fmt.Errorf("%q begins with a quotation mark: write the path without it", p.value)
	}
	return nil
}

// keepDataFolder takes a value literally if a data folder has that very name, with its comment, quotes or placeholder.
// A server must not leave its messages behind and start in an empty folder.
func (l *loader) keepDataFolder(p *pair) {
	if p.setting() != "data" || p.flaw == nil && p.value == p.literal {
		return
	}
	if _, err := os.Stat(p.literal); err != nil {
		return
	}
	if _, err := os.Stat(filepath.Join(p.literal, nodeName)); err == nil || errors.Is(err, fs.ErrPermission) {
		p.value, p.flaw = p.literal, nil
		l.warnings = append(l.warnings, fmt.Sprintf("%s: %q is taken literally, because a data folder has that name; "+
			"if it was not meant so, stop the server, rename the folder and correct the line", p.location(), p.literal))
	}
}
