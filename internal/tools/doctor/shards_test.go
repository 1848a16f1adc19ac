package doctor

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAFolderWithSeveralShards(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"a", "b", "d+copy"} {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, name, "log"), 0o700))
	}
	record := `{"shards":{"b":{"port":1,"held":true},"c":{"port":2,"held":true},"d":{"port":3}}}`
	require.NoError(t, os.WriteFile(filepath.Join(dir, "node+cluster"), []byte(record), 0o600))
	logs, err := Logs(dir)
	require.NoError(t, err)
	require.Len(t, logs, 2, "an unfinished copy is no damage")

	var f findings
	checkShards(&f, dir)
	require.Len(t, f.list, 3)
	require.Equal(t, []State{OK, Fail, OK}, []State{f.list[0].State, f.list[1].State, f.list[2].State})
}
