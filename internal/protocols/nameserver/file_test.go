package nameserver

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// written is the folder of a name server that has everything in its file.
func written(t *testing.T) *vfs.MemFS {
	fs := vfs.NewMem()
	s := newServer(t, Options{FS: fs, Dir: "/d"})
	success(t, kvCall(s, protocol.ReqPutKvConfig, "ORDER_TOPIC_CONFIG", "T", "a:8;b:8"))
	success(t, ask(s, connAt("127.0.0.1"), protocol.ReqUpdateNamesrvConfig, 513, []byte("orderMessageEnable=true\nwaitSecondsForService=7\n")))
	return fs
}

// started opens a name server, and returns what it had to say.
func started(t *testing.T, fs vfs.FS) (s *Server, told string, err error) {
	var log bytes.Buffer
	s, err = New(Options{FS: fs, Dir: "/d", Log: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))})
	return s, log.String(), err
}

func TestFilesAsPeopleEditThem(t *testing.T) {
	for name, change := range map[string]func(text string) string{
		"as it is": func(s string) string { return s }, "Windows line ends": func(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") },
		"mark in front": func(s string) string { return "\xef\xbb\xbf" + s }, "blank lines": func(s string) string { return "\n  \n" + s + "\n\n" },
		"one line": func(s string) string { return strings.ReplaceAll(s, "\n", "") }, "number with a point": func(s string) string { return strings.Replace(s, ": 1", ": 1.0", 1) },
		"number as text": func(s string) string { return strings.Replace(s, ": 1", `: "1"`, 1) },
	} {
		t.Run(name, func(t *testing.T) {
			fs := written(t)
			b, err := readFile(fs, "/d/"+fileName)
			require.NoError(t, err)
			require.NoError(t, replaceFile(fs, "/d", "/d/"+fileName, []byte(change(string(b)))))
			s, told, err := started(t, fs)
			require.NoError(t, err)
			require.Empty(t, told)
			require.Equal(t, "a:8;b:8", s.kv["ORDER_TOPIC_CONFIG"]["T"])
			require.True(t, s.settings.OrderMessageEnable)
		})
	}
}

func TestADamagedFileCostsNothing(t *testing.T) {
	for name, change := range map[string]func(b []byte) []byte{
		"empty": func([]byte) []byte { return nil }, "half": func(b []byte) []byte { return b[:len(b)/2] }, "zeros": func(b []byte) []byte { return make([]byte, len(b)) },
		"a comma too many": func(b []byte) []byte { return bytes.Replace(b, []byte("\n}"), []byte(",\n}"), 1) },
		"a comment":        func(b []byte) []byte { return append([]byte("// for the audit\n"), b...) },
		"another version":  func(b []byte) []byte { return bytes.Replace(b, []byte(": 1"), []byte(": 3"), 1) },
		"another format":   func(b []byte) []byte { return bytes.Replace(b, []byte("metaq-n"), []byte("metaq-m"), 1) },
	} {
		t.Run(name, func(t *testing.T) {
			fs := written(t)
			b, err := readFile(fs, "/d/"+fileName)
			require.NoError(t, err)
			bad := change(bytes.Clone(b))
			require.NoError(t, replaceFile(fs, "/d", "/d/"+fileName, bad))
			for i := range 2 {
				s, told, err := started(t, fs)
				require.NoError(t, err)
				require.Equal(t, "a:8;b:8", s.kv["ORDER_TOPIC_CONFIG"]["T"])
				require.True(t, s.settings.OrderMessageEnable)
				require.Equal(t, i == 0, strings.Contains(told, "goes on with its copy"), told)
			}
			kept, err := readFile(fs, "/d/"+fileName+".damaged")
			require.NoError(t, err)
			require.Equal(t, string(bad), string(kept))
			now, err := readFile(fs, "/d/"+fileName)
			require.NoError(t, err)
			require.Equal(t, string(b), string(now))
		})
	}
}

func TestWithoutACopyTheNameServerStartsWithoutItsFile(t *testing.T) {
	fs := written(t)
	require.NoError(t, fs.Remove("/d/"+copyName))
	require.NoError(t, replaceFile(fs, "/d", "/d/"+fileName, []byte("{\n\"format\": }")))
	s, told, err := started(t, fs)
	require.NoError(t, err)
	require.Contains(t, told, "starts without it")
	require.Contains(t, told, "line 2")
	require.Contains(t, told, "/d/nameserver.json.damaged")
	require.Empty(t, s.kv)
	success(t, kvCall(s, protocol.ReqPutKvConfig, "N", "k", "v"))
	s, told, err = started(t, fs)
	require.NoError(t, err)
	require.Empty(t, told)
	require.Equal(t, "v", s.kv["N"]["k"])
}

func TestTheFileOfANewerVersionStays(t *testing.T) {
	fs := vfs.NewMem()
	require.NoError(t, fs.MkdirAll("/d", 0o755))
	content := []byte(`{"format":"metaq-nameserver","version":2}`)
	require.NoError(t, replaceFile(fs, "/d", "/d/"+fileName, content))
	_, _, err := started(t, fs)
	require.ErrorIs(t, err, ErrFile)
	require.ErrorContains(t, err, "this program reads version 1")
	now, err := readFile(fs, "/d/"+fileName)
	require.NoError(t, err)
	require.Equal(t, content, now)
}

func TestEditsAreTakenAndTold(t *testing.T) {
	fs := written(t)
	b, err := readFile(fs, "/d/"+fileName)
	require.NoError(t, err)
	edited := strings.NewReplacer("a:8;b:8", "a:8;b:9", `"true"`, `"perhaps"`).Replace(string(b))
	require.NoError(t, replaceFile(fs, "/d", "/d/"+fileName, []byte(edited)))
	s, told, err := started(t, fs)
	require.NoError(t, err)
	require.Equal(t, "a:8;b:9", s.kv["ORDER_TOPIC_CONFIG"]["T"])
	require.Contains(t, told, "old=a:8;b:8 new=a:8;b:9")
	require.Contains(t, told, "orderMessageEnable must be true or false")
	require.False(t, s.settings.OrderMessageEnable)
	require.Equal(t, "7", s.changed["waitSecondsForService"])
	_, told, err = started(t, fs)
	require.NoError(t, err)
	require.Empty(t, told, "once")
}

func TestAnyDamagedByteLetsTheNameServerStart(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 1))
	whole := written(t)
	b, err := readFile(whole, "/d/"+fileName)
	require.NoError(t, err)
	for i := range b {
		fs := written(t)
		bad := bytes.Clone(b)
		bad[i] ^= byte(1 + rng.IntN(255))
		require.NoError(t, replaceFile(fs, "/d", "/d/"+fileName, bad))
		s, told, err := started(t, fs)
		require.NoError(t, err, "byte %d", i)
		if fmt.Sprint(s.kv, s.changed) != fmt.Sprint(newServer(t, Options{FS: whole, Dir: "/d"}).kv, map[string]string{"orderMessageEnable": "true", "waitSecondsForService": "7"}) {
			require.Contains(t, told, "was edited", "byte %d of %s", i, bad)
		}
	}
}
