package amqporacle

import (
	"fmt"
	"hash/crc32"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/testing/amqptest"
)

// parsedText matches the part of a reply text that clients look at. Of other texts, only the name of the code is compared.
var parsedText = regexp.MustCompile(`^(NOT_FOUND - .*|.* in exclusive use|.* - unknown delivery tag \d+|.* - inequivalent arg .*? in vhost '[^']*'|[A-Z_]+)`)

// describe writes a method with the fields that are not zero, and its content.
func describe(m amqptest.Message) string {
	words := []string{m.Method.ID().String()}
	for field, value := range reflect.ValueOf(m.Method).Elem().Fields() {
		if value.IsZero() {
			continue
		}
		switch v := value.Interface().(type) {
		case bool:
			words = append(words, field.Name)
		case wire.Table:
			words = append(words, field.Name+"="+describeTable(v))
		case wire.Code:
			words = append(words, fmt.Sprintf("%s=%d", field.Name, v))
		case string:
			if field.Name == "Text" {
				v = parsedText.FindString(v)
			}
			words = append(words, fmt.Sprintf("%s=%q", field.Name, v))
		default:
			words = append(words, fmt.Sprintf("%s=%v", field.Name, v))
		}
	}
	if !m.Method.ID().HasContent() {
		return strings.Join(words, " ")
	}
	for which := wire.ContentType; which <= wire.ClusterID; which++ {
		if m.Properties.Has(which) {
			words = append(words, which.String()+"="+describeValue(m.Properties.Get(which)))
		}
	}
	const shownBytes = 16
	if len(m.Body) > shownBytes {
		return fmt.Sprintf("%s body of %d bytes with checksum %x", strings.Join(words, " "), len(m.Body), crc32.ChecksumIEEE(m.Body))
	}
	return fmt.Sprintf("%s body %q", strings.Join(words, " "), m.Body)
}

// describeTable sorts the fields, whose order has no meaning, and hides the time of a death.
func describeTable(t wire.Table) string {
	var fields []string
	for name, value := range t.All() {
		if string(name) == "time" && value.Kind() == wire.KindTimestamp {
			value = wire.TimestampValue(0)
		}
		fields = append(fields, string(name)+":"+describeValue(value))
	}
	slices.Sort(fields)
	return "{" + strings.Join(fields, " ") + "}"
}

// describeValue begins with the letter of the type, unless the value is a string, a table or an array.
func describeValue(v wire.Value) string {
	switch v.Kind() {
	case wire.KindTable:
		t, _ := v.Table()
		return describeTable(t)
	case wire.KindArray:
		a, _ := v.Array()
		var values []string
		for element := range a.All() {
			values = append(values, describeValue(element))
		}
		return "[" + strings.Join(values, " ") + "]"
	case wire.KindString:
		return fmt.Sprintf("%q", v)
	case wire.KindBytes:
		return fmt.Sprintf("x%q", v)
	}
	return fmt.Sprintf("%c%v", v.Kind(), v)
}
