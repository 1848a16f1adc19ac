package kafkaoracle

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/testing/kafkatest"
)

// fields has the values of a message by their paths, such as Topics[a].Partitions[0].ErrorCode.
type fields map[string]string

// identifying are the fields that name an element of a list, whose order Kafka does not promise.
var identifying = []string{"Topic", "Partition", "Group", "Name", "ResourceName", "Key", "MemberID", "TopicID", "NodeID"}

// arbitrary are the fields of which two right servers have different values.
var arbitrary = []string{"Version", "UnknownTags", "ThrottleMillis", "ErrorMessage", "Documentation", "Host", "Port", "ClusterID", "ProducerID"}

// foreignName matches the topics and groups of other sequences, and of the servers themselves.
var foreignName = regexp.MustCompile(`^(s\d+\.|barrier|probe|__)`)

var brokerFields = []string{"NodeID", "ControllerID", "Leader", "Replicas", "ISR"}

func (s *player) flatten(response kmsg.Response) fields {
	if response == nil {
		return fields{"Connection": "closed"}
	}
	if deleted, ok := response.(*kmsg.DeleteTopicsResponse); ok { // Kafka shuffles this list, in which two answers may have the same name
		slices.SortStableFunc(deleted.Topics, func(a, b kmsg.DeleteTopicsResponseTopic) int { return int(a.ErrorCode - b.ErrorCode) })
	}
	if fetched, ok := response.(*kmsg.FetchResponse); ok && s.txn != nil {
		return committedValues(fetched)
	}
	f := fields{}
	s.addFields(f, "", "", reflect.ValueOf(response))
	return f
}

// show describes a request for a failure.
func (s *player) show(request kmsg.Request) string {
	f := fields{}
	s.addFields(f, "", "", reflect.ValueOf(request))
	var parts []string
	for _, path := range slices.Sorted(maps.Keys(f)) {
		parts = append(parts, fmt.Sprintf("%s=%.200s", path, f[path]))
	}
	return strings.Join(parts, " ")
}

func (s *player) addFields(f fields, path, name string, v reflect.Value) {
	switch {
	case v.Kind() == reflect.Pointer && !v.IsNil():
		s.addFields(f, path, name, v.Elem())
	case v.Kind() == reflect.Struct:
		s.addStruct(f, path, v)
	case name == "RecordBatches":
		s.addRecords(f, path, v.Bytes())
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct:
		for _, element := range v.Seq2() {
			key := s.keyOf(element)
			if strings.HasPrefix(key, "other sequence") {
				continue
			}
			for f[path+"["+key+"]"] != "" {
				key += " again"
			}
			f[path+"["+key+"]"] = "present"
			s.addStruct(f, path+"["+key+"]", element)
		}
	default:
		f[path] = s.text(name, v)
	}
}

// addStruct keeps only the code of an error, because clients do not read the other fields then.
func (s *player) addStruct(f fields, path string, v reflect.Value) {
	result := v.FieldByName("ErrorCode")
	for field, value := range v.Fields() {
		if !slices.Contains(arbitrary, field.Name) && (!result.IsValid() || result.IsZero() || field.Name == "ErrorCode") {
			s.addFields(f, strings.TrimPrefix(path+"."+field.Name, "."), field.Name, value)
		}
	}
}

func (s *player) keyOf(element reflect.Value) string {
	for _, name := range identifying {
		if v := element.FieldByName(name); v.IsValid() && (v.Kind() == reflect.Int32 || !v.IsZero()) {
			key := s.text(name, v)
			if (name == "Topic" || name == "Group") && foreignName.MatchString(key) {
				return "other sequence"
			}
			return key
		}
	}
	return ""
}

// text replaces what a server chooses by a symbol, and drops the sequence's prefix.
func (s *player) text(name string, v reflect.Value) string {
	switch {
	case v.Kind() == reflect.Pointer && v.IsNil():
		return "null"
	case v.Kind() == reflect.Pointer:
		return s.text(name, v.Elem())
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		return fmt.Sprintf("%q", v.Bytes())
	case v.Kind() == reflect.Slice:
		var elements []string
		for _, element := range v.Seq2() {
			elements = append(elements, s.text(name, element))
		}
		slices.Sort(elements)
		return fmt.Sprint(elements)
	case v.Kind() == reflect.Int64 && strings.Contains(name, "Time"):
		return timeText(v.Int())
	}
	if symbol, ok := s.symbols[v.Interface()]; ok && (v.Kind() != reflect.Int32 || slices.Contains(brokerFields, name)) {
		return symbol
	}
	if v.Kind() == reflect.Array && v.IsZero() {
		return "none"
	}
	if text := strings.TrimPrefix(fmt.Sprint(v.Interface()), s.prefix); text != "" {
		return text
	}
	return `""`
}

func timeText(ms int64) string {
	if ms > firstTimestamp+timestamps {
		return "the server's time"
	}
	return fmt.Sprint(ms)
}

// addRecords adds what a consumer hands to its application, whatever the bounds and the compression of the batches are.
func (s *player) addRecords(f fields, path string, raw []byte) {
	const appendTime, compression = 8, 7
	for len(raw) > 0 {
		var b kmsg.RecordBatch
		require.NoError(s.peer.t, b.ReadFrom(raw))
		raw = raw[12+b.Length:]
		if b.Attributes&compression != 0 {
			r, err := gzip.NewReader(bytes.NewReader(b.Records))
			require.NoError(s.peer.t, err)
			b.Records, err = io.ReadAll(r)
			require.NoError(s.peer.t, err)
			b.Attributes &^= compression
		}
		plain := b.AppendTo(nil)
		records, _, err := kafkatest.Parse(kafkatest.Seal(plain))
		require.NoError(s.peer.t, err)
		for _, r := range records {
			if b.Attributes&appendTime != 0 {
				r.Time = b.MaxTimestamp
			}
			if r.Offset < s.fetched {
				continue
			}
			at := fmt.Sprintf("%s[%d]", path, r.Offset)
			f[at], f[at+".Time"], f[at+".Key"], f[at+".Value"] = "present", timeText(r.Time), nullable(r.Key), nullable(r.Value)
			for _, h := range r.Headers {
				f[at+".Headers"] += fmt.Sprintf("%q=%s ", h.Key, nullable(h.Value))
			}
		}
	}
}

func nullable(b []byte) string {
	if b == nil {
		return "null"
	}
	return fmt.Sprintf("%q", b)
}
