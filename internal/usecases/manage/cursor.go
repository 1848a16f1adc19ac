package manage

import (
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// CursorPosition is a position in one shard's part of a list.
type CursorPosition [2]int64

// Cursor is a position in a list that is merged from several shards. It has one [CursorPosition] for each shard.
type Cursor map[string]CursorPosition

// ParseCursor reads the field Next of a page. The empty text is the beginning of a list.
func ParseCursor(text string) (Cursor, error) {
	at := Cursor{}
	raw, err := base64.RawURLEncoding.DecodeString(text)
	valid := text == "" || err == nil && json.Unmarshal(raw, &at) == nil && at != nil
	for _, m := range at {
		valid = valid && min(m[0], m[1]) >= 0
	}
	if !valid {
		return nil, invalid("cursor %.40q is not the field next of a page of this list", text)
	}
	return at, nil
}

func (at Cursor) String() string {
	raw, _ := json.Marshal(at) // strings and numbers do not fail
	return base64.RawURLEncoding.EncodeToString(raw)
}

// Part is what one shard contributes to a page.
type Part[T any] struct {
	Shard string
	Items []T
	Next  CursorPosition // the position after the items
	More  bool
	Total int
}

// Merge merges the shards' parts into a page, and advances the cursor past the page. sortKey returns the time by which items are ordered,
// and the position just before an item.
func Merge[T any](parts []Part[T], missing []string, at Cursor, limit int, sortKey func(*T) (time.Time, CursorPosition)) Page[T] {
	page := Page[T]{Items: []T{}, Missing: missing}
	for len(page.Items) < limit {
		var first *Part[T]
		var least time.Time
		for i := range parts {
			if p := &parts[i]; len(p.Items) > 0 {
				if t, _ := sortKey(&p.Items[0]); first == nil || t.Before(least) {
					first, least = p, t
				}
			}
		}
		if first == nil {
			break
		}
		if page.Items, first.Items = append(page.Items, first.Items[0]), first.Items[1:]; len(first.Items) == 0 && first.More {
			break // its next one may come before those of the others
		}
	}
	more := false
	for _, p := range parts {
		at[p.Shard] = p.Next
		if len(p.Items) > 0 {
			_, at[p.Shard] = sortKey(&p.Items[0])
		}
		page.Total, more = page.Total+p.Total, more || p.More || len(p.Items) > 0
	}
	if more {
		page.Next = at.String()
	}
	return page
}

// ConvertPage converts each item of a page with f.
func ConvertPage[T, U any](p Page[T], f func(T) U) Page[U] {
	out := Page[U]{Items: make([]U, len(p.Items)), Next: p.Next, Total: p.Total, Missing: p.Missing}
	for i, item := range p.Items {
		out.Items[i] = f(item)
	}
	return out
}

// RequireAll returns err or, if any shards are missing, an error that names them.
func RequireAll(missing []string, err error) error {
	if err != nil || len(missing) == 0 {
		return err
	}
	return &refusal.Error{
		Reason: refusal.Unavailable, Text: "shard " + strings.Join(missing, ", ") + " is not available", Next: "see `metaq cluster status`, and repeat the request",
	}
}

// Distinct sorts names, and drops repeats.
func Distinct(names []string) []string {
	slices.Sort(names)
	return append([]string{}, slices.Compact(names)...)
}
