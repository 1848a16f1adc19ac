package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/textfile"
)

// NoContext is the name by which a command ignores the saved logins.
const NoContext = "none"

// Context is a saved login: a server, how to verify it, and a credential.
type Context struct {
	Server string `json:"server"`
	Trust
	Login
	User           string    `json:"user,omitempty"`
	SessionExpires time.Time `json:"session_expires,omitzero"` // set if Token is a session
}

// Contexts is the content of the file of saved logins.
type Contexts struct {
	Current string             `json:"current,omitempty"`
	ByName  map[string]Context `json:"contexts"`

	Path string `json:"-"` // empty if the user has no home folder
}

// LoginFile returns the path of the saved logins, or "" if the user has no home folder.
func LoginFile() string {
	path := os.Getenv(LoginFileVariable)
	if folder, err := os.UserConfigDir(); path == "" && err == nil {
		return filepath.Join(folder, "metaq", "logins.json")
	}
	return path
}

// LoadContexts reads the saved logins. A missing file has none.
func LoadContexts() (*Contexts, error) {
	c := &Contexts{ByName: map[string]Context{}, Path: LoginFile()}
	info, err := os.Stat(c.Path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) { // service accounts often have a home folder that is not theirs
		return c, nil
	}
	if err == nil {
		err = c.read(info)
	}
	if err != nil {
		return nil, fmt.Errorf("read the saved logins in %s: %w; --context %s ignores the file", c.Path, err, NoContext)
	}
	return c, nil
}

func (c *Contexts) read(info fs.FileInfo) error {
	if info.Mode().IsRegular() && info.Mode().Perm()&0o077 != 0 && runtime.GOOS != "windows" {
		return errors.New("other users have access to the file: run `chmod 600` on it")
	}
	content, err := textfile.ReadFile(c.Path)
	if err != nil || strings.TrimSpace(content) == "" {
		return err
	}
	if err := json.Unmarshal([]byte(content), c); err != nil {
		return fmt.Errorf("%w: correct the file, or delete it and run `metaq login`", err)
	}
	if c.ByName == nil {
		c.ByName = map[string]Context{}
	}
	return nil
}

// Save replaces the file atomically. Only its owner can read it.
func (c *Contexts) Save() error {
	if c.Path == "" {
		return fmt.Errorf("there is no home folder for the saved logins: set $%s", LoginFileVariable)
	}
	content, err := json.MarshalIndent(c, "", "  ")
	if err == nil {
		err = replaceFile(c.Path, append(content, '\n'))
	}
	if err != nil {
		return fmt.Errorf("save the logins: %w; $%s names another file", err, LoginFileVariable)
	}
	return nil
}

func replaceFile(path string, content []byte) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("%s is no regular file", path)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(path), ".logins-*") // with mode 0600
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}

// Names lists the contexts in order.
func (c *Contexts) Names() []string { return slices.Sorted(maps.Keys(c.ByName)) }

// Require fails if no context has the name.
func (c *Contexts) Require(name string) error {
	if _, ok := c.ByName[name]; !ok {
		return fmt.Errorf("there is no context %q: see `metaq context list`, or make it with `metaq login --context %s`", name, name)
	}
	return nil
}

// forServer names the context that was saved for all given addresses, or returns "". The current one is preferred.
func (c *Contexts) forServer(server string) (string, error) {
	given, err := ParseAddresses(server, DefaultPort)
	if err != nil {
		return "", err
	}
	matches := slices.DeleteFunc(c.Names(), func(name string) bool {
		saved, err := ParseAddresses(c.ByName[name].Server, DefaultPort)
		return err != nil || !saved.contains(given)
	})
	switch {
	case slices.Contains(matches, c.Current):
		return c.Current, nil
	case len(matches) > 1:
		return "", Usagef("the contexts %s are all for %s: choose one with --context", strings.Join(matches, ", "), server)
	}
	return strings.Join(matches, ""), nil
}
