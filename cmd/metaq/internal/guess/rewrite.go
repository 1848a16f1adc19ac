package guess

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/broker/admin"
)

// rewritten is a guessed command line, converted to the syntax of a real command.
type rewritten struct {
	cmd         *cobra.Command
	args, flags []string
	program     []string
	remarks     []string
	lost        int // flags and arguments that the command does not accept
	lacking     int // arguments that the line does not give
}

// argumentFlags are the flags whose values other tools take as arguments, in their order.
var argumentFlags = []string{"topic", "group", "body", "to", "queues"}

// kinds are what can have a limit.
var kinds = []string{cli.KindTopic, cli.KindGroup, cli.KindUser}

// takesKind reports whether the arguments of a command are one of kinds and a name.
func takesKind(cmd *cobra.Command) bool {
	return slices.Equal(cli.Placeholders(cmd), []string{"KIND", "NAME"})
}

// neededFlags are those without which a command refuses to run.
var neededFlags = table(`
message-send message-tail export-parquet: topic
message-consume offset-show offset-skip offset-delete offset-reset offset-clone: topic, group
offset-reset export-parquet backup-create: to
dead-letter-resend dead-letter-dismiss: group, from
backup-list backup-verify backup-restore: from
`)

// rewrite carries the arguments and flags of a line over to a command. The words of the line are only its arguments.
func rewrite(cmd *cobra.Command, l line) rewritten {
	r := rewritten{cmd: cmd, program: l.program}
	words, placeholders := l.words, cli.Placeholders(cmd)
	if len(words) > 1 && (words[0] == "topic" || words[0] == "group") && !slices.Contains(placeholders, "KIND") {
		words = words[1:]
	}
	for _, f := range l.flags {
		switch {
		case len(words) > 0 || !f.hasValue:
			r.addFlag(f)
		case standsForArgument(cmd, f.name):
			words = []string{f.value}
		case takesKind(cmd) && slices.Contains(kinds, f.name):
			words = []string{f.name, f.value}
		default:
			r.addFlag(f)
		}
	}
	r.addArguments(words)
	if r.lost > 0 { // what is left out may have limited the effect
		r.flags = slices.DeleteFunc(r.flags, func(word string) bool { return word == "--yes" })
	}
	for _, name := range alternatives(neededFlags, strings.Join(pathOf(cmd), "-")) {
		byID := name == "from" && strings.Contains(cmd.Use, "[ID") && len(r.args) > 0
		if !r.has(name) && !byID {
			placeholder, _ := pflag.UnquoteUsage(cmd.Flags().Lookup(name))
			r.flags = append(r.flags, "--"+name, placeholder)
		}
	}
	return r
}

// standsForArgument reports whether a flag such as --topic names what the command takes as its first argument.
func standsForArgument(cmd *cobra.Command, name string) bool {
	placeholders := cli.Placeholders(cmd)
	if len(placeholders) == 0 || lookup(cmd, name) != nil {
		return false
	}
	want := strings.ToLower(placeholders[0])
	return name == "name" || name == want || name == want[:1] || strings.Contains(flagWords[name], "--"+want+" %")
}

func (r *rewritten) has(name string) bool { return slices.Contains(r.flags, "--"+name) }

func (r *rewritten) addArguments(words []string) {
	placeholders := cli.Placeholders(r.cmd)
	maxArgs := len(placeholders)
	switch {
	case strings.Contains(r.cmd.Use, "[-- "), strings.Contains(r.cmd.Use, "[ID") && len(words) > 0 && !looksLikeID(words[0]):
		maxArgs = 0
	case strings.Contains(r.cmd.Use, "NAME=VALUE"):
		words = assignments(words)
		maxArgs = len(words)
	case strings.Contains(r.cmd.Use, "…"), strings.Contains(r.cmd.Use, "..."):
		maxArgs = len(words)
	}
	r.args = slices.Clone(words[:min(maxArgs, len(words))])
	free := slices.DeleteFunc(slices.Clone(argumentFlags), func(name string) bool {
		f := lookup(r.cmd, name)
		return f == nil || r.has(name) || f.Value.Type() == "stringSlice" || pathOf(r.cmd)[0] == "group" // a name after "group" is no topic
	})
	if top := pathOf(r.cmd)[0]; (top == "offset" || top == "dead-letter") && slices.Contains(free, "group") {
		free = append([]string{"group"}, slices.DeleteFunc(free, func(name string) bool { return name == "group" })...)
	}
	var flags []string
	for _, word := range words[len(r.args):] {
		if strings.Contains(word, "=") && r.try("--attribute %", flag{value: word, hasValue: true}) {
			continue
		}
		if len(free) == 0 || !fits(lookup(r.cmd, free[0]), word) {
			r.lost++
			r.remarks = append(r.remarks, "an argument is left out") // it is not repeated, because it may be a password
			continue
		}
		if free[0] == "to" {
			word = cmp.Or(positionWords[word], word)
		}
		flags, free = append(flags, "--"+free[0], word), free[1:]
	}
	r.flags, r.remarks = append(flags, r.flags...), slices.Compact(r.remarks)
	required, _, _ := strings.Cut(r.cmd.Use, "[")
	for _, placeholder := range strings.Fields(required)[min(1+len(r.args), len(strings.Fields(required))):] {
		r.args, r.lacking = append(r.args, strings.TrimRight(placeholder, ".…")), r.lacking+1
	}
}

// assignments turns "set NAME VALUE" into NAME=VALUE, and leaves out a name without a value.
func assignments(words []string) []string {
	if len(words) > 0 && slices.Contains(slices.Concat(looking, changing), words[0]) {
		words = words[1:]
	}
	if len(words) == 2 && !strings.Contains(words[0], "=") {
		return []string{words[0] + "=" + words[1]}
	}
	return slices.DeleteFunc(slices.Clone(words), func(word string) bool { return !strings.Contains(word, "=") })
}

func looksLikeID(word string) bool {
	return len(word) >= 16 && strings.Trim(word, "0123456789ABCDEFabcdef-") == ""
}

// fits reports whether a value may be that of a flag.
func fits(f *pflag.Flag, value string) bool {
	_, err := strconv.Atoi(value)
	switch f.Name {
	case "server":
		_, invalid := cli.ParseAddresses(value, cli.DefaultPort)
		return err != nil && invalid == nil && positionWords[value] == "" && !strings.Contains(value, "=") // other tools have -s for a time, and -H for a header
	case "output":
		return value == string(cli.FormatJSON) || value == string(cli.FormatTable)
	case "property", "attribute":
		return strings.Contains(value, "=")
	}
	return err == nil || !strings.HasPrefix(f.Value.Type(), "int")
}

// addFlag tries the flag itself, the words of other tools, and then the spelling of the command's flags and of settings.
func (r *rewritten) addFlag(f flag) {
	var forms []string
	if own := lookup(r.cmd, f.name); own != nil {
		forms = append(forms, formOf(own, f))
	}
	forms = append(forms, alternatives(flagWords, f.name)...)
	for _, form := range slices.Concat(forms, r.similarForms(f)) {
		if r.try(form, f) {
			return
		}
	}
	r.lost++
	r.remarks = append(r.remarks, r.remarkOn(f))
}

func formOf(own *pflag.Flag, f flag) string {
	switch {
	case own.NoOptDefVal == "":
		return "--" + own.Name + " %"
	case f.value == "true" || f.value == "false":
		return "--" + own.Name + "=%"
	}
	return "--" + own.Name
}

func (r *rewritten) similarForms(f flag) (forms []string) {
	if len(f.name) < 3 {
		return nil
	}
	var names []string
	r.cmd.Flags().VisitAll(func(own *pflag.Flag) { names = append(names, own.Name) })
	if near := cli.Nearest(f.name, names); near != "" && (r.cmd.Flags().Lookup(near).NoOptDefVal == "" || !f.hasValue) {
		forms = append(forms, formOf(r.cmd.Flags().Lookup(near), f))
	}
	for _, a := range map[string][]admin.AttributeHelp{"topic": admin.TopicAttributes(), "group": admin.GroupAttributes()}[pathOf(r.cmd)[0]] {
		if cli.HasWords(a.Name, f.name) {
			forms = append(forms, "--attribute "+a.Name+"=%")
		}
	}
	if r.cmd.Flags().Lookup("set") != nil {
		for _, setting := range cli.RelatedSettings(f.name) {
			forms = append(forms, "--"+setting+" %", "--set "+setting+"=%")
		}
	}
	return forms
}

// try adds a flag in a form of [flagWords], if the command has it.
func (r *rewritten) try(form string, f flag) bool {
	words := strings.Fields(form)
	name, _, _ := strings.Cut(strings.TrimPrefix(words[0], "--"), "=")
	own := r.cmd.Flags().Lookup(name)
	if own == nil || !strings.HasPrefix(form, "--") {
		return false
	}
	if !f.hasValue && strings.Contains(form, "%") && remarksOf(f) != nil { // as -d for a server in the background
		return false
	}
	value := cmp.Or(f.value, "VALUE")
	switch {
	case name == "server" && strings.HasSuffix(value, ":9092"): // commands do not use Kafka's port
		value = strings.TrimSuffix(value, "9092") + cli.DefaultPort
	case (name == "from" || name == "to") && positionWords[value] != "":
		value = positionWords[value]
	case name == "attribute" && strings.HasPrefix(value, "retention.ms="):
		value = strings.Replace(value, ".ms=", ".time=", 1) + "ms"
	case name == "property" && !strings.Contains(value, "="):
		value = strings.Replace(value, ":", "=", 1)
	case form == "--set %": // a setting may be a secret, and a server's errors end up in logs
		value = strings.Split(value, "=")[0] + "=VALUE"
	case name == "set":
		value = "VALUE"
	}
	for i := range words {
		words[i] = strings.ReplaceAll(words[i], "%", value)
	}
	if len(words) > 1 && f.hasValue && !fits(own, words[1]) {
		return false
	}
	r.flags = append(r.flags, words...)
	return true
}

func remarksOf(f flag) (remarks []string) {
	for _, form := range alternatives(flagWords, f.name) {
		if !strings.HasPrefix(form, "--") {
			remarks = append(remarks, strings.TrimPrefix(form, "% is not needed: "))
		}
	}
	return remarks
}

func (r *rewritten) remarkOn(f flag) string {
	if remarks := remarksOf(f); remarks != nil {
		return f.typed + " is left out: " + strings.Join(remarks, "; ")
	}
	var others []string
	for _, cmd := range leaves(r.cmd.Root()) {
		if cmd != r.cmd && cmd.Parent() == r.cmd.Parent() && len(f.name) > 1 && lookup(cmd, f.name) != nil {
			others = append(others, "`"+cmd.CommandPath()+"`")
		}
	}
	if others != nil && len(others) <= maxOthers {
		return f.typed + " is a flag of " + strings.Join(others, " and ")
	}
	return f.typed + " is left out"
}

// String returns the command line, quoted for a shell.
func (r rewritten) String() string {
	words := []string{r.cmd.CommandPath()}
	for _, word := range slices.Concat(r.args, r.flags, r.program) {
		words = append(words, cli.ShellWord(word))
	}
	return "`" + strings.Join(words, " ") + "`"
}
