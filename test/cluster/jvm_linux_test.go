package cluster_test

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// quickJVM suits programs that are started often and do little.
var quickJVM = []string{"-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"}

// logFile collects the output of a program over its restarts. A failed test shows the end.
func logFile(t testing.TB) *os.File {
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	t.Cleanup(func() {
		file.Close()
		text, _ := os.ReadFile(file.Name())
		if t.Failed() {
			lines := slices.DeleteFunc(strings.Split(string(text), "\n"), func(line string) bool { return strings.HasPrefix(line, "\tat ") })
			t.Logf("a program said last:\n%s", strings.Join(lines[max(len(lines)-2*lastLines, 0):], "\n"))
		}
	})
	return file
}

// jvm is a Java program that can be started again.
type jvm struct {
	t       testing.TB
	args    []string
	env     []string
	dir     string
	log     *os.File
	cmd     *exec.Cmd
	in      io.Writer
	answers chan string
}

func newJVM(t testing.TB, g group, args ...string) *jvm {
	j := &jvm{t: t, args: args, env: []string{"NAMESRV_ADDR=" + g.addresses()}, dir: t.TempDir(), log: logFile(t)}
	t.Cleanup(j.kill)
	return j
}

func (j *jvm) start() {
	j.cmd = command(j.t.Context(), "java", append([]string{"-Duser.home=" + j.dir, "-XX:-UsePerfData"}, j.args...)...)
	j.cmd.Dir, j.cmd.Env, j.cmd.Stderr = j.dir, append(j.cmd.Env, j.env...), j.log
	if j.answers == nil {
		j.cmd.Stdout = j.log
		require.NoError(j.t, j.cmd.Start())
		return
	}
	out, err := j.cmd.StdoutPipe()
	require.NoError(j.t, err)
	j.in, err = j.cmd.StdinPipe()
	require.NoError(j.t, err)
	require.NoError(j.t, j.cmd.Start())
	go func(answers chan<- string) {
		defer close(answers)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			answers <- lines.Text()
		}
	}(j.answers)
}

// restart starts a driver, and waits until it takes commands.
func (j *jvm) restart() {
	j.t.Helper()
	j.answers = make(chan string, 1)
	j.start()
	require.Equal(j.t, "ready", j.answer("the start"))
}

func (j *jvm) kill() {
	if j.cmd != nil {
		j.cmd.Process.Kill()
		j.cmd.Wait()
		j.cmd = nil
	}
}

func (j *jvm) answer(to string) string {
	j.t.Helper()
	select {
	case line, ok := <-j.answers:
		require.True(j.t, ok, "the program ended at: %s", to)
		return line
	case <-time.After(limit):
		j.t.Fatalf("no answer to: %s", to)
		return ""
	}
}

func (j *jvm) ask(words ...any) string {
	j.t.Helper()
	_, err := fmt.Fprintln(j.in, words...)
	require.NoError(j.t, err)
	return j.answer(strings.TrimSpace(fmt.Sprintln(words...)))
}

// do gives commands that must succeed.
func (j *jvm) do(commands ...string) {
	j.t.Helper()
	for _, c := range commands {
		j.expect(c, "ok")
	}
}

func (j *jvm) expect(command, answer string) {
	j.t.Helper()
	require.Equal(j.t, answer, j.ask(command), command)
}
