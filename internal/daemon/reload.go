package daemon

import (
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"
)

// A Reload contains the settings of a running server: the configuration, and the overrides on top of it. Of the two, the one that was
// changed last wins. All methods may be called by any goroutine.
type Reload struct {
	load func() (Settings, Report, error)
	log  *slog.Logger

	mu          sync.Mutex // guards the following; held while subscribers are called, so that they see values in order
	state       State
	subscribers []*func(State)
}

// A State is the settings in force, and how they came about. Its maps must not be changed.
type State struct {
	Settings
	Configured Settings            // without the overrides
	Origins    map[string]string   // of Configured, as in Report
	Overrides  map[string]Override // by the name of a setting, or a key of Settings.Extra
}

// NewReload starts with settings that were loaded already, and their Report.Origins if these are known; load reads all sources again.
func NewReload(s Settings, origins map[string]string, load func() (Settings, Report, error), log *slog.Logger) *Reload {
	return &Reload{load: load, log: log, state: State{Settings: s, Configured: s, Origins: origins}}
}

// Current returns the settings in force.
func (r *Reload) Current() State {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.state
}

// Subscribe has fn called now, and after each change. fn must not call the Reload.
func (r *Reload) Subscribe(fn func(State)) (cancel func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.subscribers = append(r.subscribers, &fn)
	fn(r.state)
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.subscribers = slices.DeleteFunc(r.subscribers, func(f *func(State)) bool { return f == &fn })
	}
}

// Do reads all sources again. Settings that cannot change while the server runs keep their value, and are named in the log; when
// anything is wrong with the configuration, nothing changes at all.
func (r *Reload) Do() {
	r.mu.Lock()
	defer r.mu.Unlock()
	fresh, report, err := r.load()
	if err != nil {
		r.log.Error("configuration not reloaded, the one before stays in force", "error", err)
		return
	}
	next := State{Configured: r.state.Configured, Origins: map[string]string{}}
	next.Configured.Extra = fresh.Extra
	maps.Copy(next.Origins, report.Origins)
	for _, t := range Table {
		switch before, after := t.Value(next.Configured), t.Value(fresh); {
		case before == after:
		case t.Reloadable:
			_ = t.set(&next.Configured, after) // text that Value wrote
		default:
			next.Origins[t.Name] = r.state.Origins[t.Name]
			r.log.Warn("setting takes effect with the next start", "setting", t.Name, "now", before, "then", after)
		}
	}
	// Values that are fine with the fresh ones of the others may not go with those that stay.
	if problems := next.Configured.Validate(); len(problems) > 0 {
		r.log.Error("configuration not reloaded, the one before stays in force", "error", (&ProblemsError{Problems: problems}).Error())
		return
	}
	r.log.Info("configuration reloaded", "changed", r.publish(r.overlay(next, r.state.Overrides)))
}

// Restore takes the overrides of an earlier run, but for those that the configuration has outdated since.
func (r *Reload) Restore(overrides map[string]Override) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.publish(r.overlay(r.state, overrides))
}

// Set overrides settings on behalf of actor, all or none. values are those of CheckLive, or of the name server. The error is a *ProblemsError.
func (r *Reload) Set(values map[string]string, actor string) (err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := r.state
	next.Overrides = map[string]Override{}
	maps.Copy(next.Overrides, r.state.Overrides)
	for name, value := range values {
		if value == Unset {
			delete(next.Overrides, name)
		} else {
			next.Overrides[name] = Override{Value: value, Replaces: next.Configured.value(name), Actor: actor, Time: time.Now().UnixMilli()}
		}
	}
	if next.Settings, err = next.Configured.with(next.Overrides); err == nil {
		r.publish(next)
	}
	return err
}

// overlay completes a state whose configuration is new with the overrides that still count.
func (r *Reload) overlay(next State, overrides map[string]Override) State {
	left := maps.Clone(overrides)
	for name, o := range overrides {
		if now := next.Configured.value(name); now != o.Replaces && next.origin(name) != originDefault {
			delete(left, name)
			r.log.Warn("a value that was set over the network ends, because the configuration has changed since", "setting", name, "was", o.Value,
				"now", now, "source", next.origin(name))
		}
	}
	next.Settings, next.Overrides = next.Configured, nil
	for range 2 { // one may need another that comes later, as disk-max-use and disk-stop-use do
		for _, name := range slices.Sorted(maps.Keys(left)) {
			more := map[string]Override{name: left[name]}
			maps.Copy(more, next.Overrides)
			if s, err := next.Configured.with(more); err == nil {
				next.Settings, next.Overrides = s, more
				delete(left, name)
			}
		}
	}
	for name, o := range left {
		_, err := next.with(map[string]Override{name: o})
		r.log.Warn("a value that was set over the network ends, because it does not fit the configuration", "setting", name, "was", o.Value, "error", err)
	}
	return next
}

// publish puts a state into force, and returns how many settings have changed. REQUIRES: mu.
func (r *Reload) publish(next State) (changed int) {
	old := r.state
	r.state = next
	for _, t := range Table {
		if before, after := t.Value(old.Settings), t.Value(next.Settings); before != after {
			changed++
			r.log.Info("setting changed", "setting", t.Name, "from", before, "to", after, "source", next.Source(t.Name))
		}
	}
	if !reflect.DeepEqual(old.Settings, next.Settings) || !maps.Equal(old.Overrides, next.Overrides) {
		for _, fn := range r.subscribers {
			(*fn)(next)
		}
	}
	return changed
}
