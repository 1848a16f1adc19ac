package console

import (
	"cmp"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/internal/usecases/alarm/notify"
)

var channels = map[string]kit.Phrase{
	notify.Webhook: "Webhook", notify.Email: "E-mail", notify.Alertmanager: "Alertmanager", notify.Slack: "Slack",
	notify.DingTalk: "DingTalk", notify.Feishu: "Feishu", notify.WeCom: "WeCom",
}

func receiversAt(verb, name string) string {
	return kit.With(at("alarms", "receivers", verb), "receiver", name)
}

// receiverRow is a receiver with its pending notifications.
type receiverRow struct {
	alarm.Receiver
	backlog alarm.Backlog
	isUser  bool // the e-mail address of a user, which is listed only while notifications wait for it
}

// receiverRows lists the receivers by name, failing ones first.
func (v *view) receiverRows() (rows []receiverRow, err error) {
	list, err := v.Alarms.Receivers(v.caller)
	if err != nil {
		return nil, err
	}
	outbox, err := v.Alarms.Outbox(v.caller)
	backlogs := map[string]alarm.Backlog{}
	for _, b := range outbox {
		backlogs[b.Receiver] = b
		if user, ok := strings.CutPrefix(b.Receiver, alarm.UserPrefix); ok {
			rows = append(rows, receiverRow{alarm.Receiver{Name: b.Receiver, Channel: notify.Email, Owner: user}, b, true})
		}
	}
	for _, r := range list {
		rows = append(rows, receiverRow{Receiver: r, backlog: backlogs[r.Name]})
	}
	slices.SortFunc(rows, func(a, b receiverRow) int {
		return cmp.Or(cmp.Compare(min(len(b.backlog.Error), 1), min(len(a.backlog.Error), 1)), cmp.Compare(a.Name, b.Name))
	})
	return rows, err
}

func (v *view) receivers() (*ui.Page, error) {
	rows, err := v.receiverRows()
	if err != nil {
		return nil, err
	}
	p, usable := v.alarmsPage(), v.Alarms.UsableChannels()
	if v.Alarms.CanAddReceiver() {
		p.Actions = []ui.Link{v.button(admission.ChangeReceivers, ui.Accent, "Add receiver", at("alarms", "receivers", "new"))}
	}
	if len(usable) == 0 {
		p.Add(ui.Notice{Tone: ui.Warn, Title: v.T("This server may send no notifications"), Facts: ui.Facts{
			v.Fact("Next step", kit.Prose(v.T("Start every node with the hosts of receivers in `alarm-allow`, or with `alarm-mail-server`."))),
		}})
	}
	t := v.Table("Receiver", "Channel", "Alarms", "Deliveries", "Last error", "Actions")
	t.Empty = v.Empty("There are no receivers. A receiver gets alarms by chat, e-mail, webhook or Alertmanager.", "metaq alarm receiver set NAME CHANNEL ADDRESS")
	for _, r := range kit.Paged(v.Kit, t, "page", kit.PageRows, rows) {
		name, scope, blocked := kit.Text(r.Name).WithNote(strings.TrimSuffix(r.Address, "/…")), kit.Text(v.T("All")), v.Alarms.CheckReceiver(r.Name)
		channel, state, problem := kit.Text(v.Named(channels, r.Channel)), v.deliveries(r.backlog), r.backlog.Error
		if r.HasSecret {
			channel.Note = v.T("With a secret")
		}
		if r.OnlyCritical {
			scope.Text = v.T("Only critical")
		}
		if r.Owner != "" {
			scope.Note = v.T("Owned by %s", r.Owner)
		}
		if blocked != nil {
			state.Text, state.Tone, problem = v.T("Blocked by the settings"), ui.Bad, blocked.Error()
		}
		changeable := !r.isUser && v.may(admission.ChangeReceivers)
		t.Add(name, channel, scope, state, kit.Prose(problem), kit.Buttons(
			v.buttonIf(blocked == nil && v.mayOwned(admission.HandleAlarm, r.Owner), "", "Send a test", receiversAt("test", r.Name)),
			v.buttonIf(changeable && slices.Contains(usable, r.Channel), "", "Edit", receiversAt("edit", r.Name)),
			v.buttonIf(changeable, "", "Delete", receiversAt("delete", r.Name))))
	}
	return p.Add(kit.Panel(t)), nil
}

func (v *view) deliveries(b alarm.Backlog) ui.Cell {
	switch {
	case b.Waiting == 0:
		return v.Badge(ui.Good, "Nothing waits")
	case b.Error == "":
		return ui.Cell{Text: v.T("Sending, %s waiting", kit.Count(b.Waiting)), Tone: ui.Neutral}
	}
	c := ui.Cell{Text: v.T("Failing, %s waiting", kit.Count(b.Waiting)), Tone: ui.Bad}
	if !b.NextAttempt.IsZero() {
		c.Note = v.T("Next attempt: %s", kit.Stamp(b.NextAttempt))
	}
	return c
}

// chosenReceiver is the receiver that the address names, for a caller who may change it.
func (v *view) chosenReceiver() (alarm.Receiver, error) {
	name := v.Param("receiver")
	list, err := v.Alarms.Receivers(v.caller)
	if err = cmp.Or(err, v.Manage.Admit(v.caller, admission.ChangeReceivers, admission.Alarm.Named(name))); err != nil {
		return alarm.Receiver{}, err
	}
	i := slices.IndexFunc(list, func(r alarm.Receiver) bool { return r.Name == name })
	if i < 0 {
		return alarm.Receiver{}, errorOf(v.notFound())
	}
	return list[i], nil
}

func (v *view) enteredReceiver(name string) alarm.Receiver {
	return alarm.Receiver{
		Name: name, Channel: v.Param("channel"), Address: v.Param("address"), Secret: v.Param("secret"), HasSecret: !v.On("remove-secret"),
		Owner: v.Param("owner"), OnlyCritical: v.On("critical"),
	}
}

func (v *view) secretField(hint kit.Phrase) ui.Field {
	f := v.Password("Secret", "secret", "new-password").WithHint(v.T(hint))
	f.Required = false
	return f
}

func (v *view) receiverScopeFields(old alarm.Receiver) []ui.Field {
	return []ui.Field{
		v.Field("Owner", "owner", old.Owner).WithHint(v.T("The receiver gets only this user's alarms. Leave it empty for all alarms.")),
		v.Toggle("Only critical", "critical", old.OnlyCritical),
	}
}

func (v *view) addReceiver() (*action, error) {
	r := v.enteredReceiver(v.Param("name"))
	return &action{
		title: v.T("Add receiver"), back: at("alarms", "receivers"),
		effect: v.T("Sends alarms to this address, also those that fire already."), undo: v.T("Delete the receiver."),
		fields: append([]ui.Field{
			v.Field("Name", "name", "").Needed().WithHint(v.T("Lower-case letters, digits, - and _.")),
			v.Choice("Channel", "channel", "", v.NamedOptions(channels, v.Alarms.UsableChannels()...)...),
			v.Field("Address", "address", "").Needed().WithHint(v.T("An e-mail address, or a URL whose host is in the setting alarm-allow. Only the host of a URL is shown later.")),
			v.secretField("Optional: the signing secret of a webhook, DingTalk or Feishu, or the token of Alertmanager."),
		}, v.receiverScopeFields(alarm.Receiver{})...),
		do: func() error { return v.Alarms.AddReceiver(v.ctx, v.caller, r) },
	}, nil
}

func (v *view) editReceiver() (*action, error) {
	old, err := v.chosenReceiver()
	r, fields := v.enteredReceiver(old.Name), []ui.Field{v.Field("Address", "address", "").WithHint(v.T("Leave it empty to keep %s", old.Address))}
	switch {
	case old.HasSecret:
		fields = append(fields, v.secretField("Leave it empty to keep the secret. A new address needs it again."), v.Toggle("Remove the secret", "remove-secret", false))
	case notify.TakesSecret(old.Channel):
		fields = append(fields, v.secretField("The receiver has no secret yet."))
	}
	if !r.HasSecret && r.Secret != "" {
		v.Reject("Either enter a new secret, or remove the secret.")
	}
	return &action{
		title: v.T("Change receiver"), subject: old.Name + " · " + v.Named(channels, old.Channel), back: at("alarms", "receivers"),
		effect: v.T("Notifications that wait go to the changed receiver too."), undo: v.T("Enter the old values again. The history has neither secrets nor the paths of URLs."),
		fields: append(fields, v.receiverScopeFields(old)...),
		do:     func() error { return v.Alarms.ChangeReceiver(v.ctx, v.caller, r) },
	}, err
}

func (v *view) testReceiver() (*action, error) {
	name := v.Param("receiver")
	return &action{
		title: v.T("Send a test"), subject: name, back: at("alarms", "receivers"),
		effect: v.T("Sends a test notification now. If the receiver accepts it, waiting notifications follow."), undo: v.T("A notification cannot be taken back."),
		do: func() error { return v.Alarms.Test(v.ctx, v.caller, name) },
	}, nil
}

func (v *view) deleteReceiver() (*action, error) {
	r, err := v.chosenReceiver()
	return v.confirmByName(&action{
		title: v.T("Delete receiver"), subject: r.Name, back: at("alarms", "receivers"),
		effect: v.T("The receiver gets no more alarms, and notifications that wait for it are discarded."), undo: v.T("Add the receiver again. You need its address and secret."),
		do: func() error { return v.Alarms.DeleteReceiver(v.ctx, v.caller, r.Name) },
	}), err
}
