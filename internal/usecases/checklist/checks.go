package checklist

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/units"
	"github.com/metaqio/metaq/internal/usecases/alarm"
)

const (
	maxSkew      = time.Second
	maxBackupAge = 26 * time.Hour // as for the alarm
)

// The values of Finding.State.
const (
	OK   = "ok"
	Fail = "fail"
)

// Finding is the result of one check.
type Finding struct {
	Area  string `json:"area" enum:"machines,access,programs,trouble"`
	Check string `json:"check"`
	State string `json:"state" enum:"ok,fail"`
	Found string `json:"found"`
	Do    string `json:"do,omitempty" doc:"What mends a miss."`
}

// A wanted setting has one value on all nodes or, if the value is a placeholder in capitals, any.
type wanted struct{ area, name, value string }

var wantedSettings = []wanted{
	{"machines", "zone", "ZONE"},
	{"machines", "durability", "sync"},
	{"access", "require-authentication", "true"},
	{"access", "allow-anonymous", "false"},
	{"access", "enforce-rules", "true"},
	{"access", "restrict-bodies", "true"},
	{"access", "tls-cert-file", "FILE"},
	{"access", "tls-mode", "enforcing"},
	{"access", "cluster-tls-mode", "enforcing"},
	{"trouble", "external-url", "URL"},
}

var (
	autoCreation  = []wanted{{"programs", "auto-create-topics", "false"}, {"programs", "auto-create-groups", "false"}}
	optionalPorts = []string{"kafka-port", "amqp-port", "stomp-port"}
)

// Needs reports whether a check looks at a setting. None of these is a secret.
func Needs(setting string) bool {
	return slices.Contains(optionalPorts, setting) || slices.ContainsFunc(slices.Concat(wantedSettings, autoCreation), func(w wanted) bool { return w.name == setting })
}

var areas = []string{"machines", "access", "programs", "trouble"}

func (f *facts) findings() []Finding {
	list := []Finding{f.replicas(), f.sends(), f.clocks()}
	for _, w := range wantedSettings {
		list = append(list, f.setting(w))
	}
	list = append(list, f.certificates(), f.initialUser(), f.administratorKeys(), f.ports(), f.creation(), f.alarms(), f.backup(), f.auditCopies())
	slices.SortStableFunc(list, func(a, b Finding) int { return cmp.Compare(slices.Index(areas, a.Area), slices.Index(areas, b.Area)) })
	return list
}

func passed(area, check, found string) Finding { return Finding{area, check, OK, found, ""} }

func (f Finding) missed(found, do string) Finding { return Finding{f.Area, f.Check, Fail, found, do} }

// answering returns the nodes that have answered, and that a function selects.
func (f *facts) answering(selects func(Node) bool) []Node {
	return slices.DeleteFunc(slices.Clone(f.nodes), func(n Node) bool { return n.Error != "" || !selects(n) })
}

func namesOf(nodes []Node) string {
	names := make([]string, len(nodes))
	for i, n := range nodes {
		names[i] = n.Name
	}
	return strings.Join(names, ", ")
}

func (f *facts) replicas() Finding {
	result := passed("machines", "nodes", f.cluster.Summary)
	if i := slices.IndexFunc(f.nodes, func(n Node) bool { return n.Error != "" }); i >= 0 {
		return result.missed(f.nodes[i].Name+" is not checked: "+f.nodes[i].Error, "see `metaq cluster status`, and the log of that node")
	}
	switch {
	case f.cluster.Survives >= 1:
		return result
	case len(f.cluster.Nodes) == 0:
		return result.missed(result.Found, "run three nodes with `metaq server --join a:10911,b:10911,c:10911`")
	case len(f.cluster.Nodes) < 3:
		return result.missed(result.Found, "start another node, and run `metaq cluster add HOST:10911`")
	}
	return result.missed(result.Found, "see `metaq cluster status`")
}

func (f *facts) sends() Finding {
	result := passed("machines", "shards", "they take messages")
	for _, s := range f.shards {
		if s.Problem != "" {
			return result.missed(s.Name+" takes no messages: "+s.Problem, "see `metaq alarm list`, and `metaq topic holders` for a full disk")
		}
	}
	return result
}

func (f *facts) clocks() Finding {
	result := passed("machines", "clocks", "they agree within "+units.FormatDuration(maxSkew))
	if off := f.answering(func(n Node) bool { return n.Skew > maxSkew }); len(off) > 0 {
		return result.missed(fmt.Sprintf("the clock of %s is %s off that of the node that has checked", off[0].Name, off[0].Skew.Round(time.Second)), "run `timedatectl set-ntp true` on each machine")
	}
	return result
}

func (f *facts) setting(w wanted) Finding {
	anyValue := w.value == strings.ToUpper(w.value)
	result := passed(w.area, w.name, w.value)
	if anyValue {
		result.Found = "set"
	}
	wrong := f.answering(func(n Node) bool {
		value := n.Settings[w.name].Value
		return value == "" || !anyValue && value != w.value
	})
	if len(wrong) == 0 {
		return result
	}
	first, do := wrong[0].Settings[w.name], "restart one node at a time with `metaq server --set "+w.name+"="+w.value+"`, or with that in its file"
	switch {
	case len(wrong) < len(f.nodes): // the cause is in the configuration of these nodes
	case w.name == "require-authentication":
		do = "run `metaq access enable`"
	case first.Reloadable:
		do = "run `metaq cluster config " + w.name + "=" + w.value + "`"
	}
	return result.missed(cmp.Or(first.Value, "not set")+" on "+namesOf(wrong), do)
}

func (f *facts) certificates() Finding {
	result := passed("access", "routes", "no certificate lacks the host that its node gives to clients")
	if nodes := f.answering(func(n Node) bool { return n.Uncertified != "" }); len(nodes) > 0 {
		return result.missed(fmt.Sprintf("%s sends clients to %s, which its certificate does not name", nodes[0].Name, nodes[0].Uncertified),
			"restart each node with `metaq server --advertise NAME`, and a name in its certificate")
	}
	return result
}

func (f *facts) initialUser() Finding {
	result := passed("access", "initial-user", "no node is configured with a valid key")
	if nodes := f.answering(func(n Node) bool { return n.InitialKeyWorks }); len(nodes) > 0 {
		return result.missed("its key is valid, and in the configuration of "+namesOf(nodes),
			"run `metaq access key create USER`, sign in with the new key, and run `metaq access key revoke USER ID` for the old one")
	}
	return result
}

func (f *facts) administratorKeys() Finding {
	result := passed("access", "clients", "none is connected with an administrator's key")
	if len(f.administrators) > 0 {
		return result.missed("some are connected with the key of "+strings.Join(f.administrators, ", "),
			"give each program a key with `metaq access user add NAME --role service`; `metaq access clients "+f.administrators[0]+"` lists those that consume")
	}
	return result
}

func (f *facts) ports() Finding {
	result := passed("programs", "ports", "all nodes serve the same protocols")
	for _, port := range optionalPorts {
		isOpen := func(n Node) bool { return n.Settings[port].Value != "-1" }
		open, closed := f.answering(isOpen), f.answering(func(n Node) bool { return !isOpen(n) })
		if len(open) > 0 && len(closed) > 0 {
			return result.missed(port+" is closed on "+namesOf(closed), "restart there with `metaq server --"+port+" "+open[0].Settings[port].Value+"`")
		}
	}
	return result
}

func (f *facts) creation() Finding {
	result := passed("programs", "new topics and groups", "they need approval")
	if f.controlled {
		return result
	}
	if slices.ContainsFunc(autoCreation, func(w wanted) bool { return f.setting(w).State != OK }) {
		return result.missed("a typing error in a client creates one",
			"run `metaq environment set controlled`, or `metaq cluster config auto-create-topics=false auto-create-groups=false`")
	}
	result.Found = "clients create none"
	return result
}

func (f *facts) alarms() Finding {
	i := slices.IndexFunc(f.receivers, func(r alarm.Receiver) bool { return r.Owner == "" })
	if i < 0 {
		return passed("trouble", "alarms", "").missed("no receiver gets the alarms of the cluster", "run `metaq alarm receiver set NAME CHANNEL ADDRESS`, and `metaq alarm test NAME`")
	}
	return passed("trouble", "alarms", "they go to "+f.receivers[i].Name)
}

func (f *facts) backup() Finding {
	const do = "run `metaq backup create --to PLACE --keep 30d` every day"
	result := passed("trouble", "backups", "")
	if f.backups.Newest == nil || f.backups.AgeSeconds == nil {
		return result.missed("there is none", do)
	}
	age := time.Duration(*f.backups.AgeSeconds) * time.Second
	result.Found = "the newest is " + age.String() + " old"
	if age > maxBackupAge {
		return result.missed(result.Found, do)
	}
	return result
}

func (f *facts) auditCopies() Finding {
	result := passed("trouble", "audit trail", "no copy of an event waits")
	if nodes := f.answering(func(n Node) bool { return n.AuditFailure != "" }); len(nodes) > 0 {
		return result.missed(nodes[0].Name+" cannot copy events: "+nodes[0].AuditFailure, "mend that cause; `metaq cluster config` shows the destinations")
	}
	return result
}
