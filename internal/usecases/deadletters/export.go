package deadletters

import (
	"bufio"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"io"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/metaqio/metaq/internal/base/jsonout"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

var exportColumns = []string{"id", "shard", "position", "died", "reason", "topic", "attempts", "client", "tag", "keys", "body", "body_base64", "state", "error"}

// ExportDeadLetters writes a group's dead letters as "jsonl", which is exact, or as "csv", which is safe to open in a spreadsheet. A request that
// is refused writes nothing.
func (m *Service) ExportDeadLetters(ctx context.Context, c *broker.Caller, group string, sel DeadLetterSelection, format string, w io.Writer) error {
	s, _, err := m.selectDead(ctx, c, group, sel)
	if err == nil {
		err = m.catalog.AdmitBodies(c, s.Topic)
	}
	if err != nil {
		return err
	}
	out := bufio.NewWriter(w)
	write := func(d DeadLetter) error { return cmp.Or(jsonout.Stream(out, d, json.Marshal), out.WriteByte('\n')) }
	switch format {
	case "jsonl":
	case "csv":
		write = func(d DeadLetter) error {
			return writeRow(out, d.ID, d.Shard, strconv.FormatInt(d.Position, 10), d.Stored.Format(time.RFC3339Nano), d.Reason, d.OriginTopic,
				strconv.Itoa(int(d.Attempts)), d.Client, d.Tag, strings.Join(d.Keys, " "), d.Body, base64.StdEncoding.EncodeToString(d.BodyBase64), string(d.State), d.Error)
		}
		_ = writeRow(out, exportColumns...) // it stays in the buffer
	default:
		return invalid("format is %.20q: it is jsonl or csv", format)
	}
	err = m.browse.Walk(ctx, c, s, func(p manage.Part[browse.Message]) error {
		if err := m.browse.AuditBodyAccess(ctx, c, p.Items...); err != nil {
			return err
		}
		for _, letter := range deadLetters(s, p.Items) {
			if err := write(letter); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return out.Flush()
}

// formulaStart finds where a spreadsheet may see a formula: at the start of a cell, or behind what some locales take for its end.
var formulaStart = regexp.MustCompile(`(^|[;\t\r\n])([\s\p{Z}\p{C}"]*[=+\-@＝＋－＠])`)

// writeRow quotes every cell, and puts an apostrophe before what would be a formula.
func writeRow(w io.Writer, cells ...string) error {
	quoted := make([]string, len(cells))
	for i, cell := range cells {
		cell = formulaStart.ReplaceAllStringFunc(cell, func(start string) string {
			_, n := utf8.DecodeLastRuneInString(start)
			return start[:len(start)-n] + "'" + start[len(start)-n:]
		})
		quoted[i] = `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
	}
	_, err := io.WriteString(w, strings.Join(quoted, ",")+"\r\n")
	return err
}
