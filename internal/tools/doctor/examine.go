package doctor

import (
	"slices"

	"github.com/metaqio/metaq/internal/daemon"
)

// A State is the result of one check.
type State string

// The states. Only Fail keeps a server from working.
const (
	OK   State = "ok"
	Warn State = "warn"
	Fail State = "fail"
)

// A Finding is what one check says.
type Finding struct {
	Area  string `json:"area"` // machine, configuration, secrets or data
	Check string `json:"check"`
	State State  `json:"state"`
	Found string `json:"found"`
	Do    string `json:"do,omitempty"` // what to do about it
}

// findings collects what the checks of one area say.
type findings struct {
	area string
	list []Finding
}

func (f *findings) ok(check, found string) { f.add(OK, check, found, "") }

func (f *findings) add(s State, check, found, do string) {
	f.list = append(f.list, Finding{Area: f.area, Check: check, State: s, Found: found, Do: do})
}

// Examine runs all checks. dir replaces the data folder of the configuration. loginFile has the saved logins of commands, and need not exist.
func Examine(sources daemon.Sources, dir, loginFile string) []Finding {
	configuration := &findings{area: "configuration"}
	settings, secretFiles := checkConfiguration(configuration, sources)
	if dir != "" {
		settings.Data = dir
	}
	machine := &findings{area: "machine"}
	checkMachine(machine, settings)
	secrets := &findings{area: "secrets"}
	checkSecrets(secrets, settings, secretFiles, loginFile)
	data := &findings{area: "data"}
	checkData(data, settings)
	return slices.Concat(machine.list, configuration.list, secrets.list, data.list)
}
