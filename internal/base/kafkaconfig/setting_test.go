package kafkaconfig

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheTableIsSortedAndHasValidDefaults(t *testing.T) {
	require.True(t, slices.IsSortedFunc(Settings, func(a, b Setting) int { return strings.Compare(a.Name, b.Name) }))
	reported := 0
	for _, s := range Settings {
		if !s.Hidden {
			value, err := s.Parse(s.Default)
			require.NoError(t, err)
			require.Equal(t, s.Default, value)
			reported++
		}
	}
	require.Equal(t, 37, reported, "as Kafka 4.4")
}

func TestValuesAreReadAsKafkaDoes(t *testing.T) {
	const refused, ratio, throttled = "refused", "min.cleanable.dirty.ratio", "leader.replication.throttled.replicas"
	for _, one := range [][3]string{
		{RetentionMillis, " +0100 ", "100"}, {RetentionMillis, "", refused}, {RetentionMillis, "-2", refused}, {RetentionBytes, "-5", "-5"},
		{MaxMessageBytes, "2147483648", refused}, {MaxDecompressed, "2147483640", refused}, {MaxLag, "0", refused},
		{"compression.gzip.level", "-1", "-1"}, {"compression.gzip.level", "0", refused}, {"compression.type", " lz4 ", "lz4"},
		{"preallocate", " TRUE", "true"}, {"preallocate", "1", refused}, {TimestampType, "createtime", refused},
		{ratio, "0.010", "0.01"}, {ratio, "1", "1.0"}, {ratio, "1e-4", "1.0E-4"}, {ratio, "1.1", refused},
		{CleanupPolicy, " delete , compact", "delete,compact"}, {CleanupPolicy, "delete,delete", "delete"}, {CleanupPolicy, "", ""},
		{CleanupPolicy, "delete,", refused}, {CleanupPolicy, "Compact", refused},
		{throttled, "*", "*"}, {throttled, "0:1, 1:2", "0:1,1:2"}, {throttled, "0:", refused},
		{throttled, strings.Repeat("0:1,", maxValueBytes), refused},
	} {
		value, err := Find(one[0]).Parse(one[1])
		if err != nil {
			value = refused
		}
		require.Equal(t, one[2], value, "%.80s", one)
	}
}

func FuzzAValueSurvivesItsAttribute(f *testing.F) {
	for i, s := range Settings {
		f.Add(uint8(i), s.Default)
	}
	f.Add(uint8(0), "compact, delete")
	f.Fuzz(func(t *testing.T, i uint8, text string) {
		s := &Settings[int(i)%len(Settings)]
		value, err := s.Parse(text)
		if err != nil {
			return
		}
		require.False(t, strings.ContainsAny(Stored(value), ", ="))
		loaded, err := s.Load(Stored(value))
		require.NoError(t, err)
		require.Equal(t, value, loaded)
	})
}
