package shard

import (
	"bytes"
	"testing"

	"github.com/metaqio/metaq/message"
)

func FuzzLabels(f *testing.F) {
	for _, p := range []string{
		"", "UNIQ_KEY\x01u\x02WAIT\x01true\x02TAGS\x01a\x02KEYS\x01k l", "KEYS\x01\x02UNIQ_KEY\x01\x02TAGS\x01", "TAGS\x01a\x02TAGS\x01b\x02TAGSX\x01c",
		"UNIQ_KEX\x01a\x02UNIQ_KEYS\x01b\x02UNIQ\x01c\x02TAGS\x01\x01",
	} {
		f.Add([]byte(p))
	}
	f.Fuzz(func(t *testing.T, props []byte) {
		var l Labels
		l.find(props)
		for name, got := range map[string][]byte{message.PropertyTags: l.Tags, message.PropertyKeys: l.Keys, message.PropertyUniqueKey: l.UniqueKey} {
			if want, _ := message.Property(props, name); !bytes.Equal(want, got) {
				t.Fatalf("%s of %q is %q, found %q", name, props, want, got)
			}
		}
	})
}

func BenchmarkLabels(b *testing.B) {
	props := []byte("CLUSTER\x01DefaultCluster\x02MSG_REGION\x01DefaultRegion\x02TRACE_ON\x01true\x02UNIQ_KEY\x017F0000011523C8920003000000013D92\x02WAIT\x01true\x02TAGS\x01a")
	var l Labels
	for b.Loop() {
		l.find(props)
	}
}
