package monitoring

import (
	"fmt"
	"strings"
)

// Reference returns the documentation of MetaQ's own metrics as Markdown, with a table for each heading.
func Reference() string {
	var b strings.Builder
	heading := ""
	for _, f := range families {
		if f.heading != heading {
			heading = f.heading
			fmt.Fprintf(&b, "\n## %s\n\n| Metric | Type | Labels | Description |\n| --- | --- | --- | --- |\n", heading)
		}
		var labels []string
		if f.shard && !f.rocketMQ() {
			labels = append(labels, "`shard`")
		}
		for _, l := range f.labels {
			labels = append(labels, "`"+l+"`")
		}
		names := "`" + f.name + "`"
		if f.alias != "" {
			names += ", also `" + f.alias + "`"
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", names, f.kind, strings.Join(labels, ", "), f.help)
	}
	return strings.TrimPrefix(b.String(), "\n")
}
