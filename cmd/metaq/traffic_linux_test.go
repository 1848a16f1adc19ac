package main

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/testing/testenv"
	"github.com/metaqio/metaq/internal/transport/secrecy"
)

// otherMachine is an address that does not count as loopback.
const otherMachine = "192.0.2.1"

// inOwnNetwork repeats the test in a new network namespace, and reports true there.
func inOwnNetwork(t *testing.T) bool {
	const inside = "METAQ_TEST_OWN_NETWORK"
	if os.Getenv(inside) != "" {
		return true
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), inside+"=1"), t.Output(), t.Output()
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}, GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
	}
	if err := cmd.Start(); err != nil {
		testenv.Missing(t, "the right to make namespaces: "+err.Error())
	}
	require.NoError(t, cmd.Wait())
	return false
}

// recordTraffic gives the namespace its addresses. The function returns all packets since its last call.
func recordTraffic(t *testing.T) func() []byte {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK, int(binary.NativeEndian.Uint16([]byte{0, unix.ETH_P_ALL})))
	require.NoError(t, err)
	up, _ := unix.NewIfreq("lo") // the names are short
	alias, _ := unix.NewIfreq("lo:1")
	up.SetUint16(unix.IFF_UP)
	require.NoError(t, alias.SetInet4Addr(net.ParseIP(otherMachine).To4()))
	require.NoError(t, unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, up))
	require.NoError(t, unix.IoctlIfreq(fd, unix.SIOCSIFADDR, alias))
	require.NoError(t, unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, 64<<20))
	require.NoError(t, unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_IGNORE_OUTGOING, 1)) // each comes in too

	const mark = "the end of a recording"
	packets, recordings := os.NewFile(uintptr(fd), "packets"), make(chan []byte, 1)
	marks, err := net.ListenPacket("udp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { packets.Close(); marks.Close() })
	go func() {
		var recorded []byte
		packet := make([]byte, 1<<17)
		for n, err := packets.Read(packet); err == nil; n, err = packets.Read(packet) {
			if bytes.HasSuffix(packet[:n], []byte(mark)) {
				recordings <- recorded
				recorded = nil
			} else {
				recorded = append(recorded, packet[:n]...)
			}
		}
	}()
	return func() []byte {
		stats, err := unix.GetsockoptTpacketStats(fd, unix.SOL_PACKET, unix.PACKET_STATISTICS)
		require.NoError(t, err)
		require.Zero(t, stats.Drops, "packets are not recorded")
		_, err = marks.WriteTo([]byte(mark), marks.LocalAddr())
		require.NoError(t, err)
		return <-recordings
	}
}

// furtherArguments complete the commands that commandRights lacks, and whose usage does not say enough.
var furtherArguments = map[string]string{
	"access import": "ACL", "access rule set": "x Topic:T --actions pub", "access user update": "x --disabled", "access why": "--user x --action pub --topic T",
	"alarm receiver set": "ops webhook http://127.0.0.1:1/ --secret-file SECRET", "definitions import": "DEFINITIONS", "backup create": "--to DIR",
	"access rule delete": "x --all", "alarm rule set": "lag --above 1", "cluster recover": "--shard broker-a", "import rocketmq switch": "--broker x",
	"apply": "topic x --purpose x --rate 1", "environment set": "open", "access recover": "DATA", "alarm rule reset": "lag",
}

// linesFor returns command lines with which a command calls a server.
func linesFor(c *cobra.Command) (lines []string) {
	path := strings.TrimPrefix(c.CommandPath(), "metaq ")
	for _, row := range commandRights {
		if strings.HasPrefix(row.line+" ", path+" ") {
			lines = append(lines, row.line)
		}
	}
	if lines != nil {
		return lines
	}
	arguments, given := furtherArguments[path]
	if !given {
		arguments = regexp.MustCompile(`^\S+|\[.*`).ReplaceAllString(c.Use, "")
		arguments = strings.ToLower(strings.ReplaceAll(arguments, "KIND", "topic"))
	}
	if c.Flags().Lookup("yes") != nil {
		arguments += " --yes"
	}
	return []string{path + " " + arguments}
}

func TestNoCommandAndNoClientSendsASecret(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	const secret, typed = "the-secret-of-the-key", "a-typed-password"
	recording := recordTraffic(t)
	l := startLive(t, func(s *daemon.Settings) {
		s.Bind, s.Authentication, s.InitialUser = "0.0.0.0", daemon.AuthenticationRequired, daemon.InitialUser{Name: "root", Secret: secret}
	})
	_, port, _ := net.SplitHostPort(l.server)
	l.server = "127.0.0.1:" + port
	remote, key := otherMachine+":"+port, " --access-key root --secret-key-file "+l.saved(secret)
	var sent []admin.Sent
	l.ok("topic create T --queues 1" + key)
	l.json("message send -t T --body x"+key, &sent)
	password := strings.TrimSpace(l.ok("access user add ada --role administrator" + key))
	token := strings.TrimSpace(l.typing(password, "access login ada"))
	secrets := regexp.MustCompile(`"(secret|password)":"[^"]|Authorization: |` +
		strings.Join([]string{secret, typed, regexp.QuoteMeta(token), regexp.QuoteMeta(password), base64.RawURLEncoding.EncodeToString([]byte("root:" + secret))}, "|"))
	require.Regexp(t, secrets, string(recording()), "loopback has them")

	ownLoginFile(t)
	fill := strings.NewReplacer(" ID", " "+sent[0].OffsetID, " DIR", " "+t.TempDir(), " TIMER", " 1", " FIRST", " 1", " SECOND", " 1", " TARGET", " "+remote,
		" DATA", " "+l.data, " ACL", " "+aclSample, " SECRET", " "+l.saved(typed), " DEFINITIONS", " "+l.saved(`{"topics": [{"name": "D"}]}`))
	play := func(line string) (traffic string, _ error) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		root := newRoot(io.Discard, io.Discard)
		root.SetIn(strings.NewReader(strings.Repeat(typed+"\n", 3)))
		root.SetArgs(strings.Fields(fill.Replace(line) + " --server " + remote))
		err := root.ExecuteContext(ctx)
		return string(recording()), err
	}
	commands := 0
	walk(newRoot(io.Discard, io.Discard), func(c *cobra.Command) {
		if c.Flags().Lookup("server") == nil || c.Flags().Lookup("token-file") == nil {
			return
		}
		commands++
		for _, line := range linesFor(c) {
			for _, credential := range []string{key, " --token-file " + l.saved(token)} {
				traffic, err := play(line + credential)
				if leak := secrets.FindString(traffic); leak != "" {
					t.Errorf("%s%s sends %q", line, credential, leak)
				}
				calls := credential == key && c.CommandPath() != "metaq logout" // a key has no session to end
				if calls && !strings.Contains(traffic, "Signature") && !errors.Is(err, secrecy.ErrPlainText) {
					t.Errorf("%s needs a row in furtherArguments, because it makes no request: %v", line, err)
				}
			}
		}
	})
	for _, line := range []string{"login ada", "login --token", "login root --key", "access login ada"} {
		traffic, err := play(line)
		require.True(t, strings.Contains(traffic, "Signature") || errors.Is(err, secrecy.ErrPlainText), "%s: %v", line, err)
		require.Empty(t, secrets.FindString(traffic), line)
	}
	t.Log(commands, "commands")

	useGoClients(t, remote, secret, token)
	require.Empty(t, secrets.FindString(string(recording())))

	_, err := play("access whoami --token-file " + l.saved(token))
	require.ErrorContains(t, err, "--allow-plain-secrets")
	traffic, err := play("access whoami --allow-plain-secrets --token-file " + l.saved(token))
	require.NoError(t, err)
	require.Contains(t, traffic, token)
}

func useGoClients(t *testing.T, address, secret, token string) {
	ctx := t.Context()
	c, err := client.New(address, client.WithCredentials("root", secret))
	require.NoError(t, err)
	defer c.Close()
	p, err := c.Producer()
	require.NoError(t, err)
	_, err = p.Send(ctx, &client.Message{Topic: "T", Body: []byte("x")})
	require.NoError(t, err)

	for o, want := range map[*admin.Options]error{{AccessKey: "root", SecretKey: secret}: nil, {Token: token}: secrecy.ErrPlainText} {
		a, err := admin.Connect(ctx, address, *o)
		require.ErrorIs(t, err, want)
		if want != nil {
			continue
		}
		_, topics := a.Topics(ctx)
		_, _, timers := a.Timers(ctx, "", 1)
		_, _, transactions := a.Transactions(ctx, "", 1)
		a.Close()
		require.NoError(t, errors.Join(topics, timers, transactions))
	}
}
